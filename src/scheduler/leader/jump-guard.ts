/**
 * Detects forward jumps of cluster time against the monotonic clock. A large jump that no other server confirms is
 * believed only after a minute, because logged time cannot go back. A suspend looks the same, and catches up then.
 */
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/telemetry.ts';
import { type ClockJump, JUMPS_MAX } from '../state/model/meta-fields.ts';
import { LARGE_JUMP_MS } from '../state/model/pending-jump.ts';

export const JUMP_HOLD_MS = 60_000;
/** Smaller steps are routine corrections, and are not recorded. */
const JUMP_MS_MIN = 60_000;
const JITTER_MS = 1_000;

export class JumpGuard {
  readonly #clock: Clock;
  readonly #log: Pick<Log, 'warn'>;
  /** The believed time minus `#elapsedMs`. */
  #offsetMs: number;
  #held: { readonly offsetMs: number; readonly sinceMs: number } | null = null;
  #readingMs = 0;
  #pendingMs = 0;
  /** The latest accepted jumps, oldest first. */
  jumps: readonly ClockJump[] = [];

  constructor(clock: Clock, log: Pick<Log, 'warn'>) {
    this.#clock = clock;
    this.#log = log;
    this.#offsetMs = clock.now() - this.#elapsedMs;
  }

  /** Returns the time to use for a clock reading. */
  read(wallMs: number, isConfirmed: boolean): number {
    this.#readingMs = wallMs;
    const elapsedMs = this.#elapsedMs;
    const expectedMs = Math.round(elapsedMs + this.#offsetMs);
    const stepMs = wallMs - expectedMs;
    if (stepMs > LARGE_JUMP_MS && !isConfirmed && this.#holds(wallMs - elapsedMs, elapsedMs)) return expectedMs;
    if (stepMs > JUMP_MS_MIN) {
      this.jumps = [...this.jumps, [expectedMs, wallMs] as const].slice(-JUMPS_MAX);
      if (this.#held !== null) this.#log.warn('cluster time follows the clock jump', secondsOf(stepMs));
    } else if (stepMs < -JUMP_MS_MIN) this.jumps = this.jumps.filter(([, toMs]) => toMs <= wallMs);
    this.#held = null;
    this.#offsetMs = wallMs - elapsedMs;
    return wallMs;
  }

  /** Returns the length of a large jump that `nowMs` has not followed: of the latest reading, or of this server's clock. */
  pendingMs(nowMs: number): number | undefined {
    const aheadMs = Math.round(Math.max(this.#readingMs, this.#clock.now()) - nowMs);
    if (aheadMs <= LARGE_JUMP_MS) return undefined;
    // Delays keep their order only if they all move by the same length.
    if (Math.abs(aheadMs - this.#pendingMs) > JITTER_MS) this.#pendingMs = aheadMs;
    return this.#pendingMs;
  }

  /** A further large jump starts its own minute. */
  #holds(offsetMs: number, elapsedMs: number): boolean {
    if (this.#held === null || offsetMs - this.#held.offsetMs > LARGE_JUMP_MS) {
      this.#held = { offsetMs, sinceMs: elapsedMs };
      const message = 'the clock jumped ahead, or the machine was suspended: cluster time follows in a minute';
      this.#log.warn(message, secondsOf(offsetMs - this.#offsetMs));
    }
    return elapsedMs - this.#held.sinceMs < JUMP_HOLD_MS;
  }

  get #elapsedMs(): number {
    return this.#clock.monotonic() + (this.#clock.skippedMs?.() ?? 0);
  }
}

function secondsOf(ms: number): { readonly seconds: number } {
  return { seconds: Math.round(ms / 1_000) };
}
