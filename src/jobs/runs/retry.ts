/** Retry policies: whether, when and on which node a finished attempt is retried. */
import { definedFields } from '../../base/defined-fields.ts';
import { unreachable, type ValidationError } from '../../base/errors.ts';
import { crc32OfText, mix32 } from '../../base/portable-hash.ts';
import type { AttemptOutcome, Excuse, Finish, RetryHint } from '../execution.ts';
import { parseStoredDuration } from '../schedule/time/duration.ts';
import { hasAmbiguousUnit } from '../schedule/time/months.ts';
import { choice, decimal, duration, type FieldType, objectOf, orNumericString, words } from '../values/field-types.ts';

export type RetryDecision =
  | { readonly type: 'none' }
  | { readonly type: 'retry'; readonly delayMs: number; readonly node: RetryPolicy['node'] }
  /** The attempt never started, so it uses up no retry. It may go to any matching node until the run's deadline. */
  | { readonly type: 'place-again' };

/** The cap on retries, because all attempts of a run are read at once. With default backoff they take eight hours. */
export const RETRIES_MADE_MAX = 1_000;

/** Returns the backoff after `attempt` (one-based). Uses only multiplication, which is identical on every machine. */
export function retryDelayMs({ delayMs, factor, maxDelayMs }: RetryPolicy, attempt: number): number {
  let waitMs = delayMs;
  for (let made = 1; made < attempt && waitMs < maxDelayMs && factor > 1; made += 1) waitMs *= factor;
  return Math.min(maxDelayMs, Math.round(waitMs));
}

/** Shortens a backoff by up to the fraction `jitter`. It hashes the attempt's ID, so every server gets the same result. */
function withJitter(backoffMs: number, { jitter }: RetryPolicy, execution: string): number {
  if (jitter === undefined) return backoffMs;
  return Math.round(backoffMs * (1 - (jitter * mix32(crc32OfText(execution))) / 2 ** 32));
}

interface RetryFields {
  readonly retries: number;
  readonly onLost: 'fail' | 'retry' | null;
  readonly retry: RetryPolicy | null;
}

/** Whether the attempt would be retried if its node were lost. */
export function isRetriedWhenLost({ retries, onLost, retry }: RetryFields, attempt: number): boolean {
  return decideRetry({ retries, onLost, retry, outcome: 'lost', attempt }).type === 'retry';
}

/** Whether the attempt would be retried if its node shut down gracefully. */
export function isRetriedAfterStop(job: RetryFields, attempt: number): boolean {
  return isRetriedWhenLost(job, attempt) || decideRetry({ ...job, outcome: 'failed', attempt }).type === 'retry';
}

export const UNUSED_RETRY_WARNING = {
  reason: 'unused-retry',
  message: 'retry has no effect without retries: set retries to 1 or more',
} as const;

/** Whether no retry follows if the attempt fails. */
export function isLastAttempt({ retries, retry }: RetryFields, attempt: number): boolean {
  return attempt > Math.min(retries, RETRIES_MADE_MAX) || !(retry ?? DEFAULT_RETRY).on.includes('failed');
}

/** Returns a suffix for `its node died` that explains why the remaining retries were not used, or ''. */
export function describeLostRetry(
  job: RetryFields,
  { outcome, attempt }: { readonly outcome: string | null; readonly attempt: number },
): string {
  if (outcome !== 'lost' || attempt > job.retries || isRetriedWhenLost(job, attempt)) return '';
  return `; a lost attempt is tried again only ${job.retry === null ? 'with on_lost: retry' : 'if retry.on names lost'}`;
}

/** Returns a suffix that explains why a run failed with retries left, or ''. */
export function describeExpiredRetry(run: { readonly hasExpiredRetry?: true; readonly expiresMs?: number }): string {
  const limit = run.expiresMs === undefined ? 'start_within' : 'expires_in or start_within';
  return run.hasExpiredRetry === true ? `; a retry did not start in time (${limit})` : '';
}

