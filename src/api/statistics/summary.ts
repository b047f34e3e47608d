/** Adds up a job's statistics for a period of whole UTC days, and compares them with the period before. */

import { DAY_MS } from '../../base/time-units.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { dayOf, type Statistics, sumStatistics } from '../../jobs/statistics.ts';
import { readStatistics, statisticsBeginMs } from '../../scheduler/state/history/read-statistics.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow, MetaRow } from '../../scheduler/state/model/rows.ts';
import type { RowLookup } from '../../scheduler/state/model/state-row.ts';
import type { RankedJob, StatisticsTotals } from './schemas.ts';

export interface DayPeriod {
  /** The first day of the period before. */
  readonly previousDay: number;
  readonly firstDay: number;
  readonly lastDay: number;
  readonly nowMs: number;
}

/** Undefined if the job has been deleted since its row was read. */
export function summarize(
  source: RowLookup,
  meta: MetaRow,
  row: JobRow,
  { previousDay, firstDay, lastDay, nowMs }: DayPeriod,
  hasDays: boolean,
): RankedJob | undefined {
  const status = source.get(keys.status(row.uid));
  if (status === undefined) return undefined;
  const begin = statisticsBeginMs(meta, row, status, nowMs);
  const both = readStatistics(source, row.uid, status, Math.max(previousDay, dayOf(begin.atMs)), lastDay);
  const days = both.filter(({ day }) => day >= firstDay);
  const [sum, sumBefore] = [sumStatistics(days), sumStatistics(both.slice(0, both.length - days.length))];
  const [totals, previous] = [totalsOf(sum), totalsOf(sumBefore)];
  const [meanMs, meanBeforeMs] = [meanOf(sum), meanOf(sumBefore)];
  const [rate, rateBefore] = [totals.success_rate, previous.success_rate];
  return {
    name: row.job.name,
    ...totals,
    previous,
    // Durations are measured in whole milliseconds, and may be 0.
    duration_change: meanMs === null || meanBeforeMs === null ? null : Math.max(1, meanMs) / Math.max(1, meanBeforeMs),
    success_rate_change: rate === null || rateBefore === null ? null : rate - rateBefore,
    begins_at: writeInstant(begin.atMs),
    begins_because: begin.reason,
    partial: begin.atMs > firstDay * DAY_MS,
    previous_partial: begin.atMs > previousDay * DAY_MS,
    ...(hasDays && {
      days: days.map((one) => ({ date: writeInstant(one.day * DAY_MS).slice(0, 10), ...totalsOf(one) })),
    }),
  };
}

function totalsOf(sum: Statistics): StatisticsTotals {
  const { succeeded, cancelled, skipped, missed } = sum;
  const failed = sum.failed + sum.partiallyFailed;
  const expected = succeeded + failed + missed;
  const meanMs = meanOf(sum);
  return {
    runs: succeeded + failed + cancelled,
    succeeded,
    failed,
    cancelled,
    skipped,
    missed,
    success_rate: expected === 0 ? null : succeeded / expected,
    mean_duration_ms: meanMs === null ? null : Math.round(meanMs),
    max_duration_ms: meanMs === null ? null : sum.durationMaxMs,
  };
}

function meanOf({ durations, durationSumMs }: Statistics): number | null {
  return durations === 0 ? null : durationSumMs / durations;
}
