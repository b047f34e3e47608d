/**
 * How a job's statistics are stored (decision 0096). Its latest day with an outcome is open, in its status row. Earlier
 * days are in pages, as text: JSON parses one string much faster than hundreds of numbers, and a day takes 11 bytes.
 */
import type { DayStatistics } from '../../../jobs/statistics.ts';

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

export const PAGE_DAYS = 50;

// A number is written in base 32, with other characters for its last digit. JSON escapes none of them.
const BASE = 32;
const END_OF_DAY = ' '.charCodeAt(0);
const LEADING_ZERO = '#'.charCodeAt(0);
const LAST_ZERO = ']'.charCodeAt(0);

export function pageOf(day: number): number {
  return Math.floor(day / PAGE_DAYS);
}

/** Returns the text to append to the day's page. */
export function encodeDay([day, ...figures]: StoredDay): string {
  const numbers = [day % PAGE_DAYS, ...figures.slice(0, figures.findLastIndex((figure) => figure > 0) + 1)];
  return `${numbers.map(encodeNumber).join('')} `;
}

function encodeNumber(value: number): string {
  let text = String.fromCharCode(LAST_ZERO + (value % BASE));
  for (let rest = Math.floor(value / BASE); rest > 0; rest = Math.floor(rest / BASE))
    text = String.fromCharCode(LEADING_ZERO + (rest % BASE)) + text;
  return text;
}

export function decodePage(page: number, { days: text }: StatisticsRow): DayStatistics[] {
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
