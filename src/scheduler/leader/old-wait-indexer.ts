/**
 * The migration of waiting runs to feature level 10, one entry at a time: `index-waits` for runs that wait for a slot,
 * and `end-delays` for runs behind a concurrency key, which had a timer that never fires.
 */
import { partsOfRun } from '../../jobs/ids.ts';
import { jobRow } from '../state/core/apply-context.ts';
import { quarantineOf } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import { isAtLevel } from '../state/model/feature-level.ts';
import { keys } from '../state/model/row-keys.ts';
import { NEVER_MS } from '../state/model/rows.ts';
import { hasOldWaits, type WaitId } from '../state/queue/job-queue.ts';
import { isAppended } from './client-requests.ts';
import { afterRead, type Leader } from './leader.ts';

/** Pause before the waits of deleted jobs, and of jobs that indexing has quarantined, are examined again. */
const AGAIN_MS = 5_000;
const NEVER_TIMERS = { from: keys.later(NEVER_MS, ''), to: keys.endOf('later', NEVER_MS) };

type Proposer = Pick<Leader, 'cache' | 'propose' | 'bindToActor' | 'pollSoon'>;

export class OldWaitIndexer {
  readonly #state: State;
  readonly #leader: Proposer;
  /** Oldest first. The next entry takes the last ones. */
  #left: WaitId[] = [];
  #isProposed = false;
  #againMs = 0;
  /** Where the next page of timers starts; null while one is being handled, and after the last. */
  #timersFrom: string | null = NEVER_TIMERS.from;
  #hasSeenAllTimers = false;

  constructor(state: State, leader: Proposer) {
    this.#state = state;
    this.#leader = leader;
  }

  /** Whether every entry of the migration is in the log. */
  get isDone(): boolean {
    return this.#hasSeenAllTimers && !hasOldWaits(this.#state) && this.#leader.cache.waiting.old.size === 0;
  }

  restart(): void {
    this.#hasSeenAllTimers = false;
    this.#left = [];
    this.#isProposed = false;
    this.#againMs = 0;
    this.#timersFrom = NEVER_TIMERS.from;
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'waits-indexed') this.#isProposed = false;
  }

  poll(nowMs: number): void {
    if (!this.#leader.cache.isLoaded || !isAtLevel(this.#state, 10)) return;
    this.#indexWaits(nowMs);
    this.#indexRunsBehindKeys(nowMs);
  }

  #indexRunsBehindKeys(nowMs: number): void {
    const from = this.#timersFrom;
    this.#timersFrom = null;
    this.#hasSeenAllTimers ||= (this.#state.meta.later ?? 0) === 0;
    if (from === null || this.#hasSeenAllTimers) return;
    const onRows = afterRead(this.#leader, (rows: readonly { key: string }[], nextFrom: string | null) => {
      const ids = rows.map(({ key }) => key.slice(NEVER_TIMERS.from.length));
      const continueAt = (next: string | null): void => {
        this.#timersFrom = next;
        this.#hasSeenAllTimers = next === null;
        if (next !== null) this.#leader.pollSoon();
      };
      if (ids.length === 0) return continueAt(nextFrom);
      this.#leader.propose({ type: 'end-delays', nowMs, ids }, (outcome) =>
        continueAt(isAppended(outcome) ? nextFrom : from),
      );
    });
    this.#state.scan({ from, to: NEVER_TIMERS.to, limit: COMMAND_ITEMS_MAX }, onRows);
  }

  #indexWaits(nowMs: number): void {
    const state = this.#state;
    const { waiting } = this.#leader.cache;
    if (this.#isProposed || (!hasOldWaits(state) && waiting.old.size === 0)) return;
    if (this.#left.length === 0 && nowMs >= this.#againMs) {
      this.#againMs = nowMs + AGAIN_MS;
      this.#left = waiting.old.oldestFirst().filter(({ run }) => {
        const [uid] = partsOfRun(run);
        return jobRow(state, uid) !== undefined && quarantineOf(state, uid)?.commands.includes('index-waits') !== true;
      });
    }
    if (this.#left.length === 0 && waiting.old.size > 0) return;
    const waits = this.#left.splice(-COMMAND_ITEMS_MAX).map(({ run, ordinal }) => ({ run, ordinal }));
    this.#isProposed = true;
    this.#leader.propose({ type: 'index-waits', nowMs, waits: waits.toReversed() }, (outcome) => {
      if (!isAppended(outcome)) this.restart();
    });
  }
}
