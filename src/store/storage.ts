/**
 * The storage interface: an ordered map from ASCII keys to bytes, with atomic, synced batches.
 *
 * Implemented by `level-storage.ts` (LevelDB) and, for the simulator, `memory-storage.ts` (crashes and lost unsynced
 * writes). Both pass `test/suites/storage.ts`.
 */
import { strict as assert } from 'node:assert';
import type { StateDamage } from './damage.ts';

export interface PutWrite {
  readonly type: 'put';
  readonly key: string;
  readonly value: Uint8Array;
}

export interface DeleteWrite {
  readonly type: 'delete';
  readonly key: string;
}

export type Write = PutWrite | DeleteWrite;

export interface Row {
  readonly key: string;
  readonly value: Uint8Array;
}

/** Keys k with `from <= k < to`. */
export interface ScanRange {
  readonly from: string;
  readonly to: string;
  /** The maximum number of rows. To get more, scan again from the last key. */
  readonly limit: number;
  /** Scan in descending order. Default false. */
  readonly reverse?: boolean;
  /** A snapshot may end the page once its values have this size. Only an empty page then marks the end of the range. */
  readonly enoughBytes?: number;
}

/** A point-in-time view, which must be closed. */
export interface StorageSnapshot {
  scan(range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void;
  /** Reports damage that shows only in the rows as a whole. Absent if the store is not checked. */
  reportDamage?(damage: Error): void;
  close(): void;
}

export interface Storage {
  /** Takes microseconds, and sees every completed write. Throws if the storage has failed or is closed. */
  get(key: string): Uint8Array | undefined;
  /** Calls `done` once, asynchronously. */
  scan(range: ScanRange, done: (error: Error | null, rows: readonly Row[]) => void): void;
  /** Estimates the compressed size of [from, to) without reading rows. Omits the latest writes. Absent if there are no files. */
  fileBytes?(from: string, to: string): Promise<number>;
  /**
   * Writes atomically, and syncs before `done(null)`. Batches become durable in order. After one error all later writes
   * fail, because LevelDB can lose acknowledged writes after a failed one. Never modify a value that was passed to
   * `write` or returned by a read.
   */
  write(batch: readonly Write[], done: (error: Error | null) => void): void;
  /**
   * `starts` lists where scans will start, by default at ''. One that starts elsewhere blocks while it skips deleted rows.
   * `foundBy` identifies the reader in a report of damage.
   */
  snapshot(starts?: readonly string[], foundBy?: StateDamage['foundBy']): StorageSnapshot;
  /**
   * Starts to free the disk space of deleted rows in the background, as the first write does too. Only one open handle of a
   * store may do either. Absent if deleted rows take no space.
   */
  startReclaiming?(): void;
  /** Finishes pending writes first. Later calls fail with `stopped`. */
  close(): Promise<void>;
}

/** Returns the exclusive upper bound of the ASCII keys that start with `prefix`. */
export function endOfPrefix(prefix: string): string {
  return `${prefix}\x7f`;
}

/** A non-ASCII key is a bug: JavaScript and LevelDB would sort it differently, and `endOfPrefix` would miss it. */
export function assertBatch(batch: readonly Write[]): void {
  for (const { key } of batch) assert(isStorageKey(key), `a storage key must be printable ASCII: ${key}`);
}

export function isStorageKey(key: string): boolean {
  return PRINTABLE_ASCII.test(key);
}

const PRINTABLE_ASCII = /^[\x20-\x7e]+$/;

/**
 * A key-value store that reports any acknowledged write it can no longer read. It holds the Raft log, since a server
 * that has lost acknowledged entries must not vote. Implemented by `system-journal.ts` (segment files) and, in the
 * simulator, `MemoryStorage`.
 */
export interface Journal extends Pick<Storage, 'get' | 'write' | 'close'> {
  /**
   * The corrupt or missing data found on opening, oldest first. Everything readable is still available. The next write
   * acknowledges the damage, which is then not reported again, so that write must record its consequences.
   */
  readonly damage: readonly JournalDamage[];
  /** True if the next write will free disk space. Absent if deleted rows take no space. */
  readonly canShrink?: boolean;
  /** Returns the keys that start with `prefix`, sorted. */
  keys(prefix: string): readonly string[];
  /** Like `get`, but non-blocking. Calls `done` once, asynchronously. */
  read(key: string, done: (error: Error | null, value: Uint8Array | undefined) => void): void;
}

/** Batches are numbered in the order in which they became durable. */
export interface JournalDamage {
  /** The number of the first lost batch. */
  readonly from: number;
  /** The number of the last lost batch, or null if nothing readable follows and the extent is unknown. */
  readonly to: number | null;
  /** A readable description with the file and offset. */
  readonly where: string;
}
