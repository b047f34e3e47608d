/** Parses and formats timestamps: RFC 3339 and common variants, including local times without an offset. */

import { DAY_MS } from '../../../base/time-units.ts';
import { dateOf, dayNumberOf, daysInMonth } from './civil-date.ts';
import { offsetAt, offsetPeriodAt, periodEndMs, periodOffsetMs, periodStartMs, UTC, type ZoneTable } from './zone.ts';

/**
 * Parses RFC 3339. Also accepts a space for the T, the dates 2026/12/24 and 24.12.2026, and a missing offset, seconds
 * or time. Digits beyond the millisecond are dropped. A time without an offset is local to `zone`: a repeated time
 * resolves to its first occurrence, and a skipped time to the end of the gap. Returns null for Go's zero time, which
 * clients send for "unset", and undefined for invalid text or dates.
 */
export function readInstantIn(text: string, zone: ZoneTable): number | null | undefined {
  if (text.startsWith('0001-01-01T')) return null;
  const { offsetMs, localMs } = parseTimestamp(text.trim()) ?? {};
  if (localMs === undefined) return undefined;
  return offsetMs === undefined ? localToInstant(localMs, zone) : localMs - offsetMs;
}

/** Returns false only for a valid timestamp that has no UTC offset. */
export function hasOffset(text: string): boolean {
  const written = parseTimestamp(text.trim());
  return written === undefined || written.offsetMs !== undefined;
}

/** Returns a warning if a local time is skipped or repeated by a DST transition in `zone`. */
export function dstTimeWarning(text: string, zone: ZoneTable): string | undefined {
  const { offsetMs, localMs } = parseTimestamp(text.trim()) ?? {};
  if (localMs === undefined || offsetMs !== undefined) return undefined;
  const atMs = localToInstant(localMs, zone);
  const meant = writeInstantIn(atMs, zone);
  if (atMs + offsetAt(zone, atMs) !== localMs)
    return `a clock change in ${zone.zone} skips ${text.trim()}: using ${meant}`;
  const period = offsetPeriodAt(zone, atMs) + 1;
  const isTwice = periodEndMs(zone, period - 1) <= localMs - (zone.offsetsMs[period] ?? 0);
  return isTwice
    ? `a clock change in ${zone.zone} repeats ${text.trim()}: using the first occurrence, ${meant}`
    : undefined;
}

/** Parses a timestamp, assuming UTC if it has no offset. */
export function readInstant(text: string): number | null | undefined {
  return readInstantIn(text, UTC);
}

export interface WallClock {
  readonly nowMs: number;
  readonly zone: ZoneTable;
}

export function isNow(text: string): boolean {
  return text.trim().toLowerCase() === 'now';
}

/** Parses `now`, or `yesterday`, `today` or `tomorrow` with an optional time (default: midnight): `tomorrow 12:00`. */
export function readRelativeDate(text: string): ((clock: WallClock) => number) | undefined {
  if (isNow(text)) return ({ nowMs }) => nowMs;
  const [, word = '', time = '00:00'] =
    /^(yesterday|today|tomorrow)(?:\s+(\d{1,2}:\d\d(?::\d\d)?))?$/i.exec(text.trim()) ?? [];
  const timeMs = word === '' ? undefined : readInstant(`1970-01-01 ${time.replace(/^\d:/, '0$&')}`);
  if (typeof timeMs !== 'number') return undefined;
  const ahead = ['yesterday', 'today', 'tomorrow'].indexOf(word.toLowerCase()) - 1;
  return ({ nowMs, zone }) => {
    const today = Math.floor((nowMs + offsetAt(zone, nowMs)) / DAY_MS);
    return localToInstant((today + ahead) * DAY_MS + timeMs, zone);
  };
}

/** Whether the text is a date without a time or an offset, such as `2026-12-24` or `yesterday`. */
export function isDate(text: string): boolean {
  return !text.includes(':') && !isNow(text) && (!hasOffset(text) || readRelativeDate(text) !== undefined);
}

/** Returns the last millisecond of the local day that contains `atMs`. */
export function endOfDay(atMs: number, zone: ZoneTable): number {
  return localToInstant((Math.floor((atMs + offsetAt(zone, atMs)) / DAY_MS) + 1) * DAY_MS, zone) - 1;
}

