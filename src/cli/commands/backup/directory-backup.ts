/** Reads a jobs-only backup from a stopped server's data directory: the last resort if its state is too damaged to start. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { callbackify, promisify } from 'node:util';
import type { BackupItem } from '../../../backup/backup-format.ts';
import { backupName } from '../../../backup/backup-store.ts';
import { packBackup, stateItems } from '../../../backup/state-items.ts';
import { CodedError, messageOf } from '../../../base/errors.ts';
import { SystemClock } from '../../../base/system-clock.ts';
import type { ClientFile } from '../../../client/client.ts';
import { readIdentity } from '../../../cluster/identity.ts';
import { HASH_KEY } from '../../../scheduler/state/core/overlay.ts';
import { decodeRow } from '../../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import { verifiedMeta, verifiedRow } from '../../../scheduler/storage/row-checksum.ts';
import { findStateToSave, POINTER_FILE } from '../../../scheduler/storage/state-names.ts';
import { format1Error, isFormat1Directory } from '../../../scheduler/storage/system-data-format.ts';
import { noteBadBlocks } from '../../../scheduler/storage/verify.ts';
import { isCorruptionError } from '../../../store/open-error.ts';
import type { Row, ScanRange, StorageSnapshot } from '../../../store/storage.ts';
import { openSystemDisk } from '../../../store/system-disk.ts';

type Warn = (text: string) => void;

const DAMAGED: Uint8Array = new Uint8Array(0);

export async function directoryBackup(directory: string, version: string, warn: Warn): Promise<ClientFile> {
  const isDataDirectory = ['node.json', POINTER_FILE].some((file) => existsSync(join(directory, file)));
  if (!isDataDirectory) throw noStateError(directory);
  if (isFormat1Directory(directory)) throw format1Error(directory);
  const disk = await openSystemDisk(directory);
  try {
    const [identity, name] = [await readIdentity(disk).catch(ignoreDamage), await findStateToSave(disk)];
    if (name === undefined) throw noStateError(directory);
    await noteBadBlocks(disk, name);
    const storage = await disk.openStorage(name);
    const clock = new SystemClock();
    const items = stateItems({
      ...{ isJobsOnly: true, hasOutputs: false, uuid: identity?.clusterUuid ?? '', version, clock },
      takeSnapshot: (starts) => blankingDamage(storage.snapshot(starts), warn),
      readOutput: async () => undefined,
    });
    async function* bytes(): AsyncGenerator<Uint8Array> {
      try {
        yield* packBackup(omittingDamage(items, warn));
      } finally {
        await disk.close();
      }
    }
    warn('check the jobs before you restore them: a damaged state can have altered, outdated or missing ones');
    const disposition = `filename="${backupName(identity?.clusterName ?? 'unknown', clock.now())}"`;
    return { bytes: bytes(), header: (header) => (header === 'Content-Disposition' ? disposition : undefined) };
  } catch (error) {
    await disk.close();
    throw error;
  }
}

/** The identity only labels the backup. A newer version's directory is still refused. */
function ignoreDamage(error: unknown): undefined {
  if (error instanceof CodedError && error.code === 'directory-unusable') return undefined;
  throw error;
}

function noStateError(directory: string): CodedError {
  return new CodedError('invalid', `--data-dir ${directory}: not the data directory of a server`);
}

/** Keeps the keys of damaged rows, because a short page would end the scan. */
function blankingDamage(snapshot: StorageSnapshot, warn: Warn): StorageSnapshot {
  const scan = promisify(snapshot.scan);
  let hasWarned = false;
  const skipUnreadable = (error: unknown): readonly Row[] => {
    if (!isCorruptionError(error)) throw error;
    if (!hasWarned) warn(`part of the state is unreadable, and any jobs in it were omitted: ${messageOf(error)}`);
    hasWarned = true;
    return [];
  };
  const read = async ({ from, to, limit }: ScanRange): Promise<readonly Row[]> => {
    const rows: Row[] = [];
    // Row by row, because an unreadable block fails the last page of a range, with all its intact rows.
    for (let next = from; rows.length < limit;) {
      const [row] = await scan({ from: next, to, limit: 1 }).catch(skipUnreadable);
      if (row === undefined) break;
      rows.push({ key: row.key, value: intactValue(row) });
      next = `${row.key}\0`;
    }
    if ((from === keys.meta || from === HASH_KEY) && (rows[0]?.value ?? DAMAGED) === DAMAGED)
      throw new CodedError('invalid', "the state's metadata is damaged");
    return rows;
  };
  return { scan: callbackify(read), close: () => snapshot.close() };
}

function intactValue({ key, value }: Row): Uint8Array {
  if (key === HASH_KEY) return value;
  const row = (key === keys.meta ? verifiedMeta(value) : verifiedRow(key, value)) ?? DAMAGED;
  try {
    decodeRow(row);
    return row;
  } catch {
    return DAMAGED;
  }
}

async function* omittingDamage(
  batches: AsyncIterable<readonly BackupItem[]>,
  warn: Warn,
): AsyncGenerator<readonly BackupItem[]> {
  for await (const items of batches)
    yield items.filter((item) => {
      if (item.type !== 'row' || item.row.value !== '') return true;
      warn(`row ${JSON.stringify(item.row.key)} is damaged, and was omitted`);
      return false;
    });
}
