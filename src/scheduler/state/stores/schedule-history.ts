/**
 * The history in a queue schedule's row. Recent times refer to their runs; older ones are merged like a job's fires.
 *
 *   [ran Mon…Fri, 5] [skipped Sat…Sun, 2] [ran Mon, run] [ran Tue, run]
 */

import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { canMerge, type Decision } from '../history/fires.ts';
import { hasFeature } from '../model/feature-level.ts';
import { findRun } from '../model/run-lookup.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';
import { findSchedule } from '../model/schedule-lookup.ts';
import type { ScheduleFire, ScheduleRow } from '../model/schedule-rows.ts';
import { isOwed } from './miss-tally.ts';
import { storeSchedule } from './schedule-store.ts';

/** The row is rewritten at each scheduled time. Older ranges are dropped, and `droppedUntilMs` records that. */
export const RANGES_MAX = 50;
const RECENT_RANGES = 5;

type History = Pick<ScheduleRow, 'fires' | 'earlier' | 'droppedUntilMs' | 'droppedMisses'>;

/** Merges and expires a history to which fires have been appended. */
export function compactHistory({ state, loggedMs }: ApplyContext, history: History): History {
  const fires: ScheduleFire[] = [];
  let isSettled = true;
  for (const [place, whole] of history.fires.entries()) {
    const { run } = whole;
    // Stop at the first run that may yet be missed, so that a backlog costs one read.
    if (run !== undefined)
      isSettled &&= place < history.fires.length - RECENT_RANGES && !isUnstarted(findRun(state, run));
    append(fires, isSettled && !awaitsRetry(state, whole) ? withoutRun(whole) : whole);
  }
  const keptSinceMs = loggedMs - state.meta.settings.keepFiresMs;
  let { droppedUntilMs, droppedMisses } = history;
  while (fires.length > RANGES_MAX || (fires.length > 1 && (fires[0] as ScheduleFire).lastMs < keptSinceMs)) {
    const dropped = fires.shift() as ScheduleFire;
    droppedUntilMs = dropped.lastMs;
    if (isOwed(dropped) && hasFeature(state, 'schedule-backfills'))
      droppedMisses = (droppedMisses ?? 0) + dropped.count;
  }
  const earlier = history.earlier?.filter(({ generation }) => fires.some((fire) => fire.generation === generation));
  return {
    fires,
    earlier: earlier?.length === 0 ? undefined : earlier,
    droppedUntilMs,
    ...(droppedMisses && { droppedMisses }),
  };
}

function withoutRun({ run: _run, ...bare }: ScheduleFire): ScheduleFire {
  return bare;
}

/** The link to a kept failure stays, so that a retry and a backfill do not both run the time. */
function awaitsRetry(state: State, fire: ScheduleFire): boolean {
  if (fire.run === undefined || !isOwed(fire) || !hasFeature(state, 'schedule-backfills')) return false;
  return findRun(state, fire.run)?.failure !== undefined;
}

function append(fires: ScheduleFire[], fire: ScheduleFire): void {
  const last = fires.at(-1);
  if (last === undefined || (last.run ?? fire.run) !== undefined || !canMerge(last, fire)) fires.push(fire);
  else fires[fires.length - 1] = { ...last, lastMs: fire.lastMs, count: last.count + fire.count };
}

/** Replaces a range with its parts. The history gets extra room, so that a backfill does not push out other misses. */
export function replaceFire(applying: ApplyContext, uid: string, key: string, parts: readonly ScheduleFire[]): void {
  const row = findSchedule(applying.state, uid, key) as ScheduleRow;
  const fires: ScheduleFire[] = [];
  for (const fire of row.fires.flatMap((one) => (one.lastMs === parts.at(-1)?.lastMs ? parts : one)))
    append(fires, fire);
  const history = fires.length > 2 * RANGES_MAX ? compactHistory(applying, { ...row, fires }) : { fires };
  storeSchedule(applying.state, uid, row, { ...row, ...history });
}

/** Whether the outcome of the run's scheduled time is still `open`. */
export function isUnstarted(run: RunRow | undefined): boolean {
  return run !== undefined && !hasEnded(run) && run.hasStarted !== true;
}

/** Corrects the outcome of a time whose run has ended without starting. */
export function correctFire(state: State, uid: string, { id, schedule }: RunRow, decision: Decision): void {
  const row = schedule === undefined ? undefined : findSchedule(state, uid, schedule);
  if (row?.fires.some(({ run }) => run === id) !== true) return;
  const corrected = ({ isMadeUp: _isMadeUp, ...fire }: ScheduleFire): ScheduleFire => ({ ...fire, ...decision });
  const fires = row.fires.map((fire) => (fire.run === id ? corrected(fire) : fire));
  storeSchedule(state, uid, row, { ...row, fires });
}

/** The retry of a run that never started makes up for its time. */
export function linkRetry(applying: ApplyContext, uid: string, { id, schedule }: RunRow, run: string): void {
  if (schedule === undefined || !hasFeature(applying.state, 'schedule-backfills')) return;
  const fire = findSchedule(applying.state, uid, schedule)?.fires.find((one) => one.run === id);
  if (fire !== undefined && fire.outcome !== 'ran' && !fire.isMadeUp)
    replaceFire(applying, uid, schedule, [{ ...fire, run, isMadeUp: true }]);
}
