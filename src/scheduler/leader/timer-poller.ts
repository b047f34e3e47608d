/** Fires due timers (`state/core/timers.ts`), one entry at a time. Their owners take turns within each entry. */

import { retentionHeldAtMs } from '../state/core/retention-time.ts';
import type { State } from '../state/core/state.ts';
import { mayReleaseDelayed } from '../state/limits/backlog-caps.ts';
import { isDiskScarce } from '../state/limits/backpressure.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import { keys } from '../state/model/row-keys.ts';
import { ownerOfTimer, partsOfTimer, timerEntry } from '../state/model/run-index.ts';
import { LAST } from '../state/model/sorted-index.ts';
import { kindOfTimer, type TimerKind } from '../state/model/timer-kinds.ts';
import { isFollowUpDue } from '../state/queue/batches.ts';
import { backfillSteps } from './backfill-steps.ts';
import { DeadlineQueue } from './cache/deadline-queue.ts';
import { TimeIndex } from './cache/time-index.ts';
import { dueSchedules, type OfferSlots } from './due-schedules.ts';
import { afterRead, type Leader } from './leader.ts';
import type { Schedules } from './planning/schedules.ts';
import { isAppended } from './proposals.ts';

type Proposer = Pick<Leader, 'propose' | 'bindToActor' | 'pollSoon' | 'quarantine' | 'cache' | 'after'> & {
  readonly offerSlots: OfferSlots;
  pollNow(): void;
};

/** Timers that add work wait under backpressure. Those that remove rows must not, or a full disk would stay full. */
const ADDS_WORK: Readonly<Record<TimerKind, boolean>> = {
  delay: true,
  schedules: true,
  backfill: true,
  workflow: true,
  'key-turn': true,
  'key-sweep': true,
  // It waits with the runs that would complete the match.
  join: true,
  // Its run may hold the units that the whole backlog waits for.
  backoff: false,
  // Admission sheds the children if it must.
  triggers: false,
  // Unless it starts a follow-up.
  batch: false,
  jump: false,
  expiry: false,
  'key-release': false,
  retention: false,
  'workflow-retention': false,
};

export class TimerPoller {
  readonly #state: State;
  readonly #schedules: Schedules;
  readonly #leader: Proposer;
  /** The owners by their earliest timer. */
  readonly #index: TimeIndex;
  /** The cursors of owners with timers that were proposed and are still there, as during a quarantine. */
  readonly #cursors = new Map<string, string>();
  /** Those owners, by their next timer. */
  readonly #continued = new DeadlineQueue();
  readonly #changed = new Set<string>();
  /** Owners with due timers that were skipped because of backpressure. */
  readonly #skipped = new Set<string>();
  /** Owners with expired batches that were skipped because retention is held at `#heldAtMs`. */
  readonly #held = new Set<string>();
  #heldAtMs: number | undefined;
  #isEnding = false;
  #hasOffered = false;

  constructor(state: State, schedules: Schedules, leader: Proposer, aheadMs: number) {
    this.#state = state;
    this.#schedules = schedules;
    this.#leader = leader;
    this.#index = new TimeIndex(state, 'later', aheadMs);
  }

