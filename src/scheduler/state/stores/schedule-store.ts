/** Stores queue schedules, and keeps their queue's due index, summary and timer in step with them. */

import { definedFields } from '../../../base/defined-fields.ts';
import { countCalendars, currentVersions } from '../cluster/records.ts';
import { type ApplyContext, countInMeta, type Writing } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { parseScheduleName, scheduleName } from '../model/key-parts.ts';
import { keys } from '../model/row-keys.ts';
import { NEVER_MS } from '../model/rows.ts';
import { partsOfTimer, timerEntry } from '../model/run-index.ts';
import { scheduleAt, scheduleSummary } from '../model/schedule-lookup.ts';
import type { NextTime, QueueSchedule, ScheduleRow, SchedulesRow } from '../model/schedule-rows.ts';
import { calendarsOfSchedule } from '../model/schedule-rows.ts';
import { entriesOf } from '../model/sorted-index.ts';
import { timerId } from '../model/timer-kinds.ts';
import { tallyMisses } from './miss-tally.ts';

const BYTES_PER_WEIGHT = 4_096;

/** The caller must call `armSchedules` before the entry ends. */
export function storeSchedule(state: State, uid: string, before: ScheduleRow | undefined, row: ScheduleRow): void {
  const index = state.index(keys.schedulesDue(uid));
  const [from, to] = [before && dueEntry(before), dueEntry(row)];
  if (from !== to && from !== undefined) index.delete(from);
  if (from !== to) index.add(to);
  if (before === undefined && row.variant !== undefined) state.index(keys.scheduleVariants(uid)).add(scheduleName(row));
  const key = keys.schedule(uid, row.key, row.variant);
  const isTallied = tallyMisses(state, uid, before, row.fires);
  state.put(key, isTallied === row.isTallied ? row : { ...row, isTallied });
  // It is not read again before its next time, so it need not stay in the cache.
  state.seal(key);
  if (before?.generation === row.generation) return;
  countSchedule(state, uid, row, 1);
  if (before !== undefined) countSchedule(state, uid, before, -1);
}

export function deleteSchedule(applying: ApplyContext, uid: string, row: ScheduleRow): void {
  deleteRow(applying.state, uid, row);
  tallyMisses(applying.state, uid, row, []);
  if (countSchedule(applying.state, uid, row, -1) === 0) detachSchedules(applying, uid);
  else armSchedules(applying, uid);
}

/** Stops a job's schedules and releases their calendars. `purgeSchedule` removes any remaining rows. */
export function detachSchedules(applying: ApplyContext, uid: string): void {
  const { state } = applying;
  const summary = scheduleSummary(state, uid);
  if (summary === undefined) return;
  if (summary.timerMs !== null) removeTimer(applying, timerId('schedules', uid), summary.timerMs);
  countCalendars(state, { calendars: Object.keys(summary.calendarUses), blackout: null }, -1);
  countInMeta(state, 'scheduledQueues', -1);
  state.delete(keys.schedules(uid));
}

/** Removes one schedule of a deleted job. Returns its weight, or 0 if none is left. */
export function purgeSchedule(state: State, uid: string): number {
  const [row] = schedulesDueBy(state, uid, NEVER_MS);
  if (row === undefined) return 0;
  deleteRow(state, uid, row);
  return weightOf(row);
}

/** Yields the schedules that are due by `untilMs`, oldest first. */
export function* schedulesDueBy(state: State, uid: string, untilMs: number): Iterable<ScheduleRow> {
  for (const entry of entriesOf(state, keys.schedulesDue(uid))) {
    const [name, dueMs] = partsOfTimer(entry);
    if (dueMs > untilMs) return;
    yield scheduleAt(state, uid, parseScheduleName(name)) as ScheduleRow;
  }
}

type Pace = Pick<SchedulesRow, 'fullSinceMs' | 'backoffMs'>;

/**
 * Sets the queue's timer for its earliest schedule. If that is overdue, the timer goes behind those of other jobs.
 * Without `pace`, a timer for overdue schedules stays as it is.
 */
export function armSchedules(applying: Writing & Pick<ApplyContext, 'loggedMs'>, uid: string, pace?: Pace): void {
  const { state, loggedMs } = applying;
  const summary = scheduleSummary(state, uid);
  if (summary === undefined) return;
  const { fullSinceMs: _fullSinceMs, backoffMs, timerMs: beforeMs, ...rest } = summary;
  const [, dueMs] = partsOfTimer(state.index(keys.schedulesDue(uid)).first() as string);
  const isDue = dueMs <= loggedMs;
  if (pace === undefined && isDue && (beforeMs ?? NEVER_MS) <= loggedMs + (backoffMs ?? 0)) return;
  const timerMs = isDue ? loggedMs + (pace?.backoffMs ?? 0) : dueMs < NEVER_MS ? dueMs : null;
  if (beforeMs !== null) removeTimer(applying, timerId('schedules', uid), beforeMs);
  if (timerMs !== null) addTimer(applying, timerId('schedules', uid), timerMs);
  state.put(keys.schedules(uid), { ...rest, timerMs, ...(isDue && pace && definedFields(pace)) });
}

/** The work of rewriting a schedule or enqueueing its run, in items of a command. */
export function weightOf({ change: overrides, terms: options }: QueueSchedule): number {
  return Math.ceil(JSON.stringify([overrides, options]).length / BYTES_PER_WEIGHT);
}

export function dueTimeOf({ nextMs, delayMs = 0 }: NextTime): number {
  return Math.min(NEVER_MS, (nextMs ?? NEVER_MS) + delayMs);
}

/** A schedule without a next time is listed last, so that a purge finds it. */
export function dueEntry(row: ScheduleRow): string {
  return timerEntry(scheduleName(row), dueTimeOf(row));
}

function deleteRow(state: State, uid: string, row: ScheduleRow): void {
  state.index(keys.schedulesDue(uid)).delete(dueEntry(row));
  if (row.variant !== undefined) state.index(keys.scheduleVariants(uid)).delete(scheduleName(row));
  state.delete(keys.schedule(uid, row.key, row.variant));
}

const NO_SCHEDULES = { type: 'schedules', count: 0, calendars: {}, calendarUses: {}, timerMs: null } as const;

/** Returns the new count. All of a queue's schedules together count as one job that uses a calendar. */
function countSchedule(state: State, uid: string, row: ScheduleRow, sign: 1 | -1): number {
  const { timing, zoneVersion } = row;
  const known = scheduleSummary(state, uid);
  if (known === undefined) countInMeta(state, 'scheduledQueues', 1);
  let summary: SchedulesRow = known ?? { ...NO_SCHEDULES, zoneVersion };
  if (timing.inherit) {
    const { inheriting = 0, ...rest } = summary;
    summary = inheriting + sign === 0 ? rest : { ...rest, inheriting: inheriting + sign };
  }
  for (const name of calendarsOfSchedule(row)) {
    const { [name]: _uses, ...calendarUses } = summary.calendarUses;
    const { [name]: _version, ...calendars } = summary.calendars;
    const before = Object.hasOwn(summary.calendarUses, name) ? (summary.calendarUses[name] as number) : 0;
    const after = before + sign;
    if (before === 0 || after === 0) countCalendars(state, { calendars: [name], blackout: null }, sign);
    if (before === 0) summary = { ...summary, calendars: { ...calendars, ...currentVersions(state, [name]) } };
    if (after === 0) summary = { ...summary, calendars, calendarUses };
    else summary = { ...summary, calendarUses: { ...calendarUses, [name]: after } };
  }
  state.put(keys.schedules(uid), { ...summary, count: summary.count + sign });
  return summary.count + sign;
}
