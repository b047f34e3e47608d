/** Checks of enqueue options that a parser of single values cannot make. */
import { CodedError, type ValidationError } from '../../base/errors.ts';
import { timeLimitMs } from '../../jobs/executor-kinds/job-limits.ts';
import { forbidsOverlap, fullJob, type Job, type Json, queuesAllRuns } from '../../jobs/job.ts';
import { isAtLeast } from '../../jobs/role.ts';
import type { EnqueueOptions, OptionKind } from '../../jobs/runs/enqueue-options.ts';
import { checkDelays, DEFAULT_RETRY, type RetryPolicy, retryParts } from '../../jobs/runs/retry.ts';
import { formatDuration } from '../../jobs/schedule/time/duration.ts';
import { isJsonMap } from '../../jobs/values/field-types.ts';
import { insufficientRole } from '../access/authorize.ts';
import { coversLimit } from '../access/scope.ts';
import { shorten, shortenValue } from '../json.ts';
import { invalid, VALIDATION_ERRORS_MAX } from '../problem.ts';
import { invalidField } from '../query.ts';
import type { ApiRequest } from '../request.ts';

/** A run that would hold a slot or a limit, or block its job, for longer needs the rights to edit the job. */
export function authorizeOptions(rights: ApiRequest['rights'], job: Job, { timeoutMs, retry }: EnqueueOptions): void {
  if (rights === undefined || (timeoutMs ?? retry) === undefined) return;
  const what = longerAttempt(fullJob(job), timeoutMs) ?? longerBackoff(fullJob(job), retry);
  if (what === undefined) return;
  if (!isAtLeast(rights.role, 'operator')) throw insufficientRole(rights, what, 'operator');
  const scope = rights.token?.value.limits;
  const foreign = scope && Object.keys(job.limits ?? {}).find((name) => !coversLimit(scope, name));
  if (foreign !== undefined)
    throw new CodedError('forbidden', `${what} needs a token that may use the limit ${foreign}`);
}

function longerAttempt(job: Job, timeoutMs = 0): string | undefined {
  const limitMs = timeLimitMs(job) || Number.POSITIVE_INFINITY;
  return timeoutMs > limitMs ? `an attempt_timeout above the job's ${formatDuration(limitMs)}` : undefined;
}

function longerBackoff(job: Job, { delayMs = 0, maxDelayMs = delayMs }: Partial<RetryPolicy> = {}): string | undefined {
  const keepsUnits = job.limits !== null && job.releaseLimits !== 'after-attempt';
  const limitMs = (job.retry ?? DEFAULT_RETRY).maxDelayMs;
  if (maxDelayMs <= limitMs || !(keepsUnits || forbidsOverlap(job) || queuesAllRuns(job))) return undefined;
  return `a retry delay above the job's ${formatDuration(limitMs)}, during which other runs wait,`;
}

/** Whether the run has a retry policy of its own, but no retries. */
export function hasUnusedRetry(job: Job, options: EnqueueOptions | undefined): boolean {
  return options?.retry !== undefined && (options.retries ?? job.retries) === 0;
}

/** Returns undefined for an object without parts. */
export function readRetryParts(given: Json): EnqueueOptions['retry'] {
  const faults: ValidationError[] = [];
  const parts = retryParts.read(given, 'retry', faults);
  faults.push(...checkDelays('retry', parts ?? {}));
  if (faults.length === 0) return parts;
  const shown = faults.slice(0, VALIDATION_ERRORS_MAX);
  throw invalid(
    '',
    shown.map((fault) => ({ ...fault, field: shorten(fault.field, 60), value: shortenValue(fault.value as Json) })),
  );
}

export const ENTRY_NAME = /^[a-z0-9][\w.-]*$/i;

/** Errors omit the values, which may be credentials. */
export function checkMap(
  field: string,
  given: Json,
  { entriesMax, bytesMax }: Extract<OptionKind, { readonly type: 'map' }>,
): void {
  if (!isJsonMap(given)) throw invalidField(field, null, 'an object whose values are strings', 'is not an object');
  const entries = Object.entries(given);
  if (entries.length > entriesMax)
    throw invalidField(field, null, `${entriesMax} entries`, `has ${entries.length} entries`);
  for (const [name, value] of entries) {
    if (!ENTRY_NAME.test(name))
      throw invalidField(field, name, 'letters and digits, and after the first also . _ and -', 'is not a valid name');
    if (typeof value !== 'string') throw invalidField(`${field}.${name}`, null, 'a string', 'is not a string');
  }
  const bytes = Buffer.byteLength(JSON.stringify(given));
  if (bytes > bytesMax) throw invalidField(field, null, `${bytesMax} bytes as JSON`, `has ${bytes} bytes`);
}
