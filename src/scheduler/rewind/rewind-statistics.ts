/** Runs of the false future did run, so they count on the day of the reset. Its scheduled times will come again. */
import { dayOf, NO_STATISTICS } from '../../jobs/statistics.ts';
import { statusRow } from '../state/core/apply-context.ts';
import type { State } from '../state/core/state.ts';
import type { NewFire } from '../state/history/fires.ts';
import { mergeDays, putDays, takeDays } from '../state/history/statistics-pages.ts';
import { EXPIRED } from '../state/model/run-expiry.ts';
import { decodeDays, encodeDays, type KeptStatistics } from '../state/model/statistics-rows.ts';
import type { FalseFuture } from './false-future.ts';

export type ForgottenTimes = Pick<NewFire, 'outcome' | 'reason' | 'count' | 'isTrigger'>;

export function rewindStatistics(
  state: State,
  { nowMs }: FalseFuture,
  uid: string,
  forgotten: readonly ForgottenTimes[],
): void {
  const today = dayOf(nowMs);
  if ((statusRow(state, uid).openDay?.[0] ?? 0) < today) return;
  const days = mergeDays(takeDays(state, uid, today), today);
  const open = { ...NO_STATISTICS, ...days.pop(), day: today };
  for (const { outcome, reason, count, isTrigger } of forgotten) {
    // A cancelled or expired run counts as a run, although its time is recorded as skipped.
    const isCounted = outcome === 'missed' || (outcome === 'skipped' && reason !== 'stopped' && reason !== EXPIRED);
    if (isCounted && isTrigger !== true) open[outcome] = Math.max(0, open[outcome] - count);
  }
  const hasOutcome = Object.entries(open).some(([field, figure]) => field !== 'day' && figure > 0);
  putDays(state, uid, hasOutcome ? [...days, open] : days);
}

export function rewoundKeptStatistics(future: FalseFuture, { begin, days }: KeptStatistics): KeptStatistics {
  return { begin: future.rewound(begin), days: encodeDays(0, mergeDays(decodeDays(0, days), dayOf(future.nowMs))) };
}
