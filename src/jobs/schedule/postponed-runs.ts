/**
 * A calendar can postpone the run of a scheduled time to a later day. An edit of the schedule replaces only the future
 * times, so the runs of earlier times are stored with the new version of the schedule, as additional instants.
 */

import { MOVED_DAYS_MAX } from './business-days.ts';
import { type CronList, nextWallSecond, previousWallSecond } from './cron/match-list.ts';
import { type DayMoves, pinnedRunDay } from './pinned-days.ts';
import type { Schedule } from './schedule.ts';
import { DAY_SECONDS } from './time/civil-date.ts';
import { localToInstant } from './time/instant.ts';
import { offsetAt, type ZoneTable } from './time/zone.ts';

/** The day is a day number since 1970 in the job's time zone. */
export type PostponedRun = readonly [scheduledDay: number, runMs: number];

/** If a schedule has postponed more runs, only the earliest are kept. */
const POSTPONED_RUNS_MAX = 100;

export interface MovedSchedule {
  /** As written, before calendars move its days. */
  readonly schedule: Schedule;
  readonly moves: DayMoves;
  readonly zone: ZoneTable;
}

/** Returns the runs that an edit at `nowMs` must keep, earliest first. `earlier` are those kept by previous edits. */
export function postponedAfterEdit(
  before: MovedSchedule,
  after: MovedSchedule,
  earlier: readonly PostponedRun[],
  nowMs: number,
): readonly PostponedRun[] {
  const kept = [...earlier, ...dueRuns(before, nowMs)]
    .filter(([day, runMs]) => runMs > nowMs && !willRunFor(after, day, nowMs))
    .sort(([, one], [, other]) => one - other);
  // Several closed days can move to one business day, where their times run once.
  return kept.filter(([, runMs], index) => runMs !== kept[index + 1]?.[1]).slice(0, POSTPONED_RUNS_MAX);
}

/** Yields the future runs of the times that were due by `nowMs`. */
function* dueRuns({ schedule, moves, zone }: MovedSchedule, nowMs: number): Iterable<PostponedRun> {
  if (schedule.type !== 'cron') return;
  const now = Math.floor((nowMs + offsetAt(zone, nowMs)) / 1_000);
  const today = Math.floor(now / DAY_SECONDS);
  for (const day of new Set([...moves.pins.map(([pinned]) => pinned), ...daysUpTo(today)])) {
    const shift = (pinnedRunDay(day, moves) - day) * DAY_SECONDS;
    const from = Math.max(day * DAY_SECONDS, now + 1 - shift);
    for (const second of secondsIn(schedule.lines, from, Math.min((day + 1) * DAY_SECONDS, now + 1)))
      yield [day, localToInstant((second + shift) * 1_000, zone)];
  }
}

function daysUpTo(today: number): readonly number[] {
  return Array.from({ length: MOVED_DAYS_MAX + 1 }, (_, index) => today - MOVED_DAYS_MAX + index);
}

function* secondsIn(lines: CronList, from: number, limit: number): Iterable<number> {
  for (let count = 0, next = from; count < POSTPONED_RUNS_MAX && next < limit; count += 1) {
    const second = nextWallSecond(lines, next, limit);
    if (second === null) return;
    yield second;
    next = second + 1;
  }
}

/** Whether the edited schedule has the day too, and so starts the postponed run itself, at its own time of day. */
function willRunFor({ schedule, moves, zone }: MovedSchedule, day: number, nowMs: number): boolean {
  if (schedule.type !== 'cron') return false;
  const last = previousWallSecond(schedule.lines, (day + 1) * DAY_SECONDS - 1, day * DAY_SECONDS);
  if (last === null) return false;
  return localToInstant((last + (pinnedRunDay(day, moves) - day) * DAY_SECONDS) * 1_000, zone) > nowMs;
}
