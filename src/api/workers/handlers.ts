/** A worker's long poll, which reports progress and results and receives new attempts, and its heartbeat. */
import { cacheLast } from '../../base/cache-last.ts';
import { CodedError } from '../../base/errors.ts';
import { INLINE_RESULT_BYTES_MAX, RESULT_BYTES_MAX } from '../../executors/result-limits.ts';
import { ATTRIBUTE_NAMES, attributesOf } from '../../jobs/runs/run-attributes.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { type JsonOut, RawJson, writeJson } from '../json.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, type WorkerPort, withWarnings } from '../request.ts';
import { readResult } from '../view-json.ts';
import { readHeartbeat, readWorkerCall } from './read-call.ts';
import { ServedJobs } from './served-jobs.ts';
import {
  isLargeSpec,
  isPlainTask,
  type WorkerAnswer,
  type WorkerAttemptSpec,
  type WorkerCall,
  withoutOutput,
} from './worker-call.ts';

export async function handleWorkerPoll(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { body, closed, responseBytesMax } = request;
  const workers = workersOf(context);
  const call = { ...readWorkerCall(body), id: context.makeRequestId() };
  const jobs = await ServedJobs.of(context.backend, call);
  const send = (sent: WorkerCall) => awaitWork(context, sent, jobs);
  try {
    const answer = await Promise.race([closed ?? new Promise<void>(() => {}), send(call)]);
    if (answer === undefined) throw new CodedError('conflict', 'the worker has closed its connection');
    const fitting =
      responseBytesMax === undefined ? answer : await withoutOversized(send, call, answer, responseBytesMax);
    const unserved = jobs.unservedIn(fitting);
    const written = { ...writeWorkerResponse(fitting, responseBytesMax), stream: true, ...(unserved && { unserved }) };
    return withWarnings({ status: 200, headers: {}, body: written }, jobs.warnings);
  } catch (error) {
    workers.abandon(call);
    await deregisterIfRejected(workers, { ...call, jobs: jobs.names }, error);
    throw error;
  }
}

/** Fails an attempt that no NATS response can carry, which would otherwise block all of the worker's other attempts. */
async function withoutOversized(
  send: WorkerPort['call'],
  call: WorkerCall,
  answer: WorkerAnswer,
  bytesMax: number,
): Promise<WorkerAnswer> {
  const [spec] = answer.start;
  if (spec === undefined || !isLargeSpec(spec)) return answer;
  if (Buffer.byteLength(writeJson({ ...writeWorkerResponse(answer, bytesMax), stream: false })) <= bytesMax)
    return answer;
  const what = spec.checkpoint === undefined ? 'the payload' : 'the payload with its checkpoint';
  const error = `${what} does not fit in a NATS message of ${bytesMax} bytes: connect the worker by HTTP, or raise max_payload`;
  const failed = { execution: spec.execution, output: '', progress: null, end: { result: null, error } };
  const report = { ...call, place: answer.place, waitMs: 0, runs: [...withoutOutput(call).runs, failed] };
  return withoutOversized(send, report, await send(report), bytesMax);
}

export async function handleWorkerHeartbeat(context: ApiContext, { body }: ApiRequest): Promise<ApiResponse> {
  const call = readHeartbeat(body);
  const { names } = await ServedJobs.of(context.backend, call);
  const { validMs, stall } = await workersOf(context).call({ ...call, jobs: names });
  return { status: 200, headers: {}, body: { valid_ms: validMs, ...(stall && { stall }) } };
}

export function workersOf({ workers }: ApiContext): WorkerPort {
  if (workers === null) throw new CodedError('internal', 'this server has no worker registry');
  return workers;
}

/** Deregisters a rejected worker now, instead of when it times out. */
export async function deregisterIfRejected(workers: WorkerPort, call: WorkerCall, error: unknown): Promise<void> {
  if (error instanceof CodedError && (error.code === 'unauthorized' || error.code === 'forbidden'))
    await workers.call({ ...withoutOutput(call), waitMs: 0, isLeaving: true, opens: 'anywhere' }).catch(() => {});
}

/** The token may be revoked, or a job may leave its scope, during the wait. */
export async function awaitWork(context: ApiContext, sent: WorkerCall, jobs: ServedJobs): Promise<WorkerAnswer> {
  const workers = workersOf(context);
  const call = { ...sent, jobs: jobs.names };
  if (context.unlessRevoked === undefined) return workers.call(call);
  const answer = await context.unlessRevoked(workers.call(call));
  if (await jobs.allows(answer.start, call.runs.length > 0)) return answer;
  workers.abandon(call);
  return { ...answer, start: [] };
}

