/** A job's outcomes and durations by UTC day. They are kept whatever the job's retention of runs. */
import { DAY_MS } from '../base/time-units.ts';

/** How many days are kept, including today. */
export const STATISTICS_DAYS = 400;

/** A run counts once, on the day on which it ends. A time without a run counts on the day on which it is recorded. */
export interface Statistics {
  readonly succeeded: number;
  readonly partiallyFailed: number;
  readonly failed: number;
  readonly cancelled: number;
  /** Scheduled times and triggers that were skipped. */
  readonly skipped: number;
  /** Scheduled times and triggers that were missed, and runs that ended as `missed`. */
  readonly missed: number;
  /** The number of durations. Only successful runs have one, so that quick failures do not make a job look faster. */
  readonly durations: number;
  readonly durationSumMs: number;
  readonly durationMaxMs: number;
}

export interface DayStatistics extends Statistics {
  /** See `dayOf`. */
  readonly day: number;
}

/** From when a job's statistics are complete. */
export interface StatisticsBegin {
  readonly atMs: number;
  /** `age`: older days are beyond `STATISTICS_DAYS`. `limit`: the statistics of all jobs exceeded their total size. */
  readonly reason: 'created' | 'upgrade' | 'age' | 'limit';
}

export const NO_STATISTICS: Statistics = sumStatistics([]);

/** The number of the UTC day, counted from 1970. */
export function dayOf(atMs: number): number {
  return Math.floor(atMs / DAY_MS);
}

export function sumStatistics(parts: readonly Statistics[]): Statistics {
  const sum = {
    succeeded: 0,
    partiallyFailed: 0,
    failed: 0,
    cancelled: 0,
    skipped: 0,
    missed: 0,
    durations: 0,
    durationSumMs: 0,
    durationMaxMs: 0,
  };
  for (const part of parts) {
    sum.succeeded += part.succeeded;
    sum.partiallyFailed += part.partiallyFailed;
    sum.failed += part.failed;
    sum.cancelled += part.cancelled;
    sum.skipped += part.skipped;
    sum.missed += part.missed;
    sum.durations += part.durations;
    sum.durationSumMs += part.durationSumMs;
    sum.durationMaxMs = Math.max(sum.durationMaxMs, part.durationMaxMs);
  }
  return sum;
}
