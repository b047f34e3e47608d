/**
 * Calendars can move a scheduled day to another day, its run day. If a change of the calendars or of `on_closed` moved
 * a run day into or out of the past, its times would get no outcome, or two. To prevent that, a pin fixes the run day
 * that applied before the change. The pins are stored with the new version of the schedule.
 *
 * Days are day numbers since 1970 in the job's time zone.
 */

import { includesDay, MOVED_DAYS_MAX, movedDay, movedDays } from './business-days.ts';
import type { Calendar } from './calendar.ts';
import type { MonthDays } from './cron/cron.ts';
import { type CronList, nextWallSecond } from './cron/match-list.ts';
import { DAY_SECONDS, dayNumberOf, daysInMonth } from './time/civil-date.ts';

export type Pin = readonly [scheduledDay: number, runDay: number];

/** Everything that decides on which day a scheduled day runs. */
export interface DayMoves {
  readonly calendars: readonly Calendar[];
  /** Whether a closed day moves to the next (1) or previous (-1) business day. Null if it does not move. */
  readonly direction: 1 | -1 | null;
  readonly pins: readonly Pin[];
}

/** Returns the pins for a change from `before` to `after` at the wall-clock second `now`. */
export function pinsAfterChange(lines: CronList, before: DayMoves, after: DayMoves, now: number): readonly Pin[] {
  const today = Math.floor(now / DAY_SECONDS);
  const nearby = Array.from({ length: 2 * MOVED_DAYS_MAX + 1 }, (_, index) => today - MOVED_DAYS_MAX + index);
  return [...new Set([...before.pins.map(([day]) => day), ...nearby])].flatMap((day): readonly Pin[] => {
    const firstTime = nextWallSecond(lines, day * DAY_SECONDS, (day + 1) * DAY_SECONDS);
    if (firstTime === null) return [];
    const isAhead = (runDay: number): boolean => firstTime + (runDay - day) * DAY_SECONDS > now;
    const [oldDay, newDay] = [pinnedRunDay(day, before), runDayOf(day, after)];
    if (oldDay === newDay || Math.max(oldDay, newDay) < today || (isAhead(oldDay) && isAhead(newDay))) return [];
    // The change may also have closed the old day.
    const openDay = runDayOf(oldDay, after);
    return [[day, isAhead(oldDay) && isAhead(openDay) ? openDay : oldDay]];
  });
}

export function pinnedRunDay(day: number, moves: DayMoves): number {
  return moves.pins.find(([pinned]) => pinned === day)?.[1] ?? runDayOf(day, moves);
}

function runDayOf(day: number, { calendars, direction }: DayMoves): number {
  return direction === null ? day : movedDay(day, calendars, direction);
}

/** The days on which a cron line runs, given the days for which it is scheduled. */
export function runDays(scheduled: MonthDays, { calendars, direction, pins }: DayMoves): MonthDays {
  const unpinned: MonthDays = (year, month) =>
    pins.reduce((days, [day]) => days & ~bitOf(day, year, month), scheduled(year, month));
  const moved = direction === null ? unpinned : movedDays(unpinned, calendars, direction);
  const own = pins.filter(([day]) => includesDay(scheduled, day));
  return (year, month) => own.reduce((days, [, day]) => days | bitOf(day, year, month), moved(year, month));
}

/** Returns 0 if the day is in another month. */
function bitOf(day: number, year: number, month: number): number {
  const index = day - dayNumberOf(year, month);
  return index >= 0 && index < daysInMonth(year, month) ? 1 << index : 0;
}
