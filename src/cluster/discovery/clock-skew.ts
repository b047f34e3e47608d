/**
 * Detects clock skew on this machine and logs a warning here, where an operator can fix it. Nothing else would reveal
 * the skew, because a leader with a wrong clock uses the time of the majority.
 */

import type { Clock } from '../../base/clock.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log } from '../../base/telemetry.ts';
import type { Peer } from './peers.ts';

/** Largest skew that is tolerated. The leader uses the same threshold. */
const SKEW_MS_MAX = 10_000;
const CHECK_MS = 5_000;
/** Require three checks in a row: after a stall, queued announcements look skewed. */
const CHECKS_IN_A_ROW = 3;
const LINES_PER_MINUTE = 1;

interface ClockSkewOptions {
  /** The other servers, each with its latest announcement. */
  readonly servers: () => readonly Peer[];
  readonly clock: Clock;
  readonly log: Log;
}

/** Returns a function that stops the checks. */
export function watchClockSkew({ servers, clock, log }: ClockSkewOptions): () => void {
  const limitedLog = rateLimited(log, clock, LINES_PER_MINUTE);
  let skewedChecks = 0;
  const check = (): void => {
    const warning = describeSkew(servers(), clock.now() - clock.monotonic());
    skewedChecks = warning === undefined ? 0 : skewedChecks + 1;
    if (warning !== undefined && skewedChecks >= CHECKS_IN_A_ROW) limitedLog.warn(warning);
    timer = clock.after(CHECK_MS, check, CHECK_MS / 10);
  };
  let timer = clock.after(CHECK_MS, check, CHECK_MS / 10);
  return () => timer.cancel();
}

/**
 * Returns a warning, or undefined if at least half of the servers agree with this machine. `offsetMs` is the local wall
 * clock minus the local monotonic clock.
 */
function describeSkew(servers: readonly Peer[], offsetMs: number): string | undefined {
  const heard = servers.flatMap(({ here: { name, wallMs }, heardMs }) =>
    wallMs === undefined ? [] : [{ name, aheadMs: offsetMs - (wallMs - heardMs) }],
  );
  const others = heard.filter(({ aheadMs }) => Math.abs(aheadMs) > SKEW_MS_MAX);
  const [first] = others;
  if (first === undefined || 2 * others.length <= heard.length) return undefined;
  const side = first.aheadMs > 0 ? 'ahead of' : 'behind';
  const names = others.map(({ name }) => name).join(' and ');
  const advice = heard.length === 1 ? 'one of the two is wrong' : 'check the time service of this machine';
  return `the clock of this machine is ${Math.round(Math.abs(first.aheadMs) / 1_000)} s ${side} that of ${names}: ${advice}`;
}
