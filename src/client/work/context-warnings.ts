/** Warnings about the arguments of a handler's `fail`, `snooze` and `progress`. */
import { progressOf } from '../../jobs/runs/progress.ts';
import { capRetryDelayMs } from '../../jobs/runs/retry.ts';
import { formatDuration, parseDuration } from '../../jobs/schedule/time/duration.ts';
import { monthWarnings } from '../../jobs/schedule/time/month-warnings.ts';
import type { Warn } from '../warnings.ts';

/** `what` names the delay, such as `the snooze delay`. */
export function warnOfDelay(what: string, delay: unknown, warn: Warn): void {
  for (const text of monthWarnings(what, delay)) warn({ kind: 'capital M', text });
  const delayMs = typeof delay === 'string' ? parseDuration(delay) : delay;
  if (typeof delayMs !== 'number' || !(Math.round(delayMs) > capRetryDelayMs(delayMs))) return;
  const [given, limit] = [typeof delay === 'string' ? delay : `${delay} ms`, formatDuration(capRetryDelayMs(delayMs))];
  warn({ kind: 'long delay', text: `${what} of ${given} is shortened to its limit of ${limit}` });
}

export function warnOfProgress(percent: unknown, text: unknown, warn: Warn): void {
  const wrong = typeof (percent ?? 0) !== 'number' ? percent : typeof (text ?? '') !== 'string' ? text : undefined;
  if (wrong !== undefined)
    warn({
      kind: 'progress type',
      text: `progress(percent, text) takes a number and a string, and ignores this ${typeof wrong}`,
    });
  const { length } = progressOf(null, text).text;
  if (typeof text === 'string' && text.trim().length > length)
    warn({ kind: 'long progress', text: `the text of progress() is shortened to ${length} characters` });
}
