/** Turns daily outcomes into bars, which differ in height as well as colour. */
import type { StatisticsDay } from '../../src/api/statistics/schemas.ts';
import { dayNumber } from './day-scale.ts';

export interface DayBar {
  readonly first: number;
  readonly last: number;
  /** From the bottom up. */
  readonly parts: readonly { readonly kind: 'ok' | 'bad' | 'missed' | 'skip'; readonly height: number }[];
}

export const BAR_HEIGHT_MAX = 18;
const OK_HEIGHT = 8;
/** The least height of a part, so that one run in thousands is visible. */
const PART_HEIGHT_MIN = 4;

/** Returns at most `most` bars. If there are more days than that, neighbouring days share a bar. */
export function barsOf(days: readonly StatisticsDay[], first: number, last: number, most: number): readonly DayBar[] {
  const size = Math.ceil((last - first + 1) / Math.max(1, most));
  const groups = new Map<number, StatisticsDay[]>();
  for (const day of days) {
    const end = last - size * Math.floor((last - dayNumber(day.date)) / size);
    groups.set(end, [...(groups.get(end) ?? []), day]);
  }
  return [...groups].map(([end, group]) => ({
    first: Math.max(first, end - size + 1),
    last: end,
    parts: partsOf(group),
  }));
}

function partsOf(days: readonly StatisticsDay[]): DayBar['parts'] {
  const sumOf = (field: 'succeeded' | 'failed' | 'missed'): number => days.reduce((sum, day) => sum + day[field], 0);
  const [succeeded, failed, missed] = [sumOf('succeeded'), sumOf('failed'), sumOf('missed')];
  const kind = failed > 0 ? 'bad' : 'missed';
  if (failed + missed === 0) return [succeeded > 0 ? { kind: 'ok', height: OK_HEIGHT } : { kind: 'skip', height: 3 }];
  if (succeeded === 0) return [{ kind, height: BAR_HEIGHT_MAX }];
  const share = (failed + missed) / (failed + missed + succeeded);
  const between = (from: number, to: number): number => Math.round(from + share * (to - from));
  return [
    { kind: 'ok', height: between(OK_HEIGHT, PART_HEIGHT_MIN) },
    { kind, height: between(PART_HEIGHT_MIN, BAR_HEIGHT_MAX - PART_HEIGHT_MIN) },
  ];
}
