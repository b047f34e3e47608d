/**
 * The notification dispatcher: passes the queued notifications to `Deliveries` in order, first the stored rows and then
 * each new one. It also records the server's subscriptions, and proposes the checks for deadlines and slow runs.
 */

import type { NotifierMessage } from '../../messages/notifier-actor.ts';
import type { NotificationSubscription } from '../../messages/subscriptions.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import { keys, rangeOf } from '../state/model/row-keys.ts';
import type { StateRow } from '../state/model/state-row.ts';
import { numberOfMessage } from '../state/notifications/notification-queue.ts';
import { Deliveries, type DeliveriesOptions } from './deliveries.ts';
import { afterRead, type Leader } from './leader.ts';
import { isAppended } from './proposals.ts';
import { SlowRuns } from './slow-runs.ts';

export interface NotificationDispatcherOptions extends DeliveriesOptions {
  readonly leader: DeliveriesOptions['leader'] & Pick<Leader, 'bindToActor' | 'isBlackout'>;
}

type Page = readonly { readonly key: string; readonly row: StateRow }[];

const SUBSCRIPTIONS_TIMEOUT_MS = 5_000;
const SUBSCRIPTIONS_MAX = 100;
/** A new leader delays deadline checks this long: runs that ended during the failover may have met them. */
const RESULTS_GRACE_MS = 10_000;

export class NotificationDispatcher {
  readonly #options: NotificationDispatcherOptions;
  /** Undefined until the stored rows are loaded. */
  #deliveries: Deliveries | undefined;
  /** While loading: when each notification was queued, by key. */
  #loading: Map<string, number> | undefined;
  #slowRuns = new SlowRuns();
  #isGraceOver = false;
  /** Suspended while a restore finishes. The leader resets afterwards and would send everything again. */
  #isSuspended = false;

  constructor(options: NotificationDispatcherOptions) {
    this.#options = options;
  }

  restart(): void {
    this.#deliveries = undefined;
    this.#loading = undefined;
    this.#slowRuns = new SlowRuns();
    this.#isGraceOver = false;
    this.#isSuspended = false;
    this.#options.leader.after(RESULTS_GRACE_MS, () => {
      this.#isGraceOver = true;
    });
  }

  onEvent(event: StateEvent): void {
    if (event.type === 'restore-complete') this.#isSuspended = true;
    else if (event.type === 'message-due' && !this.#isSuspended) this.#add(event.key);
    else if (event.type === 'message-settled') {
      if (this.#deliveries !== undefined) this.#deliveries.onSettled(event.key, event.nextKey);
      else if (event.nextKey !== null) this.#add(event.nextKey);
    }
  }

  poll(): void {
    const { state, leader } = this.#options;
    this.#syncSubscriptions();
    if (this.#deliveries === undefined && this.#loading === undefined) this.#load(new Map(), ...rangeOf('message'));
    this.#deliveries?.review();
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

  #add(key: string): void {
    if (this.#deliveries !== undefined) return this.#deliveries.add(key);
    const row = this.#options.state.get(key);
    if (row?.type === 'message') this.#loading?.set(key, row.sinceMs);
  }

  #load(loading: Map<string, number>, from: string, to: string): void {
    const { state, askMessenger } = this.#options;
    this.#loading = loading;
    this.#rowsOf(from, to, (rows, nextFrom) => {
      for (const { key, row } of rows) if (row.type === 'message') loading.set(key, row.sinceMs);
      if (nextFrom !== null) return this.#load(loading, nextFrom, to);
      this.#loading = undefined;
      this.#deliveries = new Deliveries({
        ...this.#options,
        askMessenger: (message, ...rest) => askMessenger({ ...message, ...receiversVersion(state) }, ...rest),
      });
      // The number alone is not enough: in rows stored before level 15, a retry has a new one.
      const inOrder = [...loading].sort(
        ([left, leftMs], [right, rightMs]) => leftMs - rightMs || numberOfMessage(left) - numberOfMessage(right),
      );
      for (const [key] of inOrder) this.#add(key);
    });
  }

  /** If Raft rejects the proposal, the next sweep finds the checks again. */
  #readChecks(from: string, to: string): void {
    const { leader } = this.#options;
    this.#rowsOf(from, to, (rows, nextFrom) => {
      const checks = rows.map(({ key }) => key);
      if (checks.length === 0) return;
      const held = checks.map((key) => keys.uidAtEnd(key)).filter((uid) => leader.isBlackout(uid));
      const waiting = held.length === 0 ? {} : { held };
      leader.propose({ type: 'check-times', nowMs: leader.nowMs, checks, slow: [], ...waiting }, (outcome) => {
        if (isAppended(outcome) && nextFrom !== null) this.#readChecks(nextFrom, to);
      });
    });
  }

  /** Reads a page of rows. `take` runs in the actor's turn, unless leadership has changed. */
  #rowsOf(from: string, to: string, take: (rows: Page, nextFrom: string | null) => void): void {
    const { state, leader } = this.#options;
    state.scan({ from, to, limit: COMMAND_ITEMS_MAX }, afterRead(leader, take));
  }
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
