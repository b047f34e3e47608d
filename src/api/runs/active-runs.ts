/**
 * Lists active runs without reading a whole backlog. They form two sections of the run list:
 *
 *   open      runs with an attempt in progress, and the waiting runs of jobs that have few; sorted in memory
 *   backlog   the waiting runs of the other jobs, job by job, a page at a time
 */

import { pause } from '../../base/system-clock.ts';
import { partsOfRun } from '../../jobs/ids.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import { padded } from '../../scheduler/state/model/key-parts.ts';
import { runCounts } from '../../scheduler/state/model/run-counts.ts';
import { openRunIds, SECTION, waitIdOfEntry } from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { hasEnded, stateOf } from '../../scheduler/state/model/run-row.ts';
import { LAST } from '../../scheduler/state/model/sorted-index.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { newestEntries } from '../state/merged-indexes.ts';
import { type FoundRunId, runsWithKey } from './delayed-runs.ts';
import { cursorAtEntry, entryOfCursor, type RunCursor } from './run-cursor.ts';

export interface ActiveFilter {
  /** Null for all jobs. */
  readonly uid: string | null;
  /** Only runs that have had an attempt can match, so a backlog matters only for its retries. */
  readonly isStartedOnly: boolean;
  /** No run that waits for a slot can match. */
  readonly skipsLanes?: boolean;
  readonly key: string | undefined;
  readonly isOfWantedJob: (run: string) => boolean;
}

interface Survey {
  /** The runs of the `open` section, with the time at which each was last queued or assigned. */
  readonly sinceMs: Map<string, number>;
  /** The jobs in the `backlog` section by UID, with the index sections to read, in descending order. */
  readonly backlogged: Map<string, readonly string[]>;
}

/** A job with more waits than this has a backlog. */
const SORTED_PER_JOB_MAX = 100;
/** Once this many runs are to be sorted, all further jobs with waits count as having a backlog. */
const SORTED_MAX = 20_000;
const ROWS_PER_TURN = 200;
const NO_TIME = padded(0, 15);

export class ActiveRuns {
  readonly #reader: DiskReader;
  readonly #filter: ActiveFilter;
  #survey: Promise<Survey> | undefined;

  constructor(reader: DiskReader, filter: ActiveFilter) {
    this.#reader = reader;
    this.#filter = filter;
  }

  /** Most recently queued or assigned first. */
  async *open(after: RunCursor | null): AsyncIterable<FoundRunId> {
    const { sinceMs } = await this.#surveyed();
    const cursors = [...sinceMs].map(([run, atMs]): RunCursor => ({ list: 'open', at: padded(atMs, 15), run }));
    cursors.sort((left, right) => (isBefore(left, right) ? -1 : 1));
    for (const place of cursors) if (after === null || isBefore(after, place)) yield { place };
  }

  /** A job's most recently queued runs come first, and then its retries. */
  async *backlog(after: RunCursor | null): AsyncIterable<FoundRunId> {
    const { sinceMs, backlogged } = await this.#surveyed();
    const { key } = this.#filter;
    const afterUid = after === null ? LAST : partsOfRun(after.run)[0];
    const uids = [...backlogged.keys()].filter((uid) => uid <= afterUid);
    for (const uid of uids.sort().reverse()) {
      if (key !== undefined) {
        const runs: string[] = [];
        for await (const run of runsWithKey(this.#reader, uid, key))
          if (!sinceMs.has(run.id) && !hasEnded(run) && stateOf(run) !== 'delayed') runs.push(run.id);
        for (const run of runs.sort().reverse())
          if (after === null || uid !== afterUid || run < after.run)
            yield { place: { list: 'backlog', at: NO_TIME, run } };
        continue;
      }
      const to = (after !== null && uid === afterUid ? entryOfCursor(after) : undefined) ?? LAST;
      for (const section of backlogged.get(uid) ?? []) {
        if (section > to) continue;
        for await (const entry of newestEntries(this.#reader, uid, section, to.startsWith(section) ? to : undefined)) {
          const { run } = waitIdOfEntry(uid, entry);
          const place = cursorAtEntry('backlog', NO_TIME, run, entry);
          yield sinceMs.has(run) ? { place, isPassed: true } : { place };
        }
      }
    }
  }

  #surveyed(): Promise<Survey> {
    this.#survey ??= this.#take();
    return this.#survey;
  }

  async #take(): Promise<Survey> {
    const reader = this.#reader;
    const { sinceMs, backlogged }: Survey = { sinceMs: new Map(), backlogged: new Map() };
    const { isStartedOnly, skipsLanes } = this.#filter;
    const lanes = skipsLanes ? [] : [SECTION.lanes];
    const waiting = isStartedOnly ? [SECTION.started] : [...lanes, SECTION.started, SECTION.pending];
    for await (const uid of reader.activeJobs(this.#filter.uid)) {
      const status = this.#filter.isOfWantedJob(`${uid}-`) ? findStatus(reader, uid) : undefined;
      if (status === undefined) continue;
      const isBacklog = status.waitingRuns + status.backoffRuns > SORTED_PER_JOB_MAX || sinceMs.size >= SORTED_MAX;
      // Slots do not limit the running runs: a run on several nodes is among them during its backoffs too.
      if (runCounts(status).running > SORTED_MAX) {
        backlogged.set(uid, [...waiting, SECTION.running].sort().reverse());
        continue;
      }
      if (isBacklog) backlogged.set(uid, waiting);
      for (const id of openRunIds(reader, uid, isBacklog ? [SECTION.running] : undefined)) {
        const run = findRun(reader, id);
        if (run !== undefined) sinceMs.set(id, run.wait?.fromMs ?? run.attempt?.assignedMs ?? run.createdMs);
        if (sinceMs.size % ROWS_PER_TURN === 0) await pause();
      }
    }
    return { sinceMs, backlogged };
  }
}

/** Newest first. */
function isBefore(left: RunCursor, right: RunCursor): boolean {
  return left.at === right.at ? left.run > right.run : left.at > right.at;
}
