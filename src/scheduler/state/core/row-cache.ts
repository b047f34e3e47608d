/** The row cache: clean cells are evicted with a second-chance policy. */

import { Ring } from '../../../actors/ring.ts';
import { isRequestedCause } from '../../../jobs/run.ts';
import { rangeOf } from '../model/row-keys.ts';
import type { StateRow } from '../model/state-row.ts';
import type { Cell } from './cell.ts';

/** How many clean rows of each kind stay in memory. */
const CAPACITY = {
  /** Rows that the next fire or finish reads: enough for 10,000 running jobs, at about 600 bytes each. */
  live: 60_000,
  /** Enqueued runs that are not running. A longer backlog is read from disk. */
  enqueued: 3_000,
  /** The parts of stored payloads, which have up to 192 KiB each. */
  payload: 100,
  /** The further pages of indexes, at about 3 KB each. A queue uses only those at its ends. */
  page: 1_000,
  /** Queue schedules that were read and not changed, with payloads of up to 64 KiB. */
  schedule: 400,
  /** Checkpoints, which have up to 16 KiB each. */
  checkpoint: 500,
  other: 10_000,
} as const;

type Kind = keyof typeof CAPACITY;

export class RowCache {
  readonly #cells: Map<string, Cell>;
  /** Oldest first. May contain cells that have since been changed or removed. */
  readonly #queues = new Map((Object.keys(CAPACITY) as Kind[]).map((kind) => [kind, new Ring<Cell>()]));
  readonly #live = this.#queues.get('live') as Ring<Cell>;
  /** Cells that were forgotten while in the live queue, since its last sweep. */
  #forgotten = 0;

  constructor(cells: Map<string, Cell>) {
    this.#cells = cells;
  }

  /** Makes a clean cell eligible for eviction. */
  keep(cell: Cell): void {
    // Skip a cell that is not on disk yet; `keep` is called again after its flush.
    if (cell.isDirty || cell.writing > 0) return;
    if (cell.queue === null) this.#push(cell);
    else if (cell.queue === this.#live && !isLive(cell.row)) this.#forget(cell);
  }

  /** After a flush. Sealed rows, and rows that were deleted without a read, are unlikely to be read again. */
  keepWritten(cell: Cell): void {
    if (cell.isDirty || cell.writing > 0) return;
    if (cell.row === undefined || (cell.row === null && cell.queue === null)) this.#forget(cell);
    else this.keep(cell);
  }

  evict(): void {
    if (2 * this.#forgotten > this.#live.size) this.#sweepLive();
    for (const [kind, queue] of this.#queues) this.#evictFrom(queue, CAPACITY[kind]);
  }

  clear(): void {
    for (const queue of this.#queues.values()) queue.clear();
  }

  #push(cell: Cell): void {
    cell.queue = this.#queues.get(kindOf(cell)) as Ring<Cell>;
    cell.queue.push(cell);
  }

  /** Otherwise the empty cells of finished runs and deleted jobs would fill the queue, which can take days. */
  #sweepLive(): void {
    for (let left = this.#live.size; left > 0; left -= 1) {
      const cell = this.#live.shift() as Cell;
      if (this.#cells.get(cell.key) === cell) this.#live.push(cell);
    }
    this.#forgotten = 0;
  }

  /** A recently used cell gets a second chance at the back of the queue. */
  #evictFrom(queue: Ring<Cell>, max: number): void {
    while (queue.size > max) {
      const cell = queue.shift() as Cell;
      cell.queue = null;
      if (cell.isDirty || cell.writing > 0 || this.#cells.get(cell.key) !== cell) continue;
      if (cell.isUsed) this.#push(cell);
      else this.#forget(cell);
      cell.isUsed = false;
    }
  }

  #forget(cell: Cell): void {
    this.#cells.delete(cell.key);
    if (cell.queue === this.#live) this.#forgotten += 1;
    // Free the row, since the queue may reference the cell for a long time.
    cell.row = null;
    cell.bytes = undefined;
  }
}

const [[SCHEDULE], [PAGE], [PAYLOAD]] = [rangeOf('schedule'), rangeOf('page'), rangeOf('payload')];

function kindOf({ key, row }: Cell): Kind {
  if (isLive(row)) return 'live';
  if (row?.type === 'run' && isRequestedCause(row.cause)) return 'enqueued';
  if (row?.type === 'checkpoint') return 'checkpoint';
  if (key.startsWith(SCHEDULE)) return 'schedule';
  if (key.startsWith(PAGE)) return 'page';
  return key.startsWith(PAYLOAD) ? 'payload' : 'other';
}

function isLive(row: StateRow | null | undefined): boolean {
  switch (row?.type) {
    case 'job':
    case 'status':
    case 'fire':
      return true;
    // A queue can be far longer than the cache.
    case 'run':
      return row.phase === 'running';
    case 'execution':
      return row.finishedMs === null;
    default:
      return false;
  }
}
