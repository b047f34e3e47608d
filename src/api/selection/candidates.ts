/**
 * Uses a job's counters and indexes to avoid reading all its runs. An index only supplies candidates: the scan still
 * visits them by row key and tests each, so its result does not depend on which way a step was read. The index of
 * deduplication keys cannot be used: it has only the newest run with each key.
 */

import { parseRunId, partsOfRun } from '../../jobs/ids.ts';
import type { RunPhase } from '../../jobs/run.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { type RunCounts, runCounts } from '../../scheduler/state/model/run-counts.ts';
import { isSealed, parseHistoryEntry } from '../../scheduler/state/model/run-history.ts';
import { idsIn, partsOfTimer, SECTION } from '../../scheduler/state/model/run-index.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import { NEW_STATUS, type StatusRow } from '../../scheduler/state/model/status-row.ts';
import { ACTIVE_PHASES, FINISHED_PHASES, type RunSelector } from '../runs/selector.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { ALL_FAILURES, failureRows } from '../state/failure-rows.ts';
import { historyPages } from '../state/history-pages.ts';

type ActivePhase = keyof RunCounts;

/** Each step reads and sorts the candidates again, so more than this are found by a range scan. */
const CANDIDATES_MAX = 12_000;
/** Reading a row by its key costs about as much as this many rows of a range. */
const LOOKUP_COST = 3;
/** Opening a range costs about as much as this many of its rows. */
const RANGE_COST = 30;
/** Each step searches the history again, so the failures in a longer one are found by a range scan. */
const HISTORY_MAX = 200_000;

const SECTIONS: Readonly<Record<ActivePhase, readonly string[]>> = {
  delayed: [],
  waiting: [SECTION.behind, SECTION.pending, SECTION.lanes],
  running: [SECTION.running],
  retrying: [SECTION.started, SECTION.pending],
};

interface ScanPlan {
  readonly active: readonly ActivePhase[];
  readonly hasFinished: boolean;
  readonly hasSucceeded: boolean;
  readonly isIndexed: boolean;
  /** An estimate: the counters do not say how many kept failures are also in the job's history. */
  readonly rows: number;
}

export function planScan(status: StatusRow, { phases }: RunSelector): ScanPlan {
  const isWanted = (phase: RunPhase): boolean => phases?.includes(phase) !== false;
  const [active, hasFinished] = [ACTIVE_PHASES.filter(isWanted) as ActivePhase[], FINISHED_PHASES.some(isWanted)];
  const counts = runCounts(status);
  const listed = status.finishedNext - status.finishedFirst + status.failedNext - status.failedFirst;
  const finished = Math.max(listed, status.failedRuns);
  const all = status.openRuns + status.delayedRuns + finished;
  const wantedActive = active.reduce((sum, phase) => sum + counts[phase], 0);
  const wanted = wantedActive + (hasFinished ? finished : 0);
  const isFew = isFewOf(wanted, all);
  const hasSucceeded = isWanted('succeeded');
  // A lower bound: no counter has the other failures in the history.
  const failed = Math.max(status.failedNext - status.failedFirst, status.failedRuns);
  const skipsSuccesses =
    hasFinished && !hasSucceeded && listed <= HISTORY_MAX && isFewOf(wantedActive + failed, all + RANGE_COST);
  return { active, hasFinished, hasSucceeded, isIndexed: isFew || skipsSuccesses, rows: isFew ? wanted : all };
}

function isFewOf(candidates: number, rangeRows: number): boolean {
  return candidates <= CANDIDATES_MAX && candidates * LOOKUP_COST < rangeRows;
}

/** Returns the sorted keys (`<cause><key>`) of all runs that may match, or undefined if a range scan is needed. */
export async function candidatesOf(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  selector: RunSelector,
): Promise<string[] | undefined> {
  if (selector.run !== undefined) return [partsOfRun(selector.run)[1]];
  const { active, hasFinished, hasSucceeded, isIndexed } = planScan(status, selector);
  if (!isIndexed) return undefined;
  const found = new Set<string>();
  const appliedIndex = (): number | undefined => reader.get(keys.meta)?.appliedIndex;
  if (active.length > 0) {
    const before = appliedIndex();
    let entries = 0;
    for (const id of activeIds(reader, uid, active)) {
      if (++entries > CANDIDATES_MAX) return undefined;
      if (parseRunId(id) !== undefined) found.add(partsOfRun(id)[1]);
    }
    // Another thread writes the state, and may have moved a run into a section that was already read.
    if (appliedIndex() !== before) return undefined;
  }
  if (!hasFinished) return [...found].sort();
  // Read the lists in the order in which a run passes through them, so that none is overlooked.
  let [listed, ended] = [0, 0];
  const skipSuccesses = (): boolean => !hasSucceeded;
  for await (const entries of historyPages(reader, uid, ALL_FAILURES, skipSuccesses)) {
    for (const entry of entries) if (hasSucceeded || !isSealed(entry)) found.add(parseHistoryEntry(entry).run);
    if (found.size > CANDIDATES_MAX) return undefined;
    if (listed === 0 && entries[0] !== undefined) ended = parseHistoryEntry(entries[0]).number + 1;
    listed += entries.length;
  }
  if (listed < Math.max(ended, status.finishedNext)) await addOlderFailures(reader, uid, found);
  return [...found].sort();
}

/** Also yields the IDs of timers that belong to no run. */
function* activeIds(reader: DiskReader, uid: string, phases: readonly ActivePhase[]): Iterable<string> {
  if (phases.includes('delayed')) for (const entry of entriesOf(reader, keys.timers(uid))) yield partsOfTimer(entry)[0];
  for (const prefix of new Set(phases.flatMap((phase) => SECTIONS[phase])))
    for (const { run } of idsIn(reader, uid, { prefix })) yield run;
}

async function addOlderFailures(reader: DiskReader, uid: string, found: Set<string>): Promise<void> {
  const status = reader.get(keys.status(uid)) ?? NEW_STATUS;
  for (let number = status.failedFirst; number < status.failedNext; number += 1) {
    const row = reader.get(keys.failed(uid, number));
    if (row !== undefined) found.add(row.run);
  }
  for await (const { row } of failureRows(reader, uid, status, { from: 0, to: status.finishedFirst }, false))
    found.add(row.run);
}
