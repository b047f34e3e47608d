/**
 * The history in a queue schedule's row. Recent times refer to their runs; older ones are merged like a job's fires.
 *
 *   [ran Mon…Fri, 5] [skipped Sat…Sun, 2] [ran Mon, run] [ran Tue, run]
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { isClaimed } from '../../../jobs/runs/work-state.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { retentionTimeMs } from '../core/retention-time.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { canMerge, type Decision } from '../history/fires.ts';
import type { ScheduleId } from '../model/key-parts.ts';
import { workOfTime } from '../model/owed-work.ts';
import { findRun } from '../model/run-lookup.ts';
import { type HistoryPosition, hasEnded, type RunRow } from '../model/run-row.ts';
import { findSchedule, scheduleAt } from '../model/schedule-lookup.ts';
import type { BackfillSlice } from '../model/schedule-misses.ts';
import type { ScheduleFire, ScheduleRow } from '../model/schedule-rows.ts';
import { hasListedRuns, unitNotes } from '../model/unit-index.ts';
import { isOwed } from './miss-tally.ts';
import { storeSchedule } from './schedule-store.ts';

/** The row is rewritten at each scheduled time. Older ranges are dropped, and `droppedUntilMs` records that. */
export const RANGES_MAX = 50;
const RECENT_RANGES = 5;

type History = Pick<ScheduleRow, 'fires' | 'earlier' | 'droppedUntilMs' | 'droppedMisses' | 'droppedTimes'>;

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
  const keptSinceMs = retentionTimeMs({ state, loggedMs }) - state.meta.settings.keepFiresMs;
  let { droppedUntilMs, droppedMisses, droppedTimes } = history;
  while (fires.length > RANGES_MAX || (fires.length > 1 && (fires[0] as ScheduleFire).lastMs < keptSinceMs)) {
    const dropped = fires.shift() as ScheduleFire;
    droppedUntilMs = dropped.lastMs;
    if (droppedTimes !== undefined) droppedTimes += dropped.count;
    if (isOwed(dropped)) droppedMisses = (droppedMisses ?? 0) + dropped.count;
  }
  const earlier = history.earlier?.filter(({ generation }) => fires.some((fire) => fire.generation === generation));
  return {
    fires,
    earlier: earlier?.length === 0 ? undefined : earlier,
    droppedUntilMs,
    ...(droppedMisses && { droppedMisses }),
    ...(droppedTimes !== undefined && { droppedTimes }),
  };
}

function withoutRun({ run: _run, ...bare }: ScheduleFire): ScheduleFire {
  return bare;
}

/** The link to a kept failure stays, so that a retry and a backfill do not both run the time. */
function awaitsRetry(state: State, fire: ScheduleFire): boolean {
  if (fire.run === undefined || !isOwed(fire)) return false;
  return findRun(state, fire.run)?.failure !== undefined;
}

function append(fires: ScheduleFire[], fire: ScheduleFire): void {
  const last = fires.at(-1);
  if (last === undefined || (last.run ?? fire.run) !== undefined || !canMerge(last, fire)) fires.push(fire);
  else fires[fires.length - 1] = { ...last, lastMs: fire.lastMs, count: last.count + fire.count };
}

/** Replaces a range with its parts. The history gets extra room, so that a backfill does not push out other misses. */
export function replaceFire(applying: ApplyContext, uid: string, id: ScheduleId, parts: readonly ScheduleFire[]): void {
  const stored = scheduleAt(applying.state, uid, id) as ScheduleRow;
  const row = countingDrops(stored);
  const fires: ScheduleFire[] = [];
  for (const fire of row.fires.flatMap((one) => (one.lastMs === parts.at(-1)?.lastMs ? parts : one)))
    append(fires, fire);
  const history = fires.length > 2 * RANGES_MAX ? compactHistory(applying, { ...row, fires }) : { fires };
  storeSchedule(applying.state, uid, stored, { ...row, ...history });
}

/** Positions stay valid only if the history counts the times that it drops. */
function countingDrops(row: ScheduleRow): ScheduleRow {
  return row.droppedTimes === undefined ? { ...row, droppedTimes: 0 } : row;
}

/** Whether the outcome of the run's scheduled time is still `open`. */
export function isUnstarted(run: RunRow | undefined): boolean {
  return run !== undefined && !hasEnded(run) && run.hasStarted !== true;
}

