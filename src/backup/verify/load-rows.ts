/** Copies a backup's rows into an empty storage. Those of data format 1 are converted. */
import { CodedError } from '../../base/errors.ts';
import type { Violation } from '../../scheduler/invariants/inspection.ts';
import { putRows } from '../../store/async-storage.ts';
import { isStorageKey, type Row, type Storage } from '../../store/storage.ts';
import type { BackupHead, BackupItem } from '../backup-format.ts';
import { canCheckRows } from '../restorable.ts';

type Report = (violation: Violation) => void;

const BATCH = { rows: 2_000, bytes: 1024 * 1024 } as const;

/** `items` must start with the head, as those of `readBackup` do. */
export async function loadRows(
  items: AsyncIterable<readonly BackupItem[]>,
  storage: Storage,
  report: Report,
): Promise<BackupHead> {
  let head: BackupHead | undefined;
  const rows: Row[] = [];
  let bytes = 0;
  const flush = async (): Promise<void> => {
    const needsConversion = head?.dataFormat === undefined && head?.isJobsOnly === false;
    bytes = 0;
    if (!needsConversion) return putRows(storage, rows.splice(0));
    const { convertBackupRows } = await import('../../migrations/convert-format-1.ts');
    return convertBackupRows(rows.splice(0), storage, (key, problem) => report({ key, problem }));
  };
  for await (const batch of items)
    for (const item of batch) {
      if (item.type === 'head') head = supported(item.head);
      if (item.type !== 'row') continue;
      const { key, value } = item.row;
      if (isStorageKey(key)) rows.push({ key, value: Buffer.from(value) });
      else report({ key, problem: 'has a key that is not printable ASCII' });
      bytes += value.length;
      if (rows.length >= BATCH.rows || bytes >= BATCH.bytes) await flush();
    }
  await flush();
  return head as BackupHead;
}

function supported(head: BackupHead): BackupHead {
  if (canCheckRows(head)) return head;
  const { featureLevel, version } = head;
  throw new CodedError('invalid', `cannot verify feature level ${featureLevel}: use carillon ${version} or newer`);
}
