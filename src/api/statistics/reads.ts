/** Reads the daily statistics of jobs, and ranks jobs by them. */

import { pause } from '../../base/system-clock.ts';
import { EMPTY_META } from '../../scheduler/state/core/state.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { hasMetadata, hasText, type JobScope } from '../state/job-filters.ts';
import { type Order, type Page, selectPage } from '../state/page.ts';
import { readLimit } from '../state/read-limit.ts';
import type { StoredState } from '../state/stored-state.ts';
import { type DropFilter, findDroppedRuns } from './dropped-runs.ts';
import type { RankedJob, RankingSort } from './schemas.ts';
import { type DayPeriod, summarize } from './summary.ts';

export interface RankingFilter extends JobScope, Order<RankingSort> {
  readonly period: DayPeriod;
  readonly metadata: Readonly<Record<string, string>>;
  readonly text: string;
  readonly hasDays: boolean;
}

/** A job with a year of statistics takes about 0.1 ms. */
const JOBS_PER_TURN = 50;

const SORT_KEYS: Readonly<Record<Exclude<RankingSort, 'name'>, (job: RankedJob) => number | null>> = {
  success_rate: (job) => job.success_rate,
  duration: (job) => job.mean_duration_ms,
  change: (job) => job.duration_change,
  success_rate_change: (job) => job.success_rate_change,
  runs: (job) => job.runs,
};

export function statisticsReads(state: StoredState) {
  const { reader, jobIndex, indexed, ofJob } = state;
  const limited = readLimit('rankings');

  /** Keeps only the sort key of each job, and reads the jobs of the page again. */
  async function rank(jobs: Iterable<JobEntry>, filter: RankingFilter): Promise<Page<RankedJob>> {
    const { period, sort, start, end } = filter;
    const meta = state.meta() ?? EMPTY_META;
    const summaryOf = (uid: string, hasDays = false): RankedJob | undefined => {
      const row = reader.get(keys.job(uid));
      return row && summarize(reader, meta, row, period, hasDays);
    };
    const keyed: Keyed[] = [];
    let visited = 0;
    for (const job of jobs) {
      if (++visited % JOBS_PER_TURN === 0) await pause();
      if (!hasMetadata(job, filter.metadata) || !hasText(job, filter.text) || filter.fits?.(job) === false) continue;
      const summary = sort === 'name' ? undefined : summaryOf(job.uid);
      keyed.push({ job, key: sort === 'name' ? job.name : summary === undefined ? null : SORT_KEYS[sort](summary) });
    }
    const page = await selectPage(keyed, { fits: () => true, compare: comparator(filter), start, end });
    const items: RankedJob[] = [];
    for (const { job } of page.items) {
      if (++visited % JOBS_PER_TURN === 0) await pause();
      const summary = summaryOf(job.uid, filter.hasDays);
      if (summary !== undefined) items.push(summary);
    }
    return { items, total: page.total };
  }

  return {
    ofJob: (name: string, period: DayPeriod) =>
      ofJob(name, (row) => {
        const summary = summarize(reader, state.meta() ?? EMPTY_META, row, period, true);
        return summary && { summary, job: row.job, createdMs: row.createdMs };
      }),
    /** Throws `overloaded`. */
    rank: (filter: RankingFilter) =>
      indexed((index) => limited(async () => rank(await jobIndex.entries(index), filter))),
    dropped: (filter: DropFilter) => findDroppedRuns(state, filter),
  };
}

interface Keyed {
  readonly job: JobEntry;
  readonly key: string | number | null;
}

/** Null keys come last in either direction. Ties are broken by name. */
function comparator({ isDescending }: RankingFilter): (left: Keyed, right: Keyed) => number {
  return (left, right) => {
    if (left.key === right.key) return left.job.name < right.job.name ? -1 : 1;
    if (left.key === null || right.key === null) return left.key === null ? 1 : -1;
    return left.key < right.key === isDescending ? 1 : -1;
  };
}
