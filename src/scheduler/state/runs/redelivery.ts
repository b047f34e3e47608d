/**
 * Attempts that do not count against their run: undelivered ones, snoozed ones, those that a closing worker hands back,
 * and those lost together with others. Also decides when a lost attempt can still succeed.
 */

import type { Finish, RefusalReason } from '../../../jobs/execution.ts';
import { parseAttemptId } from '../../../jobs/ids.ts';
import { isFreeAttempt, type RetryDecision } from '../../../jobs/runs/retry.ts';
import { withRunOptions } from '../../../jobs/runs/run-options.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { AttemptRow, JobRow } from '../model/rows.ts';
import { findRun, waitOf } from '../model/run-lookup.ts';
import type { RunRow } from '../model/run-row.ts';
import { requeue } from '../queue/job-queue.ts';
import { isOnAllNodes } from '../queue/start-deadlines.ts';

/** Refusals by a worker that has left or is away. */
const UNDELIVERED: ReadonlySet<string> = new Set([
  'undelivered',
  'draining',
  'node-gone',
  'never-started',
] satisfies RefusalReason[]);
/** After this many refusals a run backs off before it is queued again, so that it cannot flood the log. */
const PROMPT_REQUEUES = 5;

export interface FreeAttempt {
  /** What to record. An attempt that was ended on purpose is `cancelled`. */
  readonly finish: Finish;
  readonly run: RunRow;
  readonly retry: RetryDecision;
}

/** Returns null unless the attempt is repeated without using up a retry. */
export function freeAttempt({ job }: JobRow, run: RunRow, row: AttemptRow, finish: Finish): FreeAttempt | null {
  const { excuse } = finish;
  if (excuse === undefined) return null;
  const { sharedLosses = 0 } = run;
  const freeAttempts = (parseAttemptId(row.id)?.attempt ?? 1) - 1 - row.tries;
  const excused = { excuse, freeAttempts, sharedLosses, isTriedAgain: row.isTriedAgain === true };
  if (!isFreeAttempt(withRunOptions(job, run.options), excused)) return null;
  const retry = { type: 'retry', delayMs: finish.retryInMs ?? 0, node: 'any' } as const;
  if (excuse === 'shared-loss') return { finish, run: { ...run, sharedLosses: sharedLosses + 1 }, retry };
  return { finish: { ...finish, outcome: 'cancelled' }, run, retry };
}

/** Whether no attempt of a single-target run has started, and the last one did not reach its worker. */
export function isUndelivered(state: State, job: JobRow, run: RunRow, row: AttemptRow, finish: Finish): boolean {
  return (
    !run.hasStarted &&
    run.targets === 1 &&
    UNDELIVERED.has(finish.reasonCode ?? '') &&
    isOnWorker(state, row) &&
    !isOnAllNodes(state, job, run)
  );
}

/** Returns an undelivered run to its position in the queue, or after several refusals to the end at `backoffMs`. */
export function redeliver(applying: ApplyContext, job: JobRow, run: RunRow, backoffMs: number): void {
  requeue(applying, job, run, run.attempts > PROMPT_REQUEUES ? backoffMs : (run.beginsMs ?? run.createdMs));
}

/** Whether a worker's lost attempt can still succeed: its retry has not been assigned yet. */
export function acceptsLateResult(source: Pick<RowSource, 'get'>, row: AttemptRow): boolean {
  const parts = row.state === 'lost' ? parseAttemptId(row.id) : undefined;
  if (parts === undefined || !isOnWorker(source, row)) return false;
  return waitOf(source, findRun(source, parts.run), parts.ordinal)?.attempt === parts.attempt + 1;
}

export function isOnWorker(source: Pick<RowSource, 'get'>, { node }: AttemptRow): boolean {
  return source.get(keys.node(node))?.via !== undefined;
}
