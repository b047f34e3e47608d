/** Matches the union of several cron expressions against local time. A second that several match counts once. */

import { DAY_SECONDS, dateOf, dayNumberOf, daysInMonth } from '../time/civil-date.ts';
import { bitsBelow, countBits, countBits60, nextBit, nextBit60 } from './bits.ts';
import type { Cron } from './cron.ts';
import { matchingDays } from './cron.ts';
import { countMatches, nextMatch, previousMatch, timesBefore } from './match.ts';

export type CronList = readonly [Cron, ...(readonly Cron[])];

/** Returns the first second in [from, limit) that matches any expression, or null. */
export function nextWallSecond(lines: CronList, from: number, limit: number): number | null {
  let next: number | null = null;
  for (const line of lines) next = nextMatch(line, from, next ?? limit) ?? next;
  return next;
}

/** Returns the last second in [limit, to] that matches any expression, or null. */
export function previousWallSecond(lines: CronList, to: number, limit: number): number | null {
  let previous: number | null = null;
  for (const line of lines) previous = previousMatch(line, to, previous ?? limit) ?? previous;
  return previous;
}

/** Counts the matching seconds in [from, limit). Takes one step per month and set of expressions that share a day. */
export function countWallSeconds(lines: CronList, from: number, limit: number): number {
  if (lines.length === 1) return countMatches(lines[0], from, limit);
  if (limit <= from) return 0;
  const fromDay = Math.floor(from / DAY_SECONDS);
  const limitDay = Math.floor(limit / DAY_SECONDS);
  let count =
    timesOn(lines, limitDay, limit - limitDay * DAY_SECONDS) - timesOn(lines, fromDay, from - fromDay * DAY_SECONDS);
  const inDay = new Map<string, number>();
  for (let day = fromDay; day < limitDay;) {
    const { year, month, day: first } = dateOf(day);
    const endDay = Math.min(limitDay, dayNumberOf(year, month) + daysInMonth(year, month));
    const matching = lines.map((line) => matchingDays(line, year, month));
    let left = bitsBelow(0x7fffffff, first - 1 + endDay - day) & ~bitsBelow(0x7fffffff, first - 1);
    while (left !== 0) {
      const bit = left & -left;
      // Days matched by the same expressions have the same number of times.
      const same = matching.reduce((days, own) => days & ((own & bit) === 0 ? ~own : own), left);
      const shared = lines.filter((_, index) => ((matching[index] as number) & bit) !== 0);
      const key = shared.map((line) => lines.indexOf(line)).join();
      const times = inDay.get(key) ?? countTimes(shared, DAY_SECONDS);
      inDay.set(key, times);
      count += countBits(same) * times;
      left &= ~same;
    }
    day = endDay;
  }
  return count;
}

/** Counts the matching seconds on a day before `limit` (a second of the day). */
function timesOn(lines: CronList, dayNumber: number, limit: number): number {
  const { year, month, day } = dateOf(dayNumber);
  const isOn = (line: Cron) => ((matchingDays(line, year, month) >>> (day - 1)) & 1) === 1;
  return countTimes(lines.filter(isOn), limit);
}

/** Like `timesOn`, for expressions that are known to match the day. */
function countTimes(lines: readonly Cron[], limit: number): number {
  const [line, ...others] = lines;
  if (line === undefined) return 0;
  if (others.length === 0) return timesBefore(line, limit);
  let count = 0;
  for (let minute = 0; minute * 60 < limit; minute += 1) {
    const [hour, inHour] = [Math.floor(minute / 60), minute % 60];
    const seconds = { low: 0, high: 0 };
    for (const { hours, minutes, seconds: own } of lines) {
      if (nextBit(hours, hour) !== hour || nextBit60(minutes, inHour) !== inHour) continue;
      seconds.low |= own.low;
      seconds.high |= own.high;
    }
    count += countBits60(seconds, Math.min(60, limit - minute * 60));
  }
  return count;
}
