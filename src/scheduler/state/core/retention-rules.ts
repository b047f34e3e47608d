/** A job's retention at the cluster's feature level. Below level 18, a custom history turns the other defaults off. */
import { JOB_DEFAULTS, type Job } from '../../../jobs/job-fields.ts';
import { type RetentionPolicy, retentionPolicy } from '../../../jobs/runs/retention-policy.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { State } from './state.ts';

export function retentionRules(state: State, job: Job): RetentionPolicy {
  const policy = retentionPolicy(job);
  if (isIndependent(state, job)) return policy;
  return { ...policy, keepRuns: job.keepRuns, resultsForMs: job.keepResultsForMs ?? 0 };
}

/** Whether a failure is kept after its run has left the history. */
export function keepsUnlistedFailures(state: State, job: Job): boolean {
  return job.keepFailuresForMs !== null || isIndependent(state, job);
}

function isIndependent(state: State, { keepRuns, keepRunsForMs }: Job): boolean {
  return (keepRuns === JOB_DEFAULTS.keepRuns && keepRunsForMs === null) || hasFeature(state, 'corrected-defaults');
}
