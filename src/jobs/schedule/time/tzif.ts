/**
 * Parses TZif files (RFC 9636), in which systems store IANA time zone data: a list of offset transitions, followed by a
 * rule for all later years, such as `CET-1CEST,M3.5.0,M10.5.0/3`.
 */

import { DAY_MS } from '../../../base/time-units.ts';
import { dayNumberOf, daysInMonth } from './civil-date.ts';
import type { ZoneTable } from './zone.ts';

/** The range of years that zone tables cover, whatever their source. */
export const FIRST_YEAR = 1970;
export const LAST_YEAR = 2100;

/** Returns undefined if the file is invalid or includes leap seconds. */
export function parseTzif(zone: string, bytes: Uint8Array): ZoneTable | undefined {
  const data = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const first = readHeader(data, 0);
  // Skip the first block, which has 32-bit times for old readers.
  const header = first && readHeader(data, first.dataAt + blockLength(first, 4));
  if (header === undefined || header.leaps > 0 || header.types === 0) return undefined;
  const { dataAt, times, types } = header;
  const footerAt = dataAt + blockLength(header, 8);
  if (footerAt > data.byteLength) return undefined;
  const typesAt = dataAt + times * 9;
  const offsetMsOf = (type: number) => data.getInt32(typesAt + Math.min(type, types - 1) * 6) * 1_000;
  const changes: Change[] = [{ atMs: Number.NEGATIVE_INFINITY, offsetMs: offsetMsOf(0) }];
  for (let index = 0; index < times; index += 1) {
    const atMs = Number(data.getBigInt64(dataAt + index * 8)) * 1_000;
    changes.push({ atMs, offsetMs: offsetMsOf(data.getUint8(dataAt + times * 8 + index)) });
  }
  const rule = Buffer.from(bytes.subarray(footerAt)).toString('latin1').trim();
  return tableOf(zone, [...changes, ...changesByRule(rule, (changes.at(-1) as Change).atMs)]);
}

interface Header {
  readonly dataAt: number;
  readonly times: number;
  readonly types: number;
  readonly leaps: number;
  /** The size in bytes of the sections that are not needed here. */
  readonly rest: number;
}

const HEADER_BYTES = 44;

function readHeader(data: DataView, at: number): Header | undefined {
  // Require the magic "TZif" and version 2 or later, which has the 64-bit block.
  if (at + HEADER_BYTES > data.byteLength || data.getUint32(at) !== 0x545a6966) return undefined;
  if (data.getUint8(at + 4) < 0x32) return undefined;
  const [isUt = 0, isStandard = 0, leaps = 0, times = 0, types = 0, characters = 0] = Array.from(
    { length: 6 },
    (_, n) => data.getUint32(at + 20 + n * 4),
  );
  return { dataAt: at + HEADER_BYTES, times, types, leaps, rest: isUt + isStandard + characters };
}

function blockLength({ times, types, leaps, rest }: Header, timeBytes: 4 | 8): number {
  return times * (timeBytes + 1) + types * 6 + leaps * (timeBytes + 4) + rest;
}

interface Change {
  readonly atMs: number;
  readonly offsetMs: number;
}

/** Drops transitions before `FIRST_YEAR`, and those that change only the abbreviation. */
function tableOf(zone: string, changes: readonly Change[]): ZoneTable {
  const fromMs = dayNumberOf(FIRST_YEAR, 1) * DAY_MS;
  const transitionsMs: number[] = [];
  const offsetsMs: number[] = [0];
  for (const { atMs, offsetMs } of changes) {
    if (atMs <= fromMs) offsetsMs[0] = offsetMs;
    else if (offsetMs !== offsetsMs.at(-1)) {
      transitionsMs.push(atMs);
      offsetsMs.push(offsetMs);
    }
  }
  return { zone, transitionsMs, offsetsMs };
}

const NAME = '(?:[A-Za-z]{3,}|<[A-Za-z0-9+-]{3,}>)';
const TIME = '[+-]?\\d{1,3}(?::\\d\\d){0,2}';
const DATE = `(?:M\\d{1,2}\\.\\d\\.\\d|J?\\d{1,3})(?:/${TIME})?`;
const RULE = new RegExp(`^${NAME}(${TIME})(?:${NAME}(${TIME})?,(${DATE}),(${DATE}))?$`);

/** Builds the table of a zone that has always followed one rule, such as `EST5EDT,M3.2.0,M11.1.0`. */
export function tableOfRule(zone: string, rule: string): ZoneTable {
  const [, standard = ''] = RULE.exec(rule) ?? [];
  return tableOf(zone, [{ atMs: 0, offsetMs: 0 - secondsOf(standard) * 1_000 }, ...changesByRule(rule, 0)]);
}

/** Expands the footer rule into the transitions after `afterMs`. */
function changesByRule(rule: string, afterMs: number): readonly Change[] {
  const [, standard = '', dst, start, end] = RULE.exec(rule) ?? [];
  // Without DST, the last offset stays in effect.
  if (start === undefined || end === undefined) return [];
  // POSIX offsets have the opposite sign: UTC minus local time.
  const standardMs = 0 - secondsOf(standard) * 1_000;
  const dstMs = dst === undefined ? standardMs + 3_600_000 : 0 - secondsOf(dst) * 1_000;
  const changes: Change[] = [];
  for (let year = FIRST_YEAR; year <= LAST_YEAR; year += 1) {
    changes.push({ atMs: localMsOf(start, year) - standardMs, offsetMs: dstMs });
    changes.push({ atMs: localMsOf(end, year) - dstMs, offsetMs: standardMs });
  }
  const sorted = changes.filter(({ atMs }) => atMs > afterMs).sort((left, right) => left.atMs - right.atMs);
  // Permanent DST is encoded as ending and restarting at the same instant each year.
  return sorted.filter(({ atMs }, index) => sorted[index + 1]?.atMs !== atMs);
}

/** Returns the local time, read as if it were UTC. */
function localMsOf(date: string, year: number): number {
  const [day = '', time = '2'] = date.split('/');
  return dayOf(day, year) * DAY_MS + secondsOf(time) * 1_000;
}

function dayOf(date: string, year: number): number {
  const newYear = dayNumberOf(year, 1);
  if (!date.startsWith('M')) {
    // `J60` is always 1 March (leap days are not counted); a plain `59` is a zero-based day of the year.
    const number = Number(date.replace('J', ''));
    if (!date.startsWith('J')) return newYear + number;
    return newYear + number - (number > 59 && daysInMonth(year, 2) === 29 ? 0 : 1);
  }
  const [month = 1, week = 1, weekday = 0] = date.slice(1).split('.').map(Number);
  const first = dayNumberOf(year, month);
  // 1970-01-01 was a Thursday.
  const day = ((weekday - first - 4) % 7) + 7;
  const inMonth = (day % 7) + (week - 1) * 7;
  return first + (inMonth < daysInMonth(year, month) ? inMonth : inMonth - 7);
}

function secondsOf(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.replace(/^[+-]/, '').split(':').map(Number);
  const count = hours * 3_600 + minutes * 60 + seconds;
  return text.startsWith('-') ? 0 - count : count;
}
