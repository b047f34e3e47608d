/** Handlers that delete, enable, pause and acknowledge jobs, drain nodes and manage shared limits. */
import assert from 'node:assert/strict';
import { CodedError } from '../base/errors.ts';
import { sha256Hex } from '../base/hash.ts';
import { nearestName } from '../base/nearest-name.ts';
import { isJsonMap } from '../jobs/field-kinds.ts';
import { isOver, readUntil, UNTIL } from '../jobs/pause.ts';
import { writeRate } from '../jobs/rate.ts';
import type { LimitChange, SharedLimit } from '../jobs/shared-limit.ts';
import type { Expecting, Intent, PauseChange, Result } from '../scheduler/state/intent.ts';
import type { JobView } from '../scheduler/state/views.ts';
import type { Submitted } from './backend/backend.ts';
import { type Answer, type ApiContext, type Call, clockIn, clockOf, mustBeKnownToAll, withWarnings } from './call.ts';
import { jsonOf } from './ignored-input.ts';
import { isPlainJob, jobAnswer, writeJob, writePause } from './job-json.ts';
import { OPERATIONS, QUERY_EVERYWHERE } from './operation-table.ts';
import { readToCome } from './past-time.ts';
import { readExpected, withStoredJob } from './preconditions.ts';
import { RefusalError } from './problem.ts';
import { fault, readFields, readJobsQuery, readLimitChange, readMetadata } from './query.ts';
import { indexHeader, zoneWarning } from './read-operations.ts';
import { tailOf } from './read-output.ts';
import { writeExecution, writeMember } from './views-json.ts';

export const WRITES = {
  delete: deleteJob,
  toggle: toggleJob,
  enable: (context: ApiContext, call: Call) => setDisabled(context, call, false),
  disable: (context: ApiContext, call: Call) => setDisabled(context, call, true),
  pause: pauseJobs,
  resume: (context: ApiContext, call: Call) => setPause(context, call, { of: readPauseQuery(call).of, pause: null }),
  take: takeJob,
  unquarantine: unquarantineJob,
  'node-drain': (context: ApiContext, call: Call) => setDrained(context, call, 'drain-node'),
  'node-undrain': (context: ApiContext, call: Call) => setDrained(context, call, 'undrain-node'),
  limits: listLimits,
  'limit-set': (context: ApiContext, call: Call) => setLimit(context, call, readLimitChange(call.query)),
  'limit-delete': (context: ApiContext, call: Call) => setLimit(context, call, { units: null }),
};

const REQUEST_ID_BYTES_MAX = 255;

function deleteJob(context: ApiContext, call: Call): Promise<Answer> {
  const { name } = call;
  return withStoredJob(context, name, async () => {
    const expected = await readExpected(context, call, name);
    const intent = { type: 'delete-job', name, ...expected } as const;
    const { job } = done(await submit(context, call, intent, { body: bodyOf(expected) }), 'job');
    return { status: 200, headers: {}, body: writeJob(job, context.clock.now()), isPlain: isPlainJob(job) };
  });
}

function toggleJob(context: ApiContext, call: Call, disabled?: boolean): Promise<Answer> {
  const { name } = call;
  return withStoredJob(context, name, async () => {
    const expected = await readExpected(context, call, name);
    const intent = { type: 'toggle-job', name, ...(disabled === undefined ? {} : { disabled }), ...expected } as const;
    const result = await submit(context, call, intent, { body: bodyOf(expected) });
    return changed(context, call, done(result, 'job').job);
  });
}

/** The input of the body hash. Without an expected version it stays empty, as in older builds. */
function bodyOf({ expectedIndex }: Expecting): string {
  return expectedIndex === undefined ? '' : `of ${expectedIndex}`;
}

/** Idempotent: a job already in the requested state is left unchanged. */
async function setDisabled(context: ApiContext, call: Call, disabled: boolean): Promise<Answer> {
  const { backend } = context;
  // An older leader would toggle the job regardless of its state.
  await backend.catchUp();
  const found = await backend.job(call.name);
  const isSo = found?.job.job.disabled === disabled && call.ifMatch === undefined;
  return isSo ? changed(context, call, found.job) : toggleJob(context, call, disabled);
}

function changed(context: ApiContext, call: Call, job: JobView): Answer {
  const headers = { Location: jobPath(call.name), ...zoneWarning(context, [job]) };
  return jobAnswer(job, writeJob(job, context.clock.now()), headers);
}

