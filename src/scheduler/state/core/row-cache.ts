/** The row cache: clean cells are evicted with a second-chance policy. */
import { Ring } from '../../../actors/ring.ts';
import type { StateRow } from '../model/rows.ts';
import type { Cell } from './cell.ts';

/** Capacity for rows that the next fire or finish reads: enough for 10,000 running jobs, at about 600 bytes each. */
const LIVE_MAX = 60_000;
/** Capacity for the parts of stored payloads, which have up to 192 KiB each. */
const PAYLOADS_MAX = 100;
/** Capacity for the further pages of indexes, at about 3 KB each. A queue uses only those at its ends. */
const PAGES_MAX = 1_000;
/** Capacity for all other rows. */
const OTHERS_MAX = 10_000;

export class RowCache {
  readonly #cells: Map<string, Cell>;
  /** Oldest first. May contain cells that have since been changed or removed. */
  readonly #live = new Ring<Cell>();
  readonly #payloads = new Ring<Cell>();
  readonly #pages = new Ring<Cell>();
  readonly #others = new Ring<Cell>();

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
    this.#evictFrom(this.#live, LIVE_MAX);
    this.#evictFrom(this.#payloads, PAYLOADS_MAX);
    this.#evictFrom(this.#pages, PAGES_MAX);
    this.#evictFrom(this.#others, OTHERS_MAX);
  }

  clear(): void {
    this.#live.clear();
    this.#payloads.clear();
    this.#pages.clear();
    this.#others.clear();
  }

  #push(cell: Cell): void {
    cell.queue = this.#queueFor(cell);
    cell.queue.push(cell);
  }

  #queueFor({ key, row }: Cell): Ring<Cell> {
    if (isLive(row)) return this.#live;
    if (key.startsWith('page/')) return this.#pages;
    return key.startsWith('payload/') ? this.#payloads : this.#others;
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
    // Free the row, since the queue may reference the cell for a long time.
    cell.row = null;
    cell.bytes = undefined;
  }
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
