/**
 * Describes a schedule in plain English: `0-59/15 9,10 * * 1-5` is "every 15 minutes from 09:00 to 10:45, from Monday
 * to Friday". The description is built from the parsed schedule, so it shows users how their text was understood.
 */

import { unreachable } from '../../base/errors.ts';
import { hasBit, hasBit60 } from './cron/bits.ts';
import type { Cron, RelativeDay } from './cron/cron.ts';
import { writeCycle } from './cron/day-cycle.ts';
import type { Schedule } from './schedule.ts';
import { writeInstant } from './time/instant.ts';

export function describeSchedule(schedule: Schedule, { isBrief = false } = {}): string {
  switch (schedule.type) {
    case 'manual':
      return schedule.isOnBoot === true ? 'on each node whose machine has started' : 'only on demand';
    case 'at':
      return `once, at ${writeInstant(schedule.atMs)}`;
    case 'every':
      if (isBrief && schedule.firstMs === undefined) return every(schedule.intervalMs / 1_000);
      return `${every(schedule.intervalMs / 1_000)}, counted from ${schedule.firstMs === undefined ? 'when the job was first stored' : writeInstant(schedule.firstMs)}`;
    case 'cron':
      return schedule.lines.map(describeCron).join('; ');
    default:
      return unreachable(schedule);
  }
}

function describeCron(line: Cron): string {
  const { text, isAllDay } = describeTimes(line);
  const days = describeDays(line);
  if (days === EVERY_DAY && isAllDay) return text;
  return `${text}${text.startsWith('every') ? ',' : ''} ${days}`;
}

const EVERY_DAY = 'every day';
const HOUR_SECONDS = 3_600;
/** Up to this many times or ranges are listed instead of summarised. */
const NAMED_MAX = 3;
/** Longer lists of irregular times are summarised as ranges. */
const LISTED_MAX = 6;

/** `isAllDay` is set if the text already implies that the times span the whole day. */
function describeTimes(line: Cron): { readonly text: string; readonly isAllDay: boolean } {
  const hours = members(24, (hour) => hasBit(line.hours, hour));
  const minutes = members(60, (minute) => hasBit60(line.minutes, minute));
  const seconds = members(60, (second) => hasBit60(line.seconds, second));
  const inHour = minutes.flatMap((minute) => seconds.map((second) => minute * 60 + second));
  const times = hours.flatMap((hour) => inHour.map((second) => hour * HOUR_SECONDS + second));
  if (times.length <= NAMED_MAX) return { text: `at ${list(times.map(clock))}`, isAllDay: false };

  const [first = 0] = times;
  const last = times.at(-1) ?? 0;
  const step = stepOf(times);
  if (step !== undefined) {
    const isAllDay = last + step === first + 24 * HOUR_SECONDS;
    if (!isAllDay) return { text: `${every(step)} from ${clock(first)} to ${clock(last)}`, isAllDay };
    // As a phrase, "every 10 seconds" alone counts from the first save.
    const aligned = step > 1 && step < 60 ? ', starting on the minute' : '';
    return { text: `${every(step)}${first === 0 ? aligned : `, the first time at ${clock(first)}`}`, isAllDay };
  }
  if (inHour.length === 1 && times.length <= LISTED_MAX)
    return { text: `at ${list(times.map(clock))}`, isAllDay: false };
  return {
    text: `${describeHour(inHour, minutes, seconds)} ${describeHours(hours, inHour)}`,
    isAllDay: hours.length === 24,
  };
}

/** Describes the times within one hour, for schedules whose times are not evenly spaced across the day. */
function describeHour(inHour: readonly number[], minutes: readonly number[], seconds: readonly number[]): string {
  const step = stepOf(inHour);
  const [first = 0] = inHour;
  const last = inHour.at(-1) ?? 0;
  if (step !== undefined && first === 0 && last + step === HOUR_SECONDS) return every(step);
  // Omits the hour, as in `:05`.
  const pastHour = (second: number): string => clock(second).slice(2);
  if (step !== undefined && inHour.length > NAMED_MAX) {
    if (seconds.length === 60) return `${every(step)} in ${ranges('minute', minutes)}`;
    return `${every(step)} from ${pastHour(first)} to ${pastHour(last)}`;
  }
  if (inHour.length <= LISTED_MAX) return `at ${list(inHour.map(pastHour))}`;
  if (seconds.length === 1 && seconds[0] === 0) return `at ${ranges('minute', minutes)}`;
  const secondStep = stepOf(seconds);
  const isAllMinute = secondStep !== undefined && seconds[0] === 0 && secondStep * seconds.length === 60;
  const inMinute = isAllMinute ? `${every(secondStep)} in` : `at ${ranges('second', seconds)} of`;
  return `${inMinute} ${minutes.length === 60 ? 'every minute' : ranges('minute', minutes)}`;
}

/** Returns a phrase such as `minute 5`, `minutes 0 to 10 and 30` or `minutes 0 to 56 in steps of 7`. */
function ranges(unit: string, values: readonly number[]): string {
  const step = stepOf(values) ?? 1;
  if (step > 1 && values.length > NAMED_MAX) return `${unit}s ${values[0]} to ${values.at(-1)} in steps of ${step}`;
  return `${unit}${values.length === 1 ? '' : 's'} ${list(spansOf(values).map(numbers))}`;
}

function describeHours(hours: readonly number[], inHour: readonly number[]): string {
  if (hours.length === 24) return 'of every hour';
  const spans = spansOf(hours);
  if (spans.length > NAMED_MAX) return `in the hours ${list(spans.map(numbers))}`;
  const [first = 0] = inHour;
  const last = inHour.at(-1) ?? 0;
  return list(
    spans.map(([from, to]) => `from ${clock(from * HOUR_SECONDS + first)} to ${clock(to * HOUR_SECONDS + last)}`),
  );
}

