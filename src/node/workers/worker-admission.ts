/**
 * Paces new leases. Each costs a log entry, so thousands of workers that reconnect after a failover would otherwise
 * delay scheduled jobs. Workers with attempts have permits of their own, because their leases are running out.
 */
import type { Clock } from '../../base/clock.ts';

/** A permit is used at most once in this time: for 2,000 busy workers and 500 idle ones per second. */
const PAUSE_MS = 50;
const BUSY_PERMITS = 100;
const IDLE_PERMITS = 25;
/** An idle worker's permit rests this many times as long as the cluster took to answer, so a busy one admits fewer. */
const PAUSE_FACTOR = 3;
const PAUSE_MS_MAX = 1_000;

export class WorkerAdmission {
  readonly #clock: Clock;
  readonly #busy = new Permits(BUSY_PERMITS);
  readonly #idle = new Permits(IDLE_PERMITS);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `openLease` when it is the worker's turn. */
  async admit(hasAttempts: boolean, openLease: () => Promise<void>): Promise<void> {
    const clock = this.#clock;
    if (hasAttempts) {
      await this.#busy.take();
      clock.after(PAUSE_MS, () => this.#busy.release());
      return openLease();
    }
    await this.#idle.take();
    const startedMs = clock.monotonic();
    try {
      await openLease();
    } finally {
      const pauseMs = Math.max(PAUSE_MS, PAUSE_FACTOR * (clock.monotonic() - startedMs));
      clock.after(Math.min(PAUSE_MS_MAX, pauseMs), () => this.#idle.release());
    }
  }

  /** Lets all waiting workers pass, so that their requests end. */
  close(): void {
    for (const permits of [this.#busy, this.#idle]) while (permits.waiting.length > 0) permits.release();
  }
}

class Permits {
  /** Bounded by the registry's limit on workers. */
  readonly waiting: (() => void)[] = [];
  #free: number;

  constructor(count: number) {
    this.#free = count;
  }

  async take(): Promise<void> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.waiting.push(resolve));
  }

  release(): void {
    if (this.waiting.length === 0) this.#free += 1;
    this.waiting.shift()?.();
  }
}