interface EndedAttempt extends RetryFields, Partial<Pick<Finish, 'execution' | 'retryInMs' | 'isExact'>> {
  readonly outcome: AttemptOutcome;
  /** The number of attempts on this target that may have started, so refused attempts do not count. */
  readonly attempt: number;
}

export function decideRetry(ended: EndedAttempt): RetryDecision {
  const { outcome, attempt, retries, onLost, retry, retryInMs, isExact, execution = '' } = ended;
  const policy = retry ?? DEFAULT_RETRY;
  switch (outcome) {
    case 'succeeded':
    case 'cancelled':
      return { type: 'none' };
    case 'refused':
      return { type: 'place-again' };
    case 'failed':
    case 'timed-out':
    case 'lost': {
      const isLost = outcome === 'lost';
      // A lost attempt may have completed. Only the policy can say whether running twice is better than not at all.
      const isWanted = policy.on.includes(outcome) || (isLost && onLost === 'retry');
      if (!isWanted || attempt > retries || retryInMs === null) return { type: 'none' };
      // A lost attempt's node is gone, so `same` falls back to any node.
      const node = isLost && policy.node === 'same' ? 'any' : policy.node;
      const backoffMs = isExact ? 0 : withJitter(retryDelayMs(policy, attempt), policy, execution);
      return { type: 'retry', delayMs: Math.max(retryInMs ?? 0, backoffMs), node };
    }
    default:
      return unreachable(outcome);
  }
}

/** A snooze or a shutdown is free while a target has had fewer free attempts than this. Each one is a stored row. */
export const FREE_ATTEMPTS_MAX = 1_000;
/** The reason of an attempt that snoozed after those. */
export const SNOOZE_LIMIT = 'exceeded the limit of 1,000 snoozes per run: snooze for longer, or enqueue a new run';
/**
 * When a worker dies with several attempts, any of them may be the cause. A run's first shared loss is usually a plain
 * crash. After the second it is a suspect, and a worker gets one suspect at a time, so the culprit no longer takes the
 * other suspects with it. The third covers a suspect that runs next to a culprit that is not a suspect yet.
 */
const FREE_SHARED_LOSSES = 3;
const SUSPECT_SHARED_LOSSES = 2;

export function isSuspect({ sharedLosses = 0 }: { readonly sharedLosses?: number }): boolean {
  return sharedLosses >= SUSPECT_SHARED_LOSSES;
}

interface ExcusedAttempt {
  readonly excuse: Excuse;
  /** The number of the target's earlier attempts that used up no retry. */
  readonly freeAttempts: number;
  readonly sharedLosses: number;
  /** Its worker had to stop it when its lease expired. */
  readonly isTriedAgain: boolean;
}

/** Whether the attempt is repeated without using up a retry. Only a snooze repeats the work of an at-most-once job. */
export function isFreeAttempt(
  job: RetryFields,
  { excuse, freeAttempts, sharedLosses, isTriedAgain }: ExcusedAttempt,
): boolean {
  switch (excuse) {
    case 'snooze':
      return freeAttempts < FREE_ATTEMPTS_MAX;
    case 'shutdown':
      return freeAttempts < FREE_ATTEMPTS_MAX && isRetriedAfterStop(job, 1);
    case 'shared-loss':
      return sharedLosses < FREE_SHARED_LOSSES && isTriedAgain && isRetriedWhenLost(job, 1);
    default:
      return unreachable(excuse);
  }
}

/** Parses a retry hint from user code: `false`, `no`, or a duration such as `5m`. Returns undefined if invalid. */
export function readRetryHint(hint: unknown): RetryHint | undefined {
  if (hint === false || hint === 'no') return null;
  const delayMs = typeof hint === 'string' ? parseStoredDuration(hint) : undefined;
  return delayMs === undefined || delayMs < 0 ? undefined : capRetryDelayMs(delayMs);
}

