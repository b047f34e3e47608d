/** Copies a backup's rows into an empty storage. Those of data format 1 are converted as by a restore. */
import { CodedError, messageOf } from '../../base/errors.ts';
import type { Violation } from '../../scheduler/invariants/inspection.ts';
import { State } from '../../scheduler/state/core/state.ts';
import { convertMeta } from '../../scheduler/state/format-1/convert-rows.ts';
import type { OldRow } from '../../scheduler/state/format-1/old-rows.ts';
import { restoreOldRow } from '../../scheduler/state/format-1/restore-rows.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { isStorageKey, type Row, type Storage } from '../../store/storage.ts';
import type { BackupHead, BackupItem } from '../backup-format.ts';
import { canCheckRows } from '../restorable.ts';
import { putRows } from './scratch.ts';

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
  const flush = (): Promise<void> => {
    const needsConversion = head?.dataFormat === undefined && head?.isJobsOnly === false;
    bytes = 0;
    return needsConversion ? convertRows(storage, rows.splice(0), report) : putRows(storage, rows.splice(0));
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

/** Each batch has its own `State`, so no cache outlives it. */
async function convertRows(storage: Storage, rows: readonly Row[], report: Report): Promise<void> {
  const state = new State(storage);
  for (const { key, value } of rows) {
    try {
      const old = decodeRow(value) as OldRow;
      if (old.type === 'meta') state.meta = convertMeta({ state, events: [] }, old);
      else restoreOldRow(state, key, old);
    } catch (error) {
      // If the storage has failed, so does the flush.
      report({ key, problem: `cannot be converted from data format 1 (${messageOf(error)})` });
    }
  }
  const error = await new Promise<Error | null>((resolve) => state.flush(resolve));
  if (error !== null) throw error;
}
