/** Applies the options that a run keeps until it ends. They take precedence over its job, even after an edit. */
import type { Job } from '../job.ts';
import type { RunOptions } from './enqueue-options.ts';

export function withRunOptions<Own extends Job>(job: Own, options: RunOptions | undefined): Own {
  if (options === undefined) return job;
  const { retries = job.retries, timeoutMs } = options;
  if (timeoutMs === undefined) return { ...job, retries };
  // Otherwise the executor's timeout would apply if it is shorter.
  const { timeout: _replaced, ...executorConfig } = job.executorConfig ?? {};
  return { ...job, retries, timeoutMs, executorConfig };
}
