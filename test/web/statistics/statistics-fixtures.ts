import type { JobRanking, RankedJob, StatisticsDay, StatisticsTotals } from '../../../src/api/statistics/schemas.ts';

export const NO_RUNS: StatisticsTotals = {
  runs: 0,
  succeeded: 0,
  failed: 0,
  cancelled: 0,
  skipped: 0,
  missed: 0,
  success_rate: null,
  mean_duration_ms: null,
  max_duration_ms: null,
};

export function dayWith(date: string, figures: Partial<StatisticsTotals>): StatisticsDay {
  return { date, ...NO_RUNS, ...figures };
}

export function jobWith(figures: Partial<RankedJob>): RankedJob {
  return {
    name: 'report',
    ...NO_RUNS,
    previous: NO_RUNS,
    duration_change: null,
    success_rate_change: null,
    begins_at: '2026-01-01T00:00:00Z',
    begins_because: 'created',
    partial: false,
    previous_partial: false,
    ...figures,
  };
}

export function rankingOf(
  jobs: readonly Partial<RankedJob>[],
  total = jobs.length,
): Pick<JobRanking, 'items' | 'total'> {
  return { total, items: jobs.map(jobWith) };
}
