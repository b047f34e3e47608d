/**
 * How a job's statistics are stored (decision 0096). Its latest day with an outcome is open, in its status row. Earlier
 * days are in pages, as text: JSON parses one string much faster than hundreds of numbers, and a day takes 11 bytes.
 */
import type { DayStatistics, StatisticsBegin } from '../../../jobs/statistics.ts';
import { padded } from './key-parts.ts';

/** The figures that are usually zero come last, because a page omits trailing zeros. */
export type StoredDay = readonly [
  day: number,
  succeeded: number,
  durations: number,
  durationSumMs: number,
  durationMaxMs: number,
  failed: number,
  skipped: number,
  missed: number,
  cancelled: number,
  partiallyFailed: number,
];

/** `statistics/<uid>/<page>`: a job's closed days from `page * PAGE_DAYS` on, oldest first. */
export interface StatisticsRow {
  readonly type: 'statistics';
  readonly days: string;
}

/** The cluster-wide values. */
export interface StatisticsMeta {
  /** When the cluster began to count. */
  readonly sinceMs?: number;
  /** The size of all pages. */
  readonly bytes?: number;
  /** Earlier days may have been dropped because of the size limit. */
  readonly firstDay?: number;
}

/** A job's statistics apart from the job: in the record of its deletion, or on their way from a backup. */
export interface KeptStatistics {
  readonly begin: StatisticsBegin;
  /** Like a page that starts at day 0. */
  readonly days: string;
}

export const PAGE_DAYS = 50;
/** Per job. 400 days span nine pages. With one more, a clock that jumps ahead displaces none of them. */
export const PAGES_MAX = 10;
/** The limit on the size of all pages. Above it, the oldest are dropped. */
export const STATISTICS_BYTES_MAX = 1024 * 1024 * 1024;
/** Roughly a page's key, its JSON and its index entry. */
const PAGE_OVERHEAD_BYTES = 100;

// A number is written in base 32, with other characters for its last digit. JSON escapes none of them.
const BASE = 32;
const END_OF_DAY = ' '.charCodeAt(0);
const LEADING_ZERO = '#'.charCodeAt(0);
const LAST_ZERO = ']'.charCodeAt(0);
/** Ten digits. */
const NUMBER_MAX = 0x3_ffff_ffff_ffff;
const DAYS_TEXT = /^(?:(?:[#-B]{0,9}[\]-|]){2,10} ){0,1000}$/;

export function pageOf(day: number): number {
  return Math.floor(day / PAGE_DAYS);
}

export function bytesOfPage(row: StatisticsRow | undefined): number {
  return row === undefined ? 0 : PAGE_OVERHEAD_BYTES + row.days.length;
}

/** The page's entry in the index `statistics-order`, which has the oldest pages first. */
export function pageEntry(uid: string, page: number): string {
  return `${padded(page, 5)}.${uid}`;
}

export function partsOfPageEntry(entry: string): [uid: string, page: number] {
  const [page, uid = ''] = entry.split('.');
  return [uid, Number(page)];
}

export function isDaysText(text: string): boolean {
  return DAYS_TEXT.test(text);
}

export function encodeDays(page: number, days: readonly DayStatistics[]): string {
  let text = '';
  for (const [day, ...figures] of days.map(storedDay)) {
    const numbers = [day - page * PAGE_DAYS, ...figures.slice(0, figures.findLastIndex((figure) => figure > 0) + 1)];
    text += `${numbers.map((number) => encodeNumber(Math.min(number, NUMBER_MAX))).join('')} `;
  }
  return text;
}

function encodeNumber(value: number): string {
  let text = String.fromCharCode(LAST_ZERO + (value % BASE));
  for (let rest = Math.floor(value / BASE); rest > 0; rest = Math.floor(rest / BASE))
    text = String.fromCharCode(LEADING_ZERO + (rest % BASE)) + text;
  return text;
}

export function decodeDays(page: number, text: string): DayStatistics[] {
  const days: DayStatistics[] = [];
  const numbers: [...StoredDay] = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
  let count = 0;
  let value = 0;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code >= LAST_ZERO) {
      numbers[count] = value * BASE + code - LAST_ZERO;
      count += 1;
      value = 0;
    } else if (code !== END_OF_DAY) value = value * BASE + code - LEADING_ZERO;
    else {
      numbers[0] += page * PAGE_DAYS;
      days.push(dayFromStored(numbers));
      for (; count > 0; count -= 1) numbers[count - 1] = 0;
    }
  }
  return days;
}

export function dayFromStored(stored: StoredDay): DayStatistics {
  return {
    day: stored[0],
    succeeded: stored[1],
    partiallyFailed: stored[9],
    failed: stored[5],
    cancelled: stored[8],
    skipped: stored[6],
    missed: stored[7],
    durations: stored[2],
    durationSumMs: stored[3],
    durationMaxMs: stored[4],
  };
}

export function storedDay(figures: DayStatistics): StoredDay {
  const { day, succeeded, durations, durationSumMs, durationMaxMs, failed, skipped, missed, cancelled } = figures;
  return [
    day,
    succeeded,
    durations,
    durationSumMs,
    durationMaxMs,
    failed,
    skipped,
    missed,
    cancelled,
    figures.partiallyFailed,
  ];
}
