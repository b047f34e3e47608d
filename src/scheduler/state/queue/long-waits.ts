/**
 * Long waits: runs that have waited ten minutes for a slot. They keep waiting but no longer block later runs of a job
 * that forbids overlap. A scheduled or child run is superseded by the next scheduled time. Manual, backfill and event
 * runs, which would not recur, are overtaken instead.
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap, queuesAllRuns } from '../../../jobs/job.ts';
import { CAUSE, isRequestedCause } from '../../../jobs/run.ts';
import { jobRow, linkedRun, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow, WaitRow } from '../model/rows.ts';
import { LONG_WAIT_MS } from './start-deadlines.ts';

/** Maximum rows examined, newest runs first, since the scan blocks every server. */
const ROWS_MAX = 1_000;
/** A started run with more targets than this is never considered to be in a long wait. */
const TARGETS_MAX = 100;

/** Whether an active run blocks the job's next run. True if there are too many active runs to examine. */
export function hasBlockingRun(state: State, uid: string, isIgnored: (run: RunRow) => boolean): boolean {
  let next: string | null = null;
  for (const run of openRuns(state, uid)) {
    next = run.older;
    if (!isIgnored(run) && !(isRequestedCause(run.cause) && longWaits(state, run).length > 0)) return true;
  }
  // The scan may have been cut short. `openRuns` cannot tell: ID collisions in old data left it too high.
  return linkedRun(state, uid, next) !== null;
}

/** Returns the job's runs that are in a long wait, newest first. */
export function longWaitingRuns(state: State, uid: string): readonly RunRow[] {
  return [...openRuns(state, uid)].filter((run) => longWaits(state, run).length > 0);
}

/** Returns the run's wait rows if all its unfinished work is in a long wait, and otherwise none. */
export function longWaits(
  state: StateSource,
  { id, state: runState, targets, openTargets }: RunRow,
): readonly WaitRow[] {
  const isLong = (wait: WaitRow | undefined): wait is WaitRow =>
    wait !== undefined && wait.fromMs + LONG_WAIT_MS <= state.meta.loggedMs;
  if (runState === 'pending') return [state.get<WaitRow>(keys.wait(id, null))].filter(isLong);
  if (targets > TARGETS_MAX) return [];
  const waits: WaitRow[] = [];
  // Usually the first target already shows that the run is progressing.
  for (let ordinal = 0; waits.length + targets - ordinal >= openTargets; ordinal += 1) {
    if (ordinal === targets) return waits;
    const wait = state.get<WaitRow>(keys.wait(id, ordinal));
    if (isLong(wait)) waits.push(wait);
  }
  return [];
}

/** Yields active runs, newest first, up to `ROWS_MAX` rows. Stops at a dangling link, so the leader never throws. */
export function* openRuns(state: StateSource, uid: string): Iterable<RunRow> {
  let key = statusRow(state, uid).openHead;
  for (let examined = 0; key !== null && examined < ROWS_MAX; ) {
    const run: RunRow | undefined = state.get<RunRow>(keys.run(uid, key));
    if (run === undefined) return;
    key = run.older;
    examined += 1 + Math.min(run.targets, TARGETS_MAX);
    yield run;
  }
}

// Keeps the waiting runs of a job that forbids overlap from starting together. Several can be waiting, because a run in
// a long wait lets later ones pass, or because the job allowed overlaps when they were created. The leader checks this
// when it assigns a run, and `apply` checks it again.

/** False for every run that `isAnyRunning` counts, so two runs never wait for each other. */
export function mustStartAlone(state: StateSource, id: string): boolean {
  const row = jobRow(state, partsOfRun(id)[0]);
  if (row === undefined || !(forbidsOverlap(row.job) || queuesAllRuns(row.job))) return false;
  const run = state.get<RunRow>(keys.run(...partsOfRun(id)));
  if (run === undefined) return false;
  // The job's serial queue has neither runs with a concurrency key, nor those from before an edit.
  if (queuesAllRuns(row.job)) return run.state === 'pending';
  // Manual runs and backfills always start.
  if (run.cause === CAUSE.hand || run.cause === CAUSE.backfill || isBootRun(run)) return false;
  // A run that skips busy nodes (`leftOut`) cannot overlap: it goes only to nodes that the others do not use.
  return run.state === 'pending' ? run.leftOut === undefined : longWaits(state, run).length > 0;
}

/** Examines only the newest active runs. Assuming that an unexamined one is running could block the job forever. */
export function isAnyRunning(state: StateSource, uid: string): boolean {
  const row = jobRow(state, uid);
  if (row !== undefined && queuesAllRuns(row.job)) return hasStartedRun(state, uid);
  for (const run of openRuns(state, uid))
    if (run.state === 'running' && run.cause !== CAUSE.backfill && longWaits(state, run).length === 0) return true;
  return false;
}

/** Includes runs between attempts. The list confirms the counters, since id collisions left `openRuns` too high. */
function hasStartedRun(state: StateSource, uid: string): boolean {
  const status = statusRow(state, uid);
  if (status.openRuns <= status.pendingRuns + (status.queued === null ? 0 : 1)) return false;
  let next: string | null = null;
  for (const run of openRuns(state, uid)) {
    if (run.state === 'running') return true;
    next = run.older;
  }
  return next !== null && state.get<RunRow>(keys.run(uid, next)) !== undefined;
}

/** Whether a run triggered by an event is still pending. A later event would only wait for the same nodes. */
export function isEventWaiting(state: State, uid: string): boolean {
  for (const run of openRuns(state, uid))
    if (run.state === 'pending' && run.cause === CAUSE.event && !isBootRun(run)) return true;
  return false;
}

/** An `@reboot` job has a separate run for each machine. */
function isBootRun({ cause, change }: RunRow): boolean {
  return cause === CAUSE.event && change?.node !== undefined;
}
