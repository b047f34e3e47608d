/** Opens and verifies a backup file for restoring. */
import { CodedError, messageOf } from '../base/errors.ts';
import type { BackupEnd, BackupHead, BackupItem, BackupOutput, BackupRow } from './backup-format.ts';
import { readBackup } from './read-backup.ts';
import { readBytes } from './system-backup-location.ts';

export type { BackupHead, BackupOutput, BackupRow } from './backup-format.ts';

export interface Backup {
  readonly head: BackupHead;
  readonly end: BackupEnd;
  /** Each call reads again from the first row. */
  rows(): AsyncIterable<readonly BackupRow[]>;
  /** The outputs that are longer than the tail stored in their execution's row. */
  outputs(): AsyncIterable<readonly BackupOutput[]>;
}

/** Verifies the whole file before returning. Throws a `CodedError` that describes any problem. */
export async function openBackup(path: string): Promise<Backup> {
  let head: BackupHead | undefined;
  let end: BackupEnd | undefined;
  if (path === '-') throw new CodedError('invalid', 'a backup is read twice, so give the name of a file, not -');
  for await (const items of readBackupFile(path)) {
    for (const item of items) {
      if (item.type === 'head') head = item.head;
      if (item.type === 'end') end = item.end;
    }
  }
  // `readBackupFile` has already thrown if either is missing.
  if (head === undefined || end === undefined) throw new Error(`${path} was read without head or end`);
  const { sha256 } = end;
  return {
    head,
    end,
    rows: () => pick(path, sha256, (item) => (item.type === 'row' ? item.row : undefined)),
    outputs: () => pick(path, sha256, (item) => (item.type === 'output' ? item.output : undefined)),
  };
}

async function* pick<Part>(
  path: string,
  sha256: string,
  partOf: (item: BackupItem) => Part | undefined,
): AsyncGenerator<readonly Part[]> {
  for await (const items of readBackupFile(path)) {
    const parts = items.map(partOf).filter((part) => part !== undefined);
    if (parts.length > 0) yield parts;
    const last = items.at(-1);
    if (last?.type === 'end' && last.end.sha256 !== sha256)
      throw new CodedError('invalid', `${path}: the file was replaced while it was being read`);
  }
}

/** Reads the file in one pass, so the items are verified only at the end. `-` is standard input. */
export async function* readBackupFile(path: string): AsyncGenerator<readonly BackupItem[]> {
  try {
    yield* readBackup(readBytes(path));
  } catch (error) {
    if (error instanceof CodedError) throw new CodedError(error.code, `${path}: ${messageOf(error)}`, { cause: error });
    throw error;
  }
}
