/**
 * Parses calendars, which list the times at which jobs must not run. Each entry (a closure) is read in the time zone of
 * the job that uses the calendar:
 *
 *   2026-12-25                        one day; 2026-12-24..2027-01-01 is a range
 *   12-25                             every year
 *   sat, mon-fri                      every week
 *   mon-fri 00:00-08:00               part of those days; 22:00-06:00 ends on the next day
 *   2026-12-24 14:00-18:00 +01:00     a fixed UTC offset, so the same instants for all jobs
 *   2026-12-24 14:00..2027-01-02 06:00  a period, with or without offsets (`closed-period.ts`)
 *   open 2026-12-19                   an exception that overrides all other entries
 *   2026-12-25 # Christmas Day        a comment, which may also be on its own line
 */
import type { ValidationError } from '../../base/errors.ts';
import { Heap } from '../../base/heap.ts';
import { readPeriod } from './closed-period.ts';
import { DAY_SECONDS, dateOf, dayNumberOf, daysInMonth, WEEKDAYS, weekdayOf } from './time/civil-date.ts';
import { parseInstant } from './time/instant.ts';
import { offsetAt, type ZoneTable } from './time/zone.ts';

export const CLOSURES_MAX = 2_000;
/** Kept small because a calendar is stored together with its earlier versions. */
export const CALENDAR_BYTES_MAX = 64 * 1024;
/** The most days that one closure may span. */
export const DAYS_MAX = 3_660;
const LENGTH_MAX = 200;
/** Across all closures, counting repeats. Parsing a calendar blocks the server, so its cost must be bounded. */
export const ALL_DAYS_MAX = 100_000;
export const CLOSURE_SYNTAX =
  'such as 2026-12-25, 2026-12-24..2026-12-31, 12-25 (each year), sat, mon-fri 18:00-24:00, or open 2026-12-19';

/** A half-open range of seconds within a day. */
export type Hours = readonly [from: number, to: number];

/** Days are keyed by day number since 1970, by month and day (`12-25`), or by weekday name. */
export interface Calendar {
  readonly closed: ReadonlyMap<string | number, readonly Hours[]>;
  readonly open: ReadonlySet<string | number>;
  /** Alternating start and end instants of the closures that have a fixed UTC offset, in ascending order. */
  readonly edgesMs: readonly number[];
  /** The same for the periods among them. */
  readonly periodEdgesMs: readonly number[];
  /** All seven weekdays are closed (a way to suspend many jobs), so searches for the next time can stop at once. */
  readonly isNeverOpen: boolean;
}

const CLOSURE_PATTERN =
  /^(open\s+)?(?:(?<day>(?:\d{4}-)?\d\d-\d\d)(?:\.\.(?<lastDay>(?:\d{4}-)?\d\d-\d\d))?|(?<weekdays>[a-z]{3,9}(?:-[a-z]{3,9})?(?:\s*,\s*[a-z]{3,9}(?:-[a-z]{3,9})?)*))(?:\s+(?<from>\d\d?:\d\d)-(?<to>\d\d?:\d\d)(?:\s+(?<offset>Z|[+-]\d\d:\d\d))?)?$/i;

const WEEKDAY = /^(mon|tues?|wed(nes)?|thu(rs?)?|fri|sat(ur)?|sun)(days?)?$/i;
const INVALID_CLOSURE = 'is not a day or a time range';

/** Stops at the first invalid closure and reports it as a validation error. */
export function readCalendar(closures: readonly string[], faults: ValidationError[] = []): Calendar {
  const closed = new Map<string | number, readonly Hours[]>();
  const open = new Set<string | number>();
  const fixed: Hours[] = [];
  const periods: Hours[] = [];
  let allDays = 0;
  for (const [index, text] of closures.entries()) {
    if (text.startsWith('#') && text.length <= LENGTH_MAX) continue;
    const read = text.length > LENGTH_MAX ? INVALID_CLOSURE : readEntry(text);
    if (typeof read === 'string') {
      const value = text.slice(0, LENGTH_MAX);
      faults.push({ field: `closed.${index}`, value, allowed: CLOSURE_SYNTAX, message: read });
      break;
    }
    allDays += read.parts.length;
    if (allDays > ALL_DAYS_MAX) {
      const message = 'makes the calendar exceed its limit on days';
      faults.push({ field: `closed.${index}`, value: text, allowed: `${ALL_DAYS_MAX} days in all closures`, message });
      break;
    }
    if (read.instantsMs !== undefined) periods.push(read.instantsMs);
    for (const [day, hours] of read.parts) {
      if (read.isOpen) open.add(day);
      else if (read.offset !== undefined) fixed.push(fixedHours(Number(day), hours, read.offset));
      else closed.set(day, [...(closed.get(day) ?? []), hours]);
    }
  }
  const isNeverOpen = open.size === 0 && WEEKDAYS.every((day) => closed.get(day)?.some(isWholeDay));
  return { closed, open, edgesMs: edgesOf(fixed), periodEdgesMs: edgesOf(periods), isNeverOpen };
}

