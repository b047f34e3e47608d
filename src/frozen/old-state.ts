/** Gives the host's converter the rows of the state. */
import { CodedError } from '../base/errors.ts';
import type { OldState } from '../format-1/contract.ts';
import { HASH_KEY, hashRow, readMeta, readRowHash } from '../scheduler/state/core/state.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { Row, Storage, StorageSnapshot } from '../store/storage.ts';

/** A row can have half a megabyte. */
const ROWS_PER_PAGE = 200;

/** Beyond this, the converter starts again. */
const CHANGED_KEYS_MAX = 1_000_000;

/** Collects the keys of flushed rows, from the first `take` on. */
export class ChangedKeys {
  #keys: Set<string> | null = null;

  add(changed: readonly string[]): void {
    if (this.#keys === null) return;
    for (const key of changed) this.#keys.add(key);
    if (this.#keys.size > CHANGED_KEYS_MAX) this.forget();
  }

  forget(): void {
    this.#keys = null;
  }

  take(): readonly string[] | null {
    const taken = this.#keys && [...this.#keys];
    this.#keys = new Set([keys.meta]);
    return taken;
  }
}

export function oldState(storage: Storage, changed = new ChangedKeys(), isStopping = (): boolean => false): OldState {
  const index = readMeta(storage).appliedIndex;
  return {
    index,
    takeChangedKeys: () => changed.take(),
    get: (key) => storage.get(key),
    scan: (range) =>
      new Promise((resolve, reject) => storage.scan(range, (error, rows) => (error ? reject(error) : resolve(rows)))),
    async *pages() {
      const snapshot = storage.snapshot();
      let [sum, rowHash] = [0, 0];
      try {
        for (let next: Promise<readonly Row[]> | null = readPage(snapshot, ''); next !== null; ) {
          const page: readonly Row[] = await next;
          if (isStopping()) throw new CodedError('stopped', 'the server is shutting down');
          next = page.length < ROWS_PER_PAGE ? null : readPage(snapshot, `${page.at(-1)?.key}\0`);
          // It is awaited only if the caller continues.
          next?.catch(() => {});
          const stored = page.find(({ key }) => key === HASH_KEY);
          if (stored !== undefined) rowHash = readRowHash({ get: () => stored.value });
          const rows = page.filter(({ key }) => key !== HASH_KEY);
          for (const { key, value } of rows) if (key !== keys.meta) sum = (sum + hashRow(key, value)) >>> 0;
          yield rows;
        }
      } finally {
        snapshot.close();
      }
      if (sum !== rowHash)
        throw new CodedError(
          'storage-failed',
          `the stored rows do not add up to the hash of entry ${index}: check the disk`,
        );
    },
  };
}

function readPage(snapshot: StorageSnapshot, from: string): Promise<readonly Row[]> {
  return new Promise((resolve, reject) => {
    snapshot.scan({ from, to: '\x7f', limit: ROWS_PER_PAGE }, (error, rows) =>
      error === null ? resolve(rows) : reject(error),
    );
  });
}
