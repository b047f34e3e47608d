/**
 * Fires the timers (`later/…` rows) that end run delays and expire deduplication keys and batches. Only the next page
 * of timers is held in memory. Due runs are released in small batches, so that a burst does not flood the leader.
 */

import type { State } from '../state/core/state.ts';
import { isDiskScarce } from '../state/limits/backpressure.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import { keys } from '../state/model/row-keys.ts';
import { DeadlineQueue } from './cache/deadline-queue.ts';
import { isAppended } from './client-requests.ts';
import { afterRead, type Leader } from './leader.ts';

const AHEAD_MS = 5_000;
const PAGE_ROWS = 1_000;
/** Backpressure: no delayed run is released while this share of `pendingRunsMax` is waiting. */
const WAITING_SHARE = 0.5;
const FIRST = 'later/';

export class TimerPoller {
  readonly #state: State;
  readonly #leader: Pick<Leader, 'propose' | 'bindToActor' | 'pollSoon'>;
  /** The timers due up to `horizonMs`, the time up to which the rows have been read. */
  readonly #upcoming = new DeadlineQueue();
  #from = FIRST;
  #isReading = false;
  #isEnding = false;
  /** The next page starts at the first row again: due rows of a quarantined job were passed over. */
  #mustRewind = false;

  constructor(state: State, leader: Pick<Leader, 'propose' | 'bindToActor' | 'pollSoon'>) {
    this.#state = state;
    this.#leader = leader;
    this.#upcoming.horizonMs = 0;
  }

  restart(): void {
    this.#upcoming.clear();
    this.#upcoming.horizonMs = 0;
    this.#from = FIRST;
    this.#isReading = false;
    this.#isEnding = false;
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'later') this.#upcoming.set(event.id, event.atMs);
    else if (event.type === 'delays-ended') this.#isEnding = false;
    else if (event.type === 'quarantine-ended') this.#mustRewind = true;
  }

  /** When to poll next; infinite if only an event can create work. */
  get nextMs(): number {
    if (!this.#hasTimers || this.#isEnding || !this.#hasCapacity) return Number.POSITIVE_INFINITY;
    return this.#isReading ? this.#upcoming.nextMs : Math.min(this.#upcoming.nextMs, this.#readMs);
  }

  poll(nowMs: number): void {
    if (!this.#hasTimers) return;
    if (!this.#isReading && this.#readMs <= nowMs) this.#read(nowMs + AHEAD_MS);
    if (this.#isEnding || !this.#hasCapacity) return;
    const ids = this.#upcoming.take(nowMs, COMMAND_ITEMS_MAX);
    if (ids.length === 0) return;
    this.#isEnding = true;
    this.#leader.propose({ type: 'end-delays', nowMs, ids }, (outcome) => {
      if (isAppended(outcome)) return;
      this.#isEnding = false;
      for (const id of ids) this.#upcoming.set(id, nowMs);
    });
  }

  get #hasTimers(): boolean {
    return (this.#state.meta.later ?? 0) > 0;
  }

  get #hasCapacity(): boolean {
    const { waits, settings } = this.#state.meta;
    return !isDiskScarce(this.#state) && waits < WAITING_SHARE * settings.pendingRunsMax;
  }

  get #readMs(): number {
    return this.#upcoming.size < PAGE_ROWS ? this.#upcoming.horizonMs - AHEAD_MS / 2 : Number.POSITIVE_INFINITY;
  }

  #read(untilMs: number): void {
    this.#isReading = true;
    if (this.#mustRewind) this.#from = FIRST;
    this.#mustRewind = false;
    // Extend the horizon first, so that timers added during the read are not lost.
    this.#upcoming.horizonMs = untilMs;
    const to = keys.endOf('later', untilMs);
    const onRows = afterRead(this.#leader, (rows: readonly { key: string }[], nextFrom: string | null) => {
      this.#isReading = false;
      for (const { key } of rows) this.#upcoming.set(...partsOf(key));
      this.#from = nextFrom ?? to;
      // The remaining timers of the last ms come with the next page.
      if (nextFrom !== null) this.#upcoming.horizonMs = partsOf(nextFrom)[1];
      this.#leader.pollSoon();
    });
    this.#state.scan({ from: this.#from, to, limit: PAGE_ROWS }, onRows);
  }
}

function partsOf(key: string): [id: string, atMs: number] {
  const [, atMs, id = ''] = key.replace('\0', '').split('/');
  return [id, Number(atMs)];
}
