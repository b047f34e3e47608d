import { retryAfterMs } from '../../base/net/system-retry-after.ts';
import type { RetryHint } from '../../jobs/execution.ts';
import { capRetryDelayMs, readRetryHint } from '../../jobs/runs/retry.ts';

const BUSY: ReadonlySet<number> = new Set([429, 503]);

interface RetryHeaders {
  readonly 'retry-after'?: string | undefined;
  readonly 'carillon-retry'?: string | string[] | undefined;
}

export interface ResponseRetry {
  /** Undefined if the response has no retry instruction. */
  readonly retryInMs: RetryHint | undefined;
  /** A line for the output of a failed attempt, or ''. */
  readonly note: string;
}

export function retryOfResponse(status: number, headers: RetryHeaders): ResponseRetry {
  const hint = readRetryHint(headers['carillon-retry']);
  if (hint !== undefined || !BUSY.has(status)) return { retryInMs: hint, note: '' };
  const delayMs = Math.round(retryAfterMs(headers['retry-after'], Date.now()) ?? 0);
  const cappedMs = capRetryDelayMs(delayMs);
  return {
    retryInMs: delayMs > 0 ? cappedMs : undefined,
    note: cappedMs < delayMs ? 'http: the delay in Retry-After is shortened to its limit of one day' : '',
  };
}
