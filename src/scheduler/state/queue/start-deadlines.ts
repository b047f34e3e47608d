/**
 * Start deadlines. Accepted runs start late rather than never: without `start_within`, a scheduled run waits until its
 * job's next scheduled time, and any other run waits until it starts or is cancelled.
 */

import { START_WITHIN_MS_MIN } from '../../../jobs/fields/run-fields.ts';
import { hashKey } from '../../../jobs/ids.ts';
import { forbidsOverlap, type Job } from '../../../jobs/job.ts';
import { runsOnAllNodes } from '../../../jobs/placement/placement.ts';
import { CAUSE, isOwed } from '../../../jobs/run.ts';
import { CATCH_UP_WINDOW_MS } from '../../../jobs/schedule/catch-up.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { type JobRow, NEVER_MS } from '../model/rows.ts';
import type { Run, RunRow, Wait } from '../model/run-row.ts';
import { LONG_WAIT_MS } from '../notifications/sla-deadlines.ts';
import { queueOf } from './serial-queues.ts';

/** A scheduled run that was created late may still wait for at least this share of the schedule's interval. */
const LATE_SHARE = 0.9;

/**
 * Returns a run's start deadline, counted from the commit. A scheduled run expires exactly at the next scheduled time,
 * so that it cannot block that fire; a late one gets nearly a full interval, up to ten minutes. `scheduledAtMs` is null
 * for unscheduled runs.
 */
function startByOf(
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

/** Returns the run with a start deadline that is counted from now. */
export function withStartDeadline(applying: ApplyContext, row: JobRow, run: Run): Run {
  const nextMs = isOwed(run) ? null : statusRow(applying.state, row.uid).nextMs;
  return withStartBy(run, startByOf(applying, row, run.scheduledAtMs, nextMs));
}

export function withStartBy<Row extends Run>(run: Row, startByMs: number): Row {
  return startByMs === (run.startByMs ?? NEVER_MS) ? run : { ...run, startByMs };
}

/** Gives a wait a recheck before its deadline, if it could hold up other work for ever. No other wait is rewritten. */
export function withRecheck(
  applying: ApplyContext,
  row: JobRow,
  run: Run,
  wait: Wait,
  sinceMs = applying.loggedMs,
): Wait {
  const { endMs = wait.untilMs } = wait;
  const untilMs = Math.max(applying.loggedMs, sinceMs + RESTART_MS);
  if (untilMs < endMs && mayHoldUpOthers(applying.state, row, run, wait)) return { ...wait, untilMs, endMs };
  return wait.untilMs >= endMs ? wait : { ...wait, untilMs: endMs };
}

/** The node of an all-nodes run's target may never return, and the runs behind a key may need other nodes. */
export function mayHoldUpOthers(state: State, row: JobRow, run: Run, { ordinal, isBehind }: Wait): boolean {
  if (ordinal !== null) return isOnAllNodes(state, row, run);
  return run.line !== undefined && isBehind !== true && queueOf(state, row, hashKey(run.line)).row.isMixed === true;
}

export function isOnAllNodes(state: State, { job }: JobRow, { change: overrides }: Run): boolean {
  const effective = overrides === undefined ? job : { ...job, ...overrides };
  return runsOnAllNodes(effective, state.meta.settings.defaultTargets);
}
