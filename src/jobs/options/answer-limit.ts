/** The `timeout` option of executors that call a remote server. */
import { TIMEOUT_MS_MAX } from './http-options.ts';
import { parsed } from './option.ts';
import { secondsOrDuration } from './option-reader.ts';

/**
 * The `timeout` option for remote calls, in ms. Accepts seconds (as in Dkron) or a duration; 0 means the timer maximum.
 */
export const ANSWER_LIMIT = parsed(
  { meaning: 'how long an attempt may take; a number without a unit means seconds', standard: '`30s`' },
  {
    type: 'duration',
    parse: parseLimit,
    allowed: 'seconds, such as 30, or a duration such as 90s; 0 for no limit',
    otherwise: 30_000,
  },
);

function parseLimit(text: string): number | undefined {
  const limitMs = secondsOrDuration(text);
  if (limitMs === undefined || !(limitMs >= 0)) return undefined;
  return limitMs === 0 ? TIMEOUT_MS_MAX : Math.min(Math.max(1, Math.round(limitMs)), TIMEOUT_MS_MAX);
}
