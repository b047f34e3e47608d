/**
 * Keeps the length of delays, backoffs, key reservations and run expiries that start before cluster time follows a clock jump.
 * They count from cluster time, which is right if the clock is corrected. Their row records the jump, and a timer settles it:
 * if that timer is long overdue, cluster time has followed, and the end moves too. This needs nothing but the row, so it
 * survives a restart or a failover.
 */

import { LARGE_JUMP_MS } from '../../../base/jump-guard.ts';
import { NEVER_MS } from './rows.ts';
import type { PendingJump, Wait } from './run-row.ts';

/** Long enough for the servers to decide on a jump, and short enough not to look like one. */
const SETTLE_MS = LARGE_JUMP_MS / 2;

export function settleTimeOf({ sinceMs }: PendingJump): number {
  return sinceMs + SETTLE_MS;
}

/** Returns how far the end of a delay moves, or undefined if it is too early to tell. */
export function shiftOf(jump: PendingJump, endMs: number, loggedMs: number): number | undefined {
  if (loggedMs < Math.min(endMs, settleTimeOf(jump))) return undefined;
  const advancedMs = loggedMs - jump.sinceMs;
  return advancedMs > LARGE_JUMP_MS ? Math.min(jump.aheadMs, advancedMs) : 0;
}

/** A start deadline moves with its backoff. */
export function settledWait(before: Wait, loggedMs: number): Wait {
  const shiftMs = before.pendingJump && shiftOf(before.pendingJump, before.fromMs, loggedMs);
  if (shiftMs === undefined) return before;
  const { pendingJump: _pendingJump, fromMs, untilMs, endMs, ...wait } = before;
  const later = (atMs: number): number => Math.min(NEVER_MS, atMs + shiftMs);
  return {
    ...wait,
    fromMs: later(fromMs),
    untilMs: later(untilMs),
    ...(endMs !== undefined && { endMs: later(endMs) }),
  };
}
