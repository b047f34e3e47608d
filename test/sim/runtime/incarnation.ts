/**
 * One incarnation of a node, from a start until its exit: its threads, with their clocks and scheduled tasks (turns).
 * Pending tasks are dropped when it ends. A thread can be blocked, which defers its work and delays its timers.
 * Simulated CPU time blocks it in the same way.
 */
import type { Turns } from '../../../src/actors/system.ts';
import type { Clock, Timer } from '../../../src/base/clock.ts';
import type { RunningNode } from '../../../src/node/node.ts';
import type { VirtualTurns } from '../../actors/virtual-turns.ts';
import type { VirtualClock, VirtualClockView } from '../../base/virtual-clock.ts';
import type { SimEventSources } from './sim-event-sources.ts';

export interface IncarnationOptions {
  readonly clock: VirtualClock;
  readonly turns: VirtualTurns;
  readonly isThreaded: boolean;
  readonly skewMs: () => number;
  readonly skippedMs?: () => number;
  /** The speed of its monotonic clock. */
  readonly rate: number;
}

export class Incarnation {
  isStopping = false;
  isDrained = false;
  /** The number of pending promises. */
  pendingPromises = 0;
  /** The number of unanswered worker requests. */
  calls = 0;
  workerRequests = 0;
  /** Delivers an unreachability hint to Raft. */
  deliverHint: ((about: string) => boolean) | undefined;
  /** Records another node's boot number, as discovery would. */
  recordBoot: ((nodeId: string, boot: number) => void) | undefined;
  /** Kills only the consensus thread. */
  killThread: (() => void) | undefined;
  /** Tells its run host that the process is gone. */
  onOver: (() => void) | undefined;
  node: RunningNode | undefined;
  /** Opened when the first event is sent. */
  eventSources: SimEventSources | undefined;
  readonly main: Thread;
  /** The same as `main` on a single-threaded node. */
  readonly consensus: Thread;

  constructor(options: IncarnationOptions) {
    this.main = new Thread(options);
    this.consensus = options.isThreaded ? new Thread(options) : this.main;
  }

  get isOver(): boolean {
    return this.main.isOver;
  }

  get isBlocked(): boolean {
    return this.main.isBlocked || this.consensus.isBlocked;
  }

  get threads(): readonly Thread[] {
    return this.main === this.consensus ? [this.main] : [this.main, this.consensus];
  }

  end(): void {
    for (const thread of this.threads) thread.end();
    this.onOver?.();
  }
}

export class Thread implements Turns {
  isOver = false;
  readonly clock: Clock;
  readonly #view: VirtualClockView;
  readonly #turns: VirtualTurns;
  /** The number of overlapping faults that block this thread. */
  #blockCount = 0;
  #deferredTasks: (() => void)[] = [];
  #isRunning = false;
  /** Accumulated CPU time that has not yet passed on the virtual clock. */
  #spentMs = 0;
  #isComputing = false;

  constructor({ clock, turns, skewMs, skippedMs = () => 0, rate }: IncarnationOptions) {
    const view = clock.view();
    this.#view = view;
    this.#turns = turns;
    this.clock = {
      now: () => view.now() + Math.floor(this.#spentMs) + skewMs(),
      skippedMs,
      monotonic: () => (view.monotonic() + this.#spentMs) * rate,
      after: (delayMs, run) => (this.isOver ? NO_TIMER : new ThreadTimer(this, view, delayMs / rate, run)),
    };
  }

  get isBlocked(): boolean {
    return this.#blockCount > 0 || this.#isComputing;
  }

  /** Charges CPU time to the current task. Does nothing outside a task. */
  spend(virtualMs: number): void {
    if (this.#isRunning) this.#spentMs += virtualMs;
  }

  schedule(run: () => void): void {
    this.#turns.schedule(() => this.pass(run));
  }

  /** Runs the task now or when the thread resumes. Drops it if the thread has ended. */
  pass(run: () => void): void {
    if (this.isOver) return;
    if (this.isBlocked) {
      this.#deferredTasks.push(run);
      return;
    }
    this.#isRunning = true;
    run();
    this.#isRunning = false;
    if (this.#spentMs >= SPENT_MS_MIN) this.#compute();
  }

  #compute(): void {
    this.#isComputing = true;
    const spentMs = this.#spentMs;
    this.#spentMs = 0;
    this.#view.after(spentMs, () => {
      this.#isComputing = false;
      this.#runDeferredTasks();
    });
  }

  block(): void {
    this.#blockCount += 1;
  }

  /** Releases one hold on the thread, or all of them. */
  resume(scope: 'one' | 'all' = 'one'): void {
    if (this.#blockCount === 0) return;
    this.#blockCount = scope === 'all' ? 0 : this.#blockCount - 1;
    this.#runDeferredTasks();
  }

  #runDeferredTasks(): void {
    while (!this.isBlocked && !this.isOver) {
      const next = this.#deferredTasks;
      if (next.length === 0) return;
      this.#deferredTasks = [];
      for (const run of next) this.pass(run);
    }
  }

  end(): void {
    this.isOver = true;
    this.#deferredTasks = [];
    this.#view.dropTimers();
  }
}

class ThreadTimer implements Timer {
  readonly #thread: Thread;
  readonly #timer: Timer;
  #run: (() => void) | undefined;

  constructor(thread: Thread, view: VirtualClockView, delayMs: number, run: () => void) {
    this.#thread = thread;
    this.#run = run;
    this.#timer = view.after(delayMs, this.#onDue);
  }

  cancel(): void {
    this.#run = undefined;
    this.#timer.cancel();
  }

  readonly #onDue = (): void => {
    this.#thread.pass(this.#fire);
  };

  /** The timer may have been cancelled while its thread was blocked. */
  readonly #fire = (): void => {
    const run = this.#run;
    this.#run = undefined;
    run?.();
  };
}

/** Smaller costs are accumulated, because each pause takes a simulation event. */
const SPENT_MS_MIN = 1;
const NO_TIMER: Timer = { cancel() {} };