/** Corrects the outcome of a time whose run has ended without starting. */
export function correctFire(applying: ApplyContext, uid: string, ended: RunRow, decision: Decision): void {
  const { state } = applying;
  const { id, schedule, unit = '' } = ended;
  const row = schedule === undefined ? undefined : findSchedule(state, uid, schedule, ended.options?.type);
  if (row === undefined) return;
  const linked = row.fires.find(({ run }) => run === id);
  // A repair that never started leaves the time as it was before.
  if (ended.position !== undefined && (linked === undefined || ended.phase === 'cancelled')) {
    if (!isClaimed(workOfTime(state, uid, unit))) setMadeUp(applying, uid, ended, false);
    return;
  }
  if (linked === undefined) return;
  const corrected = ({ isMadeUp: _isMadeUp, ...fire }: ScheduleFire): ScheduleFire => ({ ...fire, ...decision });
  const fires = row.fires.map((fire) => (fire.run === id ? corrected(fire) : fire));
  storeSchedule(state, uid, row, { ...countingDrops(row), fires });
  notePositions(state, uid, row, linked, [id]);
}

/** The retry of a run that never started makes up for its time. */
export function linkRetry(applying: ApplyContext, uid: string, earlier: RunRow, run: string): void {
  const { id, schedule, position } = earlier;
  if (schedule === undefined) return;
  const row = findSchedule(applying.state, uid, schedule, earlier.options?.type);
  const fire = row?.fires.find((one) => one.run === id);
  if (row !== undefined && fire !== undefined && fire.outcome !== 'ran' && !fire.isMadeUp)
    replaceFire(applying, uid, row, [{ ...fire, run, isMadeUp: true }]);
  if (position === undefined || earlier.hasStarted === true) return;
  setMadeUp(applying, uid, earlier, true);
  patchRun(applying.state, ...partsOfRun(run), { position });
}

/** Tells runs for consecutive times of a range where they are, since the history may not keep links to them. */
export function notePositions(
  state: State,
  uid: string,
  schedule: ScheduleId,
  { firstMs, reason }: ScheduleFire,
  runs: readonly string[],
  slice?: BackfillSlice,
): void {
  if (runs.length === 0) return;
  const row = scheduleAt(state, uid, schedule) as ScheduleRow;
  const earlier = row.fires.filter((fire) => fire.firstMs < firstMs);
  const first = countTimes(row, earlier) + (slice?.before?.count ?? 0);
  const times = [
    slice?.before?.lastMs ?? earlier.at(-1)?.lastMs ?? 0,
    ...(slice?.times.map(([atMs]) => atMs) ?? [firstMs]),
    slice?.nextMs ?? row.fires[earlier.length + 1]?.firstMs ?? row.nextMs ?? 0,
  ];
  for (const [at, id] of runs.entries()) {
    const position: HistoryPosition = {
      ordinal: first + at,
      previousMs: times[at] as number,
      nextMs: times[at + 2] as number,
    };
    const run = patchRun(state, ...partsOfRun(id), { position });
    // A time that passed during an outage has no earlier run that could look for this one.
    if (reason !== 'window-passed' || hasListedRuns(state, run))
      patchRun(state, ...partsOfRun(id), unitNotes(state, run));
  }
}

function countTimes({ droppedTimes = 0 }: ScheduleRow, fires: readonly ScheduleFire[]): number {
  return fires.reduce((sum, { count }) => sum + count, droppedTimes);
}

function setMadeUp(applying: ApplyContext, uid: string, run: RunRow, isMadeUp: boolean): void {
  const { schedule = '', scheduledAtMs: atMs, position } = run;
  const row = findSchedule(applying.state, uid, schedule, run.options?.type);
  if (row === undefined || atMs === null || position === undefined) return;
  const earlier = row.fires.filter(({ lastMs }) => lastMs < atMs);
  const fire = row.fires[earlier.length];
  if (fire === undefined || fire.firstMs > atMs || fire.outcome === 'ran' || (fire.isMadeUp === true) === isMadeUp)
    return;
  const { isMadeUp: _isMadeUp, ...bare } = fire;
  const before = position.ordinal - countTimes(row, earlier);
  // New time zone data may have moved the times, but the range keeps its ends.
  const lastMs = Math.max(position.previousMs, fire.firstMs);
  const firstMs = position.nextMs > atMs ? Math.min(position.nextMs, fire.lastMs) : fire.lastMs;
  replaceFire(applying, uid, row, [
    ...(fire.firstMs < atMs ? [{ ...fire, lastMs, count: Math.max(1, before) }] : []),
    { ...bare, firstMs: atMs, lastMs: atMs, count: 1, ...(isMadeUp && { isMadeUp }) },
    ...(atMs < fire.lastMs ? [{ ...fire, firstMs, count: Math.max(1, fire.count - before - 1) }] : []),
  ]);
}
