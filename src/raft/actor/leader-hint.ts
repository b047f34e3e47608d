/**
 * Delays the transport's hint that the leader is unreachable until the leader has been silent for 1.5 heartbeats. Any
 * message from the leader cancels the hint. Ticks are too coarse for this: with clock drift, two can pass within one
 * heartbeat.
 */
import type { Clock, Timer } from '../../base/clock.ts';

const HEARTBEATS = 1.5;

export class LeaderHint {
  readonly #clock: Clock;
  readonly #silentMs: number;
  readonly #after: (delayMs: number) => Timer;
  #heardMs = Number.NEGATIVE_INFINITY;
  #delayed: Timer | null = null;

  /** `after` redelivers the hint after a delay. */
  constructor(heartbeatMs: number, clock: Clock, after: (delayMs: number) => Timer) {
    this.#silentMs = HEARTBEATS * heartbeatMs;
    this.#clock = clock;
    this.#after = after;
  }

  /** Call on every message from the leader. */
  heard(): void {
    this.#heardMs = this.#clock.monotonic();
    this.#cancel();
  }

  /** Returns true if the hint applies now; otherwise schedules its redelivery. */
  take(): boolean {
    this.#cancel();
    const leftMs = this.#heardMs + this.#silentMs - this.#clock.monotonic();
    if (leftMs <= 0) return true;
    this.#delayed = this.#after(leftMs);
    return false;
  }

  #cancel(): void {
    this.#delayed?.cancel();
    this.#delayed = null;
  }
}
