/** Iterates over the runs of one job on disk, yielding to the event loop during long scans. */

import { pause } from '../../base/system-clock.ts';
import { HOUR_MS } from '../../base/time-units.ts';
import { parseRunId, timeOfRunId } from '../../jobs/ids.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import { historyOf, parseHistoryEntry, retainedRuns } from '../../scheduler/state/model/run-history.ts';
import { groupOfEntry, OPEN_SECTIONS, SECTION, waitIdOfEntry } from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { isFannedOut, type RunRow, type WaitRow } from '../../scheduler/state/model/run-row.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { AttemptView, RunView } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { failureRows } from '../state/failure-rows.ts';
import { historyPages } from '../state/history-pages.ts';
import { newestEntries } from '../state/merged-indexes.ts';
import type { Page } from '../state/page.ts';
import { type ExecutionOrder, LIST_MAX, listExecutions } from './list-executions.ts';

const ROWS_PER_TURN = 200;
const ENTRIES_PER_TURN = 2_000;

export interface RunsWanted {
  /** How many runs to return at most. */
  readonly end: number | null;
  /** The caller only looks for something among the newest and the running runs, and needs no total. */
  readonly isSample?: boolean;
}

/** For readers that skip a backlog: this many of a job's newest active runs are read. */
const ACTIVE_MAX = 500;
const SAMPLE_MAX = 2_000;

/** The first runs of `runsOfJob`. The total stops at `LIST_MAX`. */
export async function listJobRuns(
  reader: DiskReader,
  uid: string,
  { end, isSample = false }: RunsWanted,
): Promise<Page<RunRow>> {
  const isLong = (reader.get(keys.status(uid))?.openRuns ?? 0) > LIST_MAX;
  const itemsMax = Math.min(end ?? LIST_MAX, isSample ? SAMPLE_MAX : LIST_MAX);
  const items: RunRow[] = [];
  let total = 0;
  const activeMax = isLong ? itemsMax + 1 : LIST_MAX;
  for await (const run of runsOfJob(reader, uid, isSample ? ACTIVE_MAX : activeMax)) {
    if (run.isDeleted) continue;
    const isFull = items.length === itemsMax;
    if (total === LIST_MAX || (isFull && (isLong || isSample))) return { items, total: LIST_MAX, isCut: true };
    if (!isFull) items.push(run);
    total += 1;
  }
  return { items, total };
}

/** With a backlog, omits the attempts of older runs that are waiting to retry, and marks the list as cut. */
export async function listJobExecutions(
  reader: DiskReader,
  uid: string,
  order: ExecutionOrder,
): Promise<Page<AttemptView>> {
  const { openRuns = 0, backoffRuns = 0 } = reader.get(keys.status(uid)) ?? {};
  const isLong = openRuns > LIST_MAX;
  const page = await listExecutions(reader, runsOfJob(reader, uid, isLong ? ACTIVE_MAX : LIST_MAX), order);
  return isLong && backoffRuns > 0 ? { ...page, isCut: true } : page;
}

/**
 * Active runs, then finished runs, each newest first. A caller that may read on to the finished runs sets `activeMax`:
 * beyond that many active runs, only those with an attempt in progress are yielded.
 */
export async function* runsOfJob(
  reader: DiskReader,
  uid: string,
  activeMax = Number.POSITIVE_INFINITY,
): AsyncIterable<RunRow> {
  const status = reader.get(keys.status(uid));
  if (status === undefined) return;
  yield* openRunsOf(reader, uid, activeMax);
  for await (const { run } of finishedRuns(reader, uid, status, status.finishedNext)) yield run;
}

async function* openRunsOf(reader: DiskReader, uid: string, activeMax: number): AsyncIterable<RunRow> {
  const groups = new Map<string, string>();
  const running = new Set<string>();
  // The running runs are read last, so that a run that starts meanwhile is not overlooked.
  for (const section of activeMax === 0 ? [SECTION.running] : OPEN_SECTIONS.toReversed()) {
    let left = section === SECTION.running ? LIST_MAX + 1 : Math.min(activeMax, LIST_MAX + 1);
    for await (const entry of newestEntries(reader, uid, section)) {
      const { run } = waitIdOfEntry(uid, entry);
      groups.set(run, groupOfEntry(entry));
      if (section === SECTION.running) running.add(run);
      if (--left === 0) break;
      if (groups.size % ENTRIES_PER_TURN === 0) await pause();
    }
  }
  const newestFirst = [...groups].sort(([, left], [, right]) => (left < right ? 1 : -1));
  for (const [position, [id]] of newestFirst.entries()) {
    const run = position < activeMax || running.has(id) ? findRun(reader, id) : undefined;
    if (run !== undefined) yield run;
    if ((position + 1) % ROWS_PER_TURN === 0) await pause();
  }
}