/** Caps a delay requested by user code at one day. */
export function capRetryDelayMs(delayMs: number): number {
  return Math.min(DELAY_MS_MAX, Math.round(delayMs));
}

/** Returns the ways in which a delay from user code, as text or in milliseconds, does not mean what it may seem to. */
export function delayWarnings(field: 'retry' | 'snooze', delay: unknown): readonly string[] {
  const delayMs = typeof delay === 'string' ? parseStoredDuration(delay) : delay;
  if (typeof delayMs !== 'number') return [];
  // The attempt has ended, so its delay cannot be refused.
  if (delayMs <= DELAY_MS_MAX)
    return hasAmbiguousUnit(delay)
      ? [`M in the ${field} delay ${delay} means minutes, since the limit is one day`]
      : [];
  return [`the ${field} delay of ${delay === delayMs ? `${delay} ms` : delay} is shortened to its limit of one day`];
}

export const RETRY_HINT_SYNTAX = 'false, or a duration such as 5m';

/** The job field `retry`: which outcomes are retried, with what backoff, and on which node. */
export interface RetryPolicy {
  readonly delayMs: number;
  readonly factor: number;
  readonly maxDelayMs: number;
  readonly on: readonly ('failed' | 'timed-out' | 'lost')[];
  readonly node: 'same' | 'other' | 'any';
  /** The largest fraction by which a backoff is shortened. A job omits 0. */
  readonly jitter?: number;
}

export const DEFAULT_RETRY: RetryPolicy = {
  delayMs: 1_000,
  factor: 2,
  maxDelayMs: 30_000,
  on: ['failed', 'timed-out'],
  node: 'same',
};

const DELAY_MS_MAX = 86_400_000;
const FACTOR_MAX = 100;

const PARTS = {
  delay: duration(DELAY_MS_MAX),
  factor: orNumericString(decimal(1, FACTOR_MAX)),
  max_delay: duration(DELAY_MS_MAX),
  on: words('failed', 'timed-out', 'lost'),
  node: choice('same', 'other', 'any'),
  jitter: orNumericString(decimal(0, 1)),
};

const parts = objectOf(PARTS);

/** The `retry` of a run or a queue schedule, which has only the parts that were given. */
export const retryParts: FieldType<Partial<RetryPolicy>> = {
  ...parts,
  read(value, field, errors) {
    const read = parts.read(value, field, errors);
    if (read === undefined) return undefined;
    const { delay: delayMs, factor, max_delay: maxDelayMs, on, node, jitter } = read;
    return definedFields({ delayMs, factor, maxDelayMs, on, node, jitter });
  },
  write: ({ delayMs, factor, maxDelayMs, on, node, jitter }) =>
    parts.write(definedFields({ delay: delayMs, factor, max_delay: maxDelayMs, on, node, jitter })),
};

export const retryPolicy: FieldType<RetryPolicy> = {
  ...retryParts,
  read(value, field, errors) {
    const read = retryParts.read(value, field, errors);
    if (read === undefined) return undefined;
    const policy = mergeRetry(DEFAULT_RETRY, read);
    errors.push(...checkDelays(field, policy));
    return policy;
  },
};

/** Replaces the given parts of a policy. A `max_delay` that is not given is raised to the delay. */
export function mergeRetry(base: RetryPolicy, given: Partial<RetryPolicy>): RetryPolicy {
  const { jitter = 0, ...policy } = { ...base, ...given };
  policy.maxDelayMs = given.maxDelayMs ?? Math.max(policy.delayMs, base.maxDelayMs);
  return jitter === 0 ? policy : { ...policy, jitter };
}

export function checkDelays(
  field: string,
  { delayMs = 0, maxDelayMs = delayMs }: Partial<RetryPolicy>,
): ValidationError[] {
  if (maxDelayMs >= delayMs) return [];
  const value = PARTS.max_delay.write(maxDelayMs);
  return [{ field: `${field}.max_delay`, value, allowed: 'at least retry.delay', message: 'is below retry.delay' }];
}
