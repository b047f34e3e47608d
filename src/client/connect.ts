/**
 * The Carillon client library, which the packages `carillon` and `@carillon/client` both export.
 *
 *   import { connect } from 'carillon';
 *
 *   const carillon = await connect('http://127.0.0.1:8080');
 *   await carillon.put({ name: 'report', schedule: '0 3 * * *', command: 'make report' });
 *   const { state } = await carillon.run('report');
 *   await carillon.close();
 *
 * `connection.ts` retries requests and resumes event streams (`retry.ts`) over either transport
 * (`http-client.ts`, `nats-client.ts`). The CLI uses the same modules. Types are derived from the operations table
 * (`typed-call.ts`), so a new operation needs no change here.
 */

import { CodedError } from '../base/errors.ts';
import { writeInstant } from '../jobs/schedule/time/instant.ts';
import { type Staleness, stalenessText } from '../jobs/staleness.ts';
import type { Client, OptionNames } from './client.ts';
import { type Address, withDefaults } from './client-options.ts';
import type { ConnectOptions, CreateOptions } from './connect-options.ts';
import { Connection, emitWarning } from './connection.ts';
import { Deadlines } from './deadlines.ts';
import { lazyClient } from './lazy-client.ts';
import { NonRetryableError } from './non-retryable-error.ts';
import { openTelemetry } from './open-telemetry.ts';
import { timeoutMsOf } from './options.ts';
import { RefusedRunsError } from './refused-runs-error.ts';
import { ResultOmittedError } from './result-omitted-error.ts';
import { RunFailedError } from './run-failed-error.ts';
import { runType } from './typed-queue.ts';
import { AttemptAbortedError } from './work/attempt-aborted-error.ts';
import { isFinalFailure } from './work/final-failure.ts';

export type { Member } from '../api/cluster/schemas.ts';
export type { DiscardedFailures, KeptFailures, RetriedFailures } from '../api/failures/schemas.ts';
export type { Fire, Job, JobDocument } from '../api/job-schemas.ts';
export type { Queue as QueueCounts } from '../api/queues/schemas.ts';
export type { Batch, BatchResult } from '../api/runs/batch-schemas.ts';
export type { Execution, ListedRun, Run, WholeRun } from '../api/runs/schemas.ts';
export type { WholeWorkflowRun, WorkflowRun, WorkflowStep } from '../api/workflows/schemas.ts';
export type { ErrorCode, ErrorReason, ErrorSubject } from '../base/errors.ts';
export type { EndedBatch } from '../jobs/runs/ended-batch.ts';
export type { BatchOptions, BatchRun, FollowUp } from './batches.ts';
export type { CrashHook, WorkerDefinition } from './command/definition.ts';
export type { ConnectOptions, CreateOptions } from './connect-options.ts';
export type { FailureFilter } from './failures.ts';
export type { EnqueueRequest, HandledRun, Middleware } from './middleware.ts';
export type {
  CallOptions,
  Duration,
  EnqueueOptions,
  JobOptions,
  QueueOptions,
  QueueRun,
  RetryOptions,
  RunOptions,
} from './options.ts';
export type { CancelResult, Queue } from './queue.ts';
export type {
  BulkOptions,
  CountOptions,
  FindOptions,
  PageOptions,
  RunPage,
  RunSelection,
  RunSelector,
} from './run-selection.ts';
export type { BulkResult, RunCount } from './scans.ts';
export type { KeyedSchedule, ListedSchedule, ScheduleOptions, ScheduleOutcome } from './schedules.ts';
export type { TypeHandle } from './type-handle.ts';
export type { AnswerOf, BodyOf, CallName, CallOf, ItemOf, ListName } from './typed-call.ts';
export type { RunType, RunTypes, TypedQueue, TypedRun, TypeHandlers } from './typed-queue.ts';
export type { AbortReason } from './work/attempt-aborted-error.ts';
export type { Handler, HandlerContext, PendingSave, Work, WorkContext } from './work/handler.ts';
export type { QueueHandler } from './work/pool.ts';
export type { CloseOptions, Worker, WorkOptions } from './worker.ts';
/** `CodedError` is thrown for every failed request; its `code` identifies the failure. */
export {
  AttemptAbortedError,
  CodedError,
  type Connection,
  isFinalFailure,
  NonRetryableError,
  openTelemetry,
  RefusedRunsError,
  ResultOmittedError,
  RunFailedError,
  runType,
};

/**
 * Connects to `url`: http://host:8080, https://… or nats://host:4222. Given several addresses, as an array or separated
 * by commas, the client prefers the leader and fails over to the others. Rejects if no server responds. Once connected,
 * requests are retried for up to 30 seconds while no server is available.
 *
 * The default address is `CARILLON_URL`, or else http://127.0.0.1:8080.
 */
export async function connect(url?: Address, options: ConnectOptions = {}): Promise<Connection> {
  if (options.lazy === true) return createClient(url, options);
  const timeoutMs = timeoutMsOf('connect', options.timeout);
  const client = clientFor(url, options);
  try {
    await new Deadlines().within({ signal: options.signal, timeoutMs }, (signal) =>
      client.call({ operation: 'ready', timeoutMs: ANSWER_MS, signal }),
    );
    return new Connection(client, { ...options, timeoutMs });
  } catch (cause) {
    await client.close();
    throw cause;
  }
}

/** Like `connect`, but contacts no server before the first call. Use it at the top level of a module. */
export function createClient(url?: Address, options: CreateOptions = {}): Connection {
  return new Connection(clientFor(url, options), {
    ...options,
    timeoutMs: timeoutMsOf('createClient', options.timeout),
  });
}

function clientFor(url: Address | undefined, options: CreateOptions): Client {
  return lazyClient({
    ...options,
    ...withDefaults(url, options.token),
    names: NAMES,
    onStale: staleWarner(options.note ?? emitWarning),
    userAgent: 'carillon-client',
  });
}

const ANSWER_MS = 10_000;
const STALE_WARNING_MS = 60_000;

/** Warns at most once a minute, since an application may read many times a second. */
function staleWarner(warn: (text: string) => void): (staleness: Staleness) => void {
  let nextMs = 0;
  return (staleness) => {
    if (performance.now() < nextMs) return;
    nextMs = performance.now() + STALE_WARNING_MS;
    warn(stalenessText(staleness, writeInstant));
  };
}

const NAMES: OptionNames = {
  url: 'the url of connect()',
  cluster: 'the cluster option of connect()',
  natsCreds: 'the natsCreds option of connect()',
  token: 'pass it to connect() as the token option',
};
