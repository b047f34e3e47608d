/**
 * Limits a folder store's concurrent calls. If its file system hangs, each call blocks one of the process's four I/O
 * threads, which the Raft log needs too. Each backup task makes one call at a time, which bounds the queue.
 */
import type { TreeStore } from './backup-store.ts';

const CALLS_MAX = 2;

export function limitedStore(store: TreeStore, permits = new Permits()): TreeStore {
  /** Lets other calls proceed between the chunks of a long upload. */
  async function* yielding(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of bytes) {
      permits.release();
      await permits.acquire();
      yield chunk;
    }
  }
  return {
    place: store.place,
    at: (folder) => limitedStore(store.at(folder), permits),
    list: (prefix) => permits.run(() => store.list(prefix)),
    folders: () => permits.run(() => store.folders()),
    remove: (name) => permits.run(() => store.remove(name)),
    removeFolder: () => permits.run(() => store.removeFolder()),
    put: (name, bytes, signal, options) => permits.run(() => store.put(name, yielding(bytes), signal, options)),
    async *read(name, chunkBytes) {
      await permits.acquire();
      try {
        for await (const chunk of store.read(name, chunkBytes)) {
          permits.release();
          try {
            yield chunk;
          } finally {
            await permits.acquire();
          }
        }
      } finally {
        permits.release();
      }
    },
  };
}

class Permits {
  readonly #waiting: (() => void)[] = [];
  #free = CALLS_MAX;

  async run<Result>(call: () => Promise<Result>): Promise<Result> {
    await this.acquire();
    return call().finally(() => this.release());
  }

  async acquire(): Promise<void> {
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free += 1;
    else next();
  }
}
