/**
 * The one definition of what a restore accepts, for the server, `carillon restore` and the verification of backups.
 * A backup holds data that was accepted once, so the limits of new requests do not apply to it. The checks here only
 * keep out of the Raft log what the servers could not replicate or store.
 */

import { CodedError } from '../base/errors.ts';
import { DEFAULT_LIMITS, ENTRY_HEADROOM_BYTES } from '../raft/core/state.ts';
import { parseBackupRow } from '../scheduler/state/cluster/restore.ts';
import { KNOWN_LEVEL } from '../scheduler/state/model/feature-level.ts';
import type { RestoredRow, RowPart } from '../scheduler/state/model/meta-fields.ts';
import { readRow } from '../scheduler/state/model/row-bytes.ts';
import { kindOfKey } from '../scheduler/state/model/row-kinds.ts';
import { isStorageKey } from '../store/storage.ts';
import type { BackupHead, BackupItem, BackupRow } from './backup-format.ts';
import { LINE_BYTES_MAX } from './read-backup.ts';

/** The largest row that fits in one log entry, together with the rest of its command. */
const WHOLE_ROW_BYTES_MAX = DEFAULT_LIMITS.entryBytesMax + ENTRY_HEADROOM_BYTES - 4 * 1024;
/** The rows of one request, unless a single row is larger: half the maximum size of a log entry. */
export const STEP_BYTES = 256 * 1024;
const STEP_ROWS = 500;
/** Fills a step, as base64. */
const PART_BYTES = (STEP_BYTES / 4) * 3;
export const ROW_PARTS_MAX = Math.ceil(LINE_BYTES_MAX / PART_BYTES);

/** Returns why a server rejects the row, or undefined if it accepts it. */
export function whyUnrestorable({ key, value }: BackupRow): string | undefined {
  if (!isStorageKey(key)) return 'has a key that is not printable ASCII';
  const parsed = parseBackupRow(value);
  return typeof parsed === 'string' ? parsed : undefined;
}

export function needsParts(row: BackupRow): boolean {
  return bytesOf(row) > WHOLE_ROW_BYTES_MAX;
}

/** Only a build that knows a backup's feature level can judge its rows. */
export function canCheckRows({ featureLevel }: BackupHead): boolean {
  return featureLevel <= KNOWN_LEVEL;
}

/** Whether a row of data format 2 stands for an unfinished attempt. */
export function isOpenAttempt({ key, value }: BackupRow): boolean {
  if (!value.includes('"state":"assigned"')) return kindOfKey(key) === 'open';
  const written = parseBackupRow(value);
  const row = typeof written === 'string' ? undefined : readRow(written);
  const attempt = row?.type === 'run' ? row.attempt : row;
  return attempt?.type === 'execution' && attempt.state === 'assigned';
}

/** Finds the first row of a backup that a restore would reject or skip. */
export class RestoreCheck {
  #isChecking = false;
  #lastKey = '';
  #problem: string | undefined;

  add(items: readonly BackupItem[]): void {
    for (const item of items) {
      if (item.type === 'head') this.#isChecking = canCheckRows(item.head);
      else if (item.type === 'row' && this.#isChecking) this.#problem ??= this.#check(item.row);
    }
  }

  /** Throws `invalid` if there was such a row. */
  assertRestorable(file: string): void {
    if (this.#problem !== undefined)
      throw new CodedError('invalid', `${file} cannot be restored in full: ${this.#problem}`);
  }

  #check(row: BackupRow): string | undefined {
    const problem = row.key < this.#lastKey ? 'is out of order' : whyUnrestorable(row);
    this.#lastKey = `${row.key}\0`;
    return problem && `the row ${JSON.stringify(row.key)} ${problem}`;
  }
}

export type RowsStep =
  { readonly step: 'rows'; readonly rows: readonly RestoredRow[] } | ({ readonly step: 'part' } & RowPart);

/** Splits a backup's rows into the steps of a restore, starting after the key `after`. */
export async function* restoreSteps(
  batches: AsyncIterable<readonly BackupRow[]>,
  after = '',
): AsyncGenerator<RowsStep> {
  let rows: RestoredRow[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    for (const row of batch.filter(({ key }) => key > after)) {
      const size = bytesOf(row);
      if (rows.length === STEP_ROWS || (rows.length > 0 && bytes + size > STEP_BYTES)) {
        yield { step: 'rows', rows };
        rows = [];
        bytes = 0;
      }
      if (needsParts(row)) yield* partsOfRow(row);
      else {
        rows.push([row.key, JSON.parse(row.value)]);
        bytes += size;
      }
    }
  }
  if (rows.length > 0) yield { step: 'rows', rows };
}

export function* partsOfRow({ key, value }: BackupRow, partBytes = PART_BYTES): Generator<RowsStep> {
  const bytes = Buffer.from(value);
  const count = Math.ceil(bytes.length / partBytes);
  for (let index = 0; index < count; index += 1)
    yield {
      step: 'part',
      key,
      index,
      count,
      data: bytes.toString('base64', index * partBytes, (index + 1) * partBytes),
    };
}

function bytesOf({ key, value }: BackupRow): number {
  return JSON.stringify(key).length + Buffer.byteLength(value);
}
