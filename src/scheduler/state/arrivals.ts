/**
 * Job dependencies (`after`): tracks which parent runs have ended. A job without a schedule collects them in its status
 * row until all have arrived, so no parent run counts twice. With a schedule, each scheduled time needs parent runs
 * from the same day.
 */
import type { Job } from '../../jobs/job.ts';
import { fits, startsBy } from '../../jobs/starts-by.ts';
import { type Applying, patchStatus, statusRow } from './applying.ts';
import type { RowSource } from './reader.ts';
import { keys } from './row-keys.ts';
import type { JobRow, RunRow } from './rows.ts';
import { type Arrival, NEW_STATUS, type StatusRow } from './status-row.ts';

/** Records a parent's ended run. Returns the parent runs that start the job now, or null if it does not start. */
export function arrive(applying: Applying, { uid, job }: JobRow, arrival: Arrival): readonly Arrival[] | null {
  const { isScheduled, parents, isOneEnough } = startsBy(job);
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

function isNeeded(job: Job, arrival: Arrival): boolean {
  const { parents, ends } = startsBy(job);
  const end = ends[parents.indexOf(arrival.job)];
  return end !== undefined && fits(end, arrival.state);
}

/** Returns the parent fields of a scheduled run: that day's parent runs, or the time from which it still needs them. */
export function needsOf(
  source: Pick<RowSource, 'get'>,
  row: JobRow,
  dayStartMs: number,
): Pick<RunRow, 'parents' | 'needsSinceMs'> {
  const parents = arrivedSince(source, row, dayStartMs);
  return parents === null ? { needsSinceMs: dayStartMs } : { parents };
}

/** Returns the parent runs that ended since `sinceMs`, or null if some are missing. */
export function arrivedSince(
  source: Pick<RowSource, 'get'>,
  { uid, job }: Pick<JobRow, 'uid' | 'job'>,
  sinceMs: number,
): readonly Arrival[] | null {
  const { parents, isOneEnough } = startsBy(job);
  const { arrived } = source.get<StatusRow>(keys.status(uid)) ?? NEW_STATUS;
  const meant = arrived.filter((arrival) => arrival.atMs >= sinceMs && isNeeded(job, arrival));
  return meant.length >= (isOneEnough ? Math.min(1, parents.length) : parents.length) ? meant : null;
}

/** Whether a pending run is still waiting for a parent. */
export function lacksParents(
  source: Pick<RowSource, 'get'>,
  row: Pick<JobRow, 'uid' | 'job'>,
  { needsSinceMs }: Pick<RunRow, 'needsSinceMs'>,
): boolean {
  return needsSinceMs !== undefined && arrivedSince(source, row, needsSinceMs) === null;
}
