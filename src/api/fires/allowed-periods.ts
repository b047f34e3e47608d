/** Separates the times that a job's own definition excludes from those that merely did not run. */

import { type Timeline, timelinePeriods } from '../../jobs/schedule/timeline.ts';
import type { FireRow } from '../../scheduler/state/model/rows.ts';

/** Returns the parts of a range that `as_scheduled` keeps, oldest first. Both ends are inclusive. */
export function allowedPeriods(
  { firstMs, lastMs, reason }: Pick<FireRow, 'firstMs' | 'lastMs' | 'reason'>,
  timeline: () => Timeline,
): readonly (readonly [fromMs: number, toMs: number])[] {
  if (reason === 'calendar' || reason === 'not-yet' || reason === 'expired') return [];
  // These reasons take precedence over `calendar`, so their ranges include closed days.
  const closures = reason === 'disabled' || reason === 'restored' ? timeline().closures : undefined;
  if (closures === undefined) return [[firstMs, lastMs]];
  return timelinePeriods({ startsAtMs: null, expiresAtMs: null, closures }, firstMs - 1, lastMs)
    .filter(({ verdict }) => verdict === 'runs')
    .map(({ fromMs, toMs }) => [fromMs + 1, toMs]);
}

export function countTimes(ranges: readonly { readonly count: number }[]): number {
  return ranges.reduce((sum, { count }) => sum + count, 0);
}
