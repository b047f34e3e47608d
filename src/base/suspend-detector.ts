/** A smaller jump of the wall clock is treated as a routine clock correction, not as a suspend. */
const SUSPEND_MS_MIN = 1_000;

/**
 * Detects that the machine was suspended. Its monotonic clock stops meanwhile, so durations measured across a suspend
 * are too short. The sign is a wall clock that jumps ahead of the monotonic one. Setting the clock looks the same, so
 * callers must tolerate false positives.
 */
export class SuspendDetector {
  /** Wall clock minus monotonic clock at the last check. */
  #offsetMs = Number.POSITIVE_INFINITY;
  #awakeSinceMs = Number.NEGATIVE_INFINITY;

  /** Returns the monotonic time of the last wake-up. Call regularly, so that small corrections do not add up. */
  awakeSinceMs(clock: { readonly now: () => number; readonly monotonic: () => number }): number {
    const nowMs = clock.monotonic();
    const offsetMs = clock.now() - nowMs;
    if (offsetMs - this.#offsetMs > SUSPEND_MS_MIN) this.#awakeSinceMs = nowMs;
    this.#offsetMs = offsetMs;
    return this.#awakeSinceMs;
  }
}
