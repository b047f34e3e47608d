/** How long a job's runs may take before they are slow, for both the `slow` notification and the attention rule. */

import { MINUTE_MS } from '../../../base/time-units.ts';
import { timeLimitMs } from '../../../jobs/executor-kinds/job-limits.ts';
import type { Job } from '../../../jobs/job.ts';
import { keys } from './row-keys.ts';
import { retainedRuns } from './run-history.ts';
import { attemptOf } from './run-lookup.ts';
import type { RunRow } from './run-row.ts';
import type { IndexSource } from './sorted-index.ts';
import { NEW_STATUS } from './status-row.ts';

/** No default limit is lower, so a younger run needs no look at the history. */
export const SLOW_MS_MIN = 10 * MINUTE_MS;
const FACTOR = 3;
const SUCCESSES = { min: 3, max: 10 };
const EXAMINED_MAX = 30;

export interface SlowLimits {
  /** For a run that blocks due work: three times the longest recent success, if there is one. */
  readonly blockingMs: number;
  /** For any run: also half of the job's timeout. Infinite until the job has succeeded three times. */
  readonly usualMs: number;
}

/** The limits of a job without `notify.slower_than`. */
export function defaultSlowLimits(source: IndexSource, uid: string, job: Job): SlowLimits {
  const times: number[] = [];
  let examined = 0;
  for (const { run } of retainedRuns(source, uid, source.get(keys.status(uid)) ?? NEW_STATUS)) {
    const startMs = run?.phase === 'succeeded' ? firstAssignedMs(source, run) : undefined;
    if (run !== undefined && startMs !== undefined) times.push((run.finishedMs ?? startMs) - startMs);
    examined += 1;
    if (times.length === SUCCESSES.max || examined === EXAMINED_MAX) break;
  }
  const blockingMs = Math.max(SLOW_MS_MIN, FACTOR * Math.max(...times));
  const usualMs = Math.ceil(Math.max(blockingMs, (timeLimitMs(job) ?? 0) / 2) / MINUTE_MS) * MINUTE_MS;
  return { blockingMs, usualMs: times.length < SUCCESSES.min ? Number.POSITIVE_INFINITY : usualMs };
}

/** Returns the run's first assignment time, since start times are recorded only when an attempt finishes. */
export function firstAssignedMs(source: IndexSource, run: RunRow): number | undefined {
  return attemptOf(source, run, 0, 1)?.assignedMs;
}