/** Headroom in a NATS request beyond its result, for output and the list of attempts. */
const REQUEST_RESERVE_BYTES = 340_000;

export function writeAnswerLine(seq: number, answer: WorkerAnswer, unserved?: readonly string[]): string {
  const { place, start, stop, stopReasons, done, validMs } = answer;
  if (start.length === 0)
    return `${JSON.stringify({ seq, place, start, stop, stop_reasons: stopReasons, done, valid_ms: validMs, unserved })}\n`;
  return `${writeJson({ seq, ...writeWorkerResponse(answer) })}\n`;
}

export function writeWorkerResponse(
  { place, start, stop, stopReasons, done, validMs }: WorkerAnswer,
  messageBytesMax = Number.POSITIVE_INFINITY,
): Record<string, JsonOut> {
  const carried = Math.max(INLINE_RESULT_BYTES_MAX, messageBytesMax - REQUEST_RESERVE_BYTES);
  const specs = start.map((spec) => writeSpec(spec, Math.min(RESULT_BYTES_MAX, carried)));
  return { place, start: specs, stop, ...(stopReasons && { stop_reasons: stopReasons }), done, valid_ms: validMs };
}

const quotedInstant = cacheLast((atMs: number) => `"${writeInstant(atMs)}"`);

function writeSpec(spec: WorkerAttemptSpec, resultBytesMax: number): JsonOut {
  const { execution, run, job, attempt, fence, scheduledAtMs, input, parents, timeoutMs, isTriedAgain } = spec;
  const { workflow, batch, event, headers, leaseMs, checkpoint } = spec;
  const { traceparent, retries, isLastAttempt, scheduleKey, enqueuedMs, retriesUsed } = spec;
  // Most specs are plain, and are written several times faster as text.
  if (isPlainTask(spec) && spec.graceMs === undefined && leaseMs !== undefined)
    return new RawJson(
      `{"execution":"${execution}","run":"${run}","job":${JSON.stringify(job)},"attempt":${attempt},"fence":${fence},` +
        `"scheduled_at":${scheduledAtMs === null ? null : quotedInstant(scheduledAtMs)},` +
        `"input":${input || null},"parents":[],"timeout_ms":${timeoutMs},` +
        (retries === undefined ? '' : `"retries":${retries},"last_attempt":${isLastAttempt},`) +
        (enqueuedMs === undefined ? '' : `"enqueued_ms":${enqueuedMs},`) +
        (retriesUsed === undefined ? '' : `"retries_used":${retriesUsed},`) +
        (traceparent === undefined ? '' : `"traceparent":"${traceparent}",`) +
        attributeMembers(spec) +
        `"max_result_bytes":${resultBytesMax},"again":${isTriedAgain},"lease_ms":${leaseMs}` +
        (scheduleKey === undefined ? '}' : `,"schedule_key":${JSON.stringify(scheduleKey)}}`),
    );
  return {
    execution,
    run,
    job,
    attempt,
    fence,
    scheduled_at: scheduledAtMs === null ? null : writeInstant(scheduledAtMs),
    input: input === '' ? null : new RawJson(input),
    checkpoint: checkpoint === undefined ? undefined : new RawJson(checkpoint),
    parents: parents.map((parent) => ({ ...parent, result: readResult(parent.result) })),
    workflow: workflow && {
      id: workflow.id,
      logical_time: workflow.logicalTime,
      logical_date: workflow.logicalDate,
      inputs: workflow.inputs,
    },
    batch: batch && { ...batch },
    timeout_ms: timeoutMs,
    retries,
    last_attempt: isLastAttempt,
    enqueued_ms: enqueuedMs,
    retries_used: retriesUsed,
    traceparent,
    max_result_bytes: resultBytesMax,
    again: isTriedAgain,
    lease_ms: leaseMs,
    grace_ms: spec.graceMs,
    event,
    ...attributesOf(spec),
    headers,
    schedule_key: scheduleKey,
  };
}

/** Their values need no escapes. */
function attributeMembers(spec: WorkerAttemptSpec): string {
  let members = '';
  for (const name of ATTRIBUTE_NAMES) if (spec[name] !== undefined) members += `"${name}":"${spec[name]}",`;
  return members;
}
