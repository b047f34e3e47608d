/**
 * The state's rows on disk, with an in-memory overlay of rows not yet written.
 *
 *   State ──► cells (dirty, being written, or clean and cached)
 *               │ one synced batch at a time, with the meta row and row hash
 *               ▼
 *            Storage ──► reads of uncached rows
 *
 * Responses never wait for a flush, because the Raft log is already durable.
 */

import type { Row, ScanRange, Storage, Write } from '../../../store/storage.ts';
import { decodeRow, encodeRow } from '../model/row-bytes.ts';
import { keys } from '../model/row-keys.ts';
import type { MetaRow } from '../model/rows.ts';
import type { StateRow } from '../model/state-row.ts';
import { type Cell, encodeCell, newCell, rowOf, unreadable } from './cell.ts';
import { RowCache } from './row-cache.ts';

/** A flush in progress: the cells that were dirty when it started. */
interface Flush {
  readonly storage: Storage;
  readonly cells: readonly Cell[];
  /** Index of the first cell not yet encoded. */
  next: number;
  readonly batch: Write[];
  readonly meta: MetaRow;
  readonly done: (error: Error | null) => void;
}

/** Key of the stored row hash, which is itself not hashed. */
export const HASH_KEY = 'hash';

export abstract class Overlay {
  #storage: Storage;
  readonly #cells = new Map<string, Cell>();
  readonly #cache = new RowCache(this.#cells);
  /** Changed cells, in the order of their first change. */
  #dirty: Cell[] = [];
  /** Cells of flushes in progress, and of flushes that finished during a scan. */
  #flushed: (readonly Cell[])[] = [];
  #flushing = 0;
  #failure: Error | null = null;
  /** Runs once all flushes have finished. */
  #last: (() => void) | null = null;
  /** The flush that is still being encoded. */
  #encoding: Flush | null = null;
  /** Sum of all rows' hashes modulo 2^32, and so independent of write order. */
  #rowHash: number;
  #scans = 0;
  /** The length of the payload and result parts that were stored since the last flush started. */
  unflushedPartBytes = 0;
  abstract meta: MetaRow;

  constructor(storage: Storage) {
    this.#storage = storage;
    this.#rowHash = readRowHash(storage);
  }

  /** Makes all rows immutable. */
  abstract endEntry(): void;

  /** The durable rows, for snapshots. */
  get storage(): Storage {
    return this.#storage;
  }

  /** Switches to an installed snapshot and discards unflushed changes. */
  replaceStorage(storage: Storage): void {
    // Complete the pending flush, whose caller is waiting.
    this.encode();
    this.#storage = storage;
    this.endEntry();
    this.#cells.clear();
    this.#cache.clear();
    this.#dirty = [];
    this.unflushedPartBytes = 0;
    this.#flushed = [];
    this.#rowHash = readRowHash(storage);
  }

  /** Number of rows changed since the last flush started. */
  get unflushed(): number {
    return this.#dirty.length;
  }

  unflushedKeys(): string[] {
    return this.#dirty.map((cell) => cell.key);
  }

