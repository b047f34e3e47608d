/**
 * The notification dispatcher: hands due notifications to this server's messenger (the actor that delivers them) and
 * proposes the delivery results. It finds them through events and periodic scans ("sweeps") of the stored rows.
 *
 *   message/… ──event, sweep──► messenger ──► settle-messages ──► row is removed or rescheduled
 */

import type { AskOutcome } from '../../actors/actor.ts';
import type { Clock } from '../../base/clock.ts';
import type { Undelivered } from '../../messages/notification.ts';
import type { NotifierAnswer, NotifierMessage } from '../../messages/notifier-actor.ts';
import type { NotificationSubscription } from '../../messages/subscriptions.ts';
import { isRestoring } from '../state/cluster/restore.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import type { MessageRow } from '../state/model/notification-rows.ts';
import { keys } from '../state/model/row-keys.ts';
import { afterRead, type Leader } from './leader.ts';
import { isAppended } from './proposals.ts';
import { notificationFromRow } from './render-notification.ts';
import { SlowRuns } from './slow-runs.ts';

export interface NotificationDispatcherOptions {
  readonly state: State;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly leader: Pick<
    Leader,
    'nowMs' | 'term' | 'cache' | 'propose' | 'after' | 'bindToActor' | 'isBlackout' | 'quarantine'
  >;
  readonly askMessenger: (
    message: NotifierMessage,
    deadlineMs: number,
    answered: (outcome: AskOutcome<NotifierAnswer>) => void,
  ) => void;
}

/** Maximum deliveries in flight. It exceeds one channel's queue, so a slow channel cannot block others. */
const IN_FLIGHT_MAX = 2_000;
/** The messenger finishes each attempt within a minute. */
const SEND_MS = 90_000;
const SUBSCRIPTIONS_TIMEOUT_MS = 5_000;
/** Results are batched into one entry for this long. */
const SETTLE_MS = 20;
const REFUSED_MS = 1_000;
const SUBSCRIPTIONS_MAX = 100;
/** A new leader delays deadline checks this long: runs that ended during the failover may have met them. */
const RESULTS_GRACE_MS = 10_000;
/** The maximum is below the longest backoff, so that the retries during a stall end. */
const STALL_MS = { min: 60_000, max: 59 * 60_000 };

export class NotificationDispatcher {
  readonly #options: NotificationDispatcherOptions;
  readonly #inFlight = new Set<string>();
  /** Delivery results for the next entry, by key. */
  readonly #results = new Map<string, readonly Undelivered[] | null>();
  /** Keys with a proposed result. Their rows remain until it is applied. */
  readonly #settled = new Set<string>();
  /** By run: the notifications held back while its `started` notification is in flight, so that none overtakes it. */
  readonly #starting = new Map<string, Set<string>>();
  #isReading = false;
  #isSettling = false;
  /** Some due notifications exceeded the in-flight limit. */
  #isBehind = false;
  /** Results per entry; reduced after an entry was too large. */
  #settledMax = COMMAND_ITEMS_MAX;
  #slowRuns = new SlowRuns();
  #isGraceOver = false;
  /** Suspended while a restore finishes. The leader resets afterwards and would send everything again. */
  #isSuspended = false;
  /** Since when notifications have been waiting at this cluster time. */
  #stall: { readonly nowMs: number; readonly sinceMs: number } | undefined;

  constructor(options: NotificationDispatcherOptions) {
    this.#options = options;
  }

