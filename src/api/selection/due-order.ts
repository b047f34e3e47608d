/** Reads a job's delayed and retrying runs in the order in which they fall due. */

import { parseRunId, partsOfRun } from '../../jobs/ids.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { parseWaitId, partsOfTimer, TIME_LENGTH, timerEntry } from '../../scheduler/state/model/run-index.ts';
import { attemptOf, backoffsOf, findRun } from '../../scheduler/state/model/run-lookup.ts';
import { isFannedOut, type RunRow, type Wait } from '../../scheduler/state/model/run-row.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import type { DiskReader } from '../state/disk-reader.ts';

const ENTRIES_PER_READ = 500;

/** Yields pages of timer entries from the position `first` on. Each is read in one turn, since the index changes. */
export function* timerPages(reader: DiskReader, uid: string, first: string): Iterable<readonly string[]> {
  const from = first && `${first.slice(0, TIME_LENGTH)}/${uid}-${first.slice(TIME_LENGTH)}`;
  // `after` is exclusive, so start a little earlier.
  for (let after: string | undefined = from.slice(0, -1); after !== undefined;) {
    const page: string[] = [];
    for (const entry of entriesOf(reader, keys.timers(uid), { after }))
      if (entry >= from && page.push(entry) === ENTRIES_PER_READ) break;
    yield page;
    after = page[ENTRIES_PER_READ - 1];
  }
}

/** Omits a run with an attempt after `startMs`, which has a new timer and would be visited twice. */
export function runOfTimer(reader: DiskReader, entry: string, startMs: number): RunRow | undefined {
  const { run: id, ordinal } = parseWaitId(partsOfTimer(entry)[0]);
  const row = parseRunId(id) && findRun(reader, id);
  if (row !== undefined && isFannedOut(row) && ordinal !== null) return atFirstBackoff(reader, row, ordinal, startMs);
  if (row?.phase !== 'delayed' && row?.phase !== 'retrying') return undefined;
  return entry.startsWith(dueTimeOf(row)) && (row.attempt?.assignedMs ?? 0) <= startMs ? row : undefined;
}

/** A run with a timer for each target is visited once, as if it were retrying with the first target's backoff. */
function atFirstBackoff(reader: DiskReader, row: RunRow, ordinal: number, startMs: number): RunRow | undefined {
  const isOld = (wait: Wait): boolean =>
    (attemptOf(reader, row, wait.ordinal ?? 0, wait.attempt - 1)?.assignedMs ?? 0) <= startMs;
  for (const wait of backoffsOf(reader, row, startMs))
    if (isOld(wait)) return wait.ordinal === ordinal ? ({ ...row, phase: 'retrying', wait } as RunRow) : undefined;
  return undefined;
}

export function duePosition(row: RunRow): string {
  return `${dueTimeOf(row)}${partsOfRun(row.id)[1]}`;
}

function dueTimeOf({ wait, beginsMs = 0 }: RunRow): string {
  return timerEntry('', wait?.fromMs ?? beginsMs).slice(0, TIME_LENGTH);
}