async function pauseJobs(context: ApiContext, call: Call): Promise<Answer> {
  mustReadEnd(call);
  const { of, reason, until } = readPauseQuery(call);
  const untilMs = until === '' ? null : readToCome('until', until, await clockOf(context, call.name));
  const answer = await setPause(context, call, { of, pause: { untilMs, reason } });
  const isShared = of.type !== 'job' && untilMs !== null;
  return withWarnings(answer, isShared ? await otherZones(context, call.query, until) : []);
}

/** Only this many jobs are checked for a different time zone. */
const ZONES_OF_MAX = 500;

/** Warns if `until` would be a different instant in the time zone of one of the paused jobs. */
async function otherZones(context: ApiContext, query: Call['query'], until: string): Promise<readonly string[]> {
  const { nowMs, zone: taken } = clockIn(context);
  const { filter } = readJobsQuery(query, nowMs);
  const { items } = await context.backend.jobs({ ...filter, end: ZONES_OF_MAX });
  // Parse again, so that all zones are compared at the same `nowMs`.
  const untilMs = readUntil(until, nowMs, taken);
  const zones = [...new Set(items.map(({ zone }) => zone))];
  const other = zones.find((zone) => readUntil(until, nowMs, clockIn(context, zone).zone) !== untilMs);
  if (other === undefined) return [];
  return [`until ${until} is read in ${taken.zone}, the zone of the cluster; some of these jobs have ${other}`];
}

const TAKEN_MS_MAX = 7 * 86_400_000;

async function takeJob(context: ApiContext, call: Call): Promise<Answer> {
  const { until = '8h', release } = readFields(OPERATIONS.take.query, call.query);
  const clock = await clockOf(context, call.name);
  const untilMs = release === 'true' ? null : readToCome('until', until, clock);
  if ((untilMs ?? 0) > clock.nowMs + TAKEN_MS_MAX)
    throw fault('until', until, `${UNTIL}, at most a week ahead`, 'is not allowed');
  // Hash the query, since a relative `until` resolves differently on a retry.
  const intent = { type: 'take-job', name: call.name, untilMs } as const;
  const { job } = done(await submit(context, call, intent, { body: JSON.stringify(call.query) }), 'job');
  return changed(context, call, job);
}

async function unquarantineJob(context: ApiContext, call: Call): Promise<Answer> {
  const { job } = done(await submit(context, call, { type: 'unquarantine-job', name: call.name }), 'job');
  return changed(context, call, job);
}

async function setPause(context: ApiContext, call: Call, change: PauseChange): Promise<Answer> {
  const result = await submit(context, call, { type: 'set-pause', ...change }, { body: JSON.stringify(call.query) });
  if (result.type === 'job') return changed(context, call, result.job);
  const { pauses } = done(result, 'pauses');
  const nowMs = context.clock.now();
  return { status: 200, headers: {}, body: pauses.filter((pause) => !isOver(pause, nowMs)).map(writePause) };
}

interface Submitting {
  /** Request data beyond the operation and job. It is hashed, and a retry with the same request ID must match. */
  readonly body?: Uint8Array | string;
  readonly waitMs?: number | undefined;
  /** See `Submission`. */
  readonly again?: string | undefined;
}

/** Submits an intent and returns its result once it has been applied. Throws if the submission failed. */
export async function submit(
  context: ApiContext,
  call: Call,
  intent: Intent,
  { body = '', waitMs, again }: Submitting = {},
): Promise<Submitted> {
  const requestId = requestIdOf(context, call);
  const submission = {
    requestId,
    bodyHash: sha256Hex(body),
    intent,
    ...(call.by === undefined ? {} : { by: call.by }),
    ...(again === undefined ? {} : { again }),
  };
  const result = await context.backend.submit(submission, waitMs);
  if (result.type === 'failed') throw new CodedError(result.code, result.message);
  return result;
}

/** Narrows a result to the expected type. Throws if the state machine refused the intent. */
export function done<Type extends Result['type']>(result: Submitted, type: Type) {
  if (result.type === 'refused') throw new RefusalError(result.code, result.message);
  assert(result.type === type, `a result of another kind: ${result.type}`);
  return result as Extract<Submitted, { readonly type: Type }>;
}

