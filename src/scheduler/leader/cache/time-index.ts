/** The beginning of an index on disk that is ordered by time. Only its next page is held in memory. */
import type { State } from '../../state/core/state.ts';
import { keys } from '../../state/model/row-keys.ts';
import { DeadlineQueue } from './deadline-queue.ts';

const PAGE_ROWS = 1_000;

/** Returns a callback for a state read, which calls `handle` in the leader's turn unless leadership has changed. */
type AfterRead = <Found extends unknown[]>(
  handle: (...found: Found) => void,
) => (error: Error | null, ...found: Found) => void;

export class TimeIndex {
  /** The ids that are due up to `horizonMs`, the time up to which the rows have been read. */
  readonly upcoming = new DeadlineQueue();
  readonly #state: State;
  readonly #name: 'later' | 'deadline';
  readonly #aheadMs: number;
  #from = '';
  #isReading = false;
  #mustRewind = false;

  /** Each read covers the next `aheadMs`, and is repeated after half of that. */
  constructor(state: State, name: 'later' | 'deadline', aheadMs: number) {
    this.#state = state;
    this.#name = name;
    this.#aheadMs = aheadMs;
    this.restart();
  }

  restart(): void {
    this.upcoming.clear();
    this.upcoming.horizonMs = 0;
    this.#isReading = false;
    this.rewind();
  }

  /** Makes the next page start at the first row again, because due rows were passed over. */
  rewind(): void {
    this.#mustRewind = true;
  }

  /** When the next id is due, or the next page must be read. */
  get nextMs(): number {
    return Math.min(this.upcoming.nextMs, this.#readMs);
  }

  /** Reads the next page if it is needed, and then calls `done`. */
  read(nowMs: number, afterRead: AfterRead, done: () => void): void {
    if (this.#readMs > nowMs) return;
    this.#isReading = true;
    if (this.#mustRewind) this.#from = `${this.#name}/`;
    this.#mustRewind = false;
    // Extend the horizon first, so that rows added during the read are not lost.
    this.upcoming.horizonMs = nowMs + this.#aheadMs;
    const [, to] = keys.until(this.#name, this.upcoming.horizonMs);
    const onRows = afterRead((rows: readonly { key: string }[], nextFrom: string | null) => {
      this.#isReading = false;
      // A row may have moved since it was read, and its event has the newer time.
      for (const [id, atMs] of rows.map(({ key }) => partsOf(key)))
        if (!this.upcoming.has(id)) this.upcoming.set(id, atMs);
      this.#from = nextFrom ?? to;
      // The remaining rows of the last ms come with the next page.
      if (nextFrom !== null) this.upcoming.horizonMs = partsOf(nextFrom)[1];
      done();
    });
    this.#state.scan({ from: this.#from, to, limit: PAGE_ROWS }, onRows);
  }

  get #readMs(): number {
    const isNeeded = !this.#isReading && this.upcoming.size < PAGE_ROWS;
    return isNeeded ? this.upcoming.horizonMs - this.#aheadMs / 2 : Number.POSITIVE_INFINITY;
  }
}

function partsOf(key: string): [id: string, atMs: number] {
  const [, atMs, ...id] = key.replace('\0', '').split('/');
  return [id.join('/'), Number(atMs)];
}
