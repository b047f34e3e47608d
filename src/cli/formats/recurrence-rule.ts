/**
 * Expands an iCalendar recurrence rule (RFC 5545, section 3.3.10) up to a time limit, one day at a time. It replaces
 * the iterator of ical.js, which loops forever if a rule never matches, and fails or invents dates if it rarely does.
 *
 * Times are wall-clock seconds since 1970, and days are day numbers since 1970.
 */
import { DAY_SECONDS, dateOf, dayNumberOf, daysInMonth, weekdayOf } from '../../jobs/schedule/time/civil-date.ts';

type NumberPart = `BY${'SECOND' | 'MINUTE' | 'HOUR' | 'MONTHDAY' | 'YEARDAY' | 'WEEKNO' | 'MONTH' | 'SETPOS'}`;
type Parts = { readonly [Part in NumberPart]?: readonly number[] } & { readonly BYDAY?: readonly string[] };

/** A rule in the form that ical.js parses. The caller applies `UNTIL`, which may be in another time zone. */
export interface RecurrenceRule {
  readonly freq: string;
  readonly interval: number;
  readonly count: number | null;
  /** The first day of the week; 1 is Sunday. */
  readonly wkst: number;
  readonly parts: Parts;
}

/** Yields the occurrences before `limit` in order. `start` (`DTSTART`) is always the first, even if the rule does not match it. */
export function* expandRule(rule: RecurrenceRule, start: number, limit: number): Generator<number, undefined> {
  const unit = UNIT_SECONDS[rule.freq];
  const matches = unit === undefined ? longPeriodTimes(rule, start, limit) : shortPeriodTimes(rule, unit, start, limit);
  let remaining = (rule.count || Number.POSITIVE_INFINITY) - 1;
  yield start;
  for (const time of matches) {
    if (remaining <= 0 || time >= limit) return;
    if (time <= start) continue;
    remaining -= 1;
    yield time;
  }
}

const UNIT_SECONDS: Readonly<Record<string, number>> = { SECONDLY: 1, MINUTELY: 60, HOURLY: 3_600, DAILY: DAY_SECONDS };
const PERIOD_MONTHS: Readonly<Record<string, number>> = { MONTHLY: 1, YEARLY: 12 };
const WEEKDAYS = ['SU', 'MO', 'TU', 'WE', 'TH', 'FR', 'SA'];
const CLOCK_PARTS = [
  { part: 'BYHOUR', seconds: 3_600, size: 24 },
  { part: 'BYMINUTE', seconds: 60, size: 60 },
  { part: 'BYSECOND', seconds: 1, size: 60 },
] as const;

/** Yields the matching times for a frequency of daily or shorter, whose period is `unit` seconds long. */
function* shortPeriodTimes(rule: RecurrenceRule, unit: number, start: number, limit: number): Iterable<number> {
  const step = unit * rule.interval;
  const offsets = clockTimes(rule, start, (seconds) => (seconds < unit ? 'expand' : 'omit'));
  const selected = [...positions(rule, offsets.length)].map((index) => offsets[index] as number);
  if (selected.length === 0) return;
  // The periods' start times within a day, grouped modulo `step`, so that one lookup finds those that `INTERVAL`
  // selects.
  const starts = clockTimes(rule, start, (seconds) => (seconds < unit ? 'omit' : 'filter'));
  const periods = Map.groupBy(starts, (period) => period % step);
  const isMatch = dayFilter(rule, dayOf(start));
  const firstPeriod = start - modulo(start, unit);
  for (let day = dayOf(start); day * DAY_SECONDS < limit; day += 1) {
    const group = periods.get(modulo(firstPeriod - day * DAY_SECONDS, step));
    if (group === undefined || !isMatch(day)) continue;
    for (const period of group) for (const offset of selected) yield day * DAY_SECONDS + period + offset;
  }
}

/** Yields the matching times for a weekly, monthly or yearly frequency. */
function* longPeriodTimes(rule: RecurrenceRule, start: number, limit: number): Iterable<number> {
  const times = clockTimes(rule, start, () => 'expand');
  const isMatch = dayFilter(rule, dayOf(start));
  const firstDayOf = periodStarts(rule, dayOf(start));
  for (let period = 0; firstDayOf(period) * DAY_SECONDS < limit; period += rule.interval) {
    const days: number[] = [];
    for (let day = firstDayOf(period), end = firstDayOf(period + 1); day < end; day += 1)
      if (isMatch(day)) days.push(day);
    for (const index of positions(rule, days.length * times.length))
      yield (days[Math.floor(index / times.length)] as number) * DAY_SECONDS + (times[index % times.length] as number);
  }
}

/** Returns the first day of a week, month or year by its number; period 0 contains `startDay`. */
function periodStarts(rule: RecurrenceRule, startDay: number): (period: number) => number {
  if (rule.freq === 'WEEKLY') return (period) => weekStart(rule, startDay) + 7 * period;
  const length = PERIOD_MONTHS[rule.freq];
  if (length === undefined) throw new Error('its RRULE has no FREQ');
  const { year, month } = dateOf(startDay);
  return (period) => {
    const months = (Math.floor((month - 1) / length) + period) * length;
    return dayNumberOf(year + Math.floor(months / 12), (months % 12) + 1);
  };
}

