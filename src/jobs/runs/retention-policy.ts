/** The three retention rules of a job: its history, the results of enqueued runs, and its kept failures. */
import { JOB_DEFAULTS, type Job } from '../job-fields.ts';
import { KEEP_RUNS_MAX } from './history-limit.ts';

const FAILURES_FOR_MS = 14 * 86_400_000;
const RESULTS_FOR_MS = 3_600_000;

export interface RetentionPolicy {
  /** The number of runs in the history, and of older failures. */
  readonly keepRuns: number;
  readonly failuresForMs: number;
  readonly resultsForMs: number;
}

/** `keep_runs_for` covers runs of every kind, so it replaces the defaults of the other fields, but not their values. */
export function retentionPolicy({
  keepRuns,
  keepRunsForMs,
  keepFailuresForMs,
  keepResultsForMs,
}: Job): RetentionPolicy {
  return {
    keepRuns: keepRunsForMs !== null && keepRuns === JOB_DEFAULTS.keepRuns ? KEEP_RUNS_MAX : keepRuns,
    failuresForMs: keepFailuresForMs ?? keepRunsForMs ?? FAILURES_FOR_MS,
    resultsForMs: keepResultsForMs ?? Math.min(keepRunsForMs ?? RESULTS_FOR_MS, RESULTS_FOR_MS),
  };
}

/** Work that a restore has interrupted did not fail by itself, so the job's settings can only extend its retention. */
export function failureRetentionMs(job: Job, { isInterrupted }: { readonly isInterrupted?: true }): number {
  return Math.max(retentionPolicy(job).failuresForMs, isInterrupted ? FAILURES_FOR_MS : 0);
}
