/**
 * Matches one cron expression against local time, ignoring DST. Local time is in seconds since 1970-01-01T00:00 on the
 * local clock. `match-list.ts` combines several expressions, and `next.ts` maps the results to a time zone.
 *
 * Nothing here iterates over seconds or days. A month's matching days are one bit set, so searching and counting take
 * at most one step per month.
 */

import { type CivilDate, DAY_SECONDS, dateOf, daysInMonth } from '../time/civil-date.ts';
import { bitsBelow, countBits, countBits60, nextBit, nextBit60, previousBit, previousBit60 } from './bits.ts';
import type { Cron } from './cron.ts';
import { matchingDays } from './cron.ts';

/** Returns the first matching second in [from, limit), or null. */
export function nextMatch(line: Cron, from: number, limit: number): number | null {
  const fromDay = Math.floor(from / DAY_SECONDS);
  let date = dateOf(fromDay);
  const days = matchingDays(line, date.year, date.month);
  if ((days >>> (date.day - 1)) & 1) {
    const time = nextTimeOfDay(line, from - fromDay * DAY_SECONDS);
    if (time >= 0) return below(fromDay * DAY_SECONDS + time, limit);
  }
  let monthStart = fromDay - (date.day - 1);
  let bit = nextBit(days, date.day);
  while (bit < 0) {
    monthStart += daysInMonth(date.year, date.month);
    if (monthStart * DAY_SECONDS >= limit) return null;
    date = monthAfter(date);
    bit = nextBit(matchingDays(line, date.year, date.month), 0);
  }
  return below((monthStart + bit) * DAY_SECONDS + nextTimeOfDay(line, 0), limit);
}

/** Returns the last matching second in [limit, to], or null. */
export function previousMatch(line: Cron, to: number, limit: number): number | null {
  const toDay = Math.floor(to / DAY_SECONDS);
  let date = dateOf(toDay);
  const days = matchingDays(line, date.year, date.month);
  if ((days >>> (date.day - 1)) & 1) {
    const time = previousTimeOfDay(line, to - toDay * DAY_SECONDS);
    if (time >= 0) return atLeast(toDay * DAY_SECONDS + time, limit);
  }
  let monthStart = toDay - (date.day - 1);
  let bit = previousBit(days, date.day - 2);
  while (bit < 0) {
    if (monthStart * DAY_SECONDS <= limit) return null;
    date = monthBefore(date);
    monthStart -= daysInMonth(date.year, date.month);
    bit = previousBit(matchingDays(line, date.year, date.month), 30);
  }
  return atLeast((monthStart + bit) * DAY_SECONDS + previousTimeOfDay(line, DAY_SECONDS - 1), limit);
}

/** Counts the matching seconds in [from, limit). */
export function countMatches(line: Cron, from: number, limit: number): number {
  if (limit <= from) return 0;
  const fromDay = Math.floor(from / DAY_SECONDS);
  const limitDay = Math.floor(limit / DAY_SECONDS);
  const before = matchesDay(line, fromDay) ? timesBefore(line, from - fromDay * DAY_SECONDS) : 0;
  const after = matchesDay(line, limitDay) ? timesBefore(line, limit - limitDay * DAY_SECONDS) : 0;
  return countDays(line, fromDay, limitDay) * timesBefore(line, DAY_SECONDS) - before + after;
}

function below(second: number, limit: number): number | null {
  return second < limit ? second : null;
}

function atLeast(second: number, limit: number): number | null {
  return second >= limit ? second : null;
}

function matchesDay(line: Cron, dayNumber: number): boolean {
  const date = dateOf(dayNumber);
  return ((matchingDays(line, date.year, date.month) >>> (date.day - 1)) & 1) === 1;
}

/** Counts the matching days in [fromDay, limitDay). */
function countDays(line: Cron, fromDay: number, limitDay: number): number {
  let date = dateOf(fromDay);
  let monthStart = fromDay - (date.day - 1);
  let count = -countBits(bitsBelow(matchingDays(line, date.year, date.month), date.day - 1));
  for (;;) {
    const days = matchingDays(line, date.year, date.month);
    const length = daysInMonth(date.year, date.month);
    if (monthStart + length > limitDay) return count + countBits(bitsBelow(days, limitDay - monthStart));
    count += countBits(days);
    monthStart += length;
    date = monthAfter(date);
  }
}

/** Returns the first matching second of the day at or after `from`, or -1. */
function nextTimeOfDay(line: Cron, from: number): number {
  const fromHour = Math.floor(from / 3_600);
  let hour = nextBit(line.hours, fromHour);
  if (hour === fromHour) {
    const fromMinute = Math.floor(from / 60) % 60;
    let minute = nextBit60(line.minutes, fromMinute);
    if (minute === fromMinute) {
      const second = nextBit60(line.seconds, from % 60);
      if (second >= 0) return hour * 3_600 + minute * 60 + second;
      minute = nextBit60(line.minutes, fromMinute + 1);
    }
    if (minute >= 0) return hour * 3_600 + minute * 60 + nextBit60(line.seconds, 0);
    hour = nextBit(line.hours, fromHour + 1);
  }
  if (hour < 0) return -1;
  return hour * 3_600 + nextBit60(line.minutes, 0) * 60 + nextBit60(line.seconds, 0);
}

/** Returns the last matching second of the day at or before `to`, or -1. */
function previousTimeOfDay(line: Cron, to: number): number {
  const toHour = Math.floor(to / 3_600);
  let hour = previousBit(line.hours, toHour);
  if (hour === toHour) {
    const toMinute = Math.floor(to / 60) % 60;
    let minute = previousBit60(line.minutes, toMinute);
    if (minute === toMinute) {
      const second = previousBit60(line.seconds, to % 60);
      if (second >= 0) return hour * 3_600 + minute * 60 + second;
      minute = previousBit60(line.minutes, toMinute - 1);
    }
    if (minute >= 0) return hour * 3_600 + minute * 60 + previousBit60(line.seconds, 59);
    hour = previousBit(line.hours, toHour - 1);
  }
  if (hour < 0) return -1;
  return hour * 3_600 + previousBit60(line.minutes, 59) * 60 + previousBit60(line.seconds, 59);
}

/** Counts the matching seconds before `limit` (a second of the day) on a matching day. */
export function timesBefore(line: Cron, limit: number): number {
  const hour = Math.floor(limit / 3_600);
  const minute = Math.floor(limit / 60) % 60;
  const secondsInMinute = countBits60(line.seconds, 60);
  let count = countBits(bitsBelow(line.hours, hour)) * countBits60(line.minutes, 60) * secondsInMinute;
  if (nextBit(line.hours, hour) !== hour) return count;
  count += countBits60(line.minutes, minute) * secondsInMinute;
  return nextBit60(line.minutes, minute) === minute ? count + countBits60(line.seconds, limit % 60) : count;
}

function monthAfter(date: CivilDate): CivilDate {
  return date.month === 12
    ? { year: date.year + 1, month: 1, day: 1 }
    : { year: date.year, month: date.month + 1, day: 1 };
}

function monthBefore(date: CivilDate): CivilDate {
  return date.month === 1
    ? { year: date.year - 1, month: 12, day: 1 }
    : { year: date.year, month: date.month - 1, day: 1 };
}
