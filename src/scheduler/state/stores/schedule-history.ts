/**
 * The history in a queue schedule's row. Recent times refer to their runs; older ones are merged like a job's fires.
 *
 *   [ran Mon…Fri, 5] [skipped Sat…Sun, 2] [ran Mon, run] [ran Tue, run]
 */

import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { canMerge, type Decision } from '../history/fires.ts';
import { findRun } from '../model/run-lookup.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';
import { findSchedule } from '../model/schedule-lookup.ts';
import type { ScheduleFire, ScheduleRow } from '../model/schedule-rows.ts';
import { storeSchedule } from './schedule-store.ts';

/** The row is rewritten at each scheduled time. Older ranges are dropped, and `droppedUntilMs` records that. */
export const RANGES_MAX = 50;
const RECENT_RANGES = 5;

type History = Pick<ScheduleRow, 'fires' | 'earlier' | 'droppedUntilMs'>;

/** Merges and expires a history to which fires have been appended. */
export function compactHistory({ state, loggedMs }: ApplyContext, history: History): History {
  const fires: ScheduleFire[] = [];
  let isSettled = true;
  for (const [place, whole] of history.fires.entries()) {
    const { run, ...bare } = whole;
    // Stop at the first run that may yet be missed, so that a backlog costs one read.
    if (run !== undefined)
      isSettled &&= place < history.fires.length - RECENT_RANGES && !isUnstarted(findRun(state, run));
    const fire: ScheduleFire = isSettled ? bare : whole;
    const last = fires.at(-1);
    if (last === undefined || (last.run ?? fire.run) !== undefined || !canMerge(last, fire)) fires.push(fire);
    else fires[fires.length - 1] = { ...last, lastMs: fire.lastMs, count: last.count + fire.count };
  }
  const keptSinceMs = loggedMs - state.meta.settings.keepFiresMs;
  let { droppedUntilMs } = history;
  while (fires.length > RANGES_MAX || (fires.length > 1 && (fires[0] as ScheduleFire).lastMs < keptSinceMs))
    droppedUntilMs = fires.shift()?.lastMs;
  const earlier = history.earlier?.filter(({ generation }) => fires.some((fire) => fire.generation === generation));
  return { fires, earlier: earlier?.length === 0 ? undefined : earlier, droppedUntilMs };
}

/** Whether the outcome of the run's scheduled time is still `open`. */
export function isUnstarted(run: RunRow | undefined): boolean {
  return run !== undefined && !hasEnded(run) && run.hasStarted !== true;
}

/** Corrects the outcome of a time whose run has ended without starting. */
export function correctFire(state: State, uid: string, { id, schedule }: RunRow, decision: Decision): void {
  const row = schedule === undefined ? undefined : findSchedule(state, uid, schedule);
  if (row?.fires.some(({ run }) => run === id) !== true) return;
  const fires = row.fires.map((fire) => (fire.run === id ? { ...fire, ...decision } : fire));
  storeSchedule(state, uid, row, { ...row, fires });
}
