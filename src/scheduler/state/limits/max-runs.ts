/** `max_runs` ends a schedule after a number of runs. Every scheduled run counts, whatever its outcome. */
import type { Job } from '../../../jobs/job.ts';
import { type ApplyContext, moveDue, patchStatus, statusRow } from '../core/apply-context.ts';
import type { JobRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import type { JobView } from '../model/views.ts';

type Counted = Pick<StatusRow, 'startedRuns'>;

export function hasReachedMaxRuns({ maxRuns }: Pick<Job, 'maxRuns'>, { startedRuns }: Counted): boolean {
  return maxRuns !== null && startedRuns >= maxRuns;
}

/** Returns the number of remaining runs; infinite without `max_runs`. */
export function runsLeft({ job, startedRuns = 0 }: Pick<JobView, 'job' | 'startedRuns'>): number {
  return job.maxRuns === null ? Number.POSITIVE_INFINITY : Math.max(0, job.maxRuns - startedRuns);
}

/** Returns the time at which the schedule ends, or null if it has no end. */
export function endMsOf(
  job: Pick<Job, 'maxRuns' | 'expiresAtMs'>,
  status: Counted & Pick<StatusRow, 'cursorMs'>,
): number | null {
  const { expiresAtMs } = job;
  return hasReachedMaxRuns(job, status) ? Math.min(status.cursorMs, expiresAtMs ?? status.cursorMs) : expiresAtMs;
}

/** Counts a scheduled run, and unschedules the job after the last one. */
export function countRun(applying: ApplyContext, { uid, job }: JobRow, count = 1): void {
  if (job.maxRuns === null) return;
  const { startedRuns, nextMs } = statusRow(applying.state, uid);
  const status = patchStatus(applying.state, uid, { startedRuns: startedRuns + count });
  if (!hasReachedMaxRuns(job, status) || nextMs === null) return;
  patchStatus(applying.state, uid, { nextMs: null });
  moveDue(applying, uid, nextMs, null);
}
