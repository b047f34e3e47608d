/** Reads jobs. */

import { lruSet } from '../../base/lru-map.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import { jobContents } from '../../scheduler/state/model/job-contents.ts';
import { jobView } from '../../scheduler/state/model/reader.ts';
import { runCounts } from '../../scheduler/state/model/run-counts.ts';
import { scheduleSummary } from '../../scheduler/state/model/schedule-lookup.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { WaitingRuns } from '../runs/waiting-runs.ts';
import type { JobEntry } from '../state/job-entry.ts';
import type { JobToRun, ReadableState } from '../state/readable-state.ts';
import type { StoredState } from '../state/stored-state.ts';
import { jobLookup, type LookupOptions } from './job-lookup.ts';
import { type FailureFilter, listFailures } from './list-failures.ts';
import { type JobFilter, listJobs, SparseNameIndex } from './list-jobs.ts';

const CACHED_JOBS_MAX = 1_000;

export function jobReads(
  { reader, jobIndex, stored, meta, indexed, ofJob }: StoredState,
  readable: ReadableState,
  waiting: WaitingRuns,
  options: LookupOptions,
) {
  const marks = new SparseNameIndex();
  const cache = new Map<string, JobToRun>();
  const withSchedules = (view: JobView): JobView => {
    const summary = scheduleSummary(reader, view.uid);
    return summary ? { ...view, queueSchedules: { count: summary.count, nextMs: summary.timerMs } } : view;
  };
  return {
    get: (name: string) =>
      ofJob(name, async (row) => {
        const [job] = await waiting.withJobs([withSchedules(jobView(reader, row))]);
        return job && { job };
      }),
    contents: (name: string) =>
      ofJob(name, ({ uid }) => {
        const status = findStatus(reader, uid);
        return status && { ...jobContents(reader, uid, status), backlog: runCounts(status) };
      }),
    /** Fast path for starting runs, which waits for no flush. `isNewest` makes the read linearizable. */
    async toRun(name: string, isNewest: boolean): Promise<JobToRun | undefined> {
      const row = (await readable.job(name, isNewest)).job ?? undefined;
      if (row === undefined) cache.delete(name);
      else lruSet(cache, name, row, CACHED_JOBS_MAX);
      return row;
    },
    lookup: () => jobLookup({ reader, meta }, readable, options),
    /** The job as `toRun` last returned it. It may be outdated, so submit its version as `checkedIndex`. */
    cached: (name: string) => cache.get(name),
    list: (filter: JobFilter) =>
      indexed(async (index) => {
        const page = await listJobs({ reader, marks, entries: () => jobIndex.entries(index) }, filter);
        return {
          ...page,
          items: await waiting.withJobs(meta()?.scheduledQueues ? page.items.map(withSchedules) : page.items),
        };
      }),
    failures: (filter: FailureFilter) =>
      indexed(async (index) => listFailures(reader, await jobIndex.entries(index), filter)),
    /**
     * Increases once a change to a job with `nats_subjects` or `nats_stream` is on disk; 0 if there never was one.
     * Negative during a restore or recovery, because the old cluster's index could recur in this log.
     */
    subjectsIndex(): number {
      const { subjectsIndex, restoring } = meta() ?? {};
      if (subjectsIndex === undefined) return 0;
      return restoring === undefined ? subjectsIndex : -1;
    },
    /** When the cluster was restored or recovered; 0 if it never was. */
    restoredMs: () => meta()?.restored?.untilMs ?? 0,
    /** Maps each NATS subject to the jobs that it triggers. */
    async subjects(fits?: (job: JobEntry) => boolean): Promise<ReadonlyMap<string, readonly string[]>> {
      const found = new Map<string, readonly string[]>();
      for (const job of await jobIndex.entries(await stored()))
        for (const subject of job.nats?.subjects ?? [])
          if (fits?.(job) !== false) found.set(subject, [...(found.get(subject) ?? []), job.name]);
      return found;
    },
    natsJobs: async () => [...(await jobIndex.entries(await stored()))].flatMap(({ nats }) => nats ?? []),
  };
}
