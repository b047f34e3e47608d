/**
 * Reads consecutive pages of one LevelDB snapshot through one iterator. A closed iterator keeps its last page in native
 * memory until V8 collects it, so an iterator per page would accumulate gigabytes while a large state is copied.
 */
import type { ScanRange } from './storage.ts';

export type Entry = readonly [key: string, value: Uint8Array];

interface LevelIterator {
  nextv(size: number): Promise<readonly Entry[]>;
  close(): Promise<void>;
}

type Open = (options: { readonly gte: string; readonly lt: string; readonly reverse: boolean }) => LevelIterator;

export class Pager {
  readonly #open: Open;
  /** The iterator of the last full page, and the range that it has yet to read. */
  #idle: { readonly iterator: LevelIterator; readonly from: string; readonly to: string } | null = null;
  #isClosed = false;

  constructor(open: Open) {
    this.#open = open;
  }

  async page({ from, to, limit, reverse = false }: ScanRange): Promise<readonly Entry[]> {
    const idle = !reverse && this.#idle?.from === from && this.#idle.to === to ? this.#idle : null;
    if (idle !== null) this.#idle = null;
    const iterator = idle?.iterator ?? this.#open({ gte: from, lt: to, reverse });
    const entries: Entry[] = [];
    try {
      for (let isAtEnd = false; !isAtEnd && entries.length < limit; ) {
        const chunk = await iterator.nextv(Math.min(limit - entries.length, CHUNK_ROWS_MAX));
        entries.push(...chunk);
        isAtEnd = chunk.length === 0;
      }
    } catch (error) {
      await iterator.close();
      throw error;
    }
    const last = entries.at(-1);
    if (last === undefined || entries.length < limit || reverse || this.#isClosed) await iterator.close();
    else {
      this.#closeIdle();
      this.#idle = { iterator, from: `${last[0]}\0`, to };
    }
    return entries;
  }

  /** Pages that are being read are completed. */
  close(): void {
    this.#isClosed = true;
    this.#closeIdle();
  }

  #closeIdle(): void {
    // An idle iterator only drops a reference, so this cannot fail.
    void this.#idle?.iterator.close();
    this.#idle = null;
  }
}

const CHUNK_ROWS_MAX = 1_000;