  restart(): void {
    this.#inFlight.clear();
    this.#results.clear();
    this.#settled.clear();
    this.#starting.clear();
    this.#isReading = false;
    this.#isSettling = false;
    this.#isBehind = false;
    this.#settledMax = COMMAND_ITEMS_MAX;
    this.#slowRuns = new SlowRuns();
    this.#isGraceOver = false;
    this.#isSuspended = isRestoring(this.#options.state);
    this.#options.leader.after(RESULTS_GRACE_MS, () => {
      this.#isGraceOver = true;
    });
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'restore-complete') this.#isSuspended = true;
    else if (event.type === 'message-due' && !this.#isSuspended) this.#send(event.key);
  }

  poll(): void {
    const { state, leader } = this.#options;
    this.#syncSubscriptions();
    for (const key of this.#settled) if (!state.has(key)) this.#settled.delete(key);
    this.#readDue();
    if (this.#isGraceOver) this.#readChecks(...keys.until('check', leader.nowMs));
    const slow = this.#slowRuns.find(state, leader.cache, leader.nowMs).slice(0, COMMAND_ITEMS_MAX);
    if (slow.length > 0) leader.propose({ type: 'check-times', nowMs: leader.nowMs, checks: [], slow });
  }

  #syncSubscriptions(): void {
    const { state, leader, askMessenger } = this.#options;
    const asked = receiversVersion(state);
    askMessenger({ type: 'wishes', ...asked }, SUBSCRIPTIONS_TIMEOUT_MS, (outcome) => {
      if (outcome.type !== 'answer' || outcome.answer.type !== 'wishes') return;
      if (receiversVersion(state).recordsIndex !== asked.recordsIndex) return;
      const wishes = compactSubscriptions(outcome.answer.wishes);
      if (JSON.stringify(wishes) === JSON.stringify(state.meta.wishes ?? [])) return;
      leader.propose({ type: 'note-wishes', nowMs: leader.nowMs, wishes });
    });
  }

  #readDue(): void {
    const isEmpty = (this.#options.state.meta.messages?.due ?? 0) === 0;
    if (isEmpty) this.#stall = undefined;
    if (this.#isReading || isEmpty) return;
    this.#isReading = true;
    this.#isBehind = false;
    this.#scan(...keys.until('message', this.#dueUntilMs()));
  }

  /** Retries continue while cluster time is stalled, since one of them may report just that. */
  #dueUntilMs(): number {
    const { leader, clock } = this.#options;
    const { nowMs } = leader;
    if (this.#stall?.nowMs !== nowMs) this.#stall = { nowMs, sinceMs: clock.monotonic() };
    const stalledMs = Math.floor(clock.monotonic() - this.#stall.sinceMs);
    return stalledMs < STALL_MS.min ? nowMs : nowMs + Math.min(stalledMs, STALL_MS.max);
  }

  #scan(from: string, to: string): void {
    this.#rowsOf(from, to, (found, nextFrom) => {
      for (const key of found) this.#send(key);
      if (nextFrom !== null && !this.#isBehind) this.#scan(nextFrom, to);
      else this.#isReading = false;
    });
  }

  /** If Raft rejects the proposal, the next sweep finds the checks again. */
  #readChecks(from: string, to: string): void {
    const { leader } = this.#options;
    this.#rowsOf(from, to, (checks, nextFrom) => {
      if (checks.length === 0) return;
      const held = checks.map((key) => keys.uidAtEnd(key)).filter((uid) => leader.isBlackout(uid));
      const waiting = held.length === 0 ? {} : { held };
      leader.propose({ type: 'check-times', nowMs: leader.nowMs, checks, slow: [], ...waiting }, (outcome) => {
        if (isAppended(outcome) && nextFrom !== null) this.#readChecks(nextFrom, to);
      });
    });
  }

  /** Reads a page of keys. `take` runs in the actor's turn, unless leadership has changed. */
  #rowsOf(from: string, to: string, take: (found: readonly string[], nextFrom: string | null) => void): void {
    const { state, leader } = this.#options;
    const onRows = afterRead(leader, (rows: readonly { key: string }[], nextFrom: string | null) => {
      const found = rows.map(({ key }) => key);
      take(found, nextFrom);
    });
    state.scan({ from, to, limit: COMMAND_ITEMS_MAX }, onRows);
  }

  #send(key: string): void {
    if (this.#inFlight.has(key) || this.#results.has(key) || this.#settled.has(key)) return;
    if (this.#inFlight.size >= IN_FLIGHT_MAX) {
      this.#isBehind = true;
      return;
    }
    const { state, leader, askMessenger } = this.#options;
    const row = state.get(key);
    if (row?.type !== 'message') return;
    const { run, isStart } = subjectOf(row);
    if (this.#starting.has(run)) return void this.#starting.get(run)?.add(key);
    // A notification that cannot be rendered counts as undelivered, and does not stop its job.
    const message = leader.quarantine.contain(undefined, 'notify', () => notificationFromRow(state, row, leader));
    if (message === undefined) {
      this.#results.set(key, null);
      return this.#settleSoon(SETTLE_MS);
    }
    if (isStart) this.#starting.set(run, new Set());
    this.#inFlight.add(key);
    askMessenger({ ...message, ...receiversVersion(state) }, SEND_MS, (outcome) => {
      this.#inFlight.delete(key);
      const isAnswered = outcome.type === 'answer' && outcome.answer.type === 'sent';
      this.#results.set(key, isAnswered ? outcome.answer.undelivered : null);
      this.#settleSoon(SETTLE_MS);
      if (isStart) this.#sendAfter(run);
      if (this.#isBehind && this.#inFlight.size < IN_FLIGHT_MAX / 2) this.#readDue();
    });
  }

  #sendAfter(run: string): void {
    const waiting = this.#starting.get(run) ?? [];
    this.#starting.delete(run);
    for (const key of waiting) this.#send(key);
  }

  #settleSoon(delayMs: number): void {
    if (this.#isSettling) return;
    this.#isSettling = true;
    this.#options.leader.after(delayMs, () => this.#settle());
  }

  #settle(): void {
    const { leader } = this.#options;
    this.#isSettling = false;
    const batch = [...this.#results].slice(0, this.#settledMax);
    if (batch.length === 0) return;
    for (const [key] of batch) {
      this.#results.delete(key);
      this.#settled.add(key);
    }
    const settled = batch.map(([key, undelivered]) => ({ key, undelivered }));
    leader.propose({ type: 'settle-messages', nowMs: leader.nowMs, settled }, (outcome) => {
      const isTooLarge =
        outcome.type === 'answer' && outcome.answer.type === 'refused' && outcome.answer.code === 'too-large';
      this.#settledMax = isTooLarge ? Math.ceil(batch.length / 2) : Math.min(COMMAND_ITEMS_MAX, 2 * this.#settledMax);
      if (isAppended(outcome)) return;
      for (const [key, undelivered] of batch) {
        this.#settled.delete(key);
        // Drop an oversized result: it becomes unknown, and all channels receive the notification again.
        this.#results.set(key, isTooLarge && batch.length === 1 ? null : undelivered);
      }
      this.#settleSoon(isTooLarge ? SETTLE_MS : REFUSED_MS);
    });
    if (this.#results.size > 0) this.#settleSoon(SETTLE_MS);
  }
}

function subjectOf({ about }: MessageRow): { readonly run: string; readonly isStart: boolean } {
  if (about.type !== 'news') return { run: '', isStart: false };
  return { run: about.run?.id ?? '', isStart: about.happening === 'started' };
}

function receiversVersion({ meta: { records } }: State): Pick<NotifierMessage, 'recordsIndex'> {
  return records?.receiver === undefined ? {} : { recordsIndex: records.index };
}

/**
 * Keeps the subscriptions small enough for the meta row: too many are merged into one per audience, covering all jobs.
 * The messenger still applies the exact rules.
 */
function compactSubscriptions(wishes: readonly NotificationSubscription[]): readonly NotificationSubscription[] {
  if (wishes.length <= SUBSCRIPTIONS_MAX) return wishes;
  return AUDIENCES.flatMap((readers) => {
    const joined = wishes
      .filter((subscription) => subscription.readers === readers)
      .flatMap(({ happenings }) => happenings);
    const all = [...new Set(joined)];
    // Subscribers to these two skip some events, which the others must still get.
    const others = all.filter((event) => event !== 'problem' && event !== 'resolved');
    return (others.length < all.length ? [all, others] : [all]).map((happenings) => ({
      happenings,
      labels: {},
      readers,
    }));
  });
}

const AUDIENCES = ['people', 'programs'] as const;