/** Parses strict RFC 3339, the form in which schedules are stored. */
export function parseInstant(text: string): number | undefined {
  return RFC_3339.test(text) ? (readInstant(text) ?? undefined) : undefined;
}

/** Formats as RFC 3339 in UTC, without trailing zeros in the fraction, as Go does. */
export function writeInstant(instantMs: number): string {
  const days = Math.floor(instantMs / DAY_MS);
  const { year, month, day } = dateOf(days);
  const ms = Math.trunc(instantMs - days * DAY_MS);
  const time = [ms / 3_600_000, (ms / 60_000) % 60, (ms / 1_000) % 60].map((part) => padded(Math.floor(part), 2));
  const fraction = ms % 1_000 === 0 ? '' : `.${padded(ms % 1_000, 3).replace(/0+$/, '')}`;
  return `${padded(year, 4)}-${padded(month, 2)}-${padded(day, 2)}T${time.join(':')}${fraction}Z`;
}

/** Formats as local time in `zone`. The offset is rounded to minutes, as RFC 3339 requires. */
export function writeInstantIn(instantMs: number, zone: ZoneTable): string {
  const minutes = Math.round(offsetAt(zone, instantMs) / 60_000);
  const [hour, minute] = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60];
  const offset = `${minutes < 0 ? '-' : '+'}${padded(hour, 2)}:${padded(minute, 2)}`;
  return `${writeInstant(instantMs + minutes * 60_000).slice(0, -1)}${offset}`;
}

function padded(value: number, width: number): string {
  return String(value).padStart(width, '0');
}

const RFC_3339 = /^\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:[Zz]|[+-]\d\d:\d\d)$/;

interface ParsedTimestamp {
  /** The local time, read as if it were UTC. */
  readonly localMs: number;
  readonly offsetMs?: number;
}

const TIMESTAMP =
  /^(\d{4})[-/](\d\d)[-/](\d\d)(?:[Tt ](\d\d):(\d\d)(?::(\d\d)(\.\d{1,9})?)?)?(?: ?(?:([Zz]|UTC|GMT)|([+-])(\d\d):?(\d\d)))?$/;

/** In dotted dates, the day always comes first. */
const DOTTED = /^(\d{1,2})\.(\d{1,2})\.(\d{4})(?!\d)/;

function parseTimestamp(text: string): ParsedTimestamp | undefined {
  const match = TIMESTAMP.exec(
    text.replace(DOTTED, (_, day, month, year) => `${year}-${month.padStart(2, '0')}-${day.padStart(2, '0')}`),
  );
  if (match === null) return undefined;
  const [year, month, day, hour, minute, second] = match.slice(1, 7).map((part) => Number(part ?? 0)) as Six;
  if (hour > 23 || minute > 59 || second > 59) return undefined;
  if (month < 1 || month > 12 || day < 1 || day > daysInMonth(year, month)) return undefined;
  const fractionMs = Number((match[7] ?? '.').slice(1, 4).padEnd(3, '0'));
  const days = dayNumberOf(year, month) + day - 1;
  const localMs = days * DAY_MS + (hour * 3_600 + minute * 60 + second) * 1_000 + fractionMs;
  const [utc, sign, offsetHours = '0', offsetMinutes = '0'] = match.slice(8);
  if (utc === undefined && sign === undefined) return { localMs };
  if (Number(offsetHours) > 23 || Number(offsetMinutes) > 59) return undefined;
  const offsetMs = (Number(offsetHours) * 60 + Number(offsetMinutes)) * 60_000;
  return { localMs, offsetMs: sign === '-' ? -offsetMs : offsetMs };
}

type Six = [number, number, number, number, number, number];

/** `localMs` is a local time, read as if it were UTC. */
export function localToInstant(localMs: number, zone: ZoneTable): number {
  // No UTC offset is as large as a day.
  for (let period = offsetPeriodAt(zone, localMs - DAY_MS); ; period += 1) {
    const atMs = localMs - periodOffsetMs(zone, period);
    if (atMs < periodEndMs(zone, period)) return Math.max(atMs, periodStartMs(zone, period));
  }
}
