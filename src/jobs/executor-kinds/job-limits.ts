/** Merges the job fields `timeout` and `memory` into the executor options. Of two limits, the smaller one wins. */
import type { Job } from '../job.ts';
import { TIMEOUT_MS_MAX } from '../options/http-options.ts';
import { type ExecutorConfig, secondsOrDuration } from '../options/option-reader.ts';
import { shortDuration } from '../values/field-types.ts';
import { formatSize, parseSize } from '../values/size.ts';
import { configWithFields } from './shell-fields.ts';

export function configWithLimits(job: Job): ExecutorConfig {
  const { executor, timeoutMs, memoryBytes } = job;
  const config = configWithFields(job);
  const hasTimeout = timeoutMs !== null && timeoutMs > 0;
  if (!hasTimeout && memoryBytes === null) return config;
  const memory = config[memoryOption(job)];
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

/** Warns about a `timeout` or `memory` that a smaller executor option overrides. */
export function smallerLimitWarnings(job: Job): readonly string[] {
  const limits = [
    ['timeout', job.timeoutMs, 'timeout', durationOf, shortDuration],
    ['memory', job.memoryBytes, memoryOption(job), parseSize, formatSize],
  ] as const;
  return limits.flatMap(([field, limit, option, parse, format]) => {
    const own = job.executorConfig?.[option];
    if (limit === null || !isGiven(own)) return [];
    const wanted = limit || Number.POSITIVE_INFINITY;
    if (!(smaller(wanted, parse(own)) < wanted)) return [];
    return `${field} ${format(limit)} has no effect: the smaller executor_config.${option} ${own.trim()} still applies; remove it, for example with carillon job update ${job.name} --executor-config ${option}-`;
  });
}

/** Dkron has two names for this option, and the shell executor prefers `mem_limit`. */
function memoryOption({ executor, executorConfig }: Job): string {
  return executor === 'shell' && !isGiven(executorConfig?.['mem_limit']) ? 'memory_limit' : 'mem_limit';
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
