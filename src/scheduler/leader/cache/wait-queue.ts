/**
 * The leader's queues of "waits": runs, and retries of single targets, that are waiting for a slot. There is one FIFO
 * queue per priority, which retries join after their backoff. Also tracks when waits expire.
 */

import { causeOfRun, partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE, type Cause } from '../../../jobs/run.ts';
import { keys } from '../../state/model/row-keys.ts';
import type { WaitRow } from '../../state/model/rows.ts';
import { DeadlineQueue } from './deadline-queue.ts';

export class WaitQueue {
  readonly #waits = new Map<string, WaitRow>();
  readonly #starts = new DeadlineQueue();
  readonly #ends = new DeadlineQueue();
  /** Keys of the waits that are ready, by priority, in arrival order. */
  readonly #queues = new Map<number, Set<string>>();
  /** By job and priority: the queued runs in arrival order, and in priority order if any has a run priority. */
  readonly #ofJobs = new Map<string, Set<string>>();
  readonly #orders = new Map<string, PriorityOrder>();
  /** Priorities whose queue `postpone` has rotated. Runs must still keep their order within each job. */
  readonly #rotated = new Set<number>();
  /** Waits that start after this time are not ready. */
  #nowMs = 0;

  get size(): number {
    return this.#waits.size;
  }

  add(wait: WaitRow): void {
    const key = keys.wait(wait.run, wait.ordinal);
    const known = this.#waits.get(key);
    const isKnown = known?.attempt === wait.attempt && known.fromMs === wait.fromMs && known.isBehind === wait.isBehind;
    if (isKnown && known.untilMs === wait.untilMs) return;
    this.#waits.set(key, wait);
    this.#ends.set(key, wait.untilMs);
    // Only the deadline changed, so the wait keeps its position.
    if (isKnown) return;
    const isReady = wait.fromMs <= this.#nowMs;
    if (known !== undefined) this.#leave(key, known);
    if (isReady) this.#enter(key, wait);
    this.#starts.set(key, isReady ? null : wait.fromMs);
  }

  remove(run: string, ordinal: number | null): void {
    const key = keys.wait(run, ordinal);
    const known = this.#waits.get(key);
    if (known !== undefined) this.#leave(key, known);
    this.#waits.delete(key);
    this.#starts.set(key, null);
    this.#ends.set(key, null);
  }

  /** Returns the priorities that have ready waits, highest first. */
  priorities(nowMs: number): number[] {
    this.#nowMs = nowMs;
    for (const key of this.#starts.take(nowMs)) this.#enter(key, this.#get(key));
    const waiting = [...this.#queues].flatMap(([priority, { size }]) => (size > 0 ? [priority] : []));
    return waiting.sort((left, right) => right - left);
  }

  /** Yields waits oldest first. If a job's runs have their own priorities, they fill the job's positions by rank. */
  *queued(priority: number): Iterable<WaitRow> {
    const hasOrders = this.#orders.size > 0 || this.#rotated.has(priority);
    const turns = new Map<string, Iterator<WaitRow>>();
    for (const key of this.#queues.get(priority) ?? []) {
      const wait = this.#get(key);
      yield hasOrders && wait.ordinal === null ? this.#next(orderOf(wait), turns) : wait;
    }
  }

  #next(job: string, turns: Map<string, Iterator<WaitRow>>): WaitRow {
    const own = turns.get(job) ?? this.#orders.get(job)?.values() ?? this.#oldestOf(job);
    turns.set(job, own);
    return own.next().value;
  }

  *#oldestOf(job: string): Generator<WaitRow> {
    for (const key of this.#ofJobs.get(job) ?? []) yield this.#get(key);
  }

  /** Moves the first `count` waits of a priority to the back of the queue. */
  postpone(priority: number, count: number): void {
    const queue = this.#queues.get(priority) ?? new Set();
    this.#rotated.add(priority);
    let left = count;
    for (const key of queue) {
      if (left <= 0) return;
      left -= 1;
      queue.delete(key);
      queue.add(key);
    }
  }

  /** Returns up to `max` expired waits. They stay until an entry ends them, and are returned again at `againMs`. */
  expired(nowMs: number, max: number, againMs: number): WaitRow[] {
    const over = this.#ends.take(nowMs, max);
    for (const key of over) this.#ends.set(key, againMs);
    return over.map((key) => this.#get(key));
  }

  /** When the next wait starts or expires; infinite if there is none. */
  get nextMs(): number {
    return Math.min(this.#starts.nextMs, this.#ends.nextMs);
  }

  clear(): void {
    this.#waits.clear();
    this.#ofJobs.clear();
    this.#orders.clear();
    this.#rotated.clear();
    this.#queues.clear();
    this.#starts.clear();
    this.#ends.clear();
    // A new leader loads waits in key order; passing them through the start deadlines sorts them.
    this.#nowMs = 0;
  }

  #enter(key: string, wait: WaitRow): void {
    this.#queueOf(wait.run).add(key);
    if (wait.ordinal !== null) return;
    const name = orderOf(wait);
    const own = this.#ofJobs.get(name) ?? new Set();
    this.#ofJobs.set(name, own.add(key));
    const order = this.#orders.get(name);
    if (order !== undefined) order.add(wait);
    else if (wait.priority !== undefined)
      this.#orders.set(name, new PriorityOrder([...own].map((other) => this.#get(other))));
  }

  #leave(key: string, wait: WaitRow): void {
    const queue = this.#queueOf(wait.run);
    if (!queue.delete(key)) return;
    if (queue.size === 0) this.#rotated.delete(priorityOf(wait.run));
    if (wait.ordinal !== null) return;
    const name = orderOf(wait);
    const own = this.#ofJobs.get(name);
    own?.delete(key);
    this.#orders.get(name)?.remove(wait);
    if (own?.size !== 0) return;
    this.#ofJobs.delete(name);
    this.#orders.delete(name);
  }

  #get(key: string): WaitRow {
    return this.#waits.get(key) as WaitRow;
  }

