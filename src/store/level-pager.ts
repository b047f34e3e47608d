/** Reads pages of a LevelDB as it was at one moment, through iterators that were all opened then. */
import { type Level, type LevelIterator, openIterators } from './level-iterators.ts';
import type { ScanRange } from './storage.ts';

export type Entry = readonly [key: string, value: Uint8Array];

interface Cursor {
  readonly iterator: LevelIterator;
  /** The start of the range that it can read without seeking. */
  from: string | null;
}

/** Scans fetch rows in chunks of this size. Each chunk costs a thread switch, and the default is only 16 KiB. */
export const SCAN_BYTES = 256 * 1024;
const CHUNK_ROWS_MAX = 1_000;

export class Pager {
  readonly #forward: Cursor;
  readonly #backward: Cursor;
  readonly #cursors: readonly Cursor[];
  /** An iterator reads one page at a time. */
  #reading: Promise<unknown> = Promise.resolve();

  /** A page that starts neither at one of `starts` nor after a full page needs a seek, which is synchronous. */
  constructor(level: Level, starts: readonly string[]) {
    const cursors = openIterators(level, (open) => {
      const cursor = (from: string | null, reverse = false): Cursor => ({
        iterator: open({ ...(from && { gte: from }), reverse, fillCache: false, highWaterMarkBytes: SCAN_BYTES }),
        from,
      });
      return [cursor(null), cursor(null, true), ...starts.map((from) => cursor(from))] as const;
    });
    [this.#forward, this.#backward] = cursors;
    this.#cursors = cursors.toReversed();
  }

  page(range: ScanRange): Promise<readonly Entry[]> {
    const page = this.#reading.then(() => this.#read(range));
    this.#reading = page.catch(() => {});
    return page;
  }

  /** Requested pages are completed first. */
  async close(): Promise<void> {
    await this.#reading;
    await Promise.all(this.#cursors.map(({ iterator }) => iterator.close()));
  }

  async #read(range: ScanRange): Promise<readonly Entry[]> {
    const { from, to, limit, reverse = false, enoughBytes = Number.POSITIVE_INFINITY } = range;
    const cursor = reverse ? this.#backward : (this.#cursors.find((one) => one.from === from) ?? this.#forward);
    if (cursor.from !== from) cursor.iterator.seek(reverse ? to : from);
    cursor.from = null;
    const entries: Entry[] = [];
    let bytes = 0;
    const isFull = (): boolean => entries.length >= limit || (entries.length > 0 && bytes >= enoughBytes);
    while (!isFull()) {
      const chunk = await cursor.iterator.nextv(Math.min(limit - entries.length, CHUNK_ROWS_MAX));
      entries.push(...chunk.filter(([key]) => key >= from && key < to));
      for (const [, value] of chunk) bytes += value.length;
      const last = chunk.at(-1)?.[0];
      if (last === undefined) break;
      if (reverse ? last < from : last >= to) {
        // An iterator skips unreadable blocks, and reports them only when it reaches the end of the database.
        cursor.iterator.seek(reverse ? '\0' : '\uffff');
        await cursor.iterator.nextv(1);
        break;
      }
      if (!reverse && isFull()) cursor.from = `${last}\0`;
    }
    return entries;
  }
}
