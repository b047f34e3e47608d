/** The migration of waiting runs to feature level 10: proposes `index-waits`, one entry at a time, until none is left. */
import { partsOfRun } from '../../jobs/ids.ts';
import { jobRow } from '../state/core/apply-context.ts';
import { quarantineOf } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import { isAtLevel } from '../state/model/feature-level.ts';
import { hasOldWaits, type WaitId } from '../state/queue/job-queue.ts';
import { isAppended } from './client-requests.ts';
import type { Leader } from './leader.ts';

/** Pause before the waits of quarantined and deleted jobs are examined again. */
const AGAIN_MS = 5_000;

export class OldWaitIndexer {
  readonly #state: State;
  readonly #leader: Pick<Leader, 'cache' | 'propose'>;
  /** Oldest first. The next entry takes the last ones. */
  #left: WaitId[] = [];
  #isProposed = false;
  #againMs = 0;

  constructor(state: State, leader: Pick<Leader, 'cache' | 'propose'>) {
    this.#state = state;
    this.#leader = leader;
  }

  restart(): void {
    this.#left = [];
    this.#isProposed = false;
    this.#againMs = 0;
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'waits-indexed') this.#isProposed = false;
  }

  poll(nowMs: number): void {
    const state = this.#state;
    const { isLoaded, waiting } = this.#leader.cache;
    if (this.#isProposed || !isLoaded || !isAtLevel(state, 10) || (!hasOldWaits(state) && waiting.old.size === 0))
      return;
    if (this.#left.length === 0 && nowMs >= this.#againMs) {
      this.#againMs = nowMs + AGAIN_MS;
      this.#left = waiting.old.oldestFirst().filter(({ run }) => {
        const [uid] = partsOfRun(run);
        return jobRow(state, uid) !== undefined && quarantineOf(state, uid) === null;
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
