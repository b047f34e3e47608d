/** Decides which of a worker's queues gets its next free slot. */

/** `ordered`: strict priority, in the order of the worker's queues. Otherwise their weights; the default is 1. */
export type Sharing = 'ordered' | readonly (readonly [queue: string, weight: number])[];

export const WORKER_QUEUES_MAX = 100;
export const WORKER_SLOTS_MAX = 1_000;
export const WEIGHT_MAX = 1_000;

export function isWeight(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= WEIGHT_MAX;
}

/** Weights use start-time fair queueing, so a queue earns no credit while it has nothing to run. */
export class QueueShares {
  /** Null for strict priority, in which virtual time never advances. */
  readonly #weights: ReadonlyMap<string, number> | null;
  readonly #nextTurns = new Map<string, number>();
  #virtualTime = 0;

  constructor(sharing: Sharing) {
    this.#weights = sharing === 'ordered' ? null : new Map(sharing);
  }

  /** Returns those of the worker's `queues` that go before `queue`, best first. */
  before(queue: string, queues: readonly string[]): readonly string[] {
    const ranked = queues.toSorted((left, right) => this.#turnOf(left) - this.#turnOf(right));
    return ranked.slice(0, Math.max(0, ranked.indexOf(queue)));
  }

  started(queue: string): void {
    if (this.#weights === null) return;
    this.#virtualTime = this.#turnOf(queue);
    this.#nextTurns.set(queue, this.#virtualTime + 1 / (this.#weights.get(queue) ?? 1));
  }

  #turnOf(queue: string): number {
    return Math.max(this.#virtualTime, this.#nextTurns.get(queue) ?? 0);
  }
}
