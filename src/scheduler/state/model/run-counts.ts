/** A job's number of unfinished runs by condition, from the counters in its status row. */

import { CAUSE } from '../../../jobs/run.ts';
import { hasEnded, type RunRow, stateOf } from './run-row.ts';
import type { StatusRow } from './status-row.ts';

export interface RunCounts {
  /** Runs that are due but cannot start yet, including retries whose backoff has ended. */
  readonly waiting: number;
  readonly delayed: number;
  /** Runs in the backoff before a retry. */
  readonly retrying: number;
  /** A run on several nodes counts as running until it has ended on all of them. */
  readonly running: number;
}

export function runCounts(status: StatusRow): RunCounts {
  const { openRuns, delayedRuns, behindRuns, waitingRuns, backoffRuns, queued } = status;
  const waiting = waitingRuns + (queued === null ? 0 : 1);
  return {
    waiting: waiting + behindRuns,
    delayed: delayedRuns - behindRuns,
    retrying: backoffRuns,
    running: openRuns - waiting - backoffRuns,
  };
}

export type RunCounter = 'openRuns' | 'delayedRuns' | 'behindRuns' | 'waitingRuns' | 'backoffRuns' | 'backfills';

/** Returns the counters that include the run. */
export function countersOf(run: RunRow | undefined): readonly RunCounter[] {
  if (run === undefined || hasEnded(run)) return [];
  if (stateOf(run) === 'delayed') return run.on === 'key' ? ['delayedRuns', 'behindRuns'] : ['delayedRuns'];
  const counters: RunCounter[] = run.cause === CAUSE.backfill ? ['openRuns', 'backfills'] : ['openRuns'];
  if (run.wait !== undefined) counters.push(run.phase === 'retrying' ? 'backoffRuns' : 'waitingRuns');
  return counters;
}
