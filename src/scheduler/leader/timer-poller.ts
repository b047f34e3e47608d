/**
 * Fires the timers (`later/…` rows) that end run delays and expire deduplication keys and batches. Due runs are
 * released in small batches, so that a burst does not flood the leader.
 */

import type { State } from '../state/core/state.ts';
import { mayReleaseDelayed } from '../state/limits/backlog-caps.ts';
import { isDiskScarce } from '../state/limits/backpressure.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import { TimeIndex } from './cache/time-index.ts';
import { isAppended } from './client-requests.ts';
import { afterRead, type Leader } from './leader.ts';

export class TimerPoller {
  readonly #state: State;
  readonly #leader: Pick<Leader, 'propose' | 'bindToActor' | 'pollSoon'>;
  readonly #index: TimeIndex;
  #isEnding = false;

  constructor(state: State, leader: Pick<Leader, 'propose' | 'bindToActor' | 'pollSoon'>, aheadMs: number) {
    this.#state = state;
    this.#leader = leader;
    this.#index = new TimeIndex(state, 'later', aheadMs);
  }

  restart(): void {
    this.#index.restart();
    this.#isEnding = false;
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'later') this.#index.upcoming.set(event.id, event.atMs);
    else if (event.type === 'delays-ended') this.#isEnding = false;
    else if (event.type === 'quarantine-ended') this.#index.rewind();
  }

  /** When to poll next; infinite if only an event can create work. */
  get nextMs(): number {
    return this.#hasTimers && this.#mayPropose ? this.#index.nextMs : Number.POSITIVE_INFINITY;
  }

  poll(nowMs: number): void {
    if (!this.#hasTimers) return;
    const leader = this.#leader;
    const { upcoming } = this.#index;
    this.#index.read(
      nowMs,
      (handle) => afterRead(leader, handle),
      () => leader.pollSoon(),
    );
    const ids = this.#mayPropose ? upcoming.take(nowMs, COMMAND_ITEMS_MAX) : [];
    if (ids.length === 0) return;
    this.#isEnding = true;
    leader.propose({ type: 'end-delays', nowMs, ids }, (outcome) => {
      if (isAppended(outcome)) return;
      this.#isEnding = false;
      for (const id of ids) upcoming.set(id, Math.min(nowMs, upcoming.horizonMs));
    });
  }

  get #hasTimers(): boolean {
    return (this.#state.meta.later ?? 0) > 0;
  }

  get #mayPropose(): boolean {
    return !this.#isEnding && !isDiskScarce(this.#state) && mayReleaseDelayed(this.#state);
  }
}
