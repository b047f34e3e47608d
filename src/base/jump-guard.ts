/**
 * Checks a server's wall clock against its monotonic clock. A large forward jump is believed only after a minute, because
 * logged time cannot go back. Other servers cannot confirm it: they may share the faulty time source. A suspend looks the
 * same, and catches up then.
 */
import type { Clock } from './clock.ts';
import type { Log } from './telemetry.ts';

/** `apply` uses it too, so a change needs a feature level. */
export const LARGE_JUMP_MS = 600_000;
const JUMP_HOLD_MS = 60_000;

export class JumpGuard {
  readonly #clock: Clock;
  readonly #log: Pick<Log, 'warn'> | undefined;
  /** The believed time minus the elapsed time. */
  #offsetMs: number;
  #held: { readonly offsetMs: number; readonly sinceMs: number } | null = null;

  constructor(clock: Clock, log?: Pick<Log, 'warn'>) {
    this.#clock = clock;
    this.#log = log;
    this.#offsetMs = clock.now() - elapsedMs(clock);
  }

  /** Returns how much of the reading is not believed yet. Call it every few seconds, so that a correction is seen. */
  pendingMs(wallMs: number): number {
    const nowMs = elapsedMs(this.#clock);
    const offsetMs = wallMs - nowMs;
    const stepMs = Math.round(offsetMs - this.#offsetMs);
    if (stepMs > LARGE_JUMP_MS) {
      const fields = { seconds: Math.round(stepMs / 1_000) };
      // A further large jump starts its own minute.
      if (this.#held === null || offsetMs - this.#held.offsetMs > LARGE_JUMP_MS) {
        this.#held = { offsetMs, sinceMs: nowMs };
        this.#log?.warn(
          'the clock jumped ahead, or the machine was suspended: this server follows within a minute',
          fields,
        );
      }
      if (nowMs - this.#held.sinceMs < JUMP_HOLD_MS) return stepMs;
      this.#log?.warn('this server follows the clock jump', fields);
    }
    this.#held = null;
    this.#offsetMs = offsetMs;
    return 0;
  }
}

/** Monotonic time, including the idle time that a simulation has skipped. */
export function elapsedMs(clock: Clock): number {
  return clock.monotonic() + (clock.skippedMs?.() ?? 0);
}
