/** Merges the job fields `timeout` and `memory` into the executor options. Of two limits, the smaller one wins. */
import type { Job } from '../job.ts';
import { TIMEOUT_MS_MAX } from '../options/http-options.ts';
import { type ExecutorConfig, secondsOrDuration } from '../options/option-reader.ts';
import { parseSize } from '../values/size.ts';
import { configWithFields } from './shell-fields.ts';

export function configWithLimits(job: Job): ExecutorConfig {
  const { executor, timeoutMs, memoryBytes } = job;
  const config = configWithFields(job);
  const hasTimeout = timeoutMs !== null && timeoutMs > 0;
  if (!hasTimeout && memoryBytes === null) return config;
  // Dkron has two names for this option, and the shell executor prefers `mem_limit`.
  const memory = executor === 'shell' && !isGiven(config['mem_limit']) ? config['memory_limit'] : config['mem_limit'];
  const longestMs = executor === 'http' ? TIMEOUT_MS_MAX : Number.POSITIVE_INFINITY;
  return {
    ...config,
    ...(hasTimeout ? { timeout: `${Math.min(smaller(timeoutMs, durationOf(config['timeout'])), longestMs)}ms` } : {}),
    ...(memoryBytes === null ? {} : { mem_limit: `${smaller(memoryBytes, isGiven(memory) ? parseSize(memory) : 0)}B` }),
  };
}

/** Returns the timeout of an attempt, or undefined if the job has no valid one. */
export function timeLimitMs(job: Job): number | undefined {
  return durationOf(configWithLimits(job)['timeout']);
}

/** Zero and invalid values mean no limit. */
function smaller(limit: number, own: number | undefined): number {
  return own === undefined || own <= 0 ? limit : Math.min(limit, own);
}

/** The `http` executor also accepts a bare number of seconds. */
function durationOf(option: unknown): number | undefined {
  return isGiven(option) ? secondsOrDuration(option.trim()) : undefined;
}

function isGiven(option: unknown): option is string {
  return typeof option === 'string' && option.trim() !== '';
}