/** Adds the days of a time zone that periods with a UTC offset cover completely, so that they are no business days. */
export function calendarInZone(calendar: Calendar, zone: ZoneTable): Calendar {
  if (calendar.periodEdgesMs.length === 0) return calendar;
  const closed = new Map(calendar.closed);
  const edges = calendar.periodEdgesMs.map((atMs) => (atMs + offsetAt(zone, atMs)) / 1_000 / DAY_SECONDS);
  for (let at = 0; at < edges.length; at += 2)
    for (let day = Math.ceil(edges[at] as number); day + 1 <= (edges[at + 1] as number); day += 1)
      closed.set(day, [[0, DAY_SECONDS]]);
  return { ...calendar, closed };
}

function fixedHours(day: number, hours: Hours, offset: string): Hours {
  const midnightMs = day * DAY_SECONDS * 1_000 + (epochAt(offset) ?? 0);
  return [midnightMs + hours[0] * 1_000, midnightMs + hours[1] * 1_000];
}

/** Returns the instant at which 1970 starts at this UTC offset, or undefined if the offset is invalid. */
function epochAt(offset: string): number | undefined {
  return parseInstant(`1970-01-01T00:00:00${offset.toUpperCase()}`);
}

/** Sorts the ranges and merges those that touch or overlap. */
function edgesOf(fixed: readonly Hours[]): readonly number[] {
  const edges: number[] = [];
  const soonest = new Heap<Hours>(([one], [other]) => one < other);
  for (const hours of fixed) soonest.push(hours);
  for (let next = soonest.pop(); next !== undefined; next = soonest.pop()) {
    const [fromMs, toMs] = next;
    const lastMs = edges.at(-1) ?? Number.NEGATIVE_INFINITY;
    if (fromMs > lastMs) edges.push(fromMs, toMs);
    else edges[edges.length - 1] = Math.max(lastMs, toMs);
  }
  return edges;
}

function isWholeDay([from, to]: Hours): boolean {
  return from === 0 && to === DAY_SECONDS;
}

interface Entry {
  readonly parts: readonly (readonly [day: string | number, hours: Hours])[];
  readonly isOpen: boolean;
  readonly offset: string | undefined;
  readonly instantsMs?: Hours;
}

/** Returns an error message if the entry is invalid. */
function readEntry(text: string): Entry | string {
  const period = readPeriod(text);
  if (period === undefined) return readClosure(text);
  if (typeof period === 'string') return period;
  const { closures, ...instants } = period;
  let entry: Entry = { parts: [], isOpen: false, offset: undefined };
  for (const read of closures.map(readClosure)) {
    if (typeof read === 'string') return read;
    entry = { ...read, ...instants, parts: [...entry.parts, ...read.parts] };
  }
  return entry;
}

