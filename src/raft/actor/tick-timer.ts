/**
 * Derives Raft's ticks from the monotonic clock. To save wake-ups, a follower ticks when a heartbeat arrives, and its
 * timer fires only after two and a half ticks of silence. With a shorter delay, Node would still wake up for each
 * cancelled timer, and nothing would be saved.
 */
import type { Clock, Timer } from '../../base/clock.ts';

export class TickTimer {
  readonly tickMs: number;
  readonly #clock: Clock;
  readonly #after: (delayMs: number) => Timer;
  #lastMs: number;
  /** How late the next tick may be. */
  #slackMs = 0;
  #timer: Timer | null = null;

  /** `after` schedules a message on which the actor calls `take`. */
  constructor(tickMs: number, clock: Clock, after: (delayMs: number) => Timer) {
    this.tickMs = tickMs;
    this.#clock = clock;
    this.#after = after;
    this.#lastMs = clock.monotonic();
    this.#arm();
  }

  /** True if a tick is overdue, because a heartbeat is late or the timer's message has not been delivered. */
  get isLate(): boolean {
    return this.#clock.monotonic() - this.#lastMs >= this.tickMs + (this.#slackMs || this.tickMs);
  }

  /**
   * Returns the number of ticks due and rearms the timer. At most two are returned, so that all timeouts do not fire at
   * once after the process was suspended.
   */
  take(): number {
    const nowMs = this.#clock.monotonic();
    // No heartbeat came. Shift the schedule, so that timeouts last as long as with a plain timer.
    this.#lastMs += this.#slackMs;
    this.#slackMs = 0;
    const due = Math.max(0, Math.floor((nowMs - this.#lastMs) / this.tickMs));
    const ticks = Math.min(due, CATCH_UP_TICKS_MAX);
    this.#lastMs = due > ticks ? nowMs : this.#lastMs + ticks * this.tickMs;
    this.#arm();
    return ticks;
  }

  /** Call on a message from the leader. Returns true if a tick is due, which the caller applies after the message. */
  takeWithHeartbeat(): boolean {
    const toleranceMs = this.tickMs / 2;
    const isDue = Math.abs(this.#lastMs + this.tickMs - this.#clock.monotonic()) <= toleranceMs;
    if (!isDue && this.#slackMs > 0) return false;
    if (isDue) this.#lastMs += this.tickMs;
    this.#slackMs = toleranceMs;
    this.#arm();
    return isDue;
  }

  #arm(): void {
    this.#timer?.cancel();
    const ticks = this.#slackMs > 0 ? 2 : 1;
    const delayMs = this.#lastMs + ticks * this.tickMs + this.#slackMs - this.#clock.monotonic();
    this.#timer = this.#after(Math.max(1, delayMs));
  }
}

const CATCH_UP_TICKS_MAX = 2;
