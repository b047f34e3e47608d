/**
 * The state machine's storage: key-value rows on disk, with an in-memory overlay of rows not yet written. One row,
 * `meta`, holds the cluster-wide values and the index of the last applied log entry.
 *
 *   apply ──get/put/delete──► cells (decoded rows: dirty, being written, or clean and cached)
 *                                │ one synced batch at a time, with the meta row and row hash
 *                                ▼
 *                             Storage ──► reads of uncached rows
 *
 * Responses never wait for a flush, because the Raft log is already durable. Rows are immutable, except that an entry changes
 * its own copies of counters and index pages in place. `model/` has the row, command and event types, and `apply.ts` dispatches each command to the other folders.
 */

import { CodedError, messageOf } from '../../../base/errors.ts';
import type { SharedPause } from '../../../jobs/pause.ts';
import type { SharedLimit } from '../../../jobs/placement/concurrency-limit.ts';
import type { Row, ScanRange, Storage, Write } from '../../../store/storage.ts';
import { checkLevel, FORMAT_2_LEVEL, KNOWN_LEVEL } from '../model/feature-level.ts';
import { decodeRow, encodeRow } from '../model/row-bytes.ts';
import { keys } from '../model/row-keys.ts';
import type { MetaRow, StateRow } from '../model/rows.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../model/settings.ts';
import { IndexWriter } from './index-writer.ts';
import { type Cell, RowCache } from './row-cache.ts';
import { hashRow } from './row-hash.ts';

export const EMPTY_META: MetaRow = {
  type: 'meta',
  appliedIndex: 0,
  appliedTerm: 0,
  loggedMs: 0,
  featureLevel: FORMAT_2_LEVEL,
  cluster: '',
  settings: DEFAULT_CLUSTER_SETTINGS,
  jobs: 0,
  namesIndex: 0,
  waits: 0,
  lateFinishes: 0,
  requests: 0,
  refusals: 0,
  requestOldest: null,
  requestNewest: null,
  orphans: 0,
};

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

export class State {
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
  /** Undoes the changes of the open transactions, oldest first; null outside a transaction. */
  #undo: (() => void)[] | null = null;
  /** The rows that the current entry has copied, and may therefore change in place. */
  readonly #copies = new Set<StateRow>();
  readonly #indexes = new Map<string, IndexWriter>();
  meta: MetaRow;
  /** The highest feature level at which this server can apply entries. */
  readonly knownLevel: number;

