/** A pending `Clock.after` callback. Cancelling it twice, or after it has run, does nothing. */
export interface Timer {
  cancel(): void;
}

/**
 * The source of time and timers. Production uses `system-clock.ts`; tests and the simulator use `virtual-clock.ts`.
 * Pure functions take times as numbers instead of a `Clock`.
 */
export interface Clock {
  /** Wall time in ms since the Unix epoch. It may jump, so use it only for scheduled times and display. */
  now(): number;
  /** Monotonic time in ms, with fractions. For durations, leases and deadlines. */
  monotonic(): number;
  /** Idle time that a virtual clock has skipped. It is in `now` but not in `monotonic`, and is no clock jump. */
  skippedMs?(): number;
  /**
   * Calls `run` once, asynchronously, after `delayMs` (0 or more). `looseMs` is a tolerance: the timer may fire that
   * much earlier or later, to share a wake-up with other work. This saves CPU on an idle node.
   */
  after(delayMs: number, run: () => void, looseMs?: number): Timer;
}

/** Sleeps on the given clock, which is virtual in tests and in the simulator. */
export function pauseOn(clock: Pick<Clock, 'after'>, delayMs: number): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}

/** Settles like `work`, or resolves to undefined after `timeMs`. The work itself is not cancelled. */
export function withinTime<Value>(clock: Clock, timeMs: number, work: Promise<Value>): Promise<Value | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(timeMs, () => resolve(undefined));
    work.then(resolve, reject).finally(() => timer.cancel());
  });
}
