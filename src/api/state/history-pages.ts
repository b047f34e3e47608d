/** Reads a job's history in bulk, for readers that skip most entries without reading their runs. */

import { pause } from '../../base/system-clock.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { historyPrefix } from '../../scheduler/state/model/run-history.ts';
import { readIndex } from '../../scheduler/state/model/sorted-index.ts';
import type { DiskReader } from './disk-reader.ts';
import type { FailureRange } from './failure-rows.ts';

const ENTRIES_PER_TURN = 1_000;

/** Yields the unparsed entries of a range, newest first. */
export async function* historyPages(
  reader: DiskReader,
  uid: string,
  { from, to }: FailureRange,
): AsyncIterable<readonly string[]> {
  const first = historyPrefix(from);
  for (let end = historyPrefix(to); ; ) {
    const entries = readIndex(reader, keys.history(uid), (index) => index.lastEntries(first, end, ENTRIES_PER_TURN));
    yield entries;
    if (entries.length < ENTRIES_PER_TURN) return;
    end = entries.at(-1) as string;
    await pause();
  }
}
