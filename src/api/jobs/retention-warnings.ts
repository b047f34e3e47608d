/** Warns if a change to a queue's history also makes it keep fewer failed runs. */
import { pluralize } from '../../base/text/pluralize.ts';
import { fullJob, isQueue, type Job } from '../../jobs/job.ts';
import { retentionPolicy } from '../../jobs/runs/retention-policy.ts';
import type { ApiContext } from '../request.ts';

export async function retentionWarnings({ backend }: ApiContext, job: Job): Promise<readonly string[]> {
  if (!isQueue(job) || failureLimit(job) === job.keepFailures) return [];
  const stored = await backend.workflows.job(job.name);
  if (stored === undefined || failureLimit(fullJob(stored)) <= failureLimit(job)) return [];
  return [
    `keep_runs also limits this queue's failed runs: beyond its history, it keeps only ${pluralize(job.keepRuns, 'failed run')}, and older ones are dropped and cannot be retried; set keep_failures_for to keep them`,
  ];
}

function failureLimit(job: Job): number {
  return retentionPolicy(job).outlivesHistory ? job.keepFailures : Math.min(job.keepRuns, job.keepFailures);
}
