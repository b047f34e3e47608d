/** Lists the newest matching run of each job, so that a frequent job does not hide the others. */

import type { ListedRun } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from './disk-reader.ts';
import type { JobEntry } from './job-entry.ts';
import { hasMetadata, hasText, selectPage } from './list-jobs.ts';
import { listRuns, type RunFilter, type RunsPage } from './list-runs.ts';

/** Jobs examined per response, most recently active first. */
const JOBS_MAX = 2_000;
/** Run rows read per response. A job may have many runs and no matching one. */
const ROWS_MAX = 100_000;

/** Undefined if the filter names an unknown job. There is no paging, since every run changes the order. */
export async function listNewestRuns(
  reader: DiskReader,
  jobs: Iterable<JobEntry>,
  filter: RunFilter,
  rowsMax = ROWS_MAX,
): Promise<RunsPage | undefined> {
  const { text, metadata, limit } = filter;
  const chosen = await selectPage(jobs, {
    fits: (job) =>
      (filter.job === null || job.name === filter.job) &&
      hasText(job, text) &&
      hasMetadata(job, metadata) &&
      filter.fits?.(job) !== false,
    compare: (left, right) => lastMsOf(right) - lastMsOf(left) || (left.name < right.name ? -1 : 1),
    start: 0,
    end: JOBS_MAX,
  });
  if (filter.job !== null && chosen.total === 0) return undefined;
  const items: ListedRun[] = [];
  let [jobCount, rows] = [0, 0];
  for (const { name } of chosen.items) {
    if (items.length === limit || rows >= rowsMax) break;
    const page = await listRuns(reader, { ...filter, job: name, limit: 1 });
    jobCount += 1;
    rows += page?.rows ?? 0;
    items.push(...(page?.items ?? []));
  }
  return { items: items.sort(byTime), next: null, isCut: chosen.total > jobCount };
}

/** The job's last activity, according to the job index. */
function lastMsOf({ newest, lastSuccessMs, lastErrorMs }: JobEntry): number {
  return Math.max(newest?.hasRun === true ? newest.lastMs : 0, lastSuccessMs ?? 0, lastErrorMs ?? 0);
}

/** Active runs first, as in the list of all runs. */
function byTime({ run: left }: ListedRun, { run: right }: ListedRun): number {
  const [one, other] = [left.finishedMs, right.finishedMs];
  if (one === null || other === null) return Number(one !== null) - Number(other !== null);
  return other - one;
}
