/** Tracks whether most of a job's attempts fail, which shows an outage long before its runs have used up their retries. */
import type { FailureTrend, StatusRow } from '../model/status-row.ts';

/** However long an outage was, this many successes end it. */
const EXCESS_MAX = 20;

export function trendAfterFailure({ trend }: StatusRow, nowMs: number): FailureTrend {
  const { sinceMs = nowMs, failed = 0, excess = 0 } = trend ?? {};
  return { ...trend, sinceMs, failed: failed + 1, excess: Math.min(EXCESS_MAX, excess + 1) };
}

export function trendAfterSuccess({ trend, backoffRuns }: StatusRow): FailureTrend | null {
  return trend === null || trend.excess === 1 || backoffRuns === 0 ? null : { ...trend, excess: trend.excess - 1 };
}
