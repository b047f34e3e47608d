/** Clones a stored job many times, directly into the state of stopped servers. No clone is due for hours. */

import { uidOf } from '../../src/jobs/ids.ts';
import { nextDue } from '../../src/jobs/schedule/catch-up.ts';
import { createIntlZones } from '../../src/jobs/schedule/time/intl-zones.ts';
import { Schedules } from '../../src/scheduler/leader/planning/schedules.ts';
import { decodeRow, encodeRow } from '../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { JobRow, NameRow } from '../../src/scheduler/state/model/rows.ts';
import type { StatusRow } from '../../src/scheduler/state/model/status-row.ts';
import { openStateStorage } from '../../src/scheduler/storage/state-names.ts';
import { recordCleanStop } from '../../src/scheduler/storage/verify.ts';
import type { Row, Storage } from '../../src/store/storage.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { RowWriter } from '../row-writer.ts';

/** No log reaches this index, so the uids cannot collide. */
const FIRST_INDEX = 2 ** 40;
const JOBS_PER_INDEX = 500;
/** Keeps the clones from falling due during the measurement. */
const HOURS_AHEAD = 4;
const HOURS = 16;

/** A clone's further rows, and the fields of its status that refer to them. */
export interface ClonePast {
  readonly status: Partial<StatusRow>;
  readonly rows: readonly Row[];
}

type PastOf = (uid: string, number: number) => ClonePast;

/** `directories` are the servers' data directories, and `original` is the name of the job to clone. */
export async function writeManyJobs(
  directories: readonly string[],
  original: string,
  count: number,
  pastOf?: PastOf,
): Promise<void> {
  const stores = await Promise.all(
    directories.map(async (directory) => {
      const disk = await openSystemDisk(directory);
      return { disk, ...(await openStateStorage(disk)) };
    }),
  );
  const writer = new RowWriter(stores.map(({ storage }) => storage));
  for (const row of rowsOf(stores[0]?.storage as Storage, original, count, pastOf)) await writer.put(row);
  await writer.end(count);
  for (const { disk, name, storage } of stores) {
    await recordCleanStop(disk, name, storage);
    await storage.close();
    await disk.close();
  }
}

/** Yields rows roughly in key order, to minimise LevelDB compaction. */
function* rowsOf(storage: Storage, original: string, count: number, pastOf?: PastOf): Generator<Row> {
  const read = <RowType extends JobRow | StatusRow | NameRow>(key: string) =>
    decodeRow<RowType>(storage.get(key) as Uint8Array);
  const { uid: originalUid } = read<NameRow>(keys.name(original));
  const job = read<JobRow>(keys.job(originalUid));
  const status = read<StatusRow>(keys.status(originalUid));
  const schedules = new Schedules(createIntlZones());
  const firstHour = new Date().getUTCHours() + HOURS_AHEAD;
  const uids: string[] = [];
  const dueKeys: string[] = [];
  for (let position = 0; position < JOBS_PER_INDEX; position += 1)
    for (let number = position; number < count; number += JOBS_PER_INDEX)
      uids.push(uidOf(position, FIRST_INDEX + Math.floor(number / JOBS_PER_INDEX)));
  const nameOf = (number: number) => `team-${number % 23}-job-${number}`;
  for (const [number, uid] of uids.entries()) {
    const schedule = `0 ${(number * 13) % 60} ${(firstHour + (number % HOURS)) % 24} * * *`;
    const row: JobRow = { ...job, uid, job: { ...job.job, name: nameOf(number), schedule } };
    const nextMs = nextDue(schedules.sourceOf(row, status.cursorMs)) as number;
    dueKeys.push(keys.due(nextMs, uid));
    yield { key: keys.job(uid), value: encodeRow(row) };
    const past = pastOf?.(uid, number);
    yield* past?.rows ?? [];
    yield { key: keys.status(uid), value: encodeRow({ ...status, ...past?.status, nextMs }) };
    const name: NameRow = { type: 'name', uid };
    yield { key: keys.name(row.job.name), value: encodeRow(name) };
  }
  for (const key of dueKeys.sort()) yield { key, value: encodeRow({ type: 'due' }) };
}
