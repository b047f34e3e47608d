/** The pauses of a `FakeCluster`'s queues and types. A fake has no timers, so each lasts until it is resumed. */

interface QueuedRun {
  readonly queue: string;
  readonly type?: string | undefined;
}

export class FakePauses {
  readonly #paused = new Set<string>();

  /** Without a type, it applies to the whole queue. */
  set(scope: QueuedRun, isPaused: boolean): void {
    if (isPaused) this.#paused.add(keyOf(scope));
    else this.#paused.delete(keyOf(scope));
  }

  holds({ queue, type }: QueuedRun): boolean {
    return this.#paused.has(keyOf({ queue })) || this.#paused.has(keyOf({ queue, type }));
  }

  clear(): void {
    this.#paused.clear();
  }
}

function keyOf({ queue, type = '' }: QueuedRun): string {
  return `${queue} ${type}`;
}
