/** A worker's long poll, which reports progress and results and receives new tasks, and its heartbeat. */
import { CodedError, noSuch } from '../../base/errors.ts';
import {
  isLargeTask,
  type WorkerAnswer,
  type WorkerCall,
  type WorkerTask,
  withoutOutput,
} from '../../executors/workers/worker-call.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { type JsonOut, RawJson, shorten, writeJson } from '../json.ts';
import type { ApiContext, ApiRequest, ApiResponse, WorkerPort } from '../request.ts';
import { readResult } from '../view-json.ts';
import { readWorkerCall } from './read-call.ts';

/** The feature level from which every server can host a worker that has a stream. */
export const STREAM_LEVEL = 10;

export async function handleWorkerPoll(context: ApiContext, request: ApiRequest): Promise<ApiResponse> {
  const { body, closed, responseBytesMax } = request;
  const workers = workersOf(context);
  const call = { ...readWorkerCall(body), id: context.makeRequestId() };
  await checkJobs(context, call.jobs);
  try {
    const answer = await Promise.race([closed ?? new Promise<void>(() => {}), awaitWork(context, call, true)]);
    if (answer === undefined) throw new CodedError('conflict', 'the worker has closed its connection');
    const fitting =
      responseBytesMax === undefined ? answer : await withoutOversized(context, call, answer, responseBytesMax);
    const stream = context.backend.facts().level >= STREAM_LEVEL;
    return { status: 200, headers: {}, body: { ...writeWorkerResponse(fitting), stream } };
  } catch (error) {
    workers.abandon(call);
    await deregisterIfRejected(workers, call, error);
    throw error;
  }
}

/** Fails a task that no NATS response can carry, which would otherwise block all of the worker's other tasks. */
async function withoutOversized(
  context: ApiContext,
  call: WorkerCall,
  answer: WorkerAnswer,
  bytesMax: number,
): Promise<WorkerAnswer> {
  const [task] = answer.start;
  if (task === undefined || !isLargeTask(task)) return answer;
  if (Buffer.byteLength(writeJson({ ...writeWorkerResponse(answer), stream: false })) <= bytesMax) return answer;
  const error = `the payload does not fit in a NATS message of ${bytesMax} bytes: connect the worker by HTTP, or raise max_payload`;
  const failed = { execution: task.execution, output: '', progress: null, end: { result: null, error } };
  const report = { ...call, place: answer.place, waitMs: 0, runs: [...withoutOutput(call).runs, failed] };
  return withoutOversized(context, report, await awaitWork(context, report, true), bytesMax);
}

export async function handleWorkerHeartbeat(context: ApiContext, { body }: ApiRequest): Promise<ApiResponse> {
  const call = readWorkerCall(body);
  await checkJobs(context, call.jobs);
  const { validMs } = await workersOf(context).call({ ...call, runs: [], waitMs: 0, isHeartbeat: true });
  return { status: 200, headers: {}, body: { valid_ms: validMs } };
}

export function workersOf({ workers }: ApiContext): WorkerPort {
  if (workers === null) throw new CodedError('internal', 'this server has no worker registry');
  return workers;
}

/** Throws unless all the jobs exist, have the `worker` executor and are in the token's scope. */
export async function checkJobs({ backend }: ApiContext, names: readonly string[]): Promise<void> {
  for (const name of names) {
    // A rejection stops the worker, so catch up before rejecting: the job may have just been saved elsewhere.
    if ((await backend.jobToRun(name, false))?.job.executor === 'worker') continue;
    const job = (await backend.jobToRun(name, true))?.job;
    if (job === undefined) throw new CodedError('not-found', noSuch('job', shorten(name, 78)));
    if (job.executor === 'worker') continue;
    const advice = 'set its executor to worker, so that workers can process it';
    throw new CodedError('conflict', `job ${name} has the executor ${job.executor}: ${advice}`);
  }
}

/** Deregisters a rejected worker now, instead of when it times out. */
export async function deregisterIfRejected(workers: WorkerPort, call: WorkerCall, error: unknown): Promise<void> {
  if (error instanceof CodedError && (error.code === 'unauthorized' || error.code === 'forbidden'))
    await workers.call({ ...withoutOutput(call), waitMs: 0, isLeaving: true }).catch(() => {});
}

/** The token may be revoked, or a job may leave its scope, during the wait. */
export function awaitWork(context: ApiContext, call: WorkerCall, checksScope: boolean): Promise<WorkerAnswer> {
  const { backend, unlessRevoked } = context;
  const waiting = workersOf(context).call(call);
  if (unlessRevoked === undefined) return waiting;
  return unlessRevoked(waiting).then(async (answer) => {
    // Throws if the job is no longer in the token's scope.
    if (checksScope)
      for (const job of new Set(answer.start.map((task) => task.job))) await backend.jobToRun(job, false);
    return answer;
  });
}

export function writeWorkerResponse({ place, start, stop, done, validMs }: WorkerAnswer): Record<string, JsonOut> {
  return { place, start: start.map(writeTask), stop, done, valid_ms: validMs };
}

function writeTask(task: WorkerTask): JsonOut {
  const { execution, run, job, attempt, fence, scheduledAtMs, input, parents, timeoutMs, isTriedAgain } = task;
  const { workflow, batch } = task;
  return {
    execution,
    run,
    job,
    attempt,
    fence,
    scheduled_at: scheduledAtMs === null ? null : writeInstant(scheduledAtMs),
    input: input === '' ? null : new RawJson(input),
    parents: parents.map((parent) => ({ ...parent, result: readResult(parent.result) })),
    workflow: workflow && {
      id: workflow.id,
      logical_time: workflow.logicalTime,
      logical_date: workflow.logicalDate,
      inputs: workflow.inputs,
    },
    batch: batch && { ...batch },
    timeout_ms: timeoutMs,
    again: isTriedAgain,
    lease_ms: task.leaseMs,
    event: task.event,
  };
}
