import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock, Timer } from './clock.ts';
import type { Metrics } from './telemetry.ts';

/** The longest delay that `setTimeout` supports. A longer one would fire immediately. */
const CHUNK_MS_MAX = 2 ** 31 - 1;

/** This thread's loose timers: those with a tolerance (`looseMs`), which may fire early to share a wake-up. */
const loose = new Set<SystemTimer>();
/** The earliest time (monotonic) at which any loose timer may fire. */
let earliestMs = Number.POSITIVE_INFINITY;

/** Fires the loose timers that may run by now. Call it when the thread is awake anyway. */
export function runLooseTimers(): void {
  const nowMs = performance.now();
  if (nowMs < earliestMs) return;
  earliestMs = Number.POSITIVE_INFINITY;
  const due: SystemTimer[] = [];
  for (const timer of loose) {
    if (timer.earliestMs <= nowMs) due.push(timer);
    else earliestMs = Math.min(earliestMs, timer.earliestMs);
  }
  for (const timer of due) timer.run();
}

let areBackgroundTimersOff = false;

/** Stops the timers that would otherwise run until the process exits: those of clocks with `unref`. */
export function stopBackgroundTimers(): void {
  areBackgroundTimersOff = true;
}

/** The real clock. Leases rely on a timer never firing even slightly early, unless it is loose. */
export class SystemClock implements Clock {
  readonly #isUnref: boolean;

  /** With `unref`, pending timers do not keep the process (or thread) alive. */
  constructor(options: { readonly unref?: boolean } = {}) {
    this.#isUnref = options.unref ?? false;
  }

  now(): number {
    return Date.now();
  }

  monotonic(): number {
    return performance.now();
  }

  after(delayMs: number, run: () => void, looseMs = 0): Timer {
    const timer = new SystemTimer(Math.max(0, delayMs + looseMs), run, this.#isUnref);
    if (looseMs > 0) {
      timer.earliestMs -= 2 * looseMs;
      loose.add(timer);
      earliestMs = Math.min(earliestMs, timer.earliestMs);
    }
    return timer;
  }
}

class SystemTimer implements Timer {
  /** The earliest time at which the timer may fire. For a loose timer, this is before its due time. */
  earliestMs: number;
  readonly #dueMs: number;
  readonly #isUnref: boolean;
  #run: (() => void) | undefined;
  #timeout: NodeJS.Timeout;

  constructor(delayMs: number, run: () => void, isUnref: boolean) {
    this.#dueMs = performance.now() + delayMs;
    this.earliestMs = this.#dueMs;
    this.#isUnref = isUnref;
    this.#run = run;
    this.#timeout = this.#arm(delayMs);
  }

  cancel(): void {
    this.#run = undefined;
    loose.delete(this);
    clearTimeout(this.#timeout);
  }

  /** Does nothing if the timer has run, or was just cancelled by another timer. */
  run(): void {
    const run = this.#run;
    this.cancel();
    if (!(this.#isUnref && areBackgroundTimersOff)) run?.();
  }

  #arm(delayMs: number): NodeJS.Timeout {
    const timeout = setTimeout(() => this.#fire(), Math.min(Math.ceil(delayMs), CHUNK_MS_MAX));
    if (this.#isUnref) timeout.unref();
    return timeout;
  }

  /** Re-arms against a fixed due time, so that the chunks of a long delay do not accumulate error. */
  #fire(): void {
    const leftMs = this.#dueMs - performance.now();
    if (leftMs > 0) {
      this.#timeout = this.#arm(leftMs);
      return;
    }
    recordLoopDelay(-leftMs);
    this.run();
    runLooseTimers();
  }
}

/** Yields to the event loop during a long scan. */
export function pause(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve);
  });
}

export function pauseFor(milliseconds: number): Promise<void> {
  return sleep(milliseconds);
}

/** How long an event loop delay stays in the metric, so that both Prometheus and StatsD see it. */
const DELAY_WINDOW_MS = 30_000;
let longestMs = 0;
/** The longest delay in the previous window. */
let earlierMs = 0;
let sinceMs = 0;

/**
 * Measures event loop delay from the lateness of existing timers. Node's own histogram needs a timer every few
 * milliseconds, which would cost an idle node more than all its other work.
 */
function recordLoopDelay(lateMs: number): void {
  longestMs = Math.max(longestMs, lateMs);
}

/** Reports this thread's longest delay over at least the last 30 s, or since the last report if that is longer ago. */
export function reportLoopDelay(metrics: Metrics, thread: string): void {
  const nowMs = performance.now();
  if (nowMs - sinceMs >= DELAY_WINDOW_MS) {
    earlierMs = longestMs;
    longestMs = 0;
    sinceMs = nowMs;
  }
  metrics.gauge('carillon_event_loop_delay_seconds', Math.max(earlierMs, longestMs) / 1000, { thread });
}
