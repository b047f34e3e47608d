/**
 * Decides whether a job may run at a given time. The timeline is divided into periods with one verdict each. For a
 * paused job:
 *
 *        not-yet          paused              runs               expired
 *   ───────────────┤──────────────────┤──────────────────┤────────────────────
 *              starts_at       end of the pause      expires_at
 *
 * The leader's recorded outcomes, previews, counts and API responses all use this module, so they always agree.
 */

import type { FireReason } from '../fire.ts';
import { type Closures, closedAt } from './business-days.ts';

export type Verdict =
  'runs' | Extract<FireReason, 'not-yet' | 'expired' | 'disabled' | 'restored' | 'calendar' | 'paused'>;

export interface Timeline {
  /** Inclusive. */
  readonly startsAtMs: number | null;
  /** Inclusive. */
  readonly expiresAtMs: number | null;
  readonly disabled?: boolean;
  /** Up to this time it is unknown what ran, because a backup was restored. */
  readonly restoredUntilMs?: number;
  readonly closures?: Closures;
  /** The last paused millisecond. */
  readonly pausedUntilMs?: number;
}

/** The range (from, to], in whole milliseconds. */
export interface TimelinePeriod {
  readonly fromMs: number;
  readonly toMs: number;
  readonly verdict: Verdict;
}

/** Returns the verdict at `atMs`, which holds at least until `untilMs`. */
export function verdictAt(timeline: Timeline, atMs: number): { readonly verdict: Verdict; readonly untilMs: number } {
  const { startsAtMs, expiresAtMs, disabled, restoredUntilMs, closures, pausedUntilMs } = timeline;
  const endMs = expiresAtMs ?? Number.POSITIVE_INFINITY;
  if (startsAtMs !== null && atMs < startsAtMs) return { verdict: 'not-yet', untilMs: startsAtMs - 1 };
  if (atMs > endMs) return { verdict: 'expired', untilMs: Number.POSITIVE_INFINITY };
  if (disabled) return { verdict: 'disabled', untilMs: endMs };
  if (restoredUntilMs !== undefined && atMs <= restoredUntilMs)
    return { verdict: 'restored', untilMs: Math.min(restoredUntilMs, endMs) };
  const { isClosed, untilMs } = closures === undefined ? ALWAYS_OPEN : closedAt(closures, atMs);
  if (isClosed) return { verdict: 'calendar', untilMs: Math.min(untilMs, endMs) };
  if (pausedUntilMs !== undefined && atMs <= pausedUntilMs)
    return { verdict: 'paused', untilMs: Math.min(pausedUntilMs, untilMs, endMs) };
  return { verdict: 'runs', untilMs: Math.min(untilMs, endMs) };
}

const ALWAYS_OPEN = { isClosed: false, untilMs: Number.POSITIVE_INFINITY };

export function timelinePeriods(timeline: Timeline, fromMs: number, toMs: number): readonly TimelinePeriod[] {
  const periods: { fromMs: number; toMs: number; verdict: Verdict }[] = [];
  for (let atMs = fromMs; atMs < toMs;) {
    const { verdict, untilMs } = verdictAt(timeline, atMs + 1);
    const last = periods.at(-1);
    const endMs = Math.min(untilMs, toMs);
    if (last?.verdict === verdict) last.toMs = endMs;
    else periods.push({ fromMs: atMs, toMs: endMs, verdict });
    atMs = endMs;
  }
  return periods;
}
