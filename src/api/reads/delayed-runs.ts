/** Lists delayed runs, soonest first. Runs behind a concurrency key have no start time, and come last. */

import { hashKey, parseRunId, parseUid, uidKey } from '../../jobs/ids.ts';
import { storedKey } from '../../jobs/runs/repeat-key.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import type { RunKeyRow } from '../../scheduler/state/model/queue-rows.ts';
import { keys, padded } from '../../scheduler/state/model/row-keys.ts';
import { type NameRow, NEVER_MS } from '../../scheduler/state/model/rows.ts';
import {
  ownerOfTimer,
  parseWaitId,
  partsOfTimer,
  SECTION,
  timerEntry,
  waitIdOfEntry,
} from '../../scheduler/state/model/run-index.ts';
import { type RunRow, stateOf } from '../../scheduler/state/model/run-row.ts';
import { entriesOf, LAST, positionOf } from '../../scheduler/state/model/sorted-index.ts';
import type { DiskReader } from './disk-reader.ts';
import { cursorAtEntry, entryOfCursor, type RunCursor } from './run-cursor.ts';

const ROWS_PER_SCAN = 1_000;
/** The cursor time of runs behind a key, which is later than that of any timer. */
const BEHIND_AT = padded(NEVER_MS + 1, 15);

export interface FoundRunId {
  readonly place: RunCursor;
  /** Non-matching rows skipped before this one. */
  readonly skipped?: number;
  /** This row does not match the filter. It is yielded only to provide the next page's cursor. */
  readonly isPassed?: true;
}

/** `uid` selects one job; null means all jobs. */
export async function* delayedRuns(
  reader: DiskReader,
  uid: string | null,
  after: RunCursor | null,
): AsyncIterable<FoundRunId> {
  const behind = after?.at.startsWith(BEHIND_AT) === true ? after : null;
  if (behind === null)
    for await (const entry of timersInOrder(
      reader,
      uid,
      after === null ? '' : timerEntry(after.run, Number(after.at.slice(0, BEHIND_AT.length))),
    )) {
      const [id, atMs] = partsOfTimer(entry);
      const place = { list: 'delayed', at: padded(atMs, 15), run: parseWaitId(id).run } as const;
      // Other timers belong to backoffs, keys and retention.
      yield parseRunId(id) === undefined ? { place, isPassed: true } : { place };
    }
  const afterUid = behind === null ? undefined : parseRunId(behind.run)?.uid;
  for await (const own of reader.activeJobs(uid)) {
    if (afterUid !== undefined && uidKey(own) < uidKey(afterUid)) continue;
    const range = {
      prefix: SECTION.keyed,
      after: behind !== null && own === afterUid ? entryOfCursor(behind) : undefined,
    };
    for (const entry of entriesOf(reader, keys.runs(own), range))
      yield { place: cursorAtEntry('delayed', BEHIND_AT, waitIdOfEntry(own, entry).run, entry) };
  }
}

/** Merges the jobs' timers. A job's index is opened only once its earliest timer is reached. */
async function* timersInOrder(reader: DiskReader, uid: string | null, after: string): AsyncIterable<string> {
  if (uid !== null) return yield* entriesOf(reader, keys.timers(uid), { after });
  const heads: string[] = [];
  const owners = new Map<string, Iterator<string, undefined>>();
  const advance = (owner: string): void => {
    const entry = owners.get(owner)?.next().value;
    if (entry !== undefined) heads.splice(positionOf(heads, entry), 0, entry);
  };
  function* takeBefore(end: string): Iterable<string> {
    while (heads.length > 0 && (heads[0] as string) < end) {
      const entry = heads.shift() as string;
      yield entry;
      advance(ownerOfTimer(partsOfTimer(entry)[0]));
    }
  }
  for await (const rows of reader.pages('later/', 'later0', ROWS_PER_SCAN))
    for (const { key } of rows) {
      const [, atMs, owner = ''] = key.split('/');
      yield* takeBefore(timerEntry('', Number(atMs)));
      if (owners.has(owner) || parseUid(owner) === undefined || !findStatus(reader, owner)?.delayedRuns) continue;
      owners.set(owner, entriesOf(reader, keys.timers(owner), { after }));
      advance(owner);
    }
  yield* takeBefore(LAST);
}

/** Uses the deduplication key index, so it finds at most one run per job. */
export async function* delayedRunsWithKey(
  reader: DiskReader,
  uid: string | null,
  key: string,
  after: RunCursor | null,
): AsyncIterable<FoundRunId> {
  const cursors: RunCursor[] = [];
  const hashes = hashesOf(key);
  const lookUp = (own: string) => {
    for (const run of runsWithKey(reader, own, hashes)) if (stateOf(run) === 'delayed') cursors.push(cursorOf(run));
  };
  if (uid === null) await reader.each<NameRow>('name/', 'name0', (row) => lookUp(row.uid));
  else lookUp(uid);
  yield* inOrder(cursors, after);
}

/** A key may be stored escaped or as it is. */
export function hashesOf(key: string): readonly string[] {
  return [...new Set([key, storedKey(key)])].map(hashKey);
}

export function runsWithKey(reader: DiskReader, uid: string, hashes: readonly string[]): readonly RunRow[] {
  return hashes.flatMap((hash) => {
    const row = reader.get<RunKeyRow>(keys.key(uid, hash));
    return (row && reader.get<RunRow>(keys.run(uid, row.run))) ?? [];
  });
}

function* inOrder(cursors: readonly RunCursor[], after: RunCursor | null): Iterable<FoundRunId> {
  const afterKey = after === null ? '' : keyOf(after);
  const sorted = cursors.toSorted((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1));
  for (const place of sorted) if (keyOf(place) > afterKey) yield { place };
}

function cursorOf({ beginsMs = 0, on, id }: RunRow): RunCursor {
  return { list: 'delayed', at: on === 'key' ? BEHIND_AT : padded(beginsMs, 15), run: id };
}

function keyOf({ at, run }: RunCursor): string {
  return `${at}/${run}`;
}
