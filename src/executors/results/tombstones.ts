export interface Tombstone {
  /** Why the execution must not start: it was cancelled before it arrived, or it has already finished. */
  readonly why: 'cancelled' | 'over';
  /** Monotonic. */
  readonly sinceMs: number;
}

export const TOMBSTONE_LIMITS = { keepMs: 600_000, countMax: 200_000 } as const;

/**
 * Remembers executions for a while, so that a late or duplicate `execute` starts nothing. When full, it drops the older
 * half, whose messages are the least likely to still arrive.
 */
export class Tombstones {
  readonly #limits: { readonly keepMs: number; readonly countMax: number };
  /** Oldest first. */
  readonly #entries = new Map<string, Tombstone>();

  constructor(limits: { readonly keepMs: number; readonly countMax: number }) {
    this.#limits = limits;
  }

  get(execution: string): Tombstone | undefined {
    return this.#entries.get(execution);
  }

  add(execution: string, why: Tombstone['why'], nowMs: number): void {
    const { countMax } = this.#limits;
    if (this.#entries.size >= countMax) this.#drop(() => this.#entries.size > countMax / 2);
    this.#entries.delete(execution);
    this.#entries.set(execution, { why, sinceMs: nowMs });
  }

  /** Call periodically. */
  expire(nowMs: number): void {
    this.#drop(({ sinceMs }) => nowMs - sinceMs > this.#limits.keepMs);
  }

  #drop(isDue: (tombstone: Tombstone) => boolean): void {
    for (const [execution, tombstone] of this.#entries) {
      if (!isDue(tombstone)) return;
      this.#entries.delete(execution);
    }
  }
}
