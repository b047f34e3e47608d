/** A job that is restored from its definition alone has no record of its earlier runs, so a finite schedule restarts. */
import type { Job } from '../../jobs/job.ts';
import { CATCH_UP_WINDOW_MS } from '../../jobs/schedule/catch-up.ts';
import { parseSchedule } from '../../jobs/schedule/schedule.ts';
import { hasTimes } from './deletion-gap.ts';

export function restartWarnings(job: Job, deletedMs: number, nowMs: number): readonly string[] {
  const parsed = parseSchedule(job.schedule, job.name);
  if (parsed.type === 'fault' || !hasTimes(job)) return [];
  const { schedule } = parsed;
  if (schedule.type === 'at') {
    const isDueAgain = !job.disabled && schedule.atMs <= deletedMs && schedule.atMs > nowMs - CATCH_UP_WINDOW_MS;
    return isDueAgain
      ? [`job ${job.name} was due within the last minute, so it runs now, even if it ran before the deletion`]
      : [];
  }
  return job.maxRuns === null
    ? []
    : [
        `max_runs counts from zero again: if job ${job.name} ran before the deletion, lower max_runs or disable the job`,
      ];
}
