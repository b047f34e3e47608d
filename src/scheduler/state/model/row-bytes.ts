/** Encodes rows as JSON with a format version. */

import { withDefaults, withoutDefaults } from '../../../base/json/defaults.ts';
import { fullJob, shortJob } from '../../../jobs/job.ts';
import { checkVersion, type WrittenRow } from './feature-level.ts';
import { type PackedRun, packRun, unpackRun } from './packed-run.ts';
import type { StateRow } from './state-row.ts';
import { NEW_STATUS, type StatusRow } from './status-row.ts';

/** Version 2 omits job and status fields that have their default values. */
const ROW_VERSION = 2;
/** Its version tells the data format of a directory or a snapshot. */
const META_VERSION = 3;
const PACKED_RUN_VERSION = 4;

export function encodeRow(row: StateRow): Uint8Array {
  if (row.type === 'run' && row.phase === 'succeeded' && row.isPacked === true)
    return Buffer.from(JSON.stringify([PACKED_RUN_VERSION, packRun(row)]));
  return Buffer.from(JSON.stringify([row.type === 'meta' ? META_VERSION : ROW_VERSION, shortRow(row)]), 'utf8');
}

/** The backup format gives the `meta` row the same version as other rows. */
export function metaForBackup(stored: Uint8Array): string {
  return JSON.stringify([ROW_VERSION, decodeRow(stored)]);
}

function shortRow(row: StateRow): object {
  if (row.type === 'job') return { ...row, job: shortJob(row.job) };
  return row.type === 'status' ? { type: row.type, ...withoutDefaults(row, NEW_STATUS) } : row;
}

export function decodeRow<Row extends StateRow>(bytes: Uint8Array): Row {
  return readRow<Row>(JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8')));
}

export function readRow<Row extends StateRow>([version, written]: WrittenRow): Row {
  if (version === PACKED_RUN_VERSION && Array.isArray(written)) return unpackRun(written as object as PackedRun) as Row;
  const row = written as Row;
  if (version !== META_VERSION || row.type !== 'meta') checkVersion('row', version, ROW_VERSION);
  if (row.type === 'job') return { ...row, job: fullJob(row.job) };
  return row.type === 'status' ? (withDefaults<StatusRow>(row, NEW_STATUS) as Row) : row;
}