export async function* finishedRuns(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  before: number,
): AsyncIterable<{ readonly number: number; readonly run: RunRow }> {
  let [rows, oldest] = [0, before];
  for (const { number, run } of retainedRuns(reader, uid, status, before)) {
    if (++rows % ROWS_PER_TURN === 0) await pause();
    if (run !== undefined) yield { number, run };
    oldest = number;
  }
  // Kept failures outlive the history.
  for await (const { number, row } of failureRows(reader, uid, status, { from: 0, to: oldest }, true)) {
    if (++rows % ROWS_PER_TURN === 0) await pause();
    const run = reader.get(keys.run(uid, row.run));
    if (run !== undefined) yield { number, run };
  }
}

/** Like `finishedRuns`, but does not read the runs whose history entries `skip` accepts. See `historyPages`. */
export async function* finishedRunsExcept(
  reader: DiskReader,
  uid: string,
  status: StatusRow,
  before: number,
  skip: { readonly entry: (text: string) => boolean; readonly successes: (count: number) => boolean },
): ReturnType<typeof finishedRuns> {
  let oldest = before;
  for await (const entries of historyPages(reader, uid, { from: status.finishedFirst, to: before }, skip.successes))
    for (const entry of entries) {
      if (skip.entry(entry)) continue;
      const { number, run: key } = parseHistoryEntry(entry);
      const run = reader.get(keys.run(uid, key));
      oldest = number;
      if (run !== undefined) yield { number, run };
    }
  // Retention may have moved failures out of the history meanwhile.
  const latest = reader.get(keys.status(uid)) ?? status;
  yield* finishedRuns(reader, uid, latest, Math.min(oldest, latest.finishedFirst));
}

/** For a run that was not found: the name of its job, if the run was deleted, or the job has dropped runs as old. */
export function jobOfExpiredRun(reader: DiskReader, run: string): string | undefined {
  const parts = parseRunId(run);
  const status = parts && reader.get(keys.status(parts.uid));
  if (parts === undefined || status === undefined) return undefined;
  const stub = findRun(reader, run);
  if (stub?.isDeleted) return stub.job;
  if (status.finishedFirst === 0) return undefined;
  const atMs = timeOfRunId(parts);
  // A time far in the future comes from a hashed id, whose age is unknown.
  const isHashed = parts.nominalMs === null && atMs > (reader.get(keys.meta)?.loggedMs ?? 0) + HOUR_MS;
  const isRecent = !isHashed && atMs > (historyOf(reader, parts.uid, status).allMs ?? Number.POSITIVE_INFINITY);
  return isRecent ? undefined : reader.get(keys.job(parts.uid))?.job.name;
}

/** Whether retention has shortened the job's history so far that it no longer covers the time since `sinceMs`. */
export function mayHaveDroppedRuns(reader: DiskReader, uid: string, sinceMs: number | null): boolean {
  const status = reader.get(keys.status(uid));
  const oldestMs = status === undefined ? null : historyOf(reader, uid, status).allMs;
  return oldestMs !== null && oldestMs >= (sinceMs ?? 0);
}

/** Pending retries examined per run. */
const WAITS_MAX = 1_000;

/** The earliest time of a run's pending retry, or null if there is none. */
export async function nextTryMs(
  reader: DiskReader,
  { id, state }: Pick<RunView, 'id' | 'state'>,
): Promise<number | null> {
  const run = state === 'running' ? findRun(reader, id) : undefined;
  if (run === undefined || !isFannedOut(run)) return run?.wait?.fromMs ?? null;
  const waits = await reader.page(...rangeOf('wait', id), WAITS_MAX);
  const times = waits.map(({ value }) => decodeRow<WaitRow>(value).fromMs);
  return times.length === 0 ? null : Math.min(...times);
}
