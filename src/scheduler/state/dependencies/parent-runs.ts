/**
 * The parent runs in a job's status row. Each scheduled time of a job with `after` needs parent runs from the same day.
 * For a job without a schedule, `workflows/` collects the parent runs, except those stored before level 10.
 */
import type { Job } from '../../../jobs/job.ts';
import { satisfiesOutcome, triggersOf } from '../../../jobs/triggers.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import type { RunRow } from '../model/run-row.ts';
import { NEW_STATUS, type ParentRunEnd } from '../model/status-row.ts';

/** Records a parent's ended run. Returns the parent runs that start the job now, or null if it does not start. */
export function recordParentEnd(
  applying: ApplyContext,
  { uid, job }: JobRow,
  arrival: ParentRunEnd,
): readonly ParentRunEnd[] | null {
  const { isScheduled, parents, isOneEnough } = triggersOf(job);
  if (!isNeeded(job, arrival)) return null;
  if (isOneEnough && !isScheduled) return [arrival];
  const before = statusRow(applying.state, uid).arrived;
  // The job's parents or their required outcomes may have changed.
  const others = before.filter((other) => other.job !== arrival.job && isNeeded(job, other));
  const arrived = [...others, arrival];
  const isComplete = !isScheduled && arrived.length === parents.length;
  patchStatus(applying.state, uid, { arrived: isComplete ? NEW_STATUS.arrived : arrived });
  return isComplete ? arrived : null;
}

export function isNeeded(job: Job, arrival: ParentRunEnd): boolean {
  const { parents, ends } = triggersOf(job);
  const end = ends[parents.indexOf(arrival.job)];
  return end !== undefined && satisfiesOutcome(end, arrival.state);
}

/** Returns the parent fields of a scheduled run: that day's parent runs, or the time from which it still needs them. */
export function parentFieldsOf(
  source: Pick<RowSource, 'get'>,
  row: JobRow,
  dayStartMs: number,
): Pick<RunRow, 'parents' | 'needsSinceMs'> {
  const sinceMs = dayStartMs - (row.job.afterWindowMs ?? 0);
  const parents = parentRunsSince(source, row, sinceMs);
  return parents === null ? { needsSinceMs: sinceMs } : { parents };
}

/** Returns the parent runs that ended since `sinceMs`, or null if some are missing. */
export function parentRunsSince(
  source: Pick<RowSource, 'get'>,
  { uid, job }: Pick<JobRow, 'uid' | 'job'>,
  sinceMs: number,
): readonly ParentRunEnd[] | null {
  const { parents, isOneEnough } = triggersOf(job);
  const { arrived } = source.get(keys.status(uid)) ?? NEW_STATUS;
  const matching = arrived.filter((arrival) => (arrival.forMs ?? arrival.atMs) >= sinceMs && isNeeded(job, arrival));
  return matching.length >= (isOneEnough ? Math.min(1, parents.length) : parents.length) ? matching : null;
}

/** Whether a pending run is still waiting for a parent. */
export function awaitsParents(
  source: Pick<RowSource, 'get'>,
  row: Pick<JobRow, 'uid' | 'job'>,
  { needsSinceMs }: Pick<RunRow, 'needsSinceMs'>,
): boolean {
  return needsSinceMs !== undefined && parentRunsSince(source, row, needsSinceMs) === null;
}
