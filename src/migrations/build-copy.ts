/** Builds the migrated state beside the original, which it only reads. */
import { CodedError, messageOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import type { State } from '../scheduler/state/core/state.ts';
import type { MetaRow } from '../scheduler/state/model/rows.ts';
import { CheckedStorage } from '../scheduler/storage/checked-storage.ts';
import { findCorruption } from '../scheduler/storage/verify.ts';
import { RESTORE_REMEDY } from '../store/damage.ts';
import type { Disk } from '../store/disk.ts';
import { formatFreeSpace } from '../store/disk-space.ts';
import type { Storage } from '../store/storage.ts';
import { COPY_STORAGE } from './commit.ts';
import { flush } from './end-format-1.ts';
import type { OldData } from './inspect-directory.ts';
import {
  FORMAT_1_STORAGE,
  type Replay,
  replayFormat1,
  replayFormat2,
  replayFromStart,
  withFormat1Storage,
} from './replay-log.ts';
import { copyStoredState, type StoredState } from './stored-state.ts';

export interface MigrationOptions {
  readonly disk: Disk;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

/**
 * Applies the log up to `lastIndex`, and calls `finish` for the last changes. Returns the `meta` row of the verified copy.
 * After a failure, the copy is removed.
 */
export async function buildCopy(
  options: MigrationOptions,
  data: OldData,
  lastIndex: number,
  finish: (state: State) => void,
): Promise<MetaRow> {
  const { disk } = options;
  await removeCopies(disk);
  try {
    await checkSpace(disk, data);
    const replay = { log: data.log, lastIndex };
    const finishCopy = async (state: State): Promise<MetaRow> => {
      finish(state);
      await flush(state);
      return state.meta;
    };
    const copied = await withCopy(disk, async (copy) => {
      const fault = typeof data.state === 'string' ? data.state : await fill(disk, data.state, replay, copy);
      return fault ?? finishCopy(await replayFormat2(replay, copy));
    });
    const meta = typeof copied === 'string' ? await rebuild(options, data, copied, replay, finishCopy) : copied;
    const corruption = await withCopy(disk, (copy) => findCorruption(disk, COPY_STORAGE, copy, true));
    if (corruption !== null) throw new CodedError('storage-failed', `the copy is corrupt: ${corruption}`);
    return meta;
  } catch (error) {
    // If this fails too, the next attempt removes them.
    await removeCopies(disk).catch(() => {});
    if (!(error instanceof CodedError) || error.code !== 'storage-failed') throw error;
    const remedy = 'The data is unchanged: free disk space or check the disk, and try again';
    throw new CodedError(error.code, `the migration failed: ${messageOf(error)}. ${remedy}`, { cause: error });
  }
}

/** Brings the stored state into `copy`, in format 2. Returns what is wrong with it, or null. */
async function fill(disk: Disk, stored: StoredState, replay: Replay, copy: Storage): Promise<string | null> {
  if (stored.meta.appliedIndex < replay.log.base.index) return `it ends at entry ${stored.meta.appliedIndex}`;
  if (!stored.isFormat1) return copyStoredState(disk, stored, copy);
  return withFormat1Storage(disk, async (scratch) => {
    const fault = await copyStoredState(disk, stored, scratch);
    if (fault === null) await replayFormat1(replay, scratch, copy);
    return fault;
  });
}

async function rebuild(
  { disk, log }: MigrationOptions,
  { isAlone }: OldData,
  fault: string,
  replay: Replay,
  finishCopy: (state: State) => Promise<MetaRow>,
): Promise<MetaRow> {
  const found = `the state in ${disk.label} cannot be used: ${fault}`;
  if (replay.log.base.index > 0 || replay.log.isWounded) {
    const remedy = isAlone
      ? `Check the disk, ${RESTORE_REMEDY}`
      : 'Use the directory of another server, and omit the position of this one';
    throw new CodedError('directory-unusable', `${found}. It cannot be rebuilt: the log is incomplete. ${remedy}`);
  }
  log.warn(`${found}. Rebuilding it from the local log`);
  await disk.removeStorage(COPY_STORAGE);
  return withCopy(disk, async (copy) => finishCopy(await replayFromStart(disk, replay, copy)));
}

export async function withCopy<Result>(disk: Disk, use: (copy: Storage) => Promise<Result>): Promise<Result> {
  const copy = new CheckedStorage(await disk.openStorage(COPY_STORAGE), true);
  return use(copy).finally(() => copy.close());
}

export async function removeCopies(disk: Disk): Promise<void> {
  for (const name of [COPY_STORAGE, FORMAT_1_STORAGE]) await disk.removeStorage(name);
}

/** Checks a lower bound, so that a server that a supervisor keeps restarting does not fill the disk each time. */
async function checkSpace(disk: Disk, { state }: OldData): Promise<void> {
  if (typeof state === 'string') return;
  const neededBytes = (state.isFormat1 ? 2 : 1) * state.bytes;
  const { freeBytes } = await disk.room();
  if (freeBytes >= neededBytes) return;
  const needed = formatFreeSpace({ freeBytes: neededBytes + 2 ** 20 });
  const found = `it needs at least ${needed} in ${disk.label}, and ${formatFreeSpace({ freeBytes })} are free`;
  throw new CodedError('storage-failed', found);
}
