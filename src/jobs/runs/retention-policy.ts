/** How long a job keeps the failures and results of enqueued runs, in addition to its history (`keep_runs`). */
import { JOB_DEFAULTS, type Job } from '../job-fields.ts';

const FAILURES_FOR_MS = 14 * 86_400_000;
const RESULTS_FOR_MS = 3_600_000;

export interface RetentionPolicy {
  readonly failuresForMs: number;
  /** Whether a failure is kept after its run has left the history. */
  readonly outlivesHistory: boolean;
  readonly resultsForMs: number;
}

/** A job that sets `keep_runs` or `keep_runs_for` keeps nothing beyond them, unless it sets the newer fields too. */
export function retentionPolicy({
  keepRuns,
  keepRunsForMs,
  keepFailuresForMs,
  keepResultsForMs,
}: Job): RetentionPolicy {
  const isDefault = keepRuns === JOB_DEFAULTS.keepRuns && keepRunsForMs === null;
  return {
    failuresForMs: keepFailuresForMs ?? keepRunsForMs ?? FAILURES_FOR_MS,
    outlivesHistory: isDefault || keepFailuresForMs !== null,
    resultsForMs: keepResultsForMs ?? (isDefault ? RESULTS_FOR_MS : 0),
  };
}

/** Work that a restore has interrupted did not fail by itself, so the job's settings can only extend its retention. */
export function failureRetentionMs(job: Job, { isInterrupted }: { readonly isInterrupted?: true }): number {
  return Math.max(retentionPolicy(job).failuresForMs, isInterrupted ? FAILURES_FOR_MS : 0);
}
