/** Parses the end of a pause, such as `2h` or `Monday 06:00`, in a time zone. */

import { DAY_MS } from '../../src/base/time-units.ts';
import { parseDuration } from '../../src/jobs/schedule/time/duration.ts';
import { readDuration, timeIn, writeInstant } from '../format/field-formats.ts';
import { instantOf, localOf } from '../format/time.ts';

export interface Until {
  /** The API value. Empty means until resumed. */
  readonly text: string;
  readonly atMs: number | null;
}

export const UNTIL_HINT = 'a duration or a future time, such as 2h, 06:00, Monday 06:00 or 2026-12-24 18:00';

const DAYS = ['sun', 'mon', 'tue', 'wed', 'thu', 'fri', 'sat'];
const TIME = /^(?:(today|tomorrow|(?:sun|mon|tue|wed|thu|fri|sat)[a-z]*),?\s+)?(\d{1,2})(?:[:.](\d\d))?\s*(am|pm)?$/;

/** Returns undefined for invalid text or a time in the past. */
export function readUntil(text: string, zone: string, nowMs: number): Until | undefined {
  const words = text.trim().toLowerCase();
  if (words === '') return { text: '', atMs: null };
  // Send durations as such, so that the server applies them to its own clock.
  const duration = readDuration(words);
  const durationMs = parseDuration(duration) ?? 0;
  if (durationMs > 0) return { text: duration, atMs: nowMs + durationMs };
  const atMs = timeOfDay(words, zone, nowMs) ?? instantIn(String(timeIn(zone).read(text)));
  return atMs > nowMs ? { text: writeInstant(atMs), atMs } : undefined;
}

/** Accepts only RFC 3339, because `Date.parse` also reads ambiguous text such as `1/2/2030`, in the browser's zone. */
function instantIn(text: string): number {
  return /^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/i.test(text) ? Date.parse(text) : Number.NaN;
}

function timeOfDay(words: string, zone: string, nowMs: number): number | undefined {
  const [, day = '', hour = '', minute, half] = TIME.exec(words) ?? [];
  if (hour === '' || (minute === undefined && half === undefined)) return undefined;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half === 'pm' ? 12 : 0);
  const time = `${String(hours).padStart(2, '0')}:${minute ?? '00'}`;
  const today = Date.parse(`${localOf(nowMs, zone).slice(0, 10)}T00:00Z`);
  for (let ahead = day === 'tomorrow' ? 1 : 0; ahead <= 7; ahead += 1) {
    const date = new Date(today + ahead * DAY_MS);
    const atMs = instantOf(`${date.toISOString().slice(0, 10)}T${time}`, zone);
    const isDay = day === '' || day === 'today' || day === 'tomorrow' || day.startsWith(DAYS[date.getUTCDay()] ?? '');
    if (Number.isNaN(atMs) || (day === 'today' && ahead > 0)) return undefined;
    if (isDay && atMs > nowMs) return atMs;
  }
  return undefined;
}
