/**
 * The parsed form of a cron expression, and the days of a month that match it. These include relative days such as the
 * last day, the weekday nearest to the 15th, or the second Friday.
 */

import { dayNumberOf, daysInMonth, weekdayOf } from '../time/civil-date.ts';
import { type BitSet60, bitsBelow } from './bits.ts';

export interface Cron {
  /** Canonical form: six fields (seven with years), with lists merged and names and `?` resolved, and any cycle. */
  readonly text: string;
  readonly seconds: BitSet60;
  readonly minutes: BitSet60;
  /** Bit n is hour n. */
  readonly hours: number;
  /** Bit n is day n + 1. */
  readonly daysOfMonth: number;
  /** Bit n is month n; January is 1. */
  readonly months: number;
  /** Bit n is weekday n; Sunday is 0. */
  readonly weekdays: number;
  /** Relative days such as `L` or `15W`, in addition to `daysOfMonth`. */
  readonly movingDays: readonly RelativeDay[];
  /** Relative days such as `5L` or `5#3`, in addition to `weekdays`. */
  readonly movingWeekdays: readonly RelativeDay[];
  /** Null means every year. */
  readonly years: readonly number[] | null;
  /**
   * Whether a day matches if either its day of month or its weekday does, which is the case when both fields are
   * restricted. If one is a star, or the weekday field starts with `+`, both must match.
   */
  readonly eitherDay: boolean;
  /** Restricts the matching days to every Nth day or week. */
  readonly cycle?: DayCycle;
  /** Overrides the day, month and year fields once calendars have moved the scheduled days. */
  readonly days?: MonthDays;
}

/** A relative day: `L`, `L-3`, `LW` or `15W` in the day-of-month field; `5L` or `5#3` in the day-of-week field. */
export interface RelativeDay {
  /** One-based. Negative numbers count from the end of the month, so -1 is the last. */
  readonly nth: number;
  /** Count only this weekday (0 is Sunday), or all days if null. */
  readonly weekday: number | null;
  /** `W`: use the nearest day from Monday to Friday within the same month. */
  readonly isNearest: boolean;
}

export interface DayCycle {
  readonly count: number;
  readonly unit: 'days' | 'weeks';
  /** The first scheduled day, in days since 1970. Without it, the cycle has no beginning and includes `ORIGIN_DAY`. */
  readonly firstDay?: number;
}

/** Monday, 1 January 2024. Changing it would move stored schedules. */
export const ORIGIN_DAY = dayNumberOf(2024, 1);

/** Returns a set of days in the month: bit n is day n + 1. */
export type MonthDays = (year: number, month: number) => number;

/** Returns the matching days of a month: bit n is day n + 1. */
export function matchingDays(line: Cron, year: number, month: number): number {
  if (line.days !== undefined) return line.days(year, month);
  if (((line.months >>> month) & 1) === 0 || line.years?.includes(year) === false) return 0;
  const firstWeekday = weekdayOf(dayNumberOf(year, month));
  const length = daysInMonth(year, month);
  const weekdays = line.weekdays;
  // Rotate the week to start on the first of the month, then repeat it five times.
  const week = ((weekdays >>> firstWeekday) | (weekdays << (7 - firstWeekday))) & 0x7f;
  let byWeekday = week | (week << 7) | (week << 14) | (week << 21) | (week << 28);
  let byDay = line.daysOfMonth;
  for (const day of line.movingDays) byDay |= bitOf(day, firstWeekday, length);
  for (const day of line.movingWeekdays) byWeekday |= bitOf(day, firstWeekday, length);
  const days = line.eitherDay ? byDay | byWeekday : byDay & byWeekday;
  return line.cycle === undefined ? bitsBelow(days & 0x7fffffff, length) : days & cycleDays(line.cycle, year, month);
}

/** Returns the days of a month that are in the cycle: bit n is day n + 1. */
function cycleDays({ count, unit, firstDay }: DayCycle, year: number, month: number): number {
  // Weeks start on Monday, as the origin does.
  const periodOf = (day: number): number => Math.floor((day - ORIGIN_DAY) / (unit === 'weeks' ? 7 : 1));
  const firstPeriod = periodOf(firstDay ?? ORIGIN_DAY);
  const monthStart = dayNumberOf(year, month);
  let days = 0;
  for (let index = Math.max(0, (firstDay ?? monthStart) - monthStart); index < daysInMonth(year, month); index += 1)
    if ((periodOf(monthStart + index) - firstPeriod) % count === 0) days |= 1 << index;
  return days;
}

/** Returns 0 if the month has no such day. */
function bitOf({ nth, weekday, isNearest }: RelativeDay, firstWeekday: number, length: number): number {
  const step = weekday === null ? 1 : 7;
  const first = weekday === null ? 1 : 1 + ((weekday - firstWeekday + 7) % 7);
  const last = length - ((length - first) % step);
  const day = nth > 0 ? first + (nth - 1) * step : last + (nth + 1) * step;
  if (day < 1 || day > length) return 0;
  return 1 << ((isNearest ? nearestWorkday(day, (firstWeekday + day - 1) % 7, length) : day) - 1);
}

function nearestWorkday(day: number, weekday: number, length: number): number {
  if (weekday === 6) return day > 1 ? day - 1 : day + 2;
  if (weekday === 0) return day < length ? day + 1 : day - 2;
  return day;
}
