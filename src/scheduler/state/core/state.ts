/**
 * The state machine's key-value rows, and the transactions in which `apply` changes them. One row, `meta`, holds the
 * cluster-wide values and the index of the last applied log entry. `overlay.ts` writes the changes to disk.
 *
 * Rows are immutable, except that an entry changes its own copies of counters and index pages in place. `model/` has the
 * row, command and event types, and `apply.ts` dispatches each command to the other folders.
 */

import type { SharedPause } from '../../../jobs/pause.ts';
import type { SharedLimit } from '../../../jobs/placement/concurrency-limit.ts';
import type { Storage } from '../../../store/storage.ts';
import { checkLevel, FORMAT_2_LEVEL, KNOWN_LEVEL } from '../model/feature-level.ts';
import { decodeRow, encodeRow } from '../model/row-bytes.ts';
import { keys } from '../model/row-keys.ts';
import type { IndexRow, MetaRow } from '../model/rows.ts';
import { DEFAULT_CLUSTER_SETTINGS } from '../model/settings.ts';
import type { RowAt, RowKey, StateRow } from '../model/state-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import { type Cell, decodeStored, encodeCell, rowOf, setRow } from './cell.ts';
import { IndexWriter } from './index-writer.ts';
import { Overlay } from './overlay.ts';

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

export type Mutable<Row> = { -readonly [Field in keyof Row]: Row[Field] };

export class State extends Overlay {
  /** Undoes the changes of the open transactions, oldest first; null outside a transaction. */
  #undo: (() => void)[] | null = null;
  /** The rows that the current entry has copied, and may therefore change in place. */
  #copies = new Set<StateRow>();
  /** The last result of `editStatus`, if no transaction has started since. A rollback already restores it. */
  #edited: StatusRow | null = null;
  #indexes = new Map<string, IndexWriter>();
  /** While set, collects each edited status row as it was before its first edit, by uid. */
  statusesBefore: Map<string, StatusRow> | null = null;
  meta: MetaRow;
  /** The highest feature level at which this server can apply entries. */
  readonly knownLevel: number;

  /** Throws `newer-directory` if the cluster's feature level is above `knownLevel`. */
  constructor(storage: Storage, knownLevel = KNOWN_LEVEL) {
    super(storage);
    this.knownLevel = knownLevel;
    this.meta = readMeta(storage);
    checkLevel(this.meta, knownLevel);
  }

  override replaceStorage(storage: Storage): void {
    super.replaceStorage(storage);
    this.meta = readMeta(storage);
  }

  get pauses(): readonly SharedPause[] {
    return this.meta.pauses ?? [];
  }

  get limits(): readonly SharedLimit[] {
    return this.meta.limits ?? [];
  }

  get<Key extends string>(key: Key): RowAt<Key> | undefined {
    return (rowOf(this.cell(key)) ?? undefined) as RowAt<Key> | undefined;
  }

  /** Like `get`, but adds nothing to the cache, which only a flush shrinks. For large rows that are read once. */
  peek<Key extends string>(key: Key): RowAt<Key> | undefined {
    if (this.cachedCell(key) !== undefined) return this.get(key);
    const bytes = this.read(key);
    return bytes && (decodeStored(key, bytes) as RowAt<Key>);
  }

  has(key: string): boolean {
    return this.cell(key).row !== null;
  }

  put<Key extends string>(key: Key, row: RowAt<Key>): void {
    this.#change(this.cell(key), row);
  }

  /** Inserts a new row, and throws if the key is taken. `isUnique` skips the disk read, for a key that cannot be in use. */
  create<Key extends string>(key: Key, row: RowAt<Key>, isUnique = false): void {
    const cell = this.cachedCell(key) ?? this.addCell(key, isUnique ? undefined : this.read(key));
    if (cell.row !== null) throw new Error(`row ${key} already exists`);
    this.#change(cell, row);
  }

  delete(key: string): void {
    this.#change(this.cell(key), null);
  }

  /** Like `put`, and returns the previous row. */
  replace<Key extends string>(key: Key, row: RowAt<Key> | null): RowAt<Key> | undefined {
    const cell = this.cell(key);
    const before = (rowOf(cell) ?? undefined) as RowAt<Key> | undefined;
    this.#change(cell, row);
    return before;
  }

  /** Returns the entry's own copy of `row`, the job's current status row, for the caller to change at once. */
  editStatus(uid: string, row: StatusRow): Mutable<StatusRow> {
    if (row === this.#edited) return row;
    const copy = { ...row };
    if (this.#copies.has(row)) {
      this.onRollback(() => Object.assign(row, copy));
      this.#edited = row;
    } else {
      if (this.statusesBefore?.has(uid) === false) this.statusesBefore.set(uid, row);
      this.#copies.add(copy);
      this.put(keys.status(uid), copy);
      this.#edited = copy;
    }
    return this.#edited;
  }

  /** Changes a field in the entry's own copy of `meta`. */
  setMeta<Field extends keyof MetaRow>(field: Field, value: MetaRow[Field]): void {
    if (!this.#copies.has(this.meta)) {
      this.meta = { ...this.meta };
      this.#copies.add(this.meta);
    }
    const meta: Mutable<MetaRow> = this.meta;
    const before = meta[field];
    this.onRollback(() => (meta[field] = before));
    meta[field] = value;
  }

  /** Like `delete`, but skips the disk read because the caller supplies the exact row. */
  remove<Key extends string>(key: Key, row: RowAt<Key>): void {
    this.#change(this.cachedCell(key) ?? this.addCell(key, encodeRow(row)), null);
  }

  /** Returns the hash of a row that has just been changed, for `removeUnread`. Only its bytes stay in memory. */
  seal(key: string): number {
    const cell = this.cell(key);
    const hash = encodeCell(cell);
    if (cell.bytes !== undefined) cell.row = undefined;
    return hash >>> 0;
  }

  /** Like `delete`, but skips the disk read. The row must be unchanged since `seal` returned `hash`. */
  removeUnread(key: string, hash: number): void {
    if (this.cachedCell(key) !== undefined) return this.delete(key);
    const cell = this.addCell(key, undefined);
    cell.countedHash = hash | 0;
    cell.isStored = true;
    this.markDirty(cell);
    this.onRollback(() => setRow(cell, decodeStored(key, this.read(key) as Uint8Array)));
  }

  /** Returns a sorted index, for use until the entry ends or is rolled back. */
  index(key: RowKey<IndexRow>): IndexWriter {
    let index = this.#indexes.get(key);
    if (index === undefined) {
      index = new IndexWriter(this, key);
      this.#indexes.set(key, index);
    }
    return index;
  }

  endEntry(): void {
    this.#edited = null;
    // After `clear`, V8 would keep the old content until its next full collection.
    if (this.#copies.size > 0) this.#copies = new Set();
    if (this.#indexes.size > 0) this.#indexes = new Map();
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
    this.#edited = null;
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

  #change(cell: Cell, row: StateRow | null): void {
    this.markDirty(cell);
    const { row: before, bytes } = cell;
    // A part that grows by a gathered payload counts only with its growth.
    if (row?.type === 'payload')
      this.unflushedPartBytes += row.data.length - (before?.type === 'payload' ? before.data.length : 0);
    this.onRollback(() => setRow(cell, before === undefined ? decodeStored(cell.key, bytes as Uint8Array) : before));
    setRow(cell, row);
  }
}

export function readMeta(storage: Pick<Storage, 'get'>): MetaRow {
  const bytes = storage.get(keys.meta);
  return bytes === undefined ? EMPTY_META : decodeRow<MetaRow>(bytes);
}
