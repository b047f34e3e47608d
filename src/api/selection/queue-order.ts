/**
 * Reads a job's waiting runs in the order in which they start: the lanes, merged as the leader ranks them; then the runs
 * behind concurrency keys, key by key; then the run that waits for the job's other runs.
 *
 * A position sorts in this order, and fits into a cursor: `Qa<cause><rank><rest of the lane's entry>`, `Qb<entry>` or `Qc`.
 */

import { causeOfRun } from '../../jobs/ids.ts';
import type { Job } from '../../jobs/job.ts';
import { priorityOfCause, rankOf } from '../../scheduler/leader/cache/priorities.ts';
import { padded } from '../../scheduler/state/model/key-parts.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import {
  behindEntry,
  lanePrefix,
  listingsOfWait,
  SECTION,
  TIME_LENGTH,
  timeText,
  waitIdOfEntry,
} from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { type RunRow, type WaitId, waitsOn } from '../../scheduler/state/model/run-row.ts';
import { entriesOf } from '../../scheduler/state/model/sorted-index.ts';
import { isMixedLane, priorityOfLane, typeOfLane } from '../../scheduler/state/queue/lanes.ts';
import type { RunSelector } from '../runs/selector.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { laneHeads, Merge } from '../state/merged-indexes.ts';

export type Ranking = Pick<Job, 'priorityOrder'>;

interface QueueRange {
  readonly first: string;
  readonly startMs: number;
  /** How many runs to pass over. They give undefined. */
  readonly skip?: number | undefined;
}

const [IN_LANE, BEHIND_KEY, LAST_IN_QUEUE] = ['Qa', 'Qb', 'Qc'];
/** Makes every rank positive. */
const RANK_OFFSET = 1e15;
const RANK_DIGITS = 16;

export function isQueuePosition(position: string): boolean {
  return position.startsWith('Q');
}

export function rankingOf(reader: DiskReader, uid: string): Ranking {
  return reader.get(keys.job(uid))?.job ?? { priorityOrder: 'aging' };
}

/** For a run in the phase `waiting`. */
export function queuePosition(ranking: Ranking, row: RunRow): string {
  if (waitsOn(row, 'key')) return BEHIND_KEY + asPosition(behindEntry(row));
  const listing = row.wait && listingsOfWait(row, row.wait).find(({ index }) => index === 'lane');
  return listing === undefined ? LAST_IN_QUEUE : lanePosition(ranking, listing.entry, row.id);
}

/**
 * Returns the waiting runs from the position `first` on. An index entry whose run has moved on gives undefined, and so
 * does a run with an attempt after `startMs`, which is back in the queue and would be visited twice.
 */
export async function runsInQueue(
  reader: DiskReader,
  uid: string,
  { type: types }: RunSelector,
  { first, startMs, skip = 0 }: QueueRange,
): Promise<Iterable<RunRow | undefined>> {
  const ranking = rankingOf(reader, uid);
  const positionOf = (entry: string): string => lanePosition(ranking, entry, waitIdOfEntry(uid, entry).run);
  const lanes = new Merge(positionOf);
  for await (const { queue: lane, run } of first < BEHIND_KEY ? laneHeads(reader, uid) : []) {
    if (types?.includes(typeOfLane(lane)) === false && !isMixedLane(lane)) continue;
    const [prefix, section] = [lanePrefix(lane), sectionOf(run)];
    if (!first.startsWith(section) && first > section) continue;
    const after = first.startsWith(section) ? prefix + orderAt(ranking, lane, first.slice(section.length)) : undefined;
    lanes.add(entriesOf(reader, keys.runs(uid), { prefix, after }));
  }
  let skipped = 0;
  const runAt = (position: string, { run, ordinal }: WaitId): RunRow | undefined => {
    // Only the row tells a retry from one target of a run that is running on several nodes.
    if (skipped < skip) {
      if (ordinal === null || findRun(reader, run)?.phase === 'waiting') skipped += 1;
      return undefined;
    }
    const row = position < first ? undefined : findRun(reader, run);
    if (row?.phase !== 'waiting' || (row.attempt?.assignedMs ?? 0) > startMs) return undefined;
    return queuePosition(ranking, row) === position ? row : undefined;
  };
  return (function* () {
    while (lanes.lowest !== undefined) yield runAt(lanes.lowest, waitIdOfEntry(uid, lanes.take('lowest')));
    const after = first.startsWith(BEHIND_KEY) ? justBefore(first.slice(BEHIND_KEY.length)) : undefined;
    for (const entry of first < LAST_IN_QUEUE
      ? entriesOf(reader, keys.runs(uid), { prefix: SECTION.behind, after })
      : [])
      yield runAt(BEHIND_KEY + asPosition(entry), waitIdOfEntry(uid, entry));
    const last = reader.get(keys.status(uid))?.queued;
    if (last) yield runAt(LAST_IN_QUEUE, { run: `${uid}-${last}`, ordinal: null });
  })();
}

/** Causes with a higher priority come first, although the leader gives every fifth slot to the others. */
function sectionOf(run: string): string {
  return `${IN_LANE}${9 - priorityOfCause(causeOfRun(run))}`;
}

function lanePosition(ranking: Ranking, entry: string, run: string): string {
  const lane = entry.slice(SECTION.lanes.length, entry.indexOf('/', SECTION.lanes.length));
  const [order = ''] = entry.slice(lanePrefix(lane).length).split('.');
  const rank = rankOf(ranking, priorityOfLane(lane), Number.parseInt(order.slice(0, TIME_LENGTH), 36));
  return `${sectionOf(run)}${padded(RANK_OFFSET + rank, RANK_DIGITS)}${asPosition(order.slice(TIME_LENGTH))}`;
}

/** The inverse of `lanePosition`: where a lane continues at a position, which may be that of another lane's run. */
function orderAt(ranking: Ranking, lane: string, position: string): string {
  const fromMs = Number(position.slice(0, RANK_DIGITS)) - RANK_OFFSET - rankOf(ranking, priorityOfLane(lane), 0);
  return fromMs < 0 ? '' : timeText(fromMs) + justBefore(position.slice(RANK_DIGITS));
}

function asPosition(entry: string): string {
  return entry.replaceAll('/', '-');
}

/** A range's `after` is exclusive. */
function justBefore(position: string): string {
  return position.replaceAll('-', '/').slice(0, -1);
}
