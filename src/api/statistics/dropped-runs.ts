/**
 * Finds the jobs of which retention has dropped runs that finished in a period. A job's status has the finish times of
 * its newest dropped failure and of its newest other dropped run. Up to those times, the statistics show whether the
 * period had any runs in the selected phases. A restored job has also lost the runs that were deleted with it.
 */

import { pause } from '../../base/system-clock.ts';
import type { RunEnd } from '../../jobs/run.ts';
import type { DroppedJobs } from '../../jobs/runs/search-progress.ts';
import { dayOf, type Statistics, sumStatistics } from '../../jobs/statistics.ts';
import { readStatistics, statisticsBeginMs } from '../../scheduler/state/history/read-statistics.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { historyOf } from '../../scheduler/state/model/run-history.ts';
import { isListedJob } from '../runs/list-runs.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import type { JobScope } from '../state/job-filters.ts';
import { selectPage } from '../state/page.ts';
import { jobNamed, type StoredState } from '../state/stored-state.ts';

export interface DropFilter extends JobScope {
  readonly job: string | null;
  readonly metadata: Readonly<Record<string, string>>;
  /** A part of the job's name. */
  readonly text: string;
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly ends: readonly RunEnd[];
}

const NAMED_MAX = 3;
const JOBS_PER_TURN = 50;

const FAILURES: readonly RunEnd[] = ['failed', 'partially-failed', 'missed'];
const OTHERS: readonly RunEnd[] = ['succeeded', 'cancelled'];

/** Undefined if no run was dropped. */
export async function findDroppedRuns(state: StoredState, filter: DropFilter): Promise<DroppedJobs | undefined> {
  const candidates = await candidatesOf(state, filter);
  const meta = state.meta();
  const found: { readonly name: string; readonly isCertain: boolean }[] = [];
  for (const [at, { uid, name }] of candidates.entries()) {
    if (meta === undefined || found.length > NAMED_MAX) break;
    const verdict = checkJob(state.reader, meta, uid, filter);
    if (verdict !== 'none') found.push({ name, isCertain: verdict === 'certain' });
    if (at % JOBS_PER_TURN === JOBS_PER_TURN - 1) await pause();
  }
  if (found.length === 0) return undefined;
  const named = found.slice(0, NAMED_MAX);
  return {
    jobs: named.map(({ name }) => name),
    has_more_jobs: found.length > NAMED_MAX,
    is_certain: named.every(({ isCertain }) => isCertain),
  };
}

async function candidatesOf(
  { reader, jobIndex, stored }: StoredState,
  filter: DropFilter,
): Promise<readonly Pick<JobEntry, 'uid' | 'name'>[]> {
  const index = await stored();
  if (filter.job !== null) {
    const row = jobNamed(reader, filter.job);
    return row !== undefined && isListedJob(row.job, filter) ? [{ uid: row.uid, name: filter.job }] : [];
  }
  const field = filter.ends.some((end) => OTHERS.includes(end)) ? 'droppedMs' : 'failureDroppedMs';
  const { items } = await selectPage(await jobIndex.entries(index), {
    fits: (job) => (job[field] ?? -1) >= filter.sinceMs && isListedJob(job, filter),
    compare: (left, right) => (left.name < right.name ? -1 : 1),
    start: 0,
    end: null,
  });
  return items;
}

type Verdict = 'certain' | 'possible' | 'none';

function checkJob(reader: DiskReader, meta: MetaRow, uid: string, { sinceMs, untilMs, ends }: DropFilter): Verdict {
  const [row, status] = [reader.get(keys.job(uid)), reader.get(keys.status(uid))];
  if (row === undefined || status === undefined) return 'none';
  const begin = statisticsBeginMs(meta, row, status, meta.loggedMs);
  // Restored runs may be older than their job, and the backup may have had no statistics.
  const isOwn = status.restores === null && status.restoredStatistics === null;
  if (isOwn && untilMs < row.createdMs) return 'none';
  const isCounted =
    (isOwn || status.restoredStatistics !== null) && (begin.reason === 'created' || begin.atMs <= sinceMs);
  const check = (kind: readonly RunEnd[], recordedMs: number | null, boundMs: number | null): Verdict => {
    const [wanted, newestMs] = [kind.filter((end) => ends.includes(end)), recordedMs ?? boundMs];
    if (wanted.length === 0 || !newestMs || newestMs < sinceMs) return 'none';
    const verdict = recordedMs !== null && recordedMs <= untilMs ? 'certain' : 'possible';
    if (!isCounted) return verdict;
    const sum = sumStatistics(readStatistics(reader, uid, status, dayOf(sinceMs), dayOf(Math.min(untilMs, newestMs))));
    return wanted.some((end) => countOf(sum, end) > 0) ? verdict : 'none';
  };
  // Without a recorded time, the dropped runs are only known to precede the history.
  const { allMs, failuresMs } = historyOf(reader, uid, status);
  const hasOnlyMovedFailures = status.finishedFirst === status.failedNext;
  const verdicts = [
    check(FAILURES, status.failuresSinceMs, failuresMs),
    check(OTHERS, status.lastDroppedMs, hasOnlyMovedFailures ? null : (allMs ?? failuresMs)),
    check(ends, null, status.restoredStatistics && row.createdMs),
  ];
  return verdicts.includes('certain') ? 'certain' : verdicts.includes('possible') ? 'possible' : 'none';
}

function countOf(sum: Statistics, end: RunEnd): number {
  return end === 'partially-failed' ? sum.partiallyFailed : sum[end];
}
