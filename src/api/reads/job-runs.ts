/** Iterates over the runs of one job on disk, yielding to the event loop during long scans. */

import { pause } from '../../base/system-clock.ts';
import { retainedRuns } from '../../scheduler/state/model/reader.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { RunRow, WaitRow } from '../../scheduler/state/model/rows.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { DiskReader } from './disk-reader.ts';

const ROWS_PER_TURN = 200;

/** Active runs, then finished runs, each newest first. */
export async function* runsOfJob(reader: DiskReader, uid: string): AsyncIterable<RunRow> {
  const status = reader.get<StatusRow>(keys.status(uid));
  if (status === undefined) return;
  yield* openRunsOf(reader, uid, status);
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedNext)) yield run;
}

async function* openRunsOf(reader: DiskReader, uid: string, { openHead }: StatusRow): AsyncIterable<RunRow> {
  let rows = 0;
  for (let key = openHead; key !== null; ) {
    if (++rows % ROWS_PER_TURN === 0) await pause();
    const run: RunRow | undefined = reader.get<RunRow>(keys.run(uid, key));
    if (run === undefined) return;
    yield run;
    key = run.older;
  }
}

export async function* finishedRuns(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  before: number,
): AsyncIterable<{ readonly number: number; readonly run: RunRow }> {
  let rows = 0;
  for (const { number, run } of retainedRuns(reader, uid, status, before)) {
    if (++rows % ROWS_PER_TURN === 0) await pause();
    if (run !== undefined) yield { number, run };
  }
}

/** Pending retries examined per run. */
const WAITS_MAX = 1_000;

/** The earliest time of a run's pending retry, or null if there is none. */
export async function nextTryMs(
  reader: DiskReader,
  { id, state }: Pick<RunRow, 'id' | 'state'>,
): Promise<number | null> {
  if (state !== 'running') return null;
  const waits = await reader.page(`${keys.wait(id, null)}/`, `${keys.wait(id, null)}0`, WAITS_MAX);
  const times = waits.map(({ value }) => decodeRow<WaitRow>(value).fromMs);
  return times.length === 0 ? null : Math.min(...times);
}
