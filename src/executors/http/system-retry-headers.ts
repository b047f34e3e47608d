import { retryAfterMs } from '../../base/net/system-retry-after.ts';
import type { RetryHint } from '../../jobs/execution.ts';
import { capRetryDelayMs, readRetryHint } from '../../jobs/runs/retry.ts';

const BUSY: ReadonlySet<number> = new Set([429, 503]);

interface RetryHeaders {
  readonly 'retry-after'?: string | undefined;
  readonly 'carillon-retry'?: string | string[] | undefined;
}

/** Returns the retry instruction in a response's headers, or undefined if there is none. */
export function retryOfResponse(status: number, headers: RetryHeaders): RetryHint | undefined {
  const hint = readRetryHint(headers['carillon-retry']);
  if (hint !== undefined || !BUSY.has(status)) return hint;
  const delayMs = retryAfterMs(headers['retry-after'], Date.now()) ?? 0;
  return delayMs > 0 ? capRetryDelayMs(delayMs) : undefined;
}
