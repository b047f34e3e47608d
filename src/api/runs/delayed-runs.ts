/** Lists delayed runs, soonest first. Runs behind a concurrency key have no start time, and come last by default. */

import { hashKey, parseRunId, uidKey } from '../../jobs/ids.ts';
import { storedKey } from '../../jobs/runs/repeat-key.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import { padded } from '../../scheduler/state/model/key-parts.ts';
import type { RunKeyRow } from '../../scheduler/state/model/queue-rows.ts';
import { decodeRow } from '../../scheduler/state/model/row-bytes.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { NEVER_MS } from '../../scheduler/state/model/rows.ts';
import {
  parseWaitId,
  partsOfTimer,
  SECTION,
  timerEntry,
  waitIdOfEntry,
} from '../../scheduler/state/model/run-index.ts';
import { type RunRow, stateOf, waitsOn } from '../../scheduler/state/model/run-row.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import { endOfPrefix } from '../../store/storage.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { timersInOrder } from '../state/merged-indexes.ts';
import { cursorAtEntry, entryOfCursor, type RunCursor } from './run-cursor.ts';

/** The cursor time of runs behind a key, which is later than that of any timer. */
const BEHIND_AT = padded(NEVER_MS + 1, 15);

const KEYS_PER_READ = 200;

export interface FoundRunId {
  readonly place: RunCursor;
  /** Non-matching rows skipped before this one. */
  readonly skipped?: number;
  /** This row does not match the filter. It is yielded only to provide the next page's cursor. */
  readonly isPassed?: true;
}

/** The runs in state `delayed` wait either for their start time or behind a concurrency key. */
export type DelayedKind = 'timed' | 'behind';

/** `uid` selects one job; null means all jobs. `kinds` are listed in the given order. */
export async function* delayedRuns(
  reader: DiskReader,
  uid: string | null,
  after: RunCursor | null,
  kinds: readonly DelayedKind[] = ['timed', 'behind'],
): AsyncIterable<FoundRunId> {
  const resumed = after && (after.at.startsWith(BEHIND_AT) ? 'behind' : 'timed');
  for (const kind of kinds.slice(resumed === null ? 0 : kinds.indexOf(resumed)))
    yield* (kind === 'timed' ? timedRuns : runsBehindKeys)(reader, uid, kind === resumed ? after : null);
}

async function* timedRuns(reader: DiskReader, uid: string | null, after: RunCursor | null): AsyncIterable<FoundRunId> {
  const timer = after === null ? '' : timerEntry(after.run, Number(after.at.slice(0, BEHIND_AT.length)));
  for await (const entry of timersInOrder(reader, uid, timer)) {
    const [id, atMs] = partsOfTimer(entry);
    const place = { list: 'delayed', at: padded(atMs, 15), run: parseWaitId(id).run } as const;
    // Other timers belong to backoffs, keys and retention.
    yield parseRunId(id) === undefined ? { place, isPassed: true } : { place };
  }
}

async function* runsBehindKeys(
  reader: DiskReader,
  uid: string | null,
  behind: RunCursor | null,
): AsyncIterable<FoundRunId> {
  const afterUid = behind === null ? undefined : parseRunId(behind.run)?.uid;
  for await (const own of reader.activeJobs(uid)) {
    if (afterUid !== undefined && uidKey(own) < uidKey(afterUid)) continue;
    if ((findStatus(reader, own)?.behindRuns ?? 0) === 0) continue;
    const range = {
      prefix: SECTION.keyed,
      after: behind !== null && own === afterUid ? entryOfCursor(behind) : undefined,
    };
    for (const entry of entriesOf(reader, keys.runs(own), range))
      yield { place: cursorAtEntry('delayed', BEHIND_AT, waitIdOfEntry(own, entry).run, entry) };
  }
}

/** Uses the deduplication key index, so it finds at most one run per job and type. */
export async function* delayedRunsWithKey(
  reader: DiskReader,
  uid: string | null,
  key: string,
  after: RunCursor | null,
): AsyncIterable<FoundRunId> {
  const cursors: RunCursor[] = [];
  const uids = uid === null ? [] : [uid];
  if (uid === null) await reader.each('name', (row) => uids.push(row.uid));
  for (const own of uids) {
    if (!findStatus(reader, own)?.delayedRuns) continue;
    for await (const run of runsWithKey(reader, own, key)) if (stateOf(run) === 'delayed') cursors.push(cursorOf(run));
  }
  yield* inOrder(cursors, after);
}

/** Yields the run of each type that holds the key. A key may be stored escaped or as it is. */
export async function* runsWithKey(reader: DiskReader, uid: string, key: string): AsyncIterable<RunRow> {
  for (const stored of new Set([key, storedKey(key)])) {
    const prefix = keys.key(uid, hashKey(stored));
    for await (const rows of reader.pages(prefix, endOfPrefix(prefix), KEYS_PER_READ))
      yield* rows.flatMap(({ value }) => reader.get(keys.run(uid, decodeRow<RunKeyRow>(value).run)) ?? []);
  }
}

function* inOrder(cursors: readonly RunCursor[], after: RunCursor | null): Iterable<FoundRunId> {
  const afterKey = after === null ? '' : keyOf(after);
  const sorted = cursors.toSorted((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1));
  for (const place of sorted) if (keyOf(place) > afterKey) yield { place };
}

function cursorOf(run: RunRow): RunCursor {
  const { beginsMs = 0, id } = run;
  return { list: 'delayed', at: waitsOn(run, 'key') ? BEHIND_AT : padded(beginsMs, 15), run: id };
}

function keyOf({ at, run }: RunCursor): string {
  return `${at}/${run}`;
}