  restart(): void {
    this.#index.restart();
    for (const owners of [this.#cursors, this.#continued, this.#changed, this.#skipped, this.#held]) owners.clear();
    this.#isEnding = false;
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'later')
      this.#rewind(ownerOfTimer(event.id), event.atMs === null ? LAST : timerEntry(event.id, event.atMs));
    else if (event.type === 'quarantine-ended') this.#rewind(event.uid, '');
    else if (event.type === 'delays-ended') this.#onEnded();
  }

  /** After an entry that started runs, their orders leave and new results free slots before the next entry is planned. */
  #onEnded(): void {
    this.#isEnding &&= this.#hasOffered;
    if (!this.#isEnding) return;
    this.#leader.after(0, () => {
      this.#isEnding = false;
      this.#leader.pollNow();
    });
  }

  /** When to poll next; infinite if only an event can create work. */
  get nextMs(): number {
    if (!this.#hasTimers || this.#isEnding) return Number.POSITIVE_INFINITY;
    return Math.min(this.#index.nextMs, this.#continued.nextMs);
  }

  poll(nowMs: number): void {
    const leader = this.#leader;
    if (!this.#hasBackpressure) this.#release(this.#skipped);
    const heldAtMs = retentionHeldAtMs({ state: this.#state, loggedMs: nowMs });
    if (heldAtMs !== this.#heldAtMs) this.#release(this.#held);
    this.#heldAtMs = heldAtMs;
    for (const owner of this.#changed) this.#schedule(owner);
    this.#changed.clear();
    if (!this.#hasTimers) return;
    this.#index.read(
      nowMs,
      (handle) => afterRead(leader, handle),
      () => leader.pollSoon(),
    );
    if (this.#isEnding) return;
    const continued = this.#continued.take(nowMs, COMMAND_ITEMS_MAX / 2);
    const owners = [...continued, ...this.#index.upcoming.take(nowMs, COMMAND_ITEMS_MAX - continued.length)];
    const ids = this.#takeInTurns(owners, nowMs);
    for (const owner of owners) this.#schedule(owner);
    if (ids.length === 0) return;
    this.#isEnding = true;
    const steps = backfillSteps(this.#schedules, this.#state, leader.quarantine, ids);
    const due = dueSchedules(
      { schedules: this.#schedules, state: this.#state, nowMs },
      leader.quarantine,
      ids,
      (runs) => leader.offerSlots(runs),
    );
    this.#hasOffered = due.offers !== undefined;
    leader.propose({ type: 'end-delays', nowMs, ids, ...steps, ...due }, (outcome) => {
      if (isAppended(outcome)) return;
      this.#isEnding = false;
      leader.cache.releaseOffers(due.offers ?? []);
      for (const owner of owners) this.#rewind(owner, '');
      leader.pollSoon();
    });
  }

  #takeInTurns(owners: readonly string[], nowMs: number): string[] {
    const ids: string[] = [];
    const turns = [...owners];
    for (const owner of turns) {
      const entry = this.#next(owner);
      if (entry === undefined || partsOfTimer(entry)[1] > nowMs) continue;
      this.#cursors.set(owner, `${entry}\0`);
      const [id, atMs] = partsOfTimer(entry);
      if (this.#hasBackpressure && this.#addsWork(id)) this.#skipped.add(owner);
      else if (atMs > (this.#heldAtMs ?? atMs) && this.#expiresBatch(id)) this.#held.add(owner);
      else ids.push(id);
      if (turns.push(owner) === owners.length + COMMAND_ITEMS_MAX) break;
    }
    return ids;
  }

  #addsWork(id: string): boolean {
    const kind = kindOfTimer(id);
    const batch = kind === 'batch' ? this.#state.get(keys.batch(id)) : undefined;
    return ADDS_WORK[kind] || (batch !== undefined && isFollowUpDue(batch));
  }

  /** Unlike the other retention timers, that of a batch cannot be postponed. */
  #expiresBatch(id: string): boolean {
    const batch = kindOfTimer(id) === 'batch' ? this.#state.get(keys.batch(id)) : undefined;
    return batch?.isWhole === true && !isFollowUpDue(batch);
  }

  #release(owners: Set<string>): void {
    for (const owner of owners) this.#rewind(owner, '');
    owners.clear();
  }

  #rewind(owner: string, entry: string): void {
    if (entry < (this.#cursors.get(owner) ?? '')) this.#cursors.set(owner, entry);
    this.#changed.add(owner);
  }

  #schedule(owner: string): void {
    const next = this.#next(owner);
    const atMs = next === undefined ? null : partsOfTimer(next)[1];
    const isFirst = next === this.#state.index(keys.timers(owner)).first();
    if (isFirst) this.#cursors.delete(owner);
    this.#index.upcoming.set(owner, isFirst ? atMs : null);
    this.#continued.set(owner, isFirst ? null : atMs);
  }

  #next(owner: string): string | undefined {
    return this.#state.index(keys.timers(owner)).first('', this.#cursors.get(owner));
  }

  get #hasTimers(): boolean {
    return (this.#state.meta.later ?? 0) > 0;
  }

  get #hasBackpressure(): boolean {
    return isDiskScarce(this.#state) || !mayReleaseDelayed(this.#state);
  }
}