  /** Returns the row hash, which is equal on all servers at the same index. Encodes changed rows first. */
  rowHash(): number {
    this.endEntry();
    this.encode();
    for (const cell of this.#dirty) this.#count(cell);
    return this.#rowHash;
  }

  /** Writes all changes, the meta row and the row hash as one batch. Do not call it again before `done`. */
  flush(done: (error: Error | null) => void): void {
    this.beginFlush(done);
    this.encode();
  }

  /** The final flush at shutdown. Its meta row covers earlier flushes, so it waits for them and fails if one did. */
  flushLast(done: (error: Error | null) => void): void {
    this.encode();
    if (this.#flushing > 0) this.#last = () => this.flushLast(done);
    else if (this.#failure === null) this.flush(done);
    else done(this.#failure);
  }

  /** Starts an incremental flush of all changes so far. It is written once `encode` has processed every row. */
  beginFlush(done: (error: Error | null) => void): void {
    this.encode();
    this.endEntry();
    const cells = this.#dirty;
    for (const cell of cells) cell.isAwaited = true;
    this.#dirty = [];
    this.unflushedPartBytes = 0;
    this.#flushed.push(cells);
    this.#flushing += 1;
    this.#encoding = { storage: this.#storage, cells, next: 0, batch: [], meta: this.meta, done };
  }

  /** Encodes up to `rows` rows of the current flush. Returns true if more remain. */
  encode(rows = Number.POSITIVE_INFINITY): boolean {
    const flush = this.#encoding;
    if (flush === null) return false;
    const end = Math.min(flush.cells.length, flush.next + rows);
    for (; flush.next < end; flush.next += 1) {
      const cell = flush.cells[flush.next] as Cell;
      if (cell.isAwaited) this.#addToBatch(cell, flush);
    }
    if (end < flush.cells.length) return true;
    this.#encoding = null;
    this.#write(flush);
    return false;
  }

  #addToBatch(cell: Cell, { batch }: Flush): void {
    this.#count(cell);
    const { key, bytes: value } = cell;
    if (value !== undefined) batch.push({ type: 'put', key, value });
    else if (cell.isStored) batch.push({ type: 'delete', key });
    cell.isStored = value !== undefined;
    if (cell.row !== undefined) cell.bytes = undefined;
    cell.isAwaited = false;
    cell.isDirty = false;
    cell.writing += 1;
  }

  #write({ storage, cells, batch, meta, done }: Flush): void {
    batch.push({ type: 'put', key: keys.meta, value: encodeRow(meta) });
    batch.push({ type: 'put', key: HASH_KEY, value: Buffer.from(String(this.#rowHash)) });
    storage.write(batch, (error) => {
      this.#flushing -= 1;
      this.#failure ??= error;
      if (error === null && storage === this.#storage) {
        for (const cell of cells) cell.writing -= 1;
        this.#evictClean();
      }
      done(error);
      const last = this.#last;
      this.#last = null;
      last?.();
    });
  }

  /**
   * Reads a page of a range, merging disk and overlay as of the call of `done`. `nextFrom` is the start of the next
   * page. Meant for small ranges and leader changes.
   */
  scan(
    range: ScanRange,
    done: (error: Error | null, rows: readonly { key: string; row: StateRow }[], nextFrom: string | null) => void,
  ): void {
    this.#scans += 1;
    this.#storage.scan(range, (error, rows) => {
      this.#scans -= 1;
      if (error !== null) return done(error, [], null);
      const last = rows.at(-1);
      done(null, this.#merge(range, rows), last === undefined || rows.length < range.limit ? null : `${last.key}\0`);
    });
  }

  #merge(range: ScanRange, rows: readonly Row[]): { key: string; row: StateRow }[] {
    const merged = new Map<string, StateRow>();
    // After a full page the disk has unread rows, so overlay rows must not be merged beyond its last key.
    const last = rows.at(-1);
    const to = rows.length >= range.limit && last !== undefined ? `${last.key}\0` : range.to;
    for (const { key, value } of rows) {
      const cell = this.#cells.get(key);
      const row = cell === undefined ? decodeRow(value) : rowOf(cell);
      if (row !== null) merged.set(key, row);
    }
    // All other cells match the disk.
    for (const cells of [...this.#flushed, this.#dirty])
      for (const cell of cells) {
        const row = cell.key >= range.from && cell.key < to ? rowOf(cell) : null;
        if (row !== null) merged.set(cell.key, row);
      }
    return [...merged].sort(([left], [right]) => (left < right ? -1 : 1)).map(([key, row]) => ({ key, row }));
  }

  /** Reads the row from disk unless it is in memory. */
  protected cell(key: string): Cell {
    const known = this.#cells.get(key);
    if (known !== undefined) {
      known.isUsed = true;
      return known;
    }
    const cell = this.addCell(key, this.read(key));
    this.#cache.keep(cell);
    return cell;
  }

  protected cachedCell(key: string): Cell | undefined {
    return this.#cells.get(key);
  }

  protected read(key: string): Uint8Array | undefined {
    try {
      return this.#storage.get(key);
    } catch (error) {
      throw unreadable(key, error);
    }
  }

  /** `stored` is what the disk has under the key. */
  protected addCell(key: string, stored: Uint8Array | undefined): Cell {
    const cell = newCell(key, stored);
    this.#cells.set(key, cell);
    return cell;
  }

  /** Call it before each change to a cell. */
  protected markDirty(cell: Cell): void {
    // A flush must write the content from when it started.
    if (cell.isAwaited) this.#addToBatch(cell, this.#encoding as Flush);
    if (cell.isDirty) return;
    cell.isDirty = true;
    this.#dirty.push(cell);
  }

  /** Brings a dirty row's share of the row hash up to date. */
  #count(cell: Cell): void {
    const hash = encodeCell(cell);
    this.#rowHash = (this.#rowHash + hash - cell.countedHash) >>> 0;
    cell.countedHash = hash;
  }

  /** Evicts clean cells, but never during a scan, which may have read older versions of them from disk. */
  #evictClean(): void {
    if (this.#scans > 0 || this.#flushing > 0) return;
    for (const cells of this.#flushed) for (const cell of cells) this.#cache.keepWritten(cell);
    this.#flushed = [];
    this.#cache.evict();
  }
}

export function readRowHash(storage: Pick<Storage, 'get'>): number {
  const bytes = storage.get(HASH_KEY);
  return bytes === undefined ? 0 : Number(Buffer.from(bytes).toString('utf8'));
}
