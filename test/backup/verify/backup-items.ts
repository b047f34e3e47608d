import type { BackupHead, BackupItem } from '../../../src/backup/backup-format.ts';
import { KNOWN_LEVEL } from '../../../src/scheduler/state/model/feature-level.ts';
import { encodeRow } from '../../../src/scheduler/state/model/row-bytes.ts';
import type { StateRow } from '../../../src/scheduler/state/model/state-row.ts';

/** A backup of any rows, which need not match a row hash. A feature level below 11 means data format 1. */
export async function* backupItems(
  rows: Iterable<readonly [key: string, row: StateRow | Uint8Array]>,
  { featureLevel = KNOWN_LEVEL, isJobsOnly = false } = {},
): AsyncGenerator<readonly BackupItem[]> {
  const origin = { cluster: 'dev', uuid: 'u', index: 1, loggedMs: 0, rowHash: 0, featureLevel, version: '9.0.0' };
  const head: BackupHead = { format: 1, ...origin, isJobsOnly, hasOutputs: false };
  yield [{ type: 'head', head: featureLevel < 11 ? head : { ...head, dataFormat: 2 } }];
  yield [...rows]
    .sort(([left], [right]) => (left < right ? -1 : 1))
    .map(([key, row]) => ({
      type: 'row',
      row: { key, value: Buffer.from('type' in row ? encodeRow(row) : row).toString() },
    }));
}
