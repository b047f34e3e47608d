/**
 * Converts a state from data format 1 to format 2. The result depends only on the old rows, so it is the same on every
 * server. The pointer file is the only commit point: until it changes, a restart discards the new state and begins again.
 *
 *   old rows ──page by page──► new storage ──reopen, rehash──► later changes, if any ──► pointer file
 */

import { CodedError } from '../base/errors.ts';
import { hashRow } from '../scheduler/state/core/row-hash.ts';
import { HASH_KEY, readRowHash } from '../scheduler/state/core/state.ts';
import { decodeRow, encodeRow } from '../scheduler/state/model/row-bytes.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../scheduler/state/model/rows.ts';
import { FIRST_NAME, pointToState, readStateNames, replaceWithEmptyState } from '../scheduler/storage/state-names.ts';
import { findCorruption, recordCleanStop } from '../scheduler/storage/verify.ts';
import type { Disk } from '../store/disk.ts';
import type { PutWrite, Row, Storage, Write } from '../store/storage.ts';
import type { OldState } from './contract.ts';

export interface ConversionProgress {
  readonly stage: 'writing' | 'verifying';
  readonly rows: number;
}

/** One batch is written while the next one is filled, which bounds the memory. */
const BATCH_BYTES = 1024 * 1024;
/** A row can have half a megabyte. */
const KEYS_PER_BATCH = 200;

/** Writes and verifies the new state, and returns the name of its storage. After a failure, the storage is removed. */
export async function convertState(
  old: OldState,
  disk: Disk,
  onProgress: (progress: ConversionProgress) => void,
): Promise<string> {
  const name = `${FIRST_NAME}-converted-${old.index}`;
  try {
    await disk.removeStorage(name);
    const rows = await withStorage(disk, name, (storage) => writeRows(old, storage, onProgress));
    onProgress({ stage: 'verifying', rows });
    const corruption = await withStorage(disk, name, (storage) => findCorruption(disk, name, storage));
    if (corruption !== null) throw new CodedError('storage-failed', `the converted state is corrupt: ${corruption}`);
    return name;
  } catch (error) {
    // If this fails too, the next start removes it.
    await disk.removeStorage(name).catch(() => {});
    throw error;
  }
}

/**
 * Converts the rows with these keys again. Returns true if the new state now matches the old one, which can be expected
 * only after the old one has halted.
 */
export async function updateState(old: OldState, storage: Storage, changed: readonly string[]): Promise<boolean> {
  let rowHash = readRowHash(storage);
  for (let from = 0; from < changed.length; from += KEYS_PER_BATCH) {
    const batch: Write[] = [];
    for (const key of changed.slice(from, from + KEYS_PER_BATCH)) {
      const source = old.get(key);
      const value = source && convertRow({ key, value: source }).value;
      rowHash = (rowHash + hashOf(key, value) - hashOf(key, storage.get(key))) >>> 0;
      batch.push(value === undefined ? { type: 'delete', key } : { type: 'put', key, value });
    }
    batch.push({ type: 'put', key: HASH_KEY, value: Buffer.from(String(rowHash)) });
    const error = await new Promise<Error | null>((resolve) => storage.write(batch, resolve));
    if (error !== null) throw error;
  }
  // Both formats have the same hashed rows.
  return rowHash === readRowHash(old);
}

/**
 * Moves the directory to format 2, after the frozen server has closed it. `name` is the result of `convertState`, or
 * null if the leader will send the new state.
 */
export async function commitConversion(disk: Disk, name: string | null): Promise<void> {
  if (name === null) return (await replaceWithEmptyState(disk, await readStateNames(disk), false)).storage.close();
  // The directory was unlocked for a moment.
  if (!(await disk.storageNames()).includes(name))
    throw new CodedError('storage-failed', `another process has removed the converted state from ${disk.label}`);
  // Saves the next server a second verification.
  await withStorage(disk, name, (storage) => recordCleanStop(disk, name, storage));
  await pointToState(disk, name);
}

/** Returns the number of old rows. */
async function writeRows(
  old: OldState,
  storage: Storage,
  onProgress: (progress: ConversionProgress) => void,
): Promise<number> {
  let writing: Promise<Error | null> = Promise.resolve(null);
  const finishWrite = async (): Promise<void> => {
    const error = await writing;
    if (error !== null) throw error;
  };
  const batch: PutWrite[] = [];
  const startWrite = async (): Promise<void> => {
    await finishWrite();
    writing = new Promise((resolve) => storage.write(batch.splice(0), resolve));
  };
  let [rows, bytes, rowHash] = [0, 0, 0];
  for await (const page of old.pages()) {
    for (const row of page) {
      const { key, value } = convertRow(row);
      rowHash = (rowHash + hashOf(key, value)) >>> 0;
      batch.push({ type: 'put', key, value });
      bytes += key.length + value.length;
    }
    rows += page.length;
    if (bytes < BATCH_BYTES) continue;
    bytes = 0;
    await startWrite();
    onProgress({ stage: 'writing', rows });
  }
  batch.push({ type: 'put', key: HASH_KEY, value: Buffer.from(String(rowHash)) });
  await startWrite();
  await finishWrite();
  return rows;
}

function hashOf(key: string, value: Uint8Array | undefined): number {
  return value === undefined || key === keys.meta ? 0 : hashRow(key, value);
}

/** The formats differ only in the `meta` row. */
function convertRow(row: Row): Row {
  if (row.key !== keys.meta) return row;
  const { indexedWaits: _indexedWaits, ...meta } = decodeRow<MetaRow & { readonly indexedWaits?: number }>(row.value);
  return { key: row.key, value: encodeRow(meta) };
}

async function withStorage<Result>(
  disk: Disk,
  name: string,
  use: (storage: Storage) => Promise<Result>,
): Promise<Result> {
  const storage = await disk.openStorage(name);
  try {
    return await use(storage);
  } finally {
    await storage.close();
  }
}
