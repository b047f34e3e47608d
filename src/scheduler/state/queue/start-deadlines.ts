/**
 * Start deadlines. Accepted runs start late rather than never: without `start_within`, a scheduled run waits until its
 * job's next scheduled time, and any other run waits until it starts or is cancelled.
 */

import { START_WITHIN_MS_MIN } from '../../../jobs/fields/run-fields.ts';
import { forbidsOverlap, type Job } from '../../../jobs/job.ts';
import { runsOnAllNodes } from '../../../jobs/placement/placement.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { CATCH_UP_WINDOW_MS } from '../../../jobs/schedule/catch-up.ts';
import { type ApplyContext, jobOfRun, runRow, statusRow } from '../core/apply-context.ts';
import { type JobRow, NEVER_MS, type RunRow, type WaitRow } from '../model/rows.ts';

/** After waiting this long for a slot, a run causes a notification. */
export const LONG_WAIT_MS = 600_000;
/** A scheduled run that was created late may still wait for at least this share of the schedule's interval. */
const LATE_SHARE = 0.9;

/**
 * Returns a run's start deadline, counted from the commit. A scheduled run expires exactly at the next scheduled time,
 * so that it cannot block that fire; a late one gets nearly a full interval, up to ten minutes. `scheduledAtMs` is null
 * for unscheduled runs.
 */
export function startByOf(
  { loggedMs }: ApplyContext,
  { job }: Pick<JobRow, 'job'>,
  scheduledAtMs: number | null,
  nextMs: number | null,
): number {
  if (job.startWithinMs !== null) return loggedMs + startWithinMs(job);
  if (scheduledAtMs === null || nextMs === null) return NEVER_MS;
  const isCaughtUp = job.catchUp === 'all' && loggedMs - scheduledAtMs > CATCH_UP_WINDOW_MS;
  // If the job forbids overlap, a waiting run would block later ones.
  if (isCaughtUp && !forbidsOverlap(job)) return NEVER_MS;
  const intervalMs = nextMs - scheduledAtMs;
  const leastMs = isCaughtUp ? LONG_WAIT_MS : Math.min(LONG_WAIT_MS, Math.floor(LATE_SHARE * intervalMs));
  return Math.max(nextMs, loggedMs + leastMs);
}

/** Returns the start deadline of a retry whose backoff ends at `fromMs`, or of a run after a pause. */
export function retryUntilMs(
  { state }: ApplyContext,
  { uid, job }: JobRow,
  { cause }: Pick<RunRow, 'cause'>,
  fromMs: number,
): number {
  if (job.startWithinMs !== null) return fromMs + startWithinMs(job);
  const { nextMs } = statusRow(state, uid);
  return cause !== CAUSE.schedule || nextMs === null ? NEVER_MS : Math.max(nextMs, fromMs + LONG_WAIT_MS);
}

function startWithinMs({ startWithinMs }: Pick<Job, 'startWithinMs'>): number {
  return Math.max(startWithinMs ?? LONG_WAIT_MS, START_WITHIN_MS_MIN);
}

/** Time allowed for a node's upgrade or reboot. */
export const RESTART_MS = 120_000;

/** Returns a wait's deadline, with an earlier recheck if its node may never return. */
export function waitDeadlines(
  applying: ApplyContext,
  wait: Pick<WaitRow, 'run' | 'ordinal'>,
  endMs: number,
): Pick<WaitRow, 'untilMs' | 'endMs'> {
  const recheckMs = applying.loggedMs + RESTART_MS;
  const mayBeStuck = recheckMs < endMs && (isAllNodesTarget(applying, wait) || isInSerialQueue(applying, wait));
  return mayBeStuck ? { untilMs: recheckMs, endMs } : { untilMs: endMs };
}

/** Whether the wait is one target of an all-nodes run, which would never end if that node stayed away. */
function isAllNodesTarget({ state }: ApplyContext, { run, ordinal }: Pick<WaitRow, 'run' | 'ordinal'>): boolean {
  const job = ordinal === null ? undefined : jobOfRun(state, run);
  return job !== undefined && runsOnAllNodes(job, state.meta.settings.defaultTargets);
}

/** Whether the run is in a serial queue, where later runs may need other nodes. */
function isInSerialQueue({ state }: ApplyContext, { run, ordinal }: Pick<WaitRow, 'run' | 'ordinal'>): boolean {
  return ordinal === null && runRow(state, run).line !== undefined;
}
