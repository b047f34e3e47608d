import type { ReasonCode } from '../jobs/execution.ts';
import { REASON_CHARACTERS_MAX, type RetryHint, SNOOZED, WARNING_PREFIX } from '../jobs/execution.ts';
import { capRetryDelayMs, delayWarnings, RETRY_HINT_SYNTAX, readRetryHint } from '../jobs/runs/retry.ts';
import { hasAmbiguousUnit } from '../jobs/schedule/time/months.ts';

/** An expected failure of an attempt, as opposed to a bug. The output shows the message without a stack trace. */
export class AttemptFailure extends Error {
  override readonly name = 'AttemptFailure';
  /** A short summary for listings, such as `no answer` or `exit code 3`. */
  readonly reason: string;
  readonly exitCode: number | null;
  /**
   * `lost`: the work may have been done. `held`: it timed out before it could start. `snoozed`: it should run again
   * after `retryInMs`. Defaults to `failed`.
   */
  readonly how: 'failed' | 'lost' | 'held' | 'snoozed';
  readonly retryInMs: RetryHint | undefined;
  readonly reasonCode: ReasonCode;
  /** `retryInMs` replaces the backoff, instead of being its minimum. */
  declare readonly isExact?: true;
  /** How the delay differs from what the job's code may have meant. The caller writes them to the output. */
  declare readonly warnings?: readonly string[];

  constructor(
    reason: string,
    message = '',
    exitCode: number | null = null,
    how: AttemptFailure['how'] = 'failed',
    retryInMs?: RetryHint,
    reasonCode: ReasonCode = how === 'lost' ? 'work-lost' : how === 'snoozed' ? SNOOZED : 'other',
  ) {
    super(message);
    this.reason = reason;
    this.exitCode = exitCode;
    this.how = how;
    this.retryInMs = retryInMs;
    this.reasonCode = reasonCode;
  }
}

/** Unlike `instanceof`, also recognises an error from a handler that imports its own copy of the client library. */
export function isAttemptFailure(error: unknown): error is AttemptFailure {
  return error instanceof Error && 'how' in error && 'retryInMs' in error && 'reasonCode' in error;
}

export function failureReason(text: string): string {
  return String(text).trim().slice(0, REASON_CHARACTERS_MAX) || 'failed';
}

/** Keeps the whole of a reason that is too long, for job code that may not have written it to its output. */
export function reasonWarnings(reason: unknown): readonly string[] {
  if (typeof reason !== 'string' || reason.length <= REASON_CHARACTERS_MAX) return [];
  return [`the error is shortened to ${REASON_CHARACTERS_MAX} characters; in full: ${reason}`];
}

export interface FailOptions {
  /** `false` prevents retries; a duration such as `5m`, or milliseconds, is the minimum retry delay. Default: the retry policy. */
  readonly retry?: false | string | number;
  /** The retry follows after exactly the duration `retry`, whatever the backoff and jitter. Only for workers. */
  readonly exact?: boolean;
}

/** Implements `fail()`, with which job code fails its attempt deliberately. */
export function failWork(reason: string, { retry, exact }: FailOptions = {}): never {
  const retryInMs = readDelay(retry);
  if (retry !== undefined && retryInMs === undefined) {
    throw new TypeError(`fail(): retry must be ${RETRY_HINT_SYNTAX}, not ${JSON.stringify(retry)}`);
  }
  if (exact && typeof retryInMs !== 'number') throw new TypeError('fail(): exact requires a duration in retry');
  const text = String(reason).trim();
  const failure = new AttemptFailure(failureReason(text), text, null, 'failed', retryInMs);
  throw Object.assign(withWarnings(failure, delayWarnings('retry', retry)), exact ? { isExact: true } : null);
}

/** Implements `snooze()`, with which job code ends its attempt and runs again later without using up a retry. */
export function snoozeWork(delay: string | number): never {
  const retryInMs = readDelay(delay);
  if (typeof retryInMs !== 'number') {
    throw new TypeError(`snooze(): the delay must be a duration such as 5m, not ${JSON.stringify(delay)}`);
  }
  throw withWarnings(new AttemptFailure(SNOOZED, '', null, 'snoozed', retryInMs), delayWarnings('snooze', delay));
}

function withWarnings(failure: AttemptFailure, warnings: readonly string[]): AttemptFailure {
  return warnings.length === 0 ? failure : Object.assign(failure, { warnings });
}

/** Formats warnings for an attempt's output. */
export function warningLines(warnings: readonly string[] = []): string {
  return warnings.map((warning) => `${WARNING_PREFIX}${warning}\n`).join('');
}

function readDelay(delay: unknown): RetryHint | undefined {
  if (hasAmbiguousUnit(delay)) return undefined;
  return typeof delay === 'number' && delay >= 0 ? capRetryDelayMs(delay) : readRetryHint(delay);
}
