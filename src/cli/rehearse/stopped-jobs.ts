/** Finds the jobs that a change stops altogether. They leave no other finding, since none of their runs is due. */
import type { Job } from '../../jobs/job.ts';
import { type FireSource, nextDue } from '../../jobs/schedule/catch-up.ts';
import { hasEventTriggers, triggersOf } from '../../jobs/triggers.ts';

export interface JobActivity {
  /** Runs started during the rehearsal. */
  readonly runs: number;
  /** Why nothing will trigger the job after the rehearsal; absent if something will. */
  readonly whyIdle?: string;
}

export type Activities = ReadonlyMap<string, JobActivity>;

export interface StoppedJob {
  readonly job: string;
  readonly why: string;
  readonly runsBefore: number;
  readonly runsAfter: number;
  /** False if it only has no run in the rehearsed period. */
  readonly isPermanent: boolean;
}

/** Looking ahead also finds jobs that had no run in the period, such as monthly or event-triggered ones. */
export function stoppedJobs(before: Activities, after: Activities): readonly StoppedJob[] {
  return [...before.keys()].sort().flatMap((job) => {
    const now = before.get(job) as JobActivity;
    const { runs, whyIdle } = after.get(job) ?? { runs: 0, whyIdle: 'the job is removed' };
    const isStopped = (now.runs > 0 && runs === 0) || (now.whyIdle === undefined && whyIdle !== undefined);
    const why = whyIdle ?? 'no run starts in this period';
    return isStopped ? [{ job, why, runsBefore: now.runs, runsAfter: runs, isPermanent: whyIdle !== undefined }] : [];
  });
}

/** Returns why nothing will trigger the job after the cursor of its scheduled `times`. `known` includes its parents. */
export function whyIdle(job: Job, times: FireSource, known: Activities, isSpent: boolean): string | undefined {
  const { isScheduled, parents, isOneEnough, isOnBoot } = triggersOf(job);
  if (job.disabled) return 'the job is disabled';
  if (hasEventTriggers(job)) return undefined;
  if (isSpent) return 'the job has reached max_runs';
  if (job.expiresAtMs !== null && job.expiresAtMs <= times.cursorMs) return 'the job has expired';
  const idle = parents.filter((parent) => known.get(parent)?.whyIdle !== undefined);
  if (idle.length > 0 && (!isOneEnough || idle.length === parents.length))
    return `it depends on ${idle.join(', ')}, which nothing triggers`;
  if (!isScheduled || isOnBoot || nextDue(times) !== null) return undefined;
  if (times.schedule.type === 'manual') return 'it has no schedule or other trigger';
  const { closures: _closures, ...open } = times;
  return nextDue(open) === null
    ? 'its schedule has no further time'
    : 'its calendars are closed at all its scheduled times';
}