export function requestIdOf(context: ApiContext, call: Call): string {
  const requestId = call.requestId ?? context.makeRequestId();
  const sizeBytes = Buffer.byteLength(requestId, 'utf8');
  if (sizeBytes > 0 && sizeBytes <= REQUEST_ID_BYTES_MAX) return requestId;
  throw new CodedError('invalid', `the request id has ${sizeBytes} bytes: 1 to ${REQUEST_ID_BYTES_MAX} are allowed`);
}

export function jobPath(name: string): string {
  return `/v1/jobs/${encodeURIComponent(name)}`;
}

/** Returns the member with its running executions. */
async function setDrained(context: ApiContext, call: Call, type: 'drain-node' | 'undrain-node'): Promise<Answer> {
  const { backend } = context;
  if (call.name === '') throw new CodedError('invalid', 'name is missing: say which node, as members lists them');
  const { node, name } = done(await submit(context, call, { type, name: call.name }), 'node');
  const [members, busy] = await Promise.all([backend.members(), backend.busy()]);
  const member = members.items.find((view) => view.node === node);
  if (member === undefined) throw new CodedError('not-found', `node '${name}' was forgotten meanwhile`);
  const running = busy.items.filter((view) => view.node === node);
  const body = { ...writeMember(member), running: running.map((view) => writeExecution(view, tailOf(view))) };
  return { status: 200, headers: {}, body };
}

async function listLimits({ backend }: ApiContext, _call: Call): Promise<Answer> {
  const { limits, index } = await backend.limits();
  return answerLimits(limits, indexHeader(index));
}

async function setLimit(context: ApiContext, call: Call, change: Omit<LimitChange, 'name'>): Promise<Answer> {
  const { units, rate } = change;
  if (rate !== undefined || units === undefined) await mustBeKnownToAll(context, "'rate'", 9);
  const intent = { type: 'set-limit', name: call.name, ...change } as const;
  // Without a rate, the hash input stays as in older builds.
  const body = JSON.stringify(rate === undefined ? units : [units, rate]);
  const { limits } = done(await submit(context, call, intent, { body }), 'limits');
  return answerLimits(limits);
}

function writeLimit({ name, units, used, rate }: SharedLimit) {
  return { name, units, used, ...(rate === undefined ? {} : { rate: writeRate(rate) }) };
}

function answerLimits(limits: readonly SharedLimit[], headers: Answer['headers'] = {}): Answer {
  const sorted = limits.toSorted((left, right) => (left.name < right.name ? -1 : 1));
  return { status: 200, headers, body: sorted.map(writeLimit) };
}

/** Requires exactly one of a job name, a label and `all=true`. */
function readPauseQuery({ name, query }: Pick<Call, 'name' | 'query'>) {
  const { reason = '', until = '', all } = readFields(OPERATIONS.pause.query, query);
  const labels = Object.entries(readMetadata(query));
  const [label] = labels;
  if (Number(name !== '') + labels.length + Number(all === 'true') !== 1)
    throw fault(
      'all',
      query['all'],
      'the name of a job, or one metadata[name]=value, or all=true',
      'it must be said which jobs are meant',
    );
  if (reason.length > REASON_MAX) throw fault('reason', reason, `at most ${REASON_MAX} characters`, 'is too long');
  const of: PauseChange['of'] =
    label !== undefined ? { type: 'label', label } : name !== '' ? { type: 'job', name } : { type: 'all' };
  return { of, reason, until };
}

const REASON_MAX = 500;

const KNOWN = Object.keys({ ...OPERATIONS.pause.query, ...QUERY_EVERYWHERE });

/** Rejects a misspelt or misplaced `until`. Ignoring it, as other operations would, makes the pause indefinite. */
function mustReadEnd({ query, body }: Pick<Call, 'query' | 'body'>): void {
  for (const [name, value] of Object.entries(query)) {
    if (KNOWN.includes(name.replace(/\[.*$/s, ''))) continue;
    const nearest = nearestName(name, KNOWN);
    throw fault(
      name,
      value,
      KNOWN.join(', '),
      nearest === undefined ? 'is not a field of a pause' : `did you mean ${nearest}?`,
    );
  }
  // Over NATS, these are the query fields checked above.
  const sent = body.byteLength === 0 ? null : jsonOf({ body });
  for (const [name, value] of isJsonMap(sent) ? Object.entries(sent) : [])
    if (!Object.hasOwn(query, name) && nearestName(name, KNOWN) === 'until')
      throw fault(name, value, `?until= in the address, with ${UNTIL}`, 'is not read in the body');
}
