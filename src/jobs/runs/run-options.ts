/** Applies the options that a run keeps until it ends. They take precedence over its job, even after an edit. */
import type { Job } from '../job.ts';
import type { RunOptions } from './enqueue-options.ts';
import { DEFAULT_RETRY, mergeRetry } from './retry.ts';

export function withRunOptions<Own extends Job>(job: Own, options: RunOptions | undefined): Own {
  if (options === undefined) return job;
  const { retries = job.retries, timeoutMs, retry } = options;
  // Copying a job is expensive, and many runs have only a type.
  if (retries === job.retries && (timeoutMs ?? retry) === undefined) return job;
  const own = { ...job, retries, ...(retry && retryFields(job, retry)) };
  if (timeoutMs === undefined) return own;
  // Otherwise the executor's timeout would apply if it is shorter.
  const { timeout: _replaced, ...executorConfig } = job.executorConfig ?? {};
  return { ...own, timeoutMs, executorConfig };
}

/** A run's `on` lists all outcomes that are retried, so the job's `on_lost` adds none. */
function retryFields(job: Job, given: NonNullable<RunOptions['retry']>): Pick<Job, 'retry' | 'onLost'> {
  return { retry: mergeRetry(job.retry ?? DEFAULT_RETRY, given), onLost: given.on ? 'fail' : job.onLost };
}
