/**
 * Long waits: runs that have waited ten minutes for a slot. They keep waiting but no longer block later runs of a job
 * that forbids overlap. A scheduled or child run is superseded by the next scheduled time. Manual, backfill and event
 * runs, which would not recur, are overtaken instead.
 */

import { forbidsOverlap, queuesAllRuns } from '../../../jobs/job.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import { CAUSE, isRequestedCause } from '../../../jobs/run.ts';
import { jobRow, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { StateSource } from '../model/reader.ts';
import type { JobRow } from '../model/rows.ts';
import { openRunIds } from '../model/run-index.ts';
import { findRun, waitOf } from '../model/run-lookup.ts';
import {
  isFannedOut,
  type RunNotes,
  type RunRequest,
  type RunRow,
  stateOf,
  type Wait,
  waitsOn,
} from '../model/run-row.ts';
import { LONG_WAIT_MS } from '../notifications/sla-deadlines.ts';

/** Maximum rows examined, since the scan blocks every server. */
const ROWS_MAX = 1_000;
/** A started run with more targets than this is never considered to be in a long wait. */
const TARGETS_MAX = 100;

/** Whether an active run blocks the job's next run. True if there are too many active runs to examine. */
export function hasBlockingRun(
  state: State,
  uid: string,
  { ignoresBackfills, ignoresQueued }: Partial<Record<'ignoresBackfills' | 'ignoresQueued', boolean>>,
): boolean {
  const { openRuns: count, backfills, queued } = statusRow(state, uid);
  let left = count - (ignoresBackfills ? backfills : 0) - (ignoresQueued && queued !== null ? 1 : 0);
  for (const run of left === 0 ? [] : openRuns(state, uid)) {
    if ((ignoresBackfills && run.cause === CAUSE.backfill) || (ignoresQueued && waitsOn(run, 'overlap'))) continue;
    if (!isRequestedCause(run.cause) || longWaits(state, run).length === 0) return true;
    left -= 1;
  }
  return left > 0;
}

/** Whether the run is a retry in the job's serial queue, as with `as_scheduled`. */
export function isSerialRetry(run: RunRequest & RunNotes): boolean {
  return run.line === '' && run.isRepair === true;
}

export function hasSerialRetry(state: State, uid: string): boolean {
  return statusRow(state, uid).backfills > 0 && [...openRuns(state, uid)].some(isSerialRetry);
}

/** Returns the job's runs that are in a long wait. */
export function longWaitingRuns(state: State, uid: string): readonly RunRow[] {
  return [...openRuns(state, uid)].filter((run) => longWaits(state, run).length > 0);
}

/** Returns the run's waits if all its unfinished work is in a long wait, and otherwise none. */
export function longWaits(state: StateSource, run: RunRow): readonly Wait[] {
  const isLong = (wait: Wait | undefined): wait is Wait =>
    wait !== undefined && wait.fromMs + LONG_WAIT_MS <= state.meta.loggedMs;
  if (!isFannedOut(run)) return [run.wait].filter(isLong);
  const { targets, tally } = run;
  if (targets > TARGETS_MAX) return [];
  const waits: Wait[] = [];
  // Usually the first target already shows that the run is progressing.
  for (let ordinal = 0; waits.length + targets - ordinal >= tally.open; ordinal += 1) {
    if (ordinal === targets) return waits;
    waits.push(...[waitOf(state, run, ordinal)].filter(isLong));
  }
  return [];
}

/** Yields active runs, the running ones first, up to `ROWS_MAX` rows. */
export function* openRuns(state: StateSource, uid: string): Iterable<RunRow> {
  let examined = 0;
  for (const id of statusRow(state, uid).openRuns === 0 ? [] : openRunIds(state, uid)) {
    const run = findRun(state, id);
    if (run !== undefined) yield run;
    examined += 1 + Math.min(run?.targets ?? 0, TARGETS_MAX);
    if (examined >= ROWS_MAX) return;
  }
}

// Keeps the waiting runs of a job that forbids overlap from starting together. Several can be waiting, because a run in
// a long wait lets later ones pass, or because the job allowed overlaps when they were created. The leader checks this
// when it assigns a run, and `apply` checks it again.

/** False for every run that `isAnyRunning` counts, so two runs never wait for each other. */
export function mustStartAlone(state: StateSource, job: Job, run: RunRequest | RunRow): boolean {
  if (!(forbidsOverlap(job) || queuesAllRuns(job))) return false;
  const isStarted = 'phase' in run && stateOf(run) === 'running';
  // The job's serial queue has neither runs with a concurrency key, nor those from before an edit.
  if (queuesAllRuns(job) || isSerialRetry(run)) return !isStarted;
  // Manual runs and backfills always start.
  if (run.cause === CAUSE.hand || run.cause === CAUSE.backfill || isBootRun(run)) return false;
  // A run that skips busy nodes (`leftOut`) cannot overlap: it goes only to nodes that the others do not use.
  return isStarted ? longWaits(state, run).length > 0 : run.leftOut === undefined;
}

/** Includes runs between attempts. Assuming that an unexamined run is running could block the job forever. */
export function isAnyRunning(state: StateSource, uid: string): boolean {
  const countsAll = queuesAllRuns((jobRow(state, uid) as JobRow).job);
  for (const run of openRuns(state, uid)) {
    if (stateOf(run) !== 'running') return false;
    if (countsAll || ((run.cause !== CAUSE.backfill || isSerialRetry(run)) && longWaits(state, run).length === 0))
      return true;
  }
  return false;
}

/** Whether a run triggered by an event is still pending. A later event would only wait for the same nodes. */
export function isEventWaiting(state: State, uid: string): boolean {
  for (const run of openRuns(state, uid))
    if (stateOf(run) === 'pending' && run.cause === CAUSE.event && !isBootRun(run)) return true;
  return false;
}

/** An `@reboot` job has a separate run for each machine. */
export function isBootRun({ cause, change: overrides }: RunRequest): boolean {
  return cause === CAUSE.event && overrides?.node !== undefined;
}
