/** Updates a job's `status` and its consecutive failures (`pause_after`) when a run ends. */
import type { JobStatus } from '../../../jobs/job.ts';
import { hasPauseEnded } from '../../../jobs/pause.ts';
import { hasFailed, type RunEnd, type RunOverrides, type RunState } from '../../../jobs/run.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { JobRow } from '../model/rows.ts';
import type { EndedRun, RunRow } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';

/** Null leaves the status unchanged. */
const JOB_STATUS: Readonly<Record<RunEnd, JobStatus | null>> = {
  missed: null,
  succeeded: 'success',
  'partially-failed': 'partially_failed',
  failed: 'failed',
  cancelled: 'failed',
};

type StatusUpdate = Partial<Pick<StatusRow, 'status' | 'failures' | 'paused' | 'taken'>>;

export function statusAfterRun(
  applying: ApplyContext,
  { job }: JobRow,
  status: StatusRow,
  run: EndedRun,
): StatusUpdate {
  const { loggedMs } = applying;
  const isRelevant = affectsStatus(run);
  return {
    status: (isRelevant ? JOB_STATUS[run.phase] : undefined) ?? status.status,
    ...(isRelevant && run.phase === 'succeeded' && status.taken !== null ? { taken: null } : {}),
    ...(job.pauseAfter === null || !isRelevant ? {} : countFailures(job.pauseAfter, status, run.phase, loggedMs)),
  };
}

export function affectsStatus({ phase: end, isStopped, change }: RunRow): boolean {
  const wasCancelled = isStopped === true && end !== 'succeeded';
  return !wasCancelled && isOwnWork(change);
}

/** A run with another payload, environment or tags still does the job's work; one with another command does not. */
export function isOwnWork(change: RunOverrides | undefined): boolean {
  return change?.executorConfig?.['command'] === undefined;
}

/** A success resets the count; a cancelled or missed run leaves it unchanged. */
function countFailures(pauseAfter: number, status: StatusRow, end: RunState, loggedMs: number): StatusUpdate {
  if (end === 'succeeded') return { failures: 0 };
  if (!hasFailed(end)) return {};
  const failures = status.failures + 1;
  if (failures < pauseAfter) return { failures };
  const reason = `${failures} failed runs in a row`;
  const isAlreadyPaused = status.paused !== null && !hasPauseEnded(status.paused, loggedMs);
  return { failures: 0, ...(isAlreadyPaused ? {} : { paused: { sinceMs: loggedMs, untilMs: null, reason } }) };
}
