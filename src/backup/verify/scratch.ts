import type { Pair, Totals } from '../../scheduler/invariants/totals.ts';
import { escaped } from '../../scheduler/state/model/key-parts.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import type { StateRow } from '../../scheduler/state/model/state-row.ts';
import { putRows, scanPages } from '../../store/async-storage.ts';
import { endOfPrefix, type Row, type Storage } from '../../store/storage.ts';

const ROWS_PER_PAGE = 100;
/** The cache is emptied at this size. A row counts for at most a quarter, so that a huge one is not reread for each use. */
const CACHED_BYTES_MAX = 4 * 1024 * 1024;
const BYTES_PER_CACHED_KEY = 200;

/** Extends `totals` with a storage for those that do not fit in memory. */
export class StoredTotals {
  readonly #totals: Totals;
  readonly #storage: Storage;

  constructor(totals: Totals, storage: Storage) {
    this.#totals = totals;
    this.#storage = storage;
  }

  /** Adds the totals in memory to the stored ones, and clears them. */
  spill(): Promise<void> {
    const rows = [...this.#totals].map(([name, [first, second]]) => {
      const key = escaped(name);
      const stored = pairOf(this.#storage.get(key));
      return { key, value: Buffer.from(`${stored[0] + first} ${stored[1] + second}`) };
    });
    this.#totals.clear();
    return putRows(this.#storage, rows);
  }

  /** Names with a common prefix are adjacent. */
  async *all(): AsyncIterable<readonly [name: string, pair: Pair]> {
    await this.spill();
    for await (const page of pagesOf(this.#storage))
      for (const { key, value } of page) yield [decodeURIComponent(key), pairOf(value)];
  }
}

export function cachedRows(storage: Storage): (key: string) => StateRow | undefined {
  let cache = new Map<string, StateRow | undefined>();
  let bytes = 0;
  return (key) => {
    if (cache.has(key)) return cache.get(key);
    if (bytes > CACHED_BYTES_MAX) [cache, bytes] = [new Map(), 0];
    const value = storage.get(key);
    const row = value && decodeRow(value);
    cache.set(key, row);
    bytes += BYTES_PER_CACHED_KEY + Math.min(value?.length ?? 0, CACHED_BYTES_MAX / 4);
    return row;
  };
}

export function pagesOf(storage: Storage, prefix = ''): AsyncIterable<readonly Row[]> {
  return scanPages(storage, { from: prefix, to: endOfPrefix(prefix), limit: ROWS_PER_PAGE });
}

function pairOf(value: Uint8Array | undefined): Pair {
  return value === undefined ? [0, 0] : (Buffer.from(value).toString().split(' ').map(Number) as Pair);
}