  /** Throws `newer-directory` if the cluster's feature level is above `knownLevel`. */
  constructor(storage: Storage, knownLevel = KNOWN_LEVEL) {
    this.#storage = storage;
    this.knownLevel = knownLevel;
    this.meta = readMeta(storage);
    checkLevel(this.meta, knownLevel);
    this.#rowHash = readRowHash(storage);
  }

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
    this.#flushed = [];
    this.meta = readMeta(storage);
    this.#rowHash = readRowHash(storage);
  }

  get pauses(): readonly SharedPause[] {
    return this.meta.pauses ?? [];
  }

  get limits(): readonly SharedLimit[] {
    return this.meta.limits ?? [];
  }

  get<RowType extends StateRow>(key: string): RowType | undefined {
    return (rowOf(this.#cell(key)) ?? undefined) as RowType | undefined;
  }

  has(key: string): boolean {
    return this.#cell(key).row !== null;
  }

  put(key: string, row: StateRow): void {
    this.#change(this.#cell(key), row);
  }

  /**
   * Inserts a new row, and throws if the key is taken. `isUnique` skips the disk read, for a key that cannot have been
   * used before.
   */
  create(key: string, row: StateRow, isUnique = false): void {
    const cell = this.#cells.get(key) ?? (isUnique ? this.#add(key, null) : this.#add(key, this.#read(key)));
    if (cell.row !== null) throw new Error(`row ${key} already exists`);
    this.#change(cell, row);
  }

  delete(key: string): void {
    this.#change(this.#cell(key), null);
  }

  /** Like `put`, and returns the previous row. */
  replace<RowType extends StateRow>(key: string, row: RowType | null): RowType | undefined {
    const cell = this.#cell(key);
    const before = (rowOf(cell) ?? undefined) as RowType | undefined;
    this.#change(cell, row);
    return before;
  }

  /** Changes counters in `row`, the current row of this key. An entry copies it once, and then changes that copy. */
  patch<RowType extends StateRow>(key: string, row: RowType, change: Partial<RowType>): RowType {
    if (this.#copies.has(row)) {
      const before: Partial<RowType> = {};
      for (const field in change) before[field] = row[field];
      this.onRollback(() => Object.assign(row, before));
      return Object.assign(row, change);
    }
    const copy = { ...row, ...change };
    this.#copies.add(copy);
    if (key === keys.meta) this.meta = copy as MetaRow;
    else this.put(key, copy);
    return copy;
  }

  /** Like `delete`, but skips the disk read because the caller supplies the exact row. */
  remove(key: string, row: StateRow): void {
    this.#change(this.#cells.get(key) ?? this.#add(key, encodeRow(row)), null);
  }

  /** Returns the hash of a row that has just been changed, for `removeUnread`. The next flush reuses the work. */
  seal(key: string): number {
    const cell = this.#cell(key);
    const bytes = encodeRow(rowOf(cell) as StateRow);
    cell.sealed = { bytes, hash: hashRow(key, bytes) };
    return cell.sealed.hash;
  }

  /** Like `delete`, but skips the disk read. The row must be unchanged since `seal` returned `hash`. */
  removeUnread(key: string, hash: number): void {
    if (this.#cells.has(key)) return this.delete(key);
    const cell = Object.assign(this.#add(key, null), { hash, isStored: true });
    this.onRollback(() => Object.assign(cell, { row: decodeStored(key, this.#read(key) as Uint8Array) }));
    this.#change(cell, null);
  }

  /** Returns a sorted index, for use until the entry ends or is rolled back. */
  index(key: string): IndexWriter {
    let index = this.#indexes.get(key);
    if (index === undefined) {
      index = new IndexWriter(this, key);
      this.#indexes.set(key, index);
    }
    return index;
  }

  /** Makes all rows immutable again. */
  endEntry(): void {
    if (this.#copies.size > 0) this.#copies.clear();
    if (this.#indexes.size > 0) this.#indexes.clear();
  }

  onRollback(undo: () => void): void {
    this.#undo?.push(undo);
  }

  /** Runs `change`. If it throws, its changes to rows and to `meta` are rolled back. Transactions can be nested. */
  transact(change: () => void): void {
    const { meta } = this;
    const outer = this.#undo;
    const undo = outer ?? [];
    const savepoint = undo.length;
    this.#undo = undo;
    try {
      change();
    } catch (error) {
      // The cells stay dirty, so the next flush writes their old content again.
      for (const step of undo.splice(savepoint).reverse()) step();
      this.endEntry();
      this.meta = meta;
      throw error;
    } finally {
      this.#undo = outer;
    }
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
    for (const cell of this.#dirty) this.#encodeAndHash(cell);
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
    const { key } = cell;
    const value = this.#encodeAndHash(cell);
    if (value !== null) batch.push({ type: 'put', key, value });
    else if (cell.isStored) batch.push({ type: 'delete', key });
    cell.isStored = value !== null;
    cell.bytes = undefined;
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
    for (const cell of [...this.#flushed, this.#dirty].flat()) {
      const row = cell.key >= range.from && cell.key < to ? rowOf(cell) : null;
      if (row !== null) merged.set(cell.key, row);
    }
    return [...merged].sort(([left], [right]) => (left < right ? -1 : 1)).map(([key, row]) => ({ key, row }));
  }

  #cell(key: string): Cell {
    const known = this.#cells.get(key);
    if (known !== undefined) {
      known.isUsed = true;
      return known;
    }
    const cell = this.#add(key, this.#read(key));
    this.#cache.keep(cell);
    return cell;
  }

  #read(key: string): Uint8Array | null {
    try {
      return this.#storage.get(key) ?? null;
    } catch (error) {
      throw unreadable(key, error);
    }
  }

  /** Caches a row as stored on disk. */
  #add(key: string, bytes: Uint8Array | null): Cell {
    const cell: Cell = {
      key,
      row: bytes === null ? null : undefined,
      hash: bytes === null ? 0 : hashRow(key, bytes),
      bytes,
      sealed: undefined,
      isDirty: false,
      isAwaited: false,
      isStored: bytes !== null,
      writing: 0,
      isUsed: false,
      queue: null,
    };
    this.#cells.set(key, cell);
    return cell;
  }

  #change(cell: Cell, row: StateRow | null): void {
    // A flush must write the content from when it started.
    if (cell.isAwaited) this.#addToBatch(cell, this.#encoding as Flush);
    const { row: before, bytes } = cell;
    this.#undo?.push(() => {
      cell.row = before === undefined ? decodeStored(cell.key, bytes as Uint8Array) : before;
      cell.sealed = undefined;
    });
    cell.sealed = undefined;
    cell.row = row;
    cell.bytes = undefined;
    if (cell.isDirty) return;
    cell.isDirty = true;
    this.#dirty.push(cell);
  }

  /** Encodes a dirty row, updates the row hash once per change, and returns the bytes. */
  #encodeAndHash(cell: Cell): Uint8Array | null {
    if (cell.bytes !== undefined) return cell.bytes;
    const row = rowOf(cell);
    const bytes = row === null ? null : (cell.sealed?.bytes ?? encodeRow(row));
    const hash = bytes === null ? 0 : (cell.sealed?.hash ?? hashRow(cell.key, bytes));
    cell.sealed = undefined;
    this.#rowHash = (this.#rowHash + hash - cell.hash) >>> 0;
    cell.hash = hash;
    cell.bytes = bytes;
    return bytes;
  }

  /** Evicts clean cells, but never during a scan, which may have read older versions of them from disk. */
  #evictClean(): void {
    if (this.#scans > 0 || this.#flushing > 0) return;
    for (const cells of this.#flushed) for (const cell of cells) this.#cache.keep(cell);
    this.#flushed = [];
    this.#cache.evict();
  }
}

function rowOf(cell: Cell): StateRow | null {
  if (cell.row !== undefined) return cell.row;
  cell.row = decodeStored(cell.key, cell.bytes as Uint8Array);
  cell.bytes = undefined;
  return cell.row;
}

function decodeStored(key: string, bytes: Uint8Array): StateRow {
  try {
    return decodeRow(bytes);
  } catch (error) {
    throw unreadable(key, error);
  }
}

/** I/O errors and corrupt rows are local to one server. The error code makes `apply` stop instead of rolling back. */
function unreadable(key: string, cause: unknown): CodedError {
  if (cause instanceof CodedError) return cause;
  return new CodedError('storage-failed', `row ${key} cannot be read: ${messageOf(cause)}`, { cause });
}

export function readMeta(storage: Pick<Storage, 'get'>): MetaRow {
  const bytes = storage.get(keys.meta);
  return bytes === undefined ? EMPTY_META : decodeRow<MetaRow>(bytes);
}

export function readRowHash(storage: Pick<Storage, 'get'>): number {
  const bytes = storage.get(HASH_KEY);
  return bytes === undefined ? 0 : Number(Buffer.from(bytes).toString('utf8'));
}
