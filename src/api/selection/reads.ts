/** Chooses the jobs of a scan, and bounds the number of concurrent scans. */

import { CodedError } from '../../base/errors.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { type RetryOptions, RetryReview } from '../failures/retry-review.ts';
import { hasMetadata, type JobScopeFields } from '../state/job-filters.ts';
import { selectPage } from '../state/page.ts';
import { type Indexed, jobNamed, type StoredState } from '../state/stored-state.ts';
import { JOBS_PER_STEP, type ScannedJob, type ScanProgress, type ScanQuery, ScanStep } from './scan-step.ts';
import type { ScanSources } from './text-search.ts';

/** A scan with a text is a search, which also loads output. */
export const CONCURRENT_MAX = { searches: 4, scans: 16 };

export function selectionReads({ jobIndex, stored }: Pick<StoredState, 'jobIndex' | 'stored'>, sources: ScanSources) {
  const { reader } = sources;
  const running = { searches: 0, scans: 0 };

  async function jobsOf(query: ScanQuery, index: number): Promise<readonly ScannedJob[] | undefined> {
    const { job: name, labels = {}, batch, run } = query.selector;
    if (name !== undefined) {
      const row = jobNamed(reader, name);
      if (row === undefined || query.fits?.(row.job) === false) return undefined;
      return hasMetadata(row.job, labels) ? [{ uid: row.uid, name, metadata: row.job.metadata }] : [];
    }
    // Runs may outlive the row of their batch.
    const only = batch === undefined ? undefined : reader.get(keys.batch(batch))?.job;
    const owner = run === undefined ? undefined : (reader.get(keys.job(partsOfRun(run)[0]))?.job.name ?? '');
    const fits = (job: JobScopeFields): boolean =>
      job.name >= (query.cursor?.job ?? '') &&
      (only === undefined || job.name === only) &&
      (owner === undefined || job.name === owner) &&
      hasMetadata(job, labels) &&
      query.fits?.(job) !== false;
    const page = await selectPage(await jobIndex.entries(index), {
      fits,
      compare: (left, right) => (left.name < right.name ? -1 : 1),
      start: 0,
      end: JOBS_PER_STEP + 1,
    });
    return page.items;
  }

  return {
    review: (nowMs: number, options: RetryOptions): RetryReview => new RetryReview(reader, nowMs, options),
    /** One step. Undefined for an unknown job. Throws `overloaded`. */
    async scan(query: ScanQuery): Promise<(ScanProgress & Indexed) | undefined> {
      const index = await stored();
      const kind = query.selector.text === undefined ? 'scans' : 'searches';
      if (running[kind] >= CONCURRENT_MAX[kind])
        throw new CodedError(
          'overloaded',
          `this server is already running ${running[kind]} ${kind}: try again in a moment`,
        );
      running[kind] += 1;
      try {
        const jobs = await jobsOf(query, index);
        // If the job was deleted during the scan, the caller must learn that its runs are incomplete.
        if (jobs === undefined && (query.allowsUnknownJob !== true || query.cursor?.job)) return undefined;
        const progress = await new ScanStep(sources, query).run(jobs ?? []);
        return { ...progress, unknownJob: jobs === undefined ? query.selector.job : undefined, index };
      } finally {
        running[kind] -= 1;
      }
    },
  };
}
