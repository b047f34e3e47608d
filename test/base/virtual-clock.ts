import type { Clock, Timer } from '../../src/base/clock.ts';
import { type TimerOwner, VirtualTime } from '../../src/base/virtual-time.ts';

/**
 * Time that only moves when it is told to. Timers run in the order of their due time, those of one instant in the
 * order in which they were set, so the same calls give the same story. `view` gives each node of a simulated cluster
 * a clock of its own on the same line of time.
 */
export class VirtualClock implements Clock {
  /** Added to what `now` says, as if somebody had set the wall clock; `monotonic` and timers do not feel it. */
  skewMs = 0;
  readonly #startMs: number;
  readonly #line = new VirtualTime();

  /** `startMs` is the wall clock at the start; monotonic time starts at 0. */
  constructor(startMs = Date.UTC(2026, 0, 1)) {
    this.#startMs = startMs;
  }

  /** Timers that wait; cancelled ones are not counted. */
  get pending(): number {
    return this.#line.pending;
  }

  /** When the next timer is due, in monotonic ms. */
  get nextDueMs(): number | undefined {
    return this.#line.peek()?.dueMs;
  }

  now(): number {
    return Math.floor(this.#startMs + this.#line.nowMs) + this.skewMs;
  }

  monotonic(): number {
    return this.#line.nowMs;
  }

  after(delayMs: number, run: () => void): Timer {
    return this.#line.add(delayMs, run, undefined);
  }

  /** Moves time on by `delayMs` and runs what falls due on the way, each at its own time. */
  advance(delayMs: number): void {
    this.#line.advance(this.#line.nowMs + delayMs);
  }

  /** Moves time to the next timer and runs it. False if none waits. */
  runNext(): boolean {
    return this.#line.runNext();
  }

  view(): VirtualClockView {
    return new VirtualClockView(this.#startMs, this.#line);
  }
}

/** One node's clock: it shares the line of time, but has its own wall clock and can lose its timers in a crash. */
export class VirtualClockView implements Clock {
  skewMs = 0;
  readonly #startMs: number;
  readonly #line: VirtualTime;
  #owner: TimerOwner = { isDropped: false };

  constructor(startMs: number, line: VirtualTime) {
    this.#startMs = startMs;
    this.#line = line;
  }

  now(): number {
    return Math.floor(this.#startMs + this.#line.nowMs) + this.skewMs;
  }

  monotonic(): number {
    return this.#line.nowMs;
  }

  after(delayMs: number, run: () => void): Timer {
    return this.#line.add(delayMs, run, this.#owner);
  }

  /** None of the timers set so far runs. The view can be used again, for the node's next life. */
  dropTimers(): void {
    this.#owner.isDropped = true;
    this.#owner = { isDropped: false };
  }
}
