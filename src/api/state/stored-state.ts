/** The state on disk, which the reads of all resources share. */

import type { RecordKind, RecordRow } from '../../scheduler/state/model/record-rows.ts';
import { keys, type ScannedKind } from '../../scheduler/state/model/row-keys.ts';
import { kindOfKey } from '../../scheduler/state/model/row-kinds.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import type { DiskReader } from './disk-reader.ts';
import type { JobIndex } from './job-index.ts';
import type { ReadableState } from './readable-state.ts';

/** The applied log index that a result reflects. */
export interface Indexed {
  readonly index: number;
}

export type StoredState = ReturnType<typeof storedState>;

export function storedState(reader: DiskReader, readable: ReadableState, jobIndex: JobIndex) {
  const stored = (): Promise<number> => readable.stored(false);
  return {
    reader,
    jobIndex,
    /** Waits until every log entry applied so far is on disk, and returns that index. Most reads start with this. */
    stored,
    meta: () => reader.get(keys.meta),
    /** Calls `read` after `stored`, and adds the index to its result. */
    async indexed<Found extends object>(read: (index: number) => Found | Promise<Found>): Promise<Found & Indexed> {
      const index = await stored();
      return { ...(await read(index)), index };
    },
    /** Like `indexed`, for one job. Undefined if the job does not exist or `read` finds nothing. */
    async ofJob<Found extends object>(
      name: string,
      read: (row: JobRow) => Found | undefined | Promise<Found | undefined>,
    ): Promise<(Found & Indexed) | undefined> {
      const index = await stored();
      const row = jobNamed(reader, name);
      const found = row && (await read(row));
      return found && { ...found, index };
    },
    async records<Kind extends RecordKind>(kind: Kind): Promise<readonly RecordRow<Kind>[]> {
      await stored();
      const rows: RecordRow<Kind>[] = [];
      await reader.each(kindOfKey(kind) as ScannedKind, (row) => void rows.push(row as RecordRow<Kind>));
      return rows;
    },
  };
}

export function jobNamed(reader: DiskReader, name: string): JobRow | undefined {
  const uid = reader.get(keys.name(name))?.uid;
  return uid === undefined ? undefined : reader.get(keys.job(uid));
}
