/**
 * Orders one job's waiting runs by priority. Each priority step is worth a minute of waiting, so no run starves.
 * Priorities never let a run overtake other jobs.
 */
import type { WaitRow } from '../../state/model/rows.ts';

const STEP_MS = 60_000;

export class PriorityOrder {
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
