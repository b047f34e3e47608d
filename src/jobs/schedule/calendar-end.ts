/**
 * A calendar ends on its last date with a year: after it, only weekly and yearly entries close anything, and a holiday
 * is a working day. The comment line `# ends: DATE` or `# ends: never` overrides that.
 */

import { DAY_MS } from '../../base/time-units.ts';
import { dayText } from './closed-period.ts';
import { parseInstant } from './time/instant.ts';

/** Warnings start this many days before a calendar's last day. */
export const ENDING_DAYS = 60;

const END_LINE = /^#\s*ends:\s*(never|\d{4}-\d\d-\d\d)\s*$/i;

/** Returns the calendar's last day, such as `2027-12-26`, or null if it never ends. */
export function calendarEnd(closed: readonly string[]): string | null {
  const declared = closed.map(declaredEnd).findLast((end) => end !== undefined);
  if (declared !== undefined) return declared;
  let last = '';
  for (const text of closed) {
    const date =
      text
        .replace(/#.*/s, '')
        .match(/\d{4}-\d\d-\d\d/g)
        ?.at(-1) ?? '';
    if (date > last) last = date;
  }
  return last === '' ? null : last;
}

/** Returns the end that a line declares: null for `never`, and undefined if it is any other line. */
export function declaredEnd(text: string): string | null | undefined {
  const end = END_LINE.exec(text.trim())?.[1]?.toLowerCase();
  if (end === 'never') return null;
  return end === undefined || Number.isNaN(endMs(end)) ? undefined : end;
}

/** The instant at which the last day is over in UTC. */
export function endMs(lastDay: string): number {
  return (parseInstant(`${lastDay}T00:00:00Z`) ?? Number.NaN) + DAY_MS;
}

export function isEnding(lastDay: string | null, nowMs: number): boolean {
  return lastDay !== null && endMs(lastDay) - nowMs <= ENDING_DAYS * DAY_MS;
}

/** Returns a warning if the calendar has ended, ends soon, or ends before `neededMs`. */
export function endWarnings(name: string, lastDay: string | null, nowMs: number, neededMs = nowMs): readonly string[] {
  if (lastDay === null || !(isEnding(lastDay, nowMs) || neededMs >= endMs(lastDay))) return [];
  return [
    `calendar ${name} ${lastDay < dayText(nowMs) ? 'ended' : 'ends'} on ${lastDay} and has no later dates: ` +
      "add them, or add the line '# ends: never' if none will follow",
  ];
}
