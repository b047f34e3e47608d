/** Lets a client's idle workers connect a few at a time, so that they do not flood a server. */
export class ConnectLimit {
  readonly #activeMax: number;
  readonly #active = new Set<() => void>();
  /** At most one per worker, oldest first. */
  readonly #waiting = new Set<() => void>();

  constructor(activeMax: number) {
    this.#activeMax = activeMax;
  }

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
      if (this.#active.size >= this.#activeMax) return;
      this.#waiting.delete(start);
      this.#active.add(start);
      start();
    }
  }
}
