/**
 * Verifies the state at startup. After an unclean shutdown, or if a file has a bad block, all rows are rehashed and compared
 * with the stored row hash, because LevelDB can lose or alter rows without reporting an error.
 */
import { messageOf } from '../../base/errors.ts';
import { scanPages } from '../../store/async-storage.ts';
import type { Disk } from '../../store/disk.ts';
import { DamageError, isCorruptionError } from '../../store/open-error.ts';
import type { Storage, StorageSnapshot } from '../../store/storage.ts';
import { readRowHash } from '../state/core/overlay.ts';
import { readMeta } from '../state/core/state.ts';
import { RowSum } from './row-sum.ts';

/** Records the state's name, index and hash at a clean shutdown. Emptied at each successful start. */
const CLEAN_STOP_FILE = 'clean-stop';
/** If not empty, the state is verified even after a clean shutdown. */
const SUSPECT_FILE = 'suspect-state';
const NO_BYTES: Uint8Array = new Uint8Array(0);
const ALL_ROWS = { from: '', to: '\x7f', limit: 2_000, enoughBytes: 2 ** 20 } as const;

/** Returns a description of the corruption, or null if there is none. Call it before the state is used. */
export async function findCorruption(
  disk: Disk,
  name: string,
  storage: Storage,
  isSuspect = false,
): Promise<string | null> {
  try {
    const noted = await disk.readFile(CLEAN_STOP_FILE);
    const isClean = noted !== undefined && Buffer.from(noted).toString('utf8') === cleanStopRecord(name, storage);
    if (isClean && !isSuspect) return null;
    const { type, appliedIndex } = readMeta(storage);
    const rowHash = readRowHash(storage);
    // The hash does not cover the meta row, which holds the applied index. Without it the state seems to be at entry 0.
    if (type !== 'meta' || (appliedIndex === 0 && rowHash !== 0)) return 'its metadata is missing';
    const snapshot = storage.snapshot();
    const sum = await sumRows(snapshot, isSuspect ? storage : null).finally(() => snapshot.close());
    return sum.damage(appliedIndex)?.finding ?? null;
  } catch (error) {
    if (error instanceof DamageError) return error.finding;
    // Syntax and type errors come from a meta row that is torn or holds another row's content.
    if (isCorruptionError(error) || error instanceof SyntaxError || error instanceof TypeError) return messageOf(error);
    throw error;
  }
}

/** Returns whether the state is suspect. Call it before opening, which may compact bad blocks into ones with valid checksums. */
export async function noteBadBlocks(disk: Disk, name: string): Promise<boolean> {
  if ((await disk.readFile(SUSPECT_FILE))?.length) return true;
  if (!(await disk.hasBadBlocks?.(name))) return false;
  await disk.replaceFile(SUSPECT_FILE, Buffer.from(name));
  return true;
}

/** Call it once the state is verified or replaced, so that a crash from here on forces verification. */
export async function clearMarkers(disk: Disk): Promise<void> {
  for (const file of [CLEAN_STOP_FILE, SUSPECT_FILE])
    if ((await disk.readFile(file))?.length) await disk.replaceFile(file, NO_BYTES);
}

/** Call it after the final flush, so that the next start can skip verification. */
export function recordCleanStop(disk: Disk, name: string, storage: Storage): Promise<void> {
  return disk.replaceFile(CLEAN_STOP_FILE, Buffer.from(cleanStopRecord(name, storage)));
}

function cleanStopRecord(name: string, storage: Storage): string {
  return `${name} ${readMeta(storage).appliedIndex} ${readRowHash(storage)}`;
}

/** Also looks up each row in `lookups`, because scans bypass the filters and indexes of LevelDB's tables. */
async function sumRows(snapshot: StorageSnapshot, lookups: Storage | null): Promise<RowSum> {
  const sum = new RowSum();
  for await (const rows of scanPages(snapshot, ALL_ROWS)) {
    sum.add(rows);
    const lost = lookups && rows.find(({ key, value }) => Buffer.compare(lookups.get(key) ?? NO_BYTES, value) !== 0);
    if (lost) throw new DamageError(`row ${JSON.stringify(lost.key)} cannot be found by its key`);
  }
  return sum;
}
