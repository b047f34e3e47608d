/**
 * Truncates responses to fit in a NATS message. An error after a write would suggest that nothing was done, so the
 * least important parts are dropped with a warning: first outputs, then results, job fields, the details of each item's
 * outcome, and list items. Pageable lists are never cut; the client must request a smaller page.
 */

import { INLINE_RESULT_BYTES_MAX } from '../../executors/result-limits.ts';
import { type JsonOut, writeJson } from '../json.ts';
import type { OperationDefinition } from '../operation-definition.ts';
import { problem } from '../problem.ts';
import { type ApiResponse, warningHeader, warningsIn } from '../request.ts';

type Fields = Readonly<Record<string, JsonOut | undefined>>;

interface Truncation {
  readonly warning: string;
  /** Shrinks the relevant parts of a body to about `bytes`. */
  readonly apply: (body: JsonOut, bytes: number) => JsonOut;
  /** Fractions of the message size to try, in order. More attempts would delay other clients. */
  readonly shares: readonly number[];
}

/** Tries smaller and smaller shares, because JSON escaping can expand a character to six bytes. */
const OUTPUTS: Truncation = { warning: 'outputs are truncated', apply: cutOutputs, shares: [1, 0.5, 0.15, 0] };
const RESULTS: Truncation = { warning: 'function results are omitted', apply: leaveOutResults, shares: [0] };
const LARGE_RESULTS: Truncation = { warning: 'large results are omitted', apply: withoutLargeResults, shares: [0] };
const JOBS: Truncation = { warning: 'some job fields are omitted', apply: cutJobs, shares: [0] };
const PROBLEMS: Truncation = { warning: 'some problems have only a code', apply: cutProblems, shares: [0.2, 0] };
const STATES: Truncation = { warning: 'run states are omitted', apply: leaveOutStates, shares: [0] };
const LISTS: Truncation = { warning: 'lists are truncated', apply: cutLists, shares: [0.9, 0.5, 0] };

export interface SerializedResponse {
  readonly answer: ApiResponse;
  readonly text: string;
}

/** Returns a problem if the response cannot be made to fit: `too-large` only if the request has changed nothing. */
export function truncateResponse(
  operation: OperationDefinition,
  answer: ApiResponse,
  bytesMax: number,
): SerializedResponse {
  const fits = (text: string): boolean => Buffer.byteLength(text) <= bytesMax;
  let { body } = answer;
  let text = writeJson(body);
  if (fits(text)) return { answer, text };
  const warnings: string[] = [];
  for (const { warning, apply, shares } of cutsOf(operation)) {
    const whole = { body, text };
    for (const share of shares) {
      body = apply(whole.body, share * bytesMax);
      text = writeJson(body);
      if (fits(text)) break;
    }
    if (text !== whole.text) warnings.push(warning);
    if (!fits(text)) continue;
    const reason = `shortened to the ${bytesMax} bytes that NATS carries: ${warnings.join(', ')}`;
    // Put this warning first, so that it survives if the header is truncated.
    const headers = { ...answer.headers, ...warningHeader([reason, ...warningsIn(answer)]) };
    return { answer: { ...answer, headers }, text };
  }
  const advice = hasPages(operation)
    ? 'request less with _start and _end, output_size_limit or limit'
    : 'ask by HTTP, or raise max_payload of the nats-server';
  const detail = `the answer is larger than the ${bytesMax} bytes that NATS carries: ${advice}`;
  const refusal =
    operation.changes === undefined || answer.isProblem === true
      ? problem('too-large', detail)
      : problem('outcome-unknown', `the request was applied, but ${detail}`);
  return { answer: refusal, text: writeJson(refusal.body) };
}

/** Whether the client can request a smaller page instead. Only reads qualify, since a write cannot be repeated. */
function hasPages({ isRead, query = {} }: OperationDefinition): boolean {
  return isRead === true && (Object.hasOwn(query, '_end') || Object.hasOwn(query, 'limit'));
}

function cutsOf(operation: OperationDefinition): readonly Truncation[] {
  if (hasPages(operation)) return [OUTPUTS, LARGE_RESULTS];
  // Never drop job fields from a read, since the client may save the job again.
  if (operation.isRead === true) return [OUTPUTS, LARGE_RESULTS, LISTS];
  return [OUTPUTS, RESULTS, JOBS, ...(operation.changes === undefined ? [] : [PROBLEMS, STATES]), LISTS];
}

/** Response fields that contain executions. Other fields may hold user data. */
const EXECUTION_FIELDS = ['run', 'executions', 'running'] as const;

