/** Retry policies: whether, when and on which node a finished attempt is retried. */
import { unreachable, type ValidationError } from '../../base/errors.ts';
import type { Excuse, ExecutionOutcome, RetryHint } from '../execution.ts';
import { parseDuration } from '../schedule/time/duration.ts';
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
export function describeExpiredRetry({ hasExpiredRetry }: { readonly hasExpiredRetry?: true }): string {
  return hasExpiredRetry === true ? '; a retry did not start in time (start_within)' : '';
}

/** `attempt` is the number of attempts on this target that may have started, so refused attempts do not count. */
export function decideRetry(
  ended: { readonly outcome: ExecutionOutcome; readonly attempt: number; readonly retryInMs?: RetryHint } & RetryFields,
): RetryDecision {
  const { outcome, attempt, retries, onLost, retry, retryInMs } = ended;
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
      // A lost attempt may have completed. Only the job can say whether running twice is better than not at all.
      const isWanted = policy.on.includes(outcome) || (isLost && onLost === 'retry');
      if (!isWanted || attempt > retries || retryInMs === null) return { type: 'none' };
      // A lost attempt's node is gone, so `same` falls back to any node.
      const node = isLost && policy.node === 'same' ? 'any' : policy.node;
      return { type: 'retry', delayMs: Math.max(retryInMs ?? 0, retryDelayMs(policy, attempt)), node };
    }
    default:
      return unreachable(outcome);
  }
}

/** A snooze or a shutdown is free while a target has had fewer free attempts than this. Each one is a stored row. */
export const FREE_ATTEMPTS_MAX = 1_000;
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
  const delayMs = typeof hint === 'string' ? parseDuration(hint) : undefined;
  return delayMs === undefined || delayMs < 0 ? undefined : capRetryDelayMs(delayMs);
}

/** Caps a delay requested by user code at one day. */
export function capRetryDelayMs(delayMs: number): number {
  return Math.min(DELAY_MS_MAX, Math.round(delayMs));
}

export const RETRY_HINT_SYNTAX = 'false, or a duration such as 5m';

/** The job field `retry`: which outcomes are retried, with what backoff, and on which node. */
export interface RetryPolicy {
  readonly delayMs: number;
  readonly factor: number;
  readonly maxDelayMs: number;
  readonly on: readonly ('failed' | 'timed-out' | 'lost')[];
  readonly node: 'same' | 'other' | 'any';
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
};

const parts = objectOf(PARTS);

export const retryPolicy: FieldType<RetryPolicy> = {
  ...parts,
  read(value, field, errors) {
    const read = parts.read(value, field, errors);
    if (read === undefined) return undefined;
    const { delay: delayMs = DEFAULT_RETRY.delayMs, max_delay: longestMs } = read;
    const maxDelayMs = longestMs ?? Math.max(delayMs, DEFAULT_RETRY.maxDelayMs);
    if (maxDelayMs < delayMs) errors.push(tooShort(`${field}.max_delay`, PARTS.max_delay.write(maxDelayMs)));
    const { factor = DEFAULT_RETRY.factor, on = DEFAULT_RETRY.on, node = DEFAULT_RETRY.node } = read;
    return { delayMs, factor, maxDelayMs, on, node };
  },
  write: ({ delayMs, factor, maxDelayMs, on, node }) =>
    parts.write({ delay: delayMs, factor, max_delay: maxDelayMs, on, node }),
};

function tooShort(field: string, value: unknown): ValidationError {
  return { field, value, allowed: 'at least retry.delay', message: 'is below retry.delay' };
}
