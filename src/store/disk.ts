import { strict as assert } from 'node:assert';
import type { DiskSpace } from './disk-space.ts';
import type { Journal, Storage } from './storage.ts';

/**
 * The interface to a node's data directory: named stores, and small files that are replaced atomically. Implemented by
 * `system-disk.ts` (a locked directory) and, for tests, `memory-disk.ts` (crashes and power loss).
 */
export interface Disk {
  /** The location, for error messages. */
  readonly label: string;
  /**
   * Opens or creates a store. Opening a name twice, even from different threads, shares one database. `memoryBytes`
   * sizes the write buffer, and a quarter of it the read cache; default 8 MiB.
   */
  openStorage(name: string, memoryBytes?: number): Promise<Storage>;
  /** Opens or creates a journal (an append-only store), which must not be open. It is listed and removed as a store. */
  openJournal(name: string): Promise<Journal>;
  /**
   * Reads all files of a closed store, and returns whether one fails its checksums. That is no proof of damaged rows: the
   * block may be obsolete, or a write that a crash interrupted. Absent if there are no files.
   */
  hasBadBlocks?(name: string): Promise<boolean>;
  storageNames(): Promise<readonly string[]>;
  /** Deletes a closed store. Does nothing if it is missing. */
  removeStorage(name: string): Promise<void>;
  /** Renames a closed store, replacing any store of the new name. Does nothing if it is missing. */
  moveStorage(name: string, newName: string): Promise<void>;
  /** Returns the last durable content, or undefined if the file is missing. */
  readFile(name: string): Promise<Uint8Array | undefined>;
  /** Atomic and durable: writes a temporary file, syncs it, renames it and syncs the directory. */
  replaceFile(name: string, content: Uint8Array): Promise<void>;
  /** Returns the free space; `freeBytes` is Infinity if it is unknown. */
  room(): Promise<DiskSpace>;
  close(): Promise<void>;
}

/** Names never come from users, so an invalid one is a bug. */
export function assertDiskName(name: string): void {
  assert(/^[a-z0-9][a-z0-9.-]{0,99}$/.test(name) && name !== 'lock', `invalid storage or file name: ${name}`);
}
