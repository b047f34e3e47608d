/**
 * Converts a state from data format 1 to format 2. The result depends only on the old rows, so it is the same on every
 * server. The pointer file is the only commit point: until it changes, a restart discards the new state and begins again.
 *
 *   old rows ──page by page──► new storage ──reopen, rehash──► later changes, if any ──► settled keys ──► pointer file
 */

import { CodedError } from '../base/errors.ts';
import { readRowHash } from '../scheduler/state/core/overlay.ts';
import { type OldRow, prefixOf } from '../scheduler/state/format-1/old-rows.ts';
import { FIRST_NAME, pointToState, readStateNames, replaceWithEmptyState } from '../scheduler/storage/state-names.ts';
import { clearMarkers, findCorruption, recordCleanStop } from '../scheduler/storage/verify.ts';
import type { Disk } from '../store/disk.ts';
import type { Storage } from '../store/storage.ts';
import { BatchWriter } from './batch-writer.ts';
import type { OldState } from './contract.ts';
import { settleKey, unsettledKeyOf } from './settle-keys.ts';
import { SourceHashes } from './source-hashes.ts';
import { ownersOf, syncRow } from './sync-rows.ts';

export interface ConversionProgress {
  readonly stage: 'writing' | 'verifying';
  readonly rows: number;
}

export type OnProgress = (progress: ConversionProgress) => void;

/** More than a run has targets. */
const OPEN_ROWS_MAX = 100_000;

/** Converts a halted state, and returns the name of the new storage. After a failure, the storage is removed. */
export async function convertState(old: OldState, disk: Disk, onProgress: OnProgress): Promise<string> {
  const draft = new Draft(disk, old.index);
  try {
    await draft.write(old, onProgress, { isHalted: true });
    return await draft.finish(old);
  } catch (error) {
    // If this fails too, the next start removes it.
    await draft.discard().catch(() => {});
    throw error;
  }
}

/** A new state in the making. Call `write`, then `update` any number of times, and then `finish` or `discard`. */
export class Draft {
  readonly #disk: Disk;
  readonly #name: string;
  #storage: Storage | undefined;
  #hashes: SourceHashes | undefined;
  /** At most one entry per concurrency key. */
  readonly #unsettled = new Set<string>();

  constructor(disk: Disk, index: number) {
    this.#disk = disk;
    this.#name = `${FIRST_NAME}-converted-${index}`;
  }

  /** Converts a snapshot, and verifies what was written. */
  async write(old: OldState, onProgress: OnProgress, { isHalted = false } = {}): Promise<void> {
    await this.discard();
    this.#storage = await this.#disk.openStorage(this.#name);
    if (!isHalted) this.#hashes = new SourceHashes(await this.#disk.openStorage(`${this.#name}-hashes`));
    const writer = new BatchWriter(old, this.#storage);
    let rows = 0;
    for await (const page of old.pages()) {
      for (const { key, value } of page) {
        this.#hashes?.add(key, value);
        if (ownersOf(key).includes(key)) this.#sync(writer, key, writer.decode(value));
        if (writer.isFull) await writer.flush();
      }
      if (this.#hashes?.isFull === true) await this.#hashes.flush();
      rows += page.length;
      onProgress({ stage: 'writing', rows });
    }
    await writer.flush();
    await this.#hashes?.flush();
    onProgress({ stage: 'verifying', rows });
    await this.#storage.close();
    this.#storage = await this.#disk.openStorage(this.#name);
    const corruption = await findCorruption(this.#disk, this.#name, this.#storage);
    await clearMarkers(this.#disk);
    if (corruption !== null) throw new CodedError('storage-failed', `the converted state is corrupt: ${corruption}`);
  }

  /**
   * Converts the rows with these keys again. Returns true if the draft has now seen exactly the old state's rows, which
   * can be expected only after that has halted.
   */
  async update(old: OldState, changed: readonly string[]): Promise<boolean> {
    const hashes = this.#hashes as SourceHashes;
    const owners = new Set<string>();
    // Hash first, so that no row is converted from an older version than the recorded one.
    for (const key of new Set(changed)) {
      hashes.replace(key, old.get(key));
      if (hashes.isFull) await hashes.flush();
      for (const owner of ownersOf(key)) owners.add(owner);
      if (prefixOf(key) !== 'held') continue;
      const open = key.replace('held', 'open');
      for (const row of await old.scan({ from: `${open}-`, to: `${open}.`, limit: OPEN_ROWS_MAX })) owners.add(row.key);
    }
    await hashes.flush();
    const writer = new BatchWriter(old, this.#storage as Storage);
    for (const key of [...owners].sort()) {
      this.#sync(writer, key, writer.read(key));
      if (writer.isFull) await writer.flush();
    }
    await writer.flush();
    return hashes.sum === readRowHash(old);
  }

  /** The old state must have halted, and the draft must match it. Returns the name of the closed storage. */
  async finish(old: OldState): Promise<string> {
    const writer = new BatchWriter(old, this.#storage as Storage);
    for (const key of this.#unsettled) {
      for (const _step of settleKey(writer, key)) if (writer.isFull) await writer.flush();
      if (writer.isFull) await writer.flush();
    }
    await writer.flush();
    await this.#close();
    return this.#name;
  }

  async discard(): Promise<void> {
    await this.#close();
    await this.#disk.removeStorage(this.#name);
  }

  async #close(): Promise<void> {
    await this.#storage?.close();
    await this.#hashes?.storage.close();
    await this.#disk.removeStorage(`${this.#name}-hashes`);
  }

  #sync(writer: BatchWriter, key: string, row: OldRow | undefined): void {
    syncRow(writer, key, row);
    const unsettled = unsettledKeyOf(writer, key, row);
    if (unsettled !== undefined) this.#unsettled.add(unsettled);
  }
}

/**
 * Moves the directory to format 2, after the frozen server has closed it. `name` is the result of `convertState`, or
 * null if the leader will send the new state.
 */
export async function commitConversion(disk: Disk, name: string | null): Promise<void> {
  if (name === null) return (await replaceWithEmptyState(disk, await readStateNames(disk))).storage.close();
  // The directory was unlocked for a moment.
  if (!(await disk.storageNames()).includes(name))
    throw new CodedError('storage-failed', `another process has removed the converted state from ${disk.label}`);
  // Saves the next server a second verification.
  const storage = await disk.openStorage(name);
  await recordCleanStop(disk, name, storage).finally(() => storage.close());
  await pointToState(disk, name);
}
