/** Expires waits that have found no slot in time. The `deadline/` index says when each is due. */

import { partsOfRun } from '../../jobs/ids.ts';
import type { NodeShortage } from '../../jobs/run.ts';
import { jobOfRun, jobRow } from '../state/core/apply-context.ts';
import { quarantineOf } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX, EXPIRIES_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import { parseWaitId } from '../state/model/run-index.ts';
import { findRun, waitOf } from '../state/model/run-lookup.ts';
import { deadlineOf, type Wait, type WaitId } from '../state/model/run-row.ts';
import { DeadlineQueue } from './cache/deadline-queue.ts';
import type { Roster } from './cache/roster.ts';
import { TimeIndex } from './cache/time-index.ts';
import { afterRead, type Leader } from './leader.ts';

/** A wait is proposed again after this long if no entry has changed it. */
const AGAIN_MS = 1_500;
/** No further deadlines are taken from the index while this many await their entries. */
const PROPOSED_MAX = 2_000;

export class WaitDeadlines {
  readonly #state: State;
  readonly #leader: Leader;
  readonly #index: TimeIndex;
  readonly #proposed = new DeadlineQueue();

  constructor(state: State, leader: Leader, aheadMs: number) {
    this.#state = state;
    this.#leader = leader;
    this.#index = new TimeIndex(state, 'deadline', aheadMs);
  }

  restart(): void {
    this.#index.restart();
    this.#proposed.clear();
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'waiting') this.#onWait(event.wait, deadlineOf(event.wait));
    else if (event.type === 'wait-ended') this.#onWait(event, null);
    else if (event.type === 'quarantine-ended') this.#index.rewind();
  }

  get nextMs(): number {
    return Math.min(this.#mayTake ? this.#index.nextMs : Number.POSITIVE_INFINITY, this.#proposed.nextMs);
  }

  /** `mayExpire` is false while a new leader does not yet know which nodes are alive. */
  poll(nowMs: number, mayExpire: boolean): void {
    const leader = this.#leader;
    const { roster } = leader.cache;
    if (this.#mayTake)
      this.#index.read(
        nowMs,
        (handle) => afterRead(leader, handle),
        () => leader.pollSoon(),
      );
    const due = this.#takeDue(nowMs);
    if (due.length === 0 || !mayExpire) return;
    const lookUp = nodeShortageLookup(this.#state, roster);
    const shortageOf = (run: string) =>
      leader.quarantine.containUnlessSuspended(partsOfRun(run)[0], 'place', () => lookUp(run));
    const waits = due.map(({ run, ordinal }) => ({ run, ordinal, ...(ordinal === null ? shortageOf(run) : {}) }));
    for (let from = 0; from < waits.length; from += EXPIRIES_MAX)
      leader.propose({ type: 'expire', nowMs, waits: waits.slice(from, from + EXPIRIES_MAX) });
  }

  #takeDue(nowMs: number): Wait[] {
    const again = this.#proposed.take(nowMs, COMMAND_ITEMS_MAX);
    const ids = this.#mayTake ? this.#index.upcoming.take(nowMs, COMMAND_ITEMS_MAX - again.length) : [];
    return [...new Set([...again, ...ids])].flatMap((id) => {
      const { run, ordinal } = parseWaitId(id.replace('/', '.'));
      const wait = waitOf(this.#state, findRun(this.#state, run), ordinal);
      if (wait === undefined || !this.#isActive(wait)) return [];
      const atMs = deadlineOf(wait);
      const isDue = atMs !== null && atMs <= nowMs;
      if (isDue) this.#proposed.set(id, nowMs + AGAIN_MS);
      else this.#set(id, atMs);
      return isDue ? [wait] : [];
    });
  }

  /** A deleted job's waits are removed with its other rows, and those of a quarantined job stay as they are. */
  #isActive({ run }: Wait): boolean {
    const [uid] = partsOfRun(run);
    return jobRow(this.#state, uid) !== undefined && quarantineOf(this.#state, uid) === null;
  }

  /** Most runs in a queue have no deadline. */
  #onWait(wait: WaitId, atMs: number | null): void {
    if (atMs !== null || this.#proposed.size + this.#index.upcoming.size > 0) this.#set(idOf(wait), atMs);
  }

  #set(id: string, atMs: number | null): void {
    this.#proposed.set(id, null);
    this.#index.upcoming.set(id, atMs);
  }

  get #mayTake(): boolean {
    return this.#state.meta.waits > 0 && this.#proposed.size < PROPOSED_MAX;
  }
}

/** Returns why no node can take each run. Counts once per node selector, for as many selectors as one turn allows. */
function nodeShortageLookup(state: State, roster: Roster): (run: string) => { readonly lack?: NodeShortage } {
  const known = new Map<string, { readonly lack?: NodeShortage }>();
  return (run) => {
    const job = jobOfRun(state, run);
    const wanted = JSON.stringify([
      job?.tags,
      job?.executor,
      job?.node,
      job?.executor === 'worker' && [job.name, job.runType],
    ]);
    const counted = known.get(wanted);
    if (counted !== undefined || known.size >= roster.placementsPerTurn) return counted ?? {};
    const lack = job === undefined ? {} : { lack: roster.lackToRecord(state, job) };
    known.set(wanted, lack);
    return lack;
  };
}

function idOf({ run, ordinal }: WaitId): string {
  return ordinal === null ? run : `${run}/${ordinal}`;
}