function describeDays(line: Cron): string {
  const days = members(32, (day) => day > 0 && hasBit(line.daysOfMonth, day - 1));
  // Here the week starts on Monday.
  const weekdays = members(7, (day) => hasBit(line.weekdays, (day + 1) % 7));
  const months = members(13, (month) => month > 0 && hasBit(line.months, month));
  const inMonths = months.length === 12 ? '' : ` ${named(months, MONTHS, 'in')}`;
  const inYears = line.years === null ? '' : `, only in ${list(spansOf(line.years).map(numbers))}`;
  const when = `${inMonths}${inYears}`;
  if (line.cycle !== undefined) {
    const onDays = line.cycle.unit === 'weeks' ? `${named(weekdays, WEEKDAY_NAMES, 'on')}, ` : '';
    return `${onDays}${writeCycle(line.cycle)}${when}`;
  }
  const isAnyDay = days.length === 31;
  const isAnyWeekday = weekdays.length === 7;
  if ((isAnyDay && isAnyWeekday) || (line.eitherDay && (isAnyDay || isAnyWeekday))) return `${EVERY_DAY}${when}`;

  const onWeekdays = [
    ...(weekdays.length === 0 ? [] : [named(weekdays, WEEKDAY_NAMES, line.eitherDay || isAnyDay ? 'every' : 'on')]),
    ...line.movingWeekdays.map((day) => `on the ${describeRelativeDay(day)} of the month`),
  ].join(' and ');
  if (isAnyDay) return `${onWeekdays}${when}`;
  const numbered = `${days.length === 1 ? 'day' : 'days'} ${list(spansOf(days).map(numbers))}`;
  const onDays = [
    ...(days.length === 0 ? [] : [numbered]),
    ...line.movingDays.map((day) => `the ${describeRelativeDay(day)}`),
  ];
  const also = isAnyWeekday ? '' : `${line.eitherDay ? ' and also' : ', but only'} ${onWeekdays}`;
  return `on ${list(onDays)} of the month${also}${when}`;
}

/** Returns a phrase such as `last day`, `third Friday` or `weekday nearest to day 15`. */
function describeRelativeDay({ nth, weekday, isNearest }: RelativeDay): string {
  if (weekday !== null) return `${ORDINALS.at(nth > 0 ? nth - 1 : nth)} ${WEEKDAY_NAMES[(weekday + 6) % 7]}`;
  if (nth === -1) return isNearest ? 'last weekday' : 'last day';
  const day = nth > 0 ? `day ${nth}` : `day ${-1 - nth} before the last`;
  return isNearest ? `weekday nearest to ${day}` : day;
}

const ORDINALS = ['first', 'second', 'third', 'fourth', 'fifth', 'last'];
export const WEEKDAY_NAMES = ['Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday', 'Sunday'];
const MONTHS = ' January February March April May June July August September October November December'.split(' ');

function every(seconds: number): string {
  const days = seconds / (24 * HOUR_SECONDS);
  if (Number.isInteger(days) && days > 1)
    return days > 7 && days % 7 === 0 ? `every ${days / 7} weeks` : `every ${days} days`;
  const parts = [
    [Math.floor(seconds / HOUR_SECONDS), 'hour'],
    [Math.floor(seconds / 60) % 60, 'minute'],
    [seconds % 60, 'second'],
  ] as const;
  const given = parts.filter(([count]) => count > 0);
  const [[count, unit] = [0, '']] = given;
  if (given.length === 1 && count === 1) return `every ${unit}`;
  return `every ${given.map(([number, name]) => `${number} ${name}${number === 1 ? '' : 's'}`).join(' ')}`;
}

/** Returns the distance between the values if they are evenly spaced. */
function stepOf(values: readonly number[]): number | undefined {
  const [first = 0, second = 0] = values;
  const step = second - first;
  return values.length > 1 && values.every((value, index) => value === first + index * step) ? step : undefined;
}

/** Groups consecutive values into [first, last] ranges. */
function spansOf(values: readonly number[]): readonly (readonly [number, number])[] {
  const spans: [number, number][] = [];
  for (const value of values) {
    const span = spans.at(-1);
    if (span?.[1] === value - 1) span[1] = value;
    else spans.push([value, value]);
  }
  return spans;
}

/** Returns a phrase such as `from May to July` or `in May and July`. */
function named(values: readonly number[], names: readonly string[], preposition: string): string {
  const phrases = values.map((value) => names[value] ?? '');
  if (phrases.length < 3 || stepOf(values) !== 1) return `${preposition} ${list(phrases)}`;
  return `from ${phrases[0]} to ${phrases.at(-1)}`;
}

function numbers([from, to]: readonly [number, number]): string {
  return from === to ? `${from}` : `${from} to ${to}`;
}

function clock(second: number): string {
  const time = `${two(Math.floor(second / HOUR_SECONDS))}:${two(Math.floor(second / 60) % 60)}`;
  return second % 60 === 0 ? time : `${time}:${two(second % 60)}`;
}

function two(number: number): string {
  return String(number).padStart(2, '0');
}

function list(phrases: readonly string[]): string {
  return phrases.length < 2 ? phrases.join() : `${phrases.slice(0, -1).join(', ')} and ${phrases.at(-1)}`;
}

function members(limit: number, isMember: (value: number) => boolean): readonly number[] {
  return Array.from({ length: limit }, (_, value) => value).filter(isMember);
}