  #queueOf(run: string): Set<string> {
    const priority = priorityOf(run);
    const queue = this.#queues.get(priority) ?? new Set();
    this.#queues.set(priority, queue);
    return queue;
  }
}

/** Returns the key of the runs that are ordered together: those of one job in one queue. */
function orderOf({ run }: WaitRow): string {
  return `${partsOfRun(run)[0]} ${priorityOf(run)}`;
}

const PRIORITIES: Readonly<Record<Cause, number>> = {
  [CAUSE.hand]: 6,
  [CAUSE.schedule]: 5,
  [CAUSE.parent]: 5,
  [CAUSE.event]: 5,
  [CAUSE.backfill]: 1,
};
export const DUE_PRIORITY = PRIORITIES[CAUSE.schedule];
const IN_A_ROW = 4;

export function priorityOf(run: string): number {
  return PRIORITIES[causeOfRun(run)];
}

/**
 * Weighted turns among priorities when a slot frees up. A run's priority (0 to 9) follows from its cause, which is part
 * of its id, and favours runs that someone is waiting for.
 *
 * The highest priority gets four slots in a row, then a lower one gets a slot. The lower ones share their turns in the
 * same way:
 *
 *   6 6 6 6 5   6 6 6 6 5   6 6 6 6 5   6 6 6 6 5   6 6 6 6 1
 */
export class PriorityTurns {
  /** By priority: how many times in a row it was preferred to lower ones. */
  readonly #preferred = new Map<number, number>();

  /** `waiting` lists the priorities that want a slot, highest first. */
  next(waiting: readonly number[]): number | undefined {
    const own = waiting.find((priority) => (this.#preferred.get(priority) ?? 0) < IN_A_ROW);
    return own ?? waiting.at(-1);
  }

  took(priority: number, waiting: readonly number[]): void {
    for (const higher of waiting) if (higher > priority) this.#preferred.delete(higher);
    const hasLower = waiting.some((other) => other < priority);
    if (hasLower) this.#preferred.set(priority, (this.#preferred.get(priority) ?? 0) + 1);
  }
}

// Orders one job's waiting runs by priority. Each priority step is worth a minute of waiting, so no run starves.
// Priorities never let a run overtake other jobs.

const STEP_MS = 60_000;

class PriorityOrder {
  /** Sorted by rank. */
  readonly #waits: WaitRow[];

  constructor(waits: readonly WaitRow[]) {
    this.#waits = waits.toSorted((left, right) => rankOf(left) - rankOf(right));
  }

  values(): Iterator<WaitRow> {
    return this.#waits.values();
  }

  /** Inserts after runs of equal rank. */
  add(wait: WaitRow): void {
    this.#waits.splice(this.#lowerBound(rankOf(wait) + 1), 0, wait);
  }

  remove(wait: WaitRow): void {
    for (let index = this.#lowerBound(rankOf(wait)); index < this.#waits.length; index += 1) {
      if (this.#waits[index]?.run !== wait.run) continue;
      this.#waits.splice(index, 1);
      return;
    }
  }

  /** Returns the index of the first run with this rank or a later one. */
  #lowerBound(rank: number): number {
    let low = 0;
    let high = this.#waits.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (rankOf(this.#waits[middle] as WaitRow) < rank) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function rankOf({ fromMs, priority = 0 }: WaitRow): number {
  return fromMs - priority * STEP_MS;
}
