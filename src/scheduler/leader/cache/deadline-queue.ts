/** A priority queue of keys by deadline, used for due jobs, timers and waiting runs. */
import { Heap } from '../../../base/heap.ts';

interface Deadline {
  readonly key: string;
  readonly atMs: number;
}

/** Changed and removed keys leave stale heap entries. The heap is rebuilt beyond twice the live keys plus this. */
const STALE_MAX = 1_000;

export class DeadlineQueue {
  #heap = soonestFirst();
  /** The current time of each key; heap entries that differ are stale. */
  readonly #times = new Map<string, number>();
  /** Keys with a later time are not stored. */
  horizonMs = Number.POSITIVE_INFINITY;

  /** Sets a key's time; null removes the key. */
  set(key: string, atMs: number | null): void {
    if (atMs === null || atMs > this.horizonMs) this.#times.delete(key);
    else if (this.#times.get(key) !== atMs) {
      this.#times.set(key, atMs);
      this.#heap.push({ key, atMs });
    }
    if (this.#heap.size > 2 * this.#times.size + STALE_MAX) this.#rebuild();
  }

  expireAll(): void {
    for (const key of this.#times.keys()) this.#times.set(key, 0);
    this.#rebuild();
  }

  #rebuild(): void {
    this.#heap = soonestFirst();
    for (const [key, atMs] of this.#times) this.#heap.push({ key, atMs });
  }

  get size(): number {
    return this.#times.size;
  }

  has(key: string): boolean {
    return this.#times.has(key);
  }

  /** The earliest time; infinite if there is none. */
  get nextMs(): number {
    for (;;) {
      const first = this.#heap.peek();
      if (first === undefined) return Number.POSITIVE_INFINITY;
      if (this.#times.get(first.key) === first.atMs) return first.atMs;
      this.#heap.pop();
    }
  }

  /** Whether at least `count` keys are due. */
  hasDue(nowMs: number, count: number): boolean {
    if (this.size < count || this.nextMs > nowMs) return false;
    const due: Deadline[] = [];
    while (due.length < count && this.nextMs <= nowMs) due.push(this.#heap.pop() as Deadline);
    for (const deadline of due) this.#heap.push(deadline);
    return due.length === count;
  }

  take(nowMs: number, max = Number.POSITIVE_INFINITY): string[] {
    const due: string[] = [];
    while (due.length < max && this.nextMs <= nowMs) {
      const { key } = this.#heap.pop() as Deadline;
      this.#times.delete(key);
      due.push(key);
    }
    return due;
  }

  clear(): void {
    this.#heap.clear();
    this.#times.clear();
  }
}

function soonestFirst(): Heap<Deadline> {
  return new Heap((left, right) => left.atMs < right.atMs);
}