function eachExecution(value: JsonOut | undefined, change: (execution: Fields) => Fields): JsonOut | undefined {
  if (Array.isArray(value)) return value.map((item: JsonOut) => eachExecution(item, change) ?? null);
  if (!isFields(value)) return value;
  if (value['job_name'] !== undefined) return change(value);
  const changed: Record<string, JsonOut | undefined> = { ...value };
  for (const key of EXECUTION_FIELDS) if (Object.hasOwn(value, key)) changed[key] = eachExecution(value[key], change);
  return changed;
}

function cutOutputs(body: JsonOut, bytes: number): JsonOut {
  let count = 0;
  eachExecution(body, (execution) => {
    count += 1;
    return execution;
  });
  const most = Math.floor(bytes / Math.max(1, count));
  const cut = (execution: Fields): Fields => {
    const { output } = execution;
    if (typeof output !== 'string' || output.length <= most) return execution;
    // Do not split a surrogate pair.
    const end = output.slice(output.length - most).replace(/^[\udc00-\udfff]/, '');
    return { ...execution, output: end === '' ? undefined : end, output_truncated: true };
  };
  return eachExecution(body, cut) ?? null;
}

function leaveOutResults(body: JsonOut): JsonOut {
  return eachExecution(body, (execution) => ({ ...execution, result: null })) ?? null;
}

function withoutLargeResults(body: JsonOut): JsonOut {
  return eachOutcome(eachExecution(body, withoutLargeResult) ?? null, withoutLargeResult);
}

export function withoutLargeResult(fields: Fields): Fields {
  const isLarge = Buffer.byteLength(writeJson(fields['result'] ?? null)) > INLINE_RESULT_BYTES_MAX;
  return isLarge ? { ...fields, result: null } : fields;
}

/** The essential job fields. Without an executor, a truncated job is rejected if it is put back by mistake. */
const ESSENTIAL_JOB_FIELDS = [
  ...['id', 'name', 'schedule', 'timezone', 'parent_job', 'disabled', 'ephemeral', 'status', 'next', 'paused'],
  ...['uid', 'modified_index', 'run', 'warnings'],
];

function cutJobs(body: JsonOut): JsonOut {
  if (Array.isArray(body)) return body.map((item: JsonOut) => cutJobs(item));
  if (!isFields(body)) return body;
  if (isFields(body['job'])) return { ...body, job: cutJobs(body['job']) };
  // `detail` already describes the first error.
  if (isFields(body['problem'])) return { ...body, problem: { ...body['problem'], errors: undefined } };
  if (body['executor_config'] === undefined) return body;
  return Object.fromEntries(ESSENTIAL_JOB_FIELDS.map((key) => [key, body[key]]));
}

/** Response fields that list an outcome for each item of the request. A body that is a list does so too. */
const OUTCOME_FIELDS = ['runs', 'items'] as const;

function eachOutcome(body: JsonOut, change: (outcome: Fields) => Fields): JsonOut {
  if (Array.isArray(body)) return body.map((item: JsonOut) => (isFields(item) ? change(item) : item));
  if (!isFields(body)) return body;
  const key = OUTCOME_FIELDS.find((field) => Array.isArray(body[field]));
  return key === undefined ? body : { ...body, [key]: eachOutcome(body[key] ?? null, change) };
}

/** Keeps the first problems whole, and the first with each code. */
function cutProblems(body: JsonOut, bytes: number): JsonOut {
  const codes = new Set<unknown>();
  let left = bytes;
  return eachOutcome(body, (outcome) => {
    const whole = outcome['problem'];
    if (!isFields(whole)) return outcome;
    const { status, code } = whole;
    if (left > 0) left -= Buffer.byteLength(writeJson(whole));
    if (left <= 0 && codes.has(code)) return { ...outcome, problem: { status, code } };
    codes.add(code);
    return outcome;
  });
}

function leaveOutStates(body: JsonOut): JsonOut {
  return eachOutcome(body, (outcome) => (outcome['id'] === undefined ? outcome : { ...outcome, state: undefined }));
}

function cutLists(body: JsonOut, bytes: number): JsonOut {
  if (Array.isArray(body)) {
    let left = bytes;
    const end = body.findIndex((item: JsonOut) => {
      left -= Buffer.byteLength(writeJson(item)) + 1;
      return left < 0;
    });
    return end < 0 ? body : (body.slice(0, end) as JsonOut[]);
  }
  if (!isFields(body)) return body;
  const changed: Record<string, JsonOut | undefined> = { ...body };
  for (const key of EXECUTION_FIELDS) if (body[key] !== undefined) changed[key] = cutLists(body[key], bytes);
  return changed;
}

function isFields(value: JsonOut | undefined): value is Fields {
  return value !== null && typeof value === 'object' && !Array.isArray(value);
}
