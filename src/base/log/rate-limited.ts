import type { Clock } from '../clock.ts';
import type { Log, LogFields } from '../telemetry.ts';
import { MINUTE_MS } from '../time-units.ts';

/** Limits one log level to `perMinute` lines. The first line of the next minute reports how many were omitted. */
export function rateLimited(log: Log, clock: Clock, perMinute: number, level: Window['level'] = 'warn'): Log {
  return limit(log, { clock, perMinute, level, sinceMs: Number.NEGATIVE_INFINITY, count: 0, omitted: 0 });
}

interface Window {
  readonly clock: Clock;
  readonly perMinute: number;
  readonly level: 'warn' | 'error';
  sinceMs: number;
  count: number;
  omitted: number;
}

/** Child logs share their parent's window; otherwise each child would get its own budget of lines. */
function limit(log: Log, window: Window): Log {
  return {
    debug: (message, fields) => log.debug(message, fields),
    info: (message, fields) => log.info(message, fields),
    error: (message, fields) => log.error(message, fields),
    warn: (message, fields) => log.warn(message, fields),
    [window.level]: (message: string, fields?: LogFields) => write(log, window, message, fields),
    with: (fields) => limit(log.with(fields), window),
  };
}

function write(log: Log, window: Window, message: string, fields: LogFields | undefined): void {
  const nowMs = window.clock.monotonic();
  if (nowMs - window.sinceMs >= MINUTE_MS) {
    window.sinceMs = nowMs;
    window.count = 0;
  }
  if (window.count >= window.perMinute) {
    window.omitted += 1;
    return;
  }
  window.count += 1;
  const omitted = window.omitted === 0 ? {} : { omitted: window.omitted };
  window.omitted = 0;
  log[window.level](message, { ...fields, ...omitted });
}
