/**
 * Lists delayed runs, soonest first, from the index by start time (`later/`) or from one job's own list. Runs behind a
 * concurrency key (`behind/`) have no start time, and come last.
 */

import { hashKey, parseRunId } from '../../jobs/ids.ts';
import { storedKey } from '../../jobs/runs/repeat-key.ts';
import type { RunKeyRow } from '../../scheduler/state/model/queue-rows.ts';
import { keys, padded } from '../../scheduler/state/model/row-keys.ts';
import { type NameRow, NEVER_MS, type RunRow } from '../../scheduler/state/model/rows.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { DiskReader } from './disk-reader.ts';
import type { RunCursor } from './run-cursor.ts';

/** Up to this many of a job's delayed runs are sorted in memory. Beyond that, the global index is scanned. */
const SORTED_MAX = 1_000;
const ROWS_PER_SCAN = 1_000;
/** The cursor time of runs in `behind/`, which is later than that of any timer. */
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
  const status = uid === null ? undefined : reader.get<StatusRow>(keys.status(uid));
  if (uid !== null && status !== undefined && status.delayedRuns <= SORTED_MAX) {
    yield* inOrder(cursorsOfJob(reader, uid, status), after);
    return;
  }
  if (after?.at !== BEHIND_AT) yield* runsWithTimers(reader, uid, after);
  // IDs start with the UID and `-`, and `.` is the next character in ASCII.
  const [first, last] = uid === null ? ['', '~'] : [`${uid}-`, `${uid}.`];
  const start = after?.at === BEHIND_AT && after.run >= first ? `${after.run}\0` : first;
  for await (const rows of reader.pages(keys.behind(start), keys.behind(last), ROWS_PER_SCAN))
    for (const { key } of rows) yield { place: { list: 'delayed', at: BEHIND_AT, run: key.slice('behind/'.length) } };
}

async function* runsWithTimers(
  reader: DiskReader,
  uid: string | null,
  after: RunCursor | null,
): AsyncIterable<FoundRunId> {
  const from = after === null ? 'later/' : `${keyOf(after)}\0`;
  for await (const rows of reader.pages(from, 'later0', ROWS_PER_SCAN)) {
    const last = rows.at(-1);
    let skipped = 0;
    for (const row of rows) {
      const [, at = '', run = ''] = row.key.split('/');
      const place = { list: 'delayed', at, run } as const;
      // Other timers belong to keys and batches.
      const owner = parseRunId(run)?.uid;
      const isWanted = owner !== undefined && (uid === null || owner === uid);
      if (isWanted) yield { place, skipped };
      else if (row === last) yield { place, skipped, isPassed: true };
      skipped = isWanted ? 0 : skipped + 1;
    }
  }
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
    for (const run of runsWithKey(reader, own, hashes)) if (run.state === 'delayed') cursors.push(cursorOf(run));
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

function cursorOf({ beginsMs = 0, isBehind, id }: RunRow): RunCursor {
  return { list: 'delayed', at: isBehind === true ? BEHIND_AT : padded(beginsMs, 15), run: id };
}

function cursorsOfJob(reader: DiskReader, uid: string, { delayedHead }: StatusRow): RunCursor[] {
  const cursors: RunCursor[] = [];
  for (let key = delayedHead; key !== null && cursors.length <= SORTED_MAX; ) {
    const run: RunRow | undefined = reader.get<RunRow>(keys.run(uid, key));
    if (run?.state !== 'delayed') break;
    cursors.push(cursorOf(run));
    key = run.older;
  }
  return cursors;
}

function keyOf({ at, run }: RunCursor): string {
  return keys.later(Number(at), run);
}
