/** Enqueues runs in batches, optionally with a job that follows them. */

import type { BATCH_RUN_PARAMS } from '../api/operation-definition.ts';
import { CodedError } from '../base/errors.ts';
import type { RunProblem } from '../jobs/runs/describe-refusals.ts';
import type { INHERITED_OPTIONS } from './inherited-options.ts';
import { type CallOptions, type RunOptions, serializeRun } from './options.ts';
import { RefusedRunsError } from './refused-runs-error.ts';
import { checkedParts, REQUEST_BYTES_MAX, requestParts } from './request-parts.ts';
import type { AnswerOf, BodyOf, OperationCaller } from './typed-call.ts';

export type BatchRun = Pick<BodyOf<'run'>, keyof typeof BATCH_RUN_PARAMS>;

export interface BatchOptions extends CallOptions {
  /** A job to start once when all runs have ended. Its handler finds the batch's ID and counts in `context.batch`. */
  readonly then?: string | FollowUp | undefined;
}

export interface FollowUp extends Pick<RunOptions, (typeof INHERITED_OPTIONS)[number]> {
  readonly job: string;
  /** The type of the follow-up run. */
  readonly type?: string | undefined;
  /** Starts it only if every run of the batch was accepted and has succeeded. Default: it always starts. */
  readonly only_if?: 'succeeded' | undefined;
  readonly payload?: unknown;
  readonly inputs?: Readonly<Record<string, string | number | boolean>>;
}

export interface StartedBatch {
  readonly batch: string;
  readonly ids: readonly string[];
}

type Outcome = AnswerOf<'run-many'>['runs'][number];

/** In one `run-many` request. */
const RUNS_MAX = 10_000;

const NOT_SENT: RunProblem = { code: 'stopped', detail: 'not sent, because an earlier run was refused' };

/** `runs` are serialised already. */
export async function startBatch(
  connection: OperationCaller,
  job: string,
  runs: readonly BatchRun[],
  { signal, ...options }: BatchOptions,
): Promise<StartedBatch> {
  const hasFollowUp = options.then !== undefined;
  if (runs.length === 0 && !hasFollowUp) return { batch: '', ids: [] };
  const then = typeof options.then === 'object' ? serializeRun(options.then as BodyOf<'run'>) : options.then;
  const answer = await connection.call('run-many', {
    name: job,
    signal,
    body: { runs, ...(hasFollowUp ? { ...options, then } : {}) },
  });
  const ids = answer.runs.flatMap(({ id }) => id ?? []);
  if (ids.length < runs.length) throw new RefusedRunsError(answer);
  return { batch: answer.batch, ids };
}

/** Like `startBatch`, in as many requests as needed. Stops at the first that has a refusal. */
export async function startBatches(
  connection: OperationCaller,
  job: string,
  runs: readonly BatchRun[],
  options: BatchOptions,
): Promise<readonly string[]> {
  if (options.then !== undefined) {
    const [part = [], other] = requestParts(runs, RUNS_MAX);
    if (other === undefined) return (await startBatch(connection, job, part, options)).ids;
    throw new CodedError(
      'too-large',
      `a batch with then is limited to ${RUNS_MAX} runs and ${REQUEST_BYTES_MAX} bytes`,
    );
  }
  const outcomes: Outcome[] = [];
  let batch = '';
  const refused = (problem: RunProblem): RefusedRunsError =>
    new RefusedRunsError({ batch, runs: runs.map((_, at) => outcomes[at] ?? { problem }) });
  for (const part of checkedParts(runs, RUNS_MAX, 'runs')) {
    const answer = await connection
      .call('run-many', { name: job, signal: options.signal, body: { runs: part } })
      .catch((error: unknown) => {
        const isPartial = outcomes.length > 0 && error instanceof CodedError;
        throw isPartial ? refused({ code: error.code, detail: error.message }) : error;
      });
    batch = answer.batch;
    outcomes.push(...answer.runs);
    if (answer.runs.some(({ id }) => id === undefined)) throw refused(NOT_SENT);
  }
  return outcomes.flatMap(({ id }) => id ?? []);
}
