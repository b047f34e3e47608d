/** Describes job statistics in words. */
import type {
  JobEdit,
  JobRanking,
  RankedJob,
  RankingSort,
  StatisticsTotals,
} from '../../src/api/statistics/schemas.ts';
import { isFaster, isSlower } from '../../src/jobs/statistics-figures.ts';
import { count } from '../format/text.ts';
import { duration } from '../format/time.ts';

const OUTCOMES = ['succeeded', 'failed', 'missed', 'cancelled', 'skipped'] as const;

export function durationText(ms: number | null): string {
  return ms === null ? '–' : duration(ms);
}

/** `28 succeeded, 2 failed`. */
export function outcomesText(totals: StatisticsTotals | undefined): string {
  const parts = OUTCOMES.map((name) => totals?.[name] && `${totals[name].toLocaleString('en')} ${name}`);
  return parts.filter(Boolean).join(', ') || 'no runs';
}

/** Takes the edits of one day. */
export function editsText(edits: readonly JobEdit[]): string {
  const fields = [...new Set(edits.flatMap((edit) => edit.fields))].map((name) =>
    name.replace(/^executor_config\./, ''),
  );
  const listed = fields.length > 3 ? [...fields.slice(0, 2), `${fields.length - 2} more`] : fields;
  return `${edits.length === 1 ? 'edited' : count(edits.length, 'edit')}${fields.length === 0 ? '' : `: ${listed.join(', ')}`}`;
}

export function summaryOf(job: RankedJob): string {
  const { mean_duration_ms: meanMs, max_duration_ms: maxMs, duration_change: change } = job;
  if (meanMs === null) return `${outcomesText(job)}.`;
  const trend = isSlower(change) ? 'up' : isFaster(change) ? 'down' : undefined;
  const period = `${job.previous_partial ? 'the recorded part of ' : ''}the period before`;
  const before = trend && `, ${trend} from an average of ${durationText(job.previous.mean_duration_ms)} in ${period}`;
  const took = `took ${duration(meanMs)} on average and ${durationText(maxMs)} at most`;
  return `${outcomesText(job)}. Successful runs ${took}${before ?? ''}.`;
}

/** Takes the first page of the ranking, which has the worst jobs. */
export function headlineOf(sort: RankingSort, { items, total }: Pick<JobRanking, 'items' | 'total'>): string {
  const [top] = items;
  if (top === undefined) return 'No matching jobs';
  const jobsThat = (matches: (job: RankedJob) => boolean, one: string, many: string): string | undefined => {
    const { length } = items.filter(matches);
    const bound = length === items.length && length < total ? 'At least ' : '';
    return length === 0 ? undefined : bound + count(length, `job ${one}`, `jobs ${many}`);
  };
  switch (sort) {
    case 'success_rate': {
      if (top.success_rate === null) return 'No run succeeded or failed';
      const words = 'had failed or missed runs';
      return jobsThat((job) => (job.success_rate ?? 1) < 1, words, words) ?? 'No run failed or was missed';
    }
    case 'success_rate_change':
      if (top.success_rate_change === null) return 'No success rates to compare yet';
      return (
        jobsThat((job) => (job.success_rate_change ?? 0) < 0, 'succeeds less often', 'succeed less often') ??
        'No job succeeds less often'
      );
    case 'change':
      if (top.duration_change === null) return 'No durations to compare yet';
      return (
        jobsThat((job) => isSlower(job.duration_change), 'has become slower', 'have become slower') ??
        'No job has become much slower'
      );
    case 'duration':
      return top.mean_duration_ms === null
        ? 'No run succeeded'
        : `The slowest job takes ${duration(top.mean_duration_ms)} on average`;
    case 'runs':
      return top.runs === 0 ? 'No run finished' : `The busiest job finished ${count(top.runs, 'run')}`;
    case 'name':
      return `Statistics of ${count(total, 'job')}`;
  }
}
