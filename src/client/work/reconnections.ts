const CONCURRENT_MAX = 2;

/** Lets a client's idle workers reconnect a few at a time, so that they do not flood a server after a failover. */
export class Reconnections {
  readonly #active = new Set<() => void>();
  /** At most one per worker, oldest first. */
  readonly #waiting = new Set<() => void>();

  /** Calls `start` when it is the caller's turn. The result ends the turn or the wait, and may be called repeatedly. */
  enter(start: () => void): () => void {
    this.#waiting.add(start);
    this.#admit();
    return () => {
      this.#waiting.delete(start);
      if (this.#active.delete(start)) this.#admit();
    };
  }

  #admit(): void {
    for (const start of this.#waiting) {
      if (this.#active.size >= CONCURRENT_MAX) return;
      this.#waiting.delete(start);
      this.#active.add(start);
      start();
    }
  }
}