function readClosure(text: string): Entry | string {
  const match = CLOSURE_PATTERN.exec(text.replace(/\s*#.*$/, '').trim());
  if (match === null) return INVALID_CLOSURE;
  const { day = '', lastDay = day, weekdays = '', from = '00:00', to = '24:00', offset } = match.groups ?? {};
  const days = day === '' ? weekdaysIn(weekdays) : datesFrom(day, lastDay);
  if (typeof days === 'string') return days;
  const isOpen = match[1] !== undefined;
  if (isOpen && match.groups?.['from'] !== undefined) return 'has hours, and only whole days can be open';
  // Recurring days do not map to fixed instants.
  if (offset !== undefined && typeof days[0] !== 'number') return 'has an offset, which needs a date with its year';
  if (offset !== undefined && epochAt(offset) === undefined) return 'has an invalid UTC offset';
  const [start, end] = [secondOf(from), secondOf(to)];
  if (!(start < DAY_SECONDS && end <= DAY_SECONDS)) return 'has an invalid time of day';
  if (start === end) return 'has an empty time range';
  const parts = days.map((one): readonly [string | number, Hours] => [one, [start, start < end ? end : DAY_SECONDS]]);
  if (start < end || end === 0) return { parts, isOpen, offset };
  // The day after 02-28 depends on the year.
  if (day.length === 5) return 'passes midnight on days without a year: write a line for each day';
  return { parts: [...parts, ...days.map((one) => [dayAfter(one), [0, end]] as const)], isOpen, offset };
}

/** `day` is a day number or a weekday name. */
function dayAfter(day: string | number): string | number {
  return typeof day === 'number' ? day + 1 : (WEEKDAYS[(WEEKDAYS.indexOf(day) + 1) % 7] as string);
}

function weekdaysIn(list: string): readonly string[] | string {
  const spans = list.split(',').map((span) => {
    const [first = '', last = first] = span.trim().split('-');
    return weekdaysFrom(first, last);
  });
  return spans.some((span) => span.length === 0) ? INVALID_CLOSURE : [...new Set(spans.flat())];
}

function secondOf(time: string): number {
  const [hour = 0, minute = 0] = time.split(':').map(Number);
  return minute < 60 ? hour * 3_600 + minute * 60 : Number.NaN;
}

function weekdaysFrom(first: string, last: string): readonly string[] {
  const [from, to] = [first, last].map((name) =>
    WEEKDAY.test(name) ? WEEKDAYS.indexOf(name.slice(0, 3).toLowerCase()) : -1,
  ) as [number, number];
  if (from < 0 || to < 0) return [];
  return Array.from({ length: ((to - from + 7) % 7) + 1 }, (_, at) => WEEKDAYS[(from + at) % 7] as string);
}

/** Dates without a year are resolved in a leap year, so that 02-29 exists. */
function datesFrom(first: string, last: string): readonly (string | number)[] | string {
  const isYearly = first.length === 5;
  const numbers = [first, last].map((date) => dayNumber(isYearly ? `2000-${date}` : date));
  const [from = Number.NaN, to = Number.NaN] = numbers;
  if (isYearly !== (last.length === 5)) return 'has a year at one end only';
  if (Number.isNaN(from + to)) return 'has a date that does not exist';
  const count = (to < from && isYearly ? to + 366 : to) - from + 1;
  if (count < 1) return 'ends before it begins: write the earlier day first';
  if (count > DAYS_MAX) return `has more than ${DAYS_MAX} days`;
  return Array.from({ length: count }, (_, at) =>
    isYearly ? monthDay(LEAP_YEAR + ((from - LEAP_YEAR + at) % 366)) : from + at,
  );
}

const LEAP_YEAR = dayNumberOf(2000, 1);

function dayNumber(date: string): number {
  const [year = 0, month = 0, day = 0] = date.split('-').map(Number);
  const isDate = month >= 1 && month <= 12 && day >= 1 && day <= daysInMonth(year, month);
  return isDate ? dayNumberOf(year, month) + day - 1 : Number.NaN;
}

function monthDay(number: number): string {
  const { month, day } = dateOf(number);
  return `${String(month).padStart(2, '0')}-${String(day).padStart(2, '0')}`;
}

/** Returns the closed hours of a day, given as a day number since 1970. */
export function closedHoursOn(calendar: Calendar, day: number): readonly Hours[] {
  return isOpenOn(calendar, day) ? [] : keysOf(day).flatMap((key) => calendar.closed.get(key) ?? []);
}

/** Whether an `open` entry overrides the closures on this day. */
export function isOpenOn({ open }: Calendar, day: number): boolean {
  return open.size > 0 && keysOf(day).some((key) => open.has(key));
}

function keysOf(day: number): readonly (string | number)[] {
  return [day, monthDay(day), WEEKDAYS[weekdayOf(day)] as string];
}
