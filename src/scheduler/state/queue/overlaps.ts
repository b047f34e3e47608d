/**
 * Keeps the waiting runs of a job that forbids overlap from starting together. Several can be waiting, because a run in
 * a long wait lets later ones pass (`long-waits.ts`), or because the job allowed overlaps when they were created. The
 * leader checks this when it places a run, and `apply` checks it again. Since feature level 10.
 */
import { partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { jobRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { isAtLevel } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow } from '../model/rows.ts';
import { longWaits, openRuns } from './long-waits.ts';

/** Whether a waiting run must keep waiting because another run of its job is running. */
export function wouldOverlap(state: State, run: string): boolean {
  return mustStartAlone(state, run) && isAnyRunning(state, partsOfRun(run)[0]);
}

/** False for every run that `isAnyRunning` counts, so two runs never wait for each other. */
export function mustStartAlone(state: State, id: string): boolean {
  const row = isAtLevel(state, 10) ? jobRow(state, partsOfRun(id)[0]) : undefined;
  if (row === undefined || !forbidsOverlap(row.job)) return false;
  const run = state.get<RunRow>(keys.run(...partsOfRun(id)));
  if (run === undefined) return false;
  // Manual runs and backfills always start.
  if (run.cause === CAUSE.hand || run.cause === CAUSE.backfill || isBootRun(run)) return false;
  // A run with `leftOut` goes only to nodes that the others do not use.
  return run.state === 'pending' ? run.leftOut === undefined : longWaits(state, run).length > 0;
}

/** Looks only at the newest active runs (`openRuns`): with an older one, a backlog could otherwise never start. */
export function isAnyRunning(state: State, uid: string): boolean {
  for (const run of openRuns(state, uid))
    if (run.state === 'running' && run.cause !== CAUSE.backfill && longWaits(state, run).length === 0) return true;
  return false;
}

/** Whether an event's run has not started yet. A later event would wait for the same nodes, so it gains nothing by passing it. */
export function isEventWaiting(state: State, uid: string): boolean {
  if (!isAtLevel(state, 10)) return false;
  for (const run of openRuns(state, uid))
    if (run.state === 'pending' && run.cause === CAUSE.event && !isBootRun(run)) return true;
  return false;
}

/** An `@reboot` job has a separate run for each machine. */
function isBootRun({ cause, change }: RunRow): boolean {
  return cause === CAUSE.event && change?.node !== undefined;
}
