import { retryAfterMs } from '../../base/system-retry-after.ts';
import type { SaidRetry } from '../../jobs/execution.ts';
import { longestRetryMs, readSaidRetry } from '../../jobs/retry.ts';

const BUSY: ReadonlySet<number> = new Set([429, 503]);

interface AnswerHeaders {
  readonly 'retry-after'?: string | undefined;
  readonly 'carillon-retry'?: string | string[] | undefined;
}

/** Returns the retry instruction in a response's headers, or undefined if there is none. */
export function retryOfAnswer(status: number, headers: AnswerHeaders): SaidRetry | undefined {
  const said = readSaidRetry(headers['carillon-retry']);
  if (said !== undefined || !BUSY.has(status)) return said;
  const delayMs = retryAfterMs(headers['retry-after'], Date.now()) ?? 0;
  return delayMs > 0 ? longestRetryMs(delayMs) : undefined;
}
