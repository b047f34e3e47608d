import type { Timer } from './clock.ts';
import { Heap } from './heap.ts';

/** The heap is compacted once its cancelled timers outnumber both this limit and the pending timers. */
const CANCELLED_MAX = 1024;

export interface TimerOwner {
  isDropped: boolean;
}

/** Deterministic virtual time that advances only on request. Timers run by due time, then by creation order. */
export class VirtualTime {
  nowMs = 0;
  pending = 0;
  #heap = new Heap<VirtualTimer>(isEarlier);
  #sequence = 0;

  add(delayMs: number, run: () => void, owner?: TimerOwner): Timer {
    const timer = new VirtualTimer(this, this.nowMs + Math.max(0, delayMs), this.#sequence++, run, owner);
    this.#heap.push(timer);
    this.pending++;
    return timer;
  }

  peek(): VirtualTimer | undefined {
    for (let timer = this.#heap.peek(); timer !== undefined; timer = this.#heap.peek()) {
      if (timer.run !== undefined && timer.owner?.isDropped !== true) return timer;
      if (timer.run !== undefined) this.pending--;
      timer.run = undefined;
      this.#heap.pop();
    }
    return undefined;
  }

  /** Runs every timer due by `untilMs`, each at its own due time. */
  advance(untilMs: number): void {
    for (let next = this.peek(); next !== undefined && next.dueMs <= untilMs; next = this.peek()) this.runNext();
    this.nowMs = Math.max(this.nowMs, untilMs);
  }

  /** Advances to the next timer and runs it. Returns false if there is none. */
  runNext(): boolean {
    const timer = this.peek();
    if (timer === undefined) return false;
    this.#heap.pop();
    this.pending--;
    this.nowMs = Math.max(this.nowMs, timer.dueMs);
    const run = timer.run;
    timer.run = undefined;
    run?.();
    return true;
  }

  cancelled(): void {
    this.pending--;
    const cancelledCount = this.#heap.size - this.pending;
    if (cancelledCount > CANCELLED_MAX && cancelledCount > this.pending) this.#compact();
  }

  #compact(): void {
    const kept = new Heap<VirtualTimer>(isEarlier);
    for (let timer = this.#heap.pop(); timer !== undefined; timer = this.#heap.pop()) {
      if (timer.run === undefined) continue;
      if (timer.owner?.isDropped === true) this.pending--;
      else kept.push(timer);
    }
    this.#heap = kept;
  }
}

class VirtualTimer implements Timer {
  readonly dueMs: number;
  readonly sequence: number;
  readonly owner: TimerOwner | undefined;
  run: (() => void) | undefined;
  readonly #time: VirtualTime;

  constructor(time: VirtualTime, dueMs: number, sequence: number, run: () => void, owner: TimerOwner | undefined) {
    this.#time = time;
    this.dueMs = dueMs;
    this.sequence = sequence;
    this.run = run;
    this.owner = owner;
  }

  cancel(): void {
    if (this.run === undefined) return;
    this.run = undefined;
    this.#time.cancelled();
  }
}

function isEarlier(left: VirtualTimer, right: VirtualTimer): boolean {
  return left.dueMs < right.dueMs || (left.dueMs === right.dueMs && left.sequence < right.sequence);
}