/**
 * Returns the times of day (in seconds, sorted) that `BYHOUR`, `BYMINUTE` and `BYSECOND` select. If the rule lacks a
 * part, the role `expand` takes its value from `start`, and `filter` allows every value.
 */
function clockTimes(
  { parts }: RecurrenceRule,
  start: number,
  roleOf: (seconds: number) => 'expand' | 'filter' | 'omit',
): readonly number[] {
  let times = [0];
  for (const { part, seconds, size } of CLOCK_PARTS) {
    const role = roleOf(seconds);
    if (role === 'omit') continue;
    const wanted = parts[part] ?? (role === 'expand' ? [modulo(Math.floor(start / seconds), size)] : undefined);
    const values = Array.from({ length: size }, (_, value) => value).filter((value) => wanted?.includes(value) ?? true);
    times = times.flatMap((time) => values.map((value) => time + value * seconds));
  }
  return times;
}

/** The indexes that `BYSETPOS` selects among the candidates of one period, in order. */
function* positions({ parts: { BYSETPOS } }: RecurrenceRule, count: number): Iterable<number> {
  if (BYSETPOS === undefined) {
    for (let index = 0; index < count; index += 1) yield index;
    return;
  }
  const indexes = new Set(BYSETPOS.map((position) => (position > 0 ? position - 1 : count + position)));
  yield* [...indexes].filter((index) => index >= 0 && index < count).sort((left, right) => left - right);
}

function dayFilter(rule: RecurrenceRule, startDay: number): (day: number) => boolean {
  const { BYMONTH, BYMONTHDAY, BYYEARDAY, BYWEEKNO, BYDAY } = { ...defaultParts(rule, startDay), ...rule.parts };
  // `2MO` is the second Monday of the month or year. Shorter periods ignore the number.
  const weekdays = BYDAY?.map((text) => ({
    weekday: WEEKDAYS.indexOf(text.slice(-2)),
    nth: rule.freq in PERIOD_MONTHS ? Number(text.slice(0, -2)) : 0,
  }));
  const isNthOfYear = rule.freq === 'YEARLY' && BYMONTH === undefined;
  return (day) => {
    const date = dateOf(day);
    if (BYMONTH?.includes(date.month) === false) return false;
    const inMonth = { before: date.day - 1, after: daysInMonth(date.year, date.month) - date.day };
    const inYear = positionInYear(day);
    const isWeekday = ({ weekday, nth }: { readonly weekday: number; readonly nth: number }): boolean =>
      weekday === weekdayOf(day) && (nth === 0 || isListed([nth], isNthOfYear ? inYear : inMonth, 7));
    return (
      isListed(BYMONTHDAY, inMonth, 1) &&
      isListed(BYYEARDAY, inYear, 1) &&
      (weekdays?.some(isWeekday) ?? true) &&
      // A week belongs to the year of its fourth day.
      (BYWEEKNO === undefined || isListed(BYWEEKNO, positionInYear(weekStart(rule, day) + 3), 7))
    );
  };
}

/** Returns the day and month parts that the rule omits, which default to those of its start date. */
function defaultParts({ freq, parts }: RecurrenceRule, startDay: number): Parts {
  if (parts.BYDAY !== undefined || parts.BYYEARDAY !== undefined) return {};
  const { month, day } = dateOf(startDay);
  if (freq === 'WEEKLY' || (parts.BYWEEKNO !== undefined && parts.BYMONTHDAY === undefined))
    return { BYDAY: [WEEKDAYS[weekdayOf(startDay)] as string] };
  if (freq === 'MONTHLY') return { BYMONTHDAY: [day] };
  return freq === 'YEARLY' && parts.BYWEEKNO === undefined ? { BYMONTH: [month], BYMONTHDAY: [day] } : {};
}

/** The number of days before and after a day in its month or year. */
interface Position {
  readonly before: number;
  readonly after: number;
}

function positionInYear(day: number): Position {
  const { year } = dateOf(day);
  return { before: day - dayNumberOf(year, 1), after: dayNumberOf(year + 1, 1) - 1 - day };
}

/** Whether `ordinals` includes a position, counted in units of `days` days (1 is first, -1 last). True if absent. */
function isListed(ordinals: readonly number[] | undefined, { before, after }: Position, days: number): boolean {
  if (ordinals === undefined) return true;
  return ordinals.includes(Math.floor(before / days) + 1) || ordinals.includes(-Math.floor(after / days) - 1);
}

function weekStart({ wkst }: RecurrenceRule, day: number): number {
  return day - modulo(weekdayOf(day) - (wkst - 1), 7);
}

function dayOf(time: number): number {
  return Math.floor(time / DAY_SECONDS);
}

function modulo(value: number, divisor: number): number {
  return ((value % divisor) + divisor) % divisor;
}
