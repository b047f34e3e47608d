/** Explains a run that failed with retries left, because its retry missed the start deadline. */
import type { Job } from '../../jobs/job.ts';
import { noRetrySuffix } from '../../jobs/options/exit-code-lists.ts';
import { CAUSE } from '../../jobs/run.ts';
import { decideRetry } from '../../jobs/runs/retry.ts';
import { withRunOptions } from '../../jobs/runs/run-options.ts';
import type { ExecutionView, RunView } from '../../scheduler/state/model/views.ts';
import { LONG_WAIT_MS } from '../../scheduler/state/notifications/sla-deadlines.ts';

/**
 * Returns a suffix for the ending of the run's last attempt, or ''. The expiry is not stored, so it is inferred from
 * how long the run outlived that attempt. With several targets, the run may have waited for another target instead.
 */
export function expiredRetrySuffix(
  job: Job,
  run: Pick<RunView, 'state' | 'cause' | 'targets' | 'finishedMs' | 'options'>,
  { state, attempt, reason, finishedMs }: Pick<ExecutionView, 'state' | 'attempt' | 'reason' | 'finishedMs'>,
): string {
  if (run.state !== 'failed' || run.targets > 1 || run.finishedMs === null || finishedMs === null) return '';
  if (state !== 'failed' && state !== 'timed-out' && state !== 'lost') return '';
  const allowedMs = job.startWithinMs ?? (run.cause === CAUSE.schedule ? LONG_WAIT_MS : Number.POSITIVE_INFINITY);
  if (run.finishedMs - finishedMs < allowedMs || noRetrySuffix(reason) !== '') return '';
  const { type } = decideRetry({ ...withRunOptions(job, run.options), outcome: state, attempt });
  return type === 'retry' ? '; no retry started in time (start_within)' : '';
}
