import type { Row, ScanRange, Storage, StorageSnapshot, Write } from './storage.ts';

/**
 * A sorted, copy-on-write map. Rows are stored in chunks of at most 128, which copies share until one side writes. A
 * copy costs one array of chunk pointers, and a write copies at most one chunk.
 */
export class SortedRows<Value = Uint8Array> {
  #chunks: Chunk<Value>[] = [];
  #size = 0;
  /** Chunks with this token belong only to this map and may be changed in place. */
  #owner: object = {};

  get size(): number {
    return this.#size;
  }

  copy(): SortedRows<Value> {
    const copied = new SortedRows<Value>();
    copied.#chunks = this.#chunks.slice();
    copied.#size = this.#size;
    // The chunks are now shared, so neither map owns them.
    this.#owner = {};
    return copied;
  }

  get(key: string): Value | undefined {
    const chunk = this.#chunks[this.#chunkFor(key)];
    if (chunk === undefined) return undefined;
    const index = lowerBound(chunk.keys, key);
    return chunk.keys[index] === key ? chunk.values[index] : undefined;
  }

  put(key: string, value: Value): void {
    const position = this.#chunkFor(key);
    const chunk = this.#ownChunk(position);
    const index = lowerBound(chunk.keys, key);
    if (chunk.keys[index] === key) {
      chunk.values[index] = value;
      return;
    }
    chunk.keys.splice(index, 0, key);
    chunk.values.splice(index, 0, value);
    this.#size += 1;
    if (chunk.keys.length > CHUNK_ROWS_MAX) this.#split(position, chunk);
  }

  delete(key: string): void {
    const position = this.#chunkFor(key);
    const shared = this.#chunks[position];
    if (shared === undefined) return;
    const index = lowerBound(shared.keys, key);
    if (shared.keys[index] !== key) return;
    const chunk = this.#ownChunk(position);
    chunk.keys.splice(index, 1);
    chunk.values.splice(index, 1);
    this.#size -= 1;
    if (chunk.keys.length === 0) this.#chunks.splice(position, 1);
  }

  scan(range: ScanRange): SortedRow<Value>[] {
    if (range.from >= range.to) return [];
    return range.reverse === true ? this.#scanBackwards(range) : this.#scanForwards(range);
  }

  #scanForwards({ from, to, limit }: ScanRange): SortedRow<Value>[] {
    const rows: SortedRow<Value>[] = [];
    let position = this.#chunkFor(from);
    let chunk = this.#chunks[position];
    let index = chunk === undefined ? 0 : lowerBound(chunk.keys, from);
    while (chunk !== undefined && rows.length < limit) {
      const key = chunk.keys[index];
      if (key === undefined) {
        position += 1;
        chunk = this.#chunks[position];
        index = 0;
        continue;
      }
      if (key >= to) break;
      rows.push({ key, value: chunk.values[index] as Value });
      index += 1;
    }
    return rows;
  }

  #scanBackwards({ from, to, limit }: ScanRange): SortedRow<Value>[] {
    const rows: SortedRow<Value>[] = [];
    let position = this.#chunkFor(to);
    let chunk = this.#chunks[position];
    let index = chunk === undefined ? -1 : lowerBound(chunk.keys, to) - 1;
    while (chunk !== undefined && rows.length < limit) {
      const key = chunk.keys[index];
      if (key === undefined) {
        position -= 1;
        chunk = this.#chunks[position];
        index = chunk === undefined ? -1 : chunk.keys.length - 1;
        continue;
      }
      if (key < from) break;
      rows.push({ key, value: chunk.values[index] as Value });
      index -= 1;
    }
    return rows;
  }

  /** Returns the position of the last chunk whose first key is at most `key`, or 0. */
  #chunkFor(key: string): number {
    let low = 0;
    let high = this.#chunks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      const first = this.#chunks[middle]?.keys[0];
      if (first !== undefined && first <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #ownChunk(position: number): Chunk<Value> {
    const chunk = this.#chunks[position];
    if (chunk !== undefined && chunk.owner === this.#owner) return chunk;
    const owned: Chunk<Value> =
      chunk === undefined
        ? { owner: this.#owner, keys: [], values: [] }
        : { owner: this.#owner, keys: chunk.keys.slice(), values: chunk.values.slice() };
    this.#chunks[position] = owned;
    return owned;
  }

  #split(position: number, chunk: Chunk<Value>): void {
    // Keys are mostly appended (log indexes, times), so leave the last chunk full and start a new one.
    const isAppend = position === this.#chunks.length - 1;
    const half = isAppend ? CHUNK_ROWS_MAX : CHUNK_ROWS_MAX >> 1;
    this.#chunks.splice(position + 1, 0, {
      owner: this.#owner,
      keys: chunk.keys.splice(half),
      values: chunk.values.splice(half),
    });
  }
}

const CHUNK_ROWS_MAX = 128;

export interface SortedRow<Value> {
  readonly key: string;
  readonly value: Value;
}

interface Chunk<Value> {
  readonly owner: object;
  readonly keys: string[];
  readonly values: Value[];
}

function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((keys[middle] as string) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** In-memory storage, for rows that need not outlive the process. */
export class VolatileStorage implements Storage {
  readonly #rows = new SortedRows();
  readonly #later: (run: () => void) => void;

  /** `later` schedules the callbacks. */
  constructor(later: (run: () => void) => void = queueMicrotask) {
    this.#later = later;
  }

  get(key: string): Uint8Array | undefined {
    return this.#rows.get(key);
  }

  scan(range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void {
    const found = this.#rows.scan(range);
    this.#later(() => done(null, found));
  }

  write(batch: readonly Write[], done: (error: Error | null) => void): void {
    for (const write of batch) {
      if (write.type === 'put') this.#rows.put(write.key, write.value);
      else this.#rows.delete(write.key);
    }
    this.#later(() => done(null));
  }

  snapshot(): StorageSnapshot {
    const rows = this.#rows.copy();
    return { scan: (range, done) => this.#later(() => done(null, rows.scan(range))), close() {} };
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}
