/** Converts a full backup from data format 1, so that a restore sends only rows of format 2. */
import { CodedError } from '../base/errors.ts';
import { HASH_KEY } from '../scheduler/state/core/overlay.ts';
import { readMeta } from '../scheduler/state/core/state.ts';
import { metaForBackup } from '../scheduler/state/model/row-bytes.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import type { Storage } from '../store/storage.ts';
import type { Backup } from './backup-file.ts';
import type { BackupItem, BackupRow } from './backup-format.ts';
import { loadRows } from './verify/load-rows.ts';
import { pagesOf } from './verify/scratch.ts';

/** The parts of a backup that a full restore reads. */
export type BackupRows = Pick<Backup, 'head' | 'end' | 'rows'>;

/**
 * Keeps the rows in `storage`, which must be empty, and stay open while they are read. They are the same each time, so an
 * interrupted restore can resume. Throws `invalid` if a row cannot be converted.
 */
export async function convertBackup(backup: BackupRows, storage: Storage): Promise<BackupRows> {
  await loadRows(itemsOf(backup), storage, ({ key, problem }) => {
    throw new CodedError('invalid', `the backup cannot be restored in full: the row ${JSON.stringify(key)} ${problem}`);
  });
  let count = 0;
  for await (const page of rowsIn(storage)) count += page.length;
  return {
    head: { ...backup.head, dataFormat: 2, featureLevel: readMeta(storage).featureLevel },
    // The checksum identifies a restore. One that has received unconverted rows must not resume with these.
    end: { ...backup.end, rows: count, sha256: `${backup.end.sha256}-converted` },
    rows: () => rowsIn(storage),
  };
}

async function* itemsOf({ head, rows }: BackupRows): AsyncGenerator<readonly BackupItem[]> {
  yield [{ type: 'head', head }];
  for await (const batch of rows()) yield batch.map((row) => ({ type: 'row', row }));
}

async function* rowsIn(storage: Storage): AsyncGenerator<readonly BackupRow[]> {
  for await (const page of pagesOf(storage))
    yield page
      .filter(({ key }) => key !== HASH_KEY)
      .map(({ key, value }) => ({
        key,
        value: key === keys.meta ? metaForBackup(value) : Buffer.from(value).toString(),
      }));
}
