/** Loads job lists, hiding the internal job that `carillon exec` commands belong to. */
import { useMemo } from 'react';
import type { Job } from '../../src/api/job-schemas.ts';
import { isTime } from '../api/api-types.ts';
import { query } from '../api/client.ts';
import { useApi } from '../api/queries.ts';

export const EXEC_JOB = '_exec';

export function displayNameOf(job: string): string {
  return job === EXEC_JOB ? 'carillon exec' : job;
}

/** Shown instead of a next run time that falls within a pause. */
export const PAUSED = 'paused';

function isNextPaused({ paused, next }: Job): boolean {
  return isTime(next) && paused !== null && (paused.until === null || Date.parse(next) < Date.parse(paused.until));
}

export function useJobs(fields: Parameters<typeof query>[0], everyMs?: number) {
  const {
    data,
    error,
    dataUpdatedAt: atMs,
  } = useApi<readonly Job[]>(`/v1/jobs${query({ ...fields, queue_schedules: 'true' })}`, everyMs);
  const found = useMemo(() => {
    const all = data?.body ?? [];
    const jobs = all.filter(({ name }) => name !== EXEC_JOB);
    const hasExec = jobs.length < all.length;
    const nexts = new Map(jobs.map((job) => [job.name, isNextPaused(job) ? PAUSED : job.next]));
    /** `total` counts all pages and is undefined while loading. `lines` also counts the internal job. */
    return { jobs, total: data && data.total - (hasExec ? 1 : 0), lines: data?.total ?? 0, hasExec, nexts };
  }, [data]);
  return { ...found, error, atMs, queryKey: data?.path };
}
