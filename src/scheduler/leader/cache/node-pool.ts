/** The nodes with an open session that have one executor, or the workers of one queue. */
import { declaredTypes, type TypeFilter } from '../../../jobs/placement/worker-types.ts';
import type { NodeSlots } from './node-slots.ts';

export class NodePool {
  readonly nodes = new Set<NodeSlots>();
  /** How many of them are in other pools too. */
  shared = 0;
  /** How many of them have declared run types. */
  typed = 0;
  /** The live workers by their number of free slots, least recently changed first. */
  readonly #byFreeSlots: (Set<NodeSlots> | undefined)[] = [];
  /** No worker has more free slots. */
  #mostFree = 0;

  /** `from` and `to` are the worker's free slots, or null while it is not live. */
  move(worker: NodeSlots, from: number | null, to: number | null): void {
    if (from !== null) this.#byFreeSlots[from]?.delete(worker);
    if (to === null) return;
    this.#byFreeSlots[to] = (this.#byFreeSlots[to] ?? new Set()).add(worker);
    this.#mostFree = Math.max(this.#mostFree, to);
  }

  *withFreeSlots(): Iterable<NodeSlots> {
    for (let free = this.#mostFree; free > 0; free -= 1) yield* this.#byFreeSlots[free] ?? [];
  }

  /** Returns the matching live worker with the most free slots, which may be none. */
  emptiest(isMatch: (worker: NodeSlots) => boolean): NodeSlots | undefined {
    while (this.#mostFree > 0 && !this.#byFreeSlots[this.#mostFree]?.size) this.#mostFree -= 1;
    for (let free = this.#mostFree; free >= 0; free -= 1)
      for (const worker of this.#byFreeSlots[free] ?? []) if (isMatch(worker)) return worker;
    return undefined;
  }
}

/** Returns the run types that the matching workers take for the job. */
export function typesAmong(
  workers: Iterable<NodeSlots>,
  job: string,
  isMatch: (worker: NodeSlots) => boolean,
): TypeFilter {
  const sets = new Set<ReadonlySet<string>>();
  for (const worker of workers) {
    const types = declaredTypes(worker.row, job);
    if ((types && sets.has(types)) || !isMatch(worker)) continue;
    if (types === undefined) return undefined;
    sets.add(types);
  }
  return [...sets];
}
