/** Reads several ranges of sorted indexes as one list: the lanes of a job, or the timers of all jobs. */

import { pause } from '../../base/system-clock.ts';
import { parseUid } from '../../jobs/ids.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import { keys, rangeOf } from '../../scheduler/state/model/row-keys.ts';
import { runCounts } from '../../scheduler/state/model/run-counts.ts';
import { headsOf, lanePrefix, type QueueHead, SECTION, timerEntry } from '../../scheduler/state/model/run-index.ts';
import { entriesOf, LAST, positionOf } from '../../scheduler/state/model/sorted-index.ts';
import type { DiskReader } from './disk-reader.ts';

const RANGES_PER_TURN = 100;

/** Yields one section of a job's active runs, newest first. `after` is an entry of that section. */
export async function* newestEntries(
  reader: DiskReader,
  uid: string,
  section: string,
  after?: string,
): AsyncIterable<string> {
  if (section !== SECTION.lanes)
    return yield* entriesOf(reader, keys.runs(uid), { prefix: section, isReversed: true, after });
  const orderOf = (entry: string): string => entry.slice(entry.indexOf('/', section.length) + 1);
  const merge = new Merge(orderOf);
  for await (const { queue, ordinal } of laneHeads(reader, uid)) {
    // Retries have lanes of their own, and their runs are in another section.
    if (ordinal !== null) continue;
    const prefix = lanePrefix(queue);
    merge.add(entriesOf(reader, keys.runs(uid), { prefix, isReversed: true, after: after && prefix + orderOf(after) }));
  }
  while (merge.lowest !== undefined) yield merge.take('highest');
}

/** Yields the first wait of each of a job's lanes. */
export async function* laneHeads(reader: DiskReader, uid: string): AsyncIterable<QueueHead> {
  let count = 0;
  for (const head of headsOf(reader, uid, 'lanes')) {
    yield head;
    if (++count % RANGES_PER_TURN === 0) await pause();
  }
}

/** Yields the timers of the jobs with delayed runs, soonest first. A job is read once its earliest timer is reached. */
export async function* timersInOrder(reader: DiskReader, uid: string | null, after: string): AsyncIterable<string> {
  const merge = new Merge((entry) => entry);
  const owners = new Set<string>();
  const open = (owner: string): void => {
    const status = owners.has(owner) || parseUid(owner) === undefined ? undefined : findStatus(reader, owner);
    if (status === undefined || runCounts(status).delayed === 0) return;
    owners.add(owner);
    merge.add(entriesOf(reader, keys.timers(owner), { after }));
  };
  if (uid !== null) open(uid);
  for await (const rows of uid === null ? reader.pages(...rangeOf('later'), RANGES_PER_TURN) : [])
    for (const { key } of rows) {
      const [, atMs, owner = ''] = key.split('/');
      const end = timerEntry('', Number(atMs));
      while ((merge.lowest ?? LAST) < end) yield merge.take('lowest');
      open(owner);
    }
  while (merge.lowest !== undefined) yield merge.take('lowest');
}

type Range = Iterator<string, undefined>;

/** Holds the next entry of each range, sorted by `orderOf`. */
export class Merge {
  readonly #orderOf: (entry: string) => string;
  readonly #orders: string[] = [];
  readonly #heads: (readonly [entry: string, range: Range])[] = [];

  constructor(orderOf: (entry: string) => string) {
    this.#orderOf = orderOf;
  }

  /** Undefined once all ranges are exhausted. */
  get lowest(): string | undefined {
    return this.#orders[0];
  }

  add(range: Range): void {
    const entry = range.next().value;
    if (entry === undefined) return;
    const order = this.#orderOf(entry);
    const position = positionOf(this.#orders, order);
    this.#orders.splice(position, 0, order);
    this.#heads.splice(position, 0, [entry, range]);
  }

  take(end: 'lowest' | 'highest'): string {
    const position = end === 'lowest' ? 0 : -1;
    const [entry, range] = this.#heads.splice(position, 1)[0] as readonly [string, Range];
    this.#orders.splice(position, 1);
    this.add(range);
    return entry;
  }
}
