/** A job's number of unfinished runs by condition, from the counters in its status row. */

import { CAUSE } from '../../../jobs/run.ts';
import { hasEnded, type RunRow, stateOf, waitsOn } from './run-row.ts';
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

type RunCounter = 'openRuns' | 'delayedRuns' | 'behindRuns' | 'waitingRuns' | 'backoffRuns' | 'backfills';

/** Adds the run to the counters that include it, or subtracts it. */
export function countRun(counters: Record<RunCounter, number>, run: RunRow, sign: 1 | -1): void {
  if (hasEnded(run)) return;
  if (stateOf(run) === 'delayed') {
    counters.delayedRuns += sign;
    if (waitsOn(run, 'key')) counters.behindRuns += sign;
    return;
  }
  counters.openRuns += sign;
  if (run.cause === CAUSE.backfill) counters.backfills += sign;
  if (run.phase === 'retrying') counters.backoffRuns += sign;
  else if (run.wait !== undefined) counters.waitingRuns += sign;
}
