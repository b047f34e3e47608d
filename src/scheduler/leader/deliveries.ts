/**
 * Delivers the queued notifications during one term of leadership. It keeps a small record of each in memory.
 *
 *   row ─► the messenger selects receivers ─► a lane each (`delivery-lane.ts`) ─► the messenger sends ─► result
 */

import type { AskOutcome } from '../../actors/actor.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { ATTEMPT_MS } from '../../messages/delivery-attempt.ts';
import { DeliveryLane, type Ordered } from '../../messages/delivery-lane.ts';
import type { DeliveryFailure, Undelivered } from '../../messages/notification.ts';
import type { DeliveryRequest, NotifierAnswer, NotifierMessage } from '../../messages/notifier-actor.ts';
import type { State } from '../state/core/state.ts';
import { COMMAND_ITEMS_MAX } from '../state/model/command.ts';
import type { MessageRow } from '../state/model/notification-rows.ts';
import { isOfRuns } from '../state/notifications/incidents.ts';
import { DUE_MAX, RETRY_WINDOW_MS } from '../state/notifications/notification-queue.ts';
import { type DeliveryResult, DeliveryResults } from './delivery-results.ts';
import type { Leader } from './leader.ts';
import { notificationFromRow } from './render-notification.ts';

export interface DeliveriesOptions {
  readonly state: State;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly leader: Pick<Leader, 'nowMs' | 'term' | 'cache' | 'propose' | 'after' | 'quarantine'>;
  readonly askMessenger: (
    message: NotifierMessage,
    deadlineMs: number,
    answered: (outcome: AskOutcome<NotifierAnswer>) => void,
  ) => void;
}

interface Pending {
  key: string;
  readonly sequence: number;
  readonly deliveries: Set<Delivery>;
  /** Not recorded yet. */
  readonly abandoned: Undelivered[];
  /** An attempt has failed since the last recorded result. */
  isTried: boolean;
}

interface Delivery extends Ordered {
  readonly pending: Pending;
  readonly lane: Lane;
  readonly sinceMs: number;
  /** What the row is to record. */
  report: Undelivered;
  hasFailed: boolean;
  /** A run's `failed` for a program, which needs it even after another run's recovery. */
  readonly isRequired: boolean;
  /** For a repeated recovery: the run whose late failure it follows. */
  repeatedAfter?: string;
}

/** A delivered recovery that has overtaken required failures. It keeps its row, so a new leader also repeats it. */
interface HeldRecovery {
  readonly recovery: Delivery;
  readonly failures: Set<Delivery>;
  isQueued: boolean;
}

type Lane = DeliveryLane<Delivery>;

/** Across all lanes; further deliveries wait. */
const IN_FLIGHT_MAX = 2_000;
const ANSWER_MS = ATTEMPT_MS + 10_000;
/** The end of an incident is sent only once, so its report must outlast a weekend. */
const REPORT_WINDOW_MS = 7 * RETRY_WINDOW_MS;
const ROUTE_RETRY_MS = 1_000;
const CLUSTER_TOPIC = 'cluster';
const NOT_TRIED = 'other messages are still on their way to it';
const HELD = 'it has arrived, and will be repeated after an earlier failure that has not';
const NO_ANSWER: DeliveryFailure = { error: 'the result of the attempt is unknown', mayHaveIt: true };

export class Deliveries {
  readonly #options: DeliveriesOptions;
  readonly #results: DeliveryResults<Pending>;
  readonly #byKey = new Map<string, Pending>();
  /** Both are in queue order. */
  readonly #unrouted: Pending[] = [];
  readonly #routed = new Set<Pending>();
  readonly #lanes = new Map<string, Lane>();
  /** Lanes that may have something to send. */
  readonly #awake = new Set<Lane>();
  readonly #timers = new Map<Lane, Timer>();
  /** By subject. */
  readonly #held = new Map<string, HeldRecovery>();
  #sequence = 0;
  #inFlight = 0;
  #isRouting = false;

  constructor(options: DeliveriesOptions) {
    this.#options = options;
    this.#results = new DeliveryResults({ ...options, takeResult: (pending) => this.#takeResult(pending) });
  }

  /** Call in queue order. */
  add(key: string): void {
    if (this.#byKey.has(key)) return;
    this.#sequence += 1;
    const pending: Pending = { key, sequence: this.#sequence, deliveries: new Set(), abandoned: [], isTried: false };
    this.#byKey.set(key, pending);
    this.#unrouted.push(pending);
    if (!this.#isRouting) this.#route();
  }

  onSettled(key: string, nextKey: string | null): void {
    const pending = this.#byKey.get(key);
    this.#byKey.delete(key);
    this.#results.onSettled(key);
    if (nextKey === null) for (const delivery of pending?.deliveries ?? []) this.#end(delivery);
    else if (pending === undefined) this.add(nextKey);
    else {
      pending.key = nextKey;
      this.#byKey.set(nextKey, pending);
      if (pending.deliveries.size === 0) this.#results.record(pending);
    }
    this.#sendDue();
  }

  /** Reports what waits for a failing receiver, and abandons it after a day, or to leave capacity for other receivers. */
  review(): void {
    const { leader, clock } = this.#options;
    const share = DUE_MAX.retry / this.#lanes.size;
    for (const { deliveries } of this.#routed)
      for (const delivery of deliveries) {
        const { error, isSlowed, size } = delivery.lane;
        if (error !== undefined && !delivery.hasFailed) this.#report(delivery, { error });
        const isExcess = this.#routed.size > DUE_MAX.retry && size > share && delivery.topic !== CLUSTER_TOPIC;
        const expiredMs = leader.nowMs - (delivery.isUrgent ? REPORT_WINDOW_MS : RETRY_WINDOW_MS);
        if (delivery.hasFailed && (isExcess || delivery.sinceMs <= expiredMs)) this.#abandon(delivery);
        else if (isSlowed && isExcess) this.#abandon(delivery, `${DUE_MAX.retry} others were waiting`);
      }
    for (const [name, lane] of this.#lanes) if (lane.isIdle(clock.monotonic())) this.#lanes.delete(name);
    this.#sendDue();
  }

  /** One request at a time keeps the order. */
  #route(): void {
    const { leader, askMessenger } = this.#options;
    const batch = this.#unrouted.slice(0, COMMAND_ITEMS_MAX).map((pending) => {
      const row = this.#results.rowOf(pending.key);
      return { pending, row, request: row && this.#render(row) };
    });
    this.#isRouting = batch.length > 0;
    if (!this.#isRouting) return;
    const messages = batch.map(({ request }) => (request?.type === 'send' && !request.only ? request.message : null));
    askMessenger({ type: 'route', messages }, ANSWER_MS, (outcome) => {
      if (outcome.type !== 'answer' || outcome.answer.type !== 'routed')
        return void leader.after(ROUTE_RETRY_MS, () => this.#route());
      this.#unrouted.splice(0, batch.length);
      for (const [index, { pending, row }] of batch.entries())
        if (row === undefined) this.#byKey.delete(pending.key);
        else this.#enqueue(pending, row, outcome.answer.recipients[index] ?? ['']);
      this.#sendDue();
      this.#route();
    });
  }

  /** A row keeps its recorded receivers, so that a rule change cannot hide a failed delivery. */
  #enqueue(pending: Pending, row: MessageRow, selected: readonly string[]): void {
    const { leader, clock } = this.#options;
    const { about, undelivered, sinceMs, term, tries } = row;
    const recorded = undelivered?.filter(({ receiver }) => receiver !== '') ?? [];
    const receivers = about.type === 'output' ? Object.keys(about.processors) : selected;
    const unreached = recorded.length > 0 ? recorded : receivers.map((receiver) => ({ receiver, error: NOT_TRIED }));
    const mayHaveIt = term !== leader.term || tries > 0;
    for (const { receiver, error } of unreached) {
      const name = laneOf(about, receiver);
      const lane = this.#lanes.get(name) ?? new DeliveryLane<Delivery>();
      const report: Undelivered = { receiver, error, ...(mayHaveIt && { mayHaveIt }) };
      const { sequence } = pending;
      const isRequired =
        about.type === 'news' && about.happening === 'failed' && mayBeProgram(this.#options.state, receiver);
      const order = orderOf(about, receiver);
      const delivery = { ...order, isRequired, sequence, pending, lane, sinceMs, report, hasFailed: false };
      // The recovery of a cluster problem describes the problem, so it replaces one that has not arrived.
      const earlier = about.type === 'cluster' && delivery.kind === 'recovery' && lane.lastWaiting(delivery.subject);
      if (earlier && earlier.kind === 'problem' && earlier.hasFailed) this.#end(earlier);
      pending.deliveries.add(delivery);
      lane.add(delivery, clock.monotonic());
      this.#lanes.set(name, lane);
      this.#awake.add(lane);
    }
    if (unreached.length === 0) this.#results.record(pending);
    else this.#routed.add(pending);
  }

  /** A notification that cannot be rendered counts as undelivered, and does not stop its job. */
  #render(row: MessageRow): DeliveryRequest | undefined {
    const { state, leader } = this.#options;
    return leader.quarantine.contain(undefined, 'notify', () => notificationFromRow(state, row, leader));
  }

  #sendDue(): void {
    const { leader, clock } = this.#options;
    for (const lane of this.#awake) {
      if (this.#inFlight >= IN_FLIGHT_MAX) return;
      const nowMs = clock.monotonic();
      for (let delivery = lane.take(nowMs); delivery !== undefined; delivery = lane.take(nowMs)) this.#send(delivery);
      this.#awake.delete(lane);
      this.#timers.get(lane)?.cancel();
      this.#timers.delete(lane);
      const delayMs = Math.ceil(lane.nextMs - nowMs);
      const wake = (): void => this.#wake(lane);
      if (Number.isFinite(delayMs)) this.#timers.set(lane, leader.after(delayMs, wake));
    }
  }

  #wake(lane: Lane): void {
    this.#awake.add(lane);
    this.#sendDue();
  }

  #send(delivery: Delivery): void {
    const { leader, askMessenger } = this.#options;
    const row = this.#results.rowOf(delivery.pending.key);
    const request = row && this.#render({ ...row, undelivered: [delivery.report] });
    this.#inFlight += 1;
    if (request === undefined)
      return void leader.after(0, () => this.#onResult(delivery, { error: 'it could not be rendered' }));
    askMessenger(withRepeatId(request, delivery), ANSWER_MS, (outcome) => {
      const isAnswered = outcome.type === 'answer' && outcome.answer.type === 'sent';
      this.#onResult(delivery, isAnswered ? outcome.answer.undelivered[0] : NO_ANSWER);
    });
  }

  #onResult(delivery: Delivery, failure: DeliveryFailure | undefined): void {
    const { lane } = delivery;
    this.#inFlight -= 1;
    if (failure === undefined) this.#onDelivered(delivery);
    else if (lane.fail(delivery, failure, this.#options.clock.monotonic())) {
      this.#report(delivery, failure);
      if (failure.isFinal) this.#abandon(delivery);
    }
    this.#wake(lane);
  }

  #onDelivered(delivery: Delivery): void {
    const { lane, subject } = delivery;
    this.#updateHeld(delivery);
    const failures = new Set<Delivery>();
    for (const outdated of lane.succeed(delivery))
      if (outdated.isRequired) failures.add(outdated);
      else this.#abandon(outdated, `${outdated.report.error}; superseded by a later notification`);
    const hasNewerRecovery = (this.#held.get(subject)?.recovery.sequence ?? 0) > delivery.sequence;
    if (failures.size === 0 || hasNewerRecovery) return this.#end(delivery);
    this.#held.set(subject, { recovery: delivery, failures, isQueued: false });
    delivery.report = { ...delivery.report, error: HELD, mayHaveIt: true };
    delivery.hasFailed = false;
    this.#results.record(delivery.pending);
  }

  /** A late failure queues the held recovery again. A newer problem or recovery replaces it. */
  #updateHeld(delivered: Delivery): void {
    const held = this.#held.get(delivered.subject);
    if (held === undefined || delivered.kind === 'routine' || delivered.topic !== held.recovery.topic) return;
    if (delivered.sequence > held.recovery.sequence) return this.#end(held.recovery);
    if (held.isQueued || !held.failures.has(delivered)) return;
    held.isQueued = true;
    held.recovery.repeatedAfter = delivered.run;
    delivered.lane.add(held.recovery, this.#options.clock.monotonic());
  }

  #report(delivery: Delivery, { error, mayHaveIt }: DeliveryFailure): void {
    delivery.report = { ...delivery.report, error, ...(mayHaveIt && { mayHaveIt }) };
    delivery.hasFailed = true;
    delivery.pending.isTried = true;
    this.#results.record(delivery.pending);
  }

  #abandon(delivery: Delivery, error: string = delivery.report.error): void {
    delivery.pending.abandoned.push({ ...delivery.report, error, isFinal: true });
    this.#end(delivery);
  }

  #end(delivery: Delivery): void {
    const { pending, lane } = delivery;
    lane.remove(delivery);
    this.#awake.add(lane);
    pending.deliveries.delete(delivery);
    if (pending.deliveries.size === 0) this.#routed.delete(pending);
    this.#results.record(pending);
    const held = this.#held.get(delivery.subject);
    if (held?.recovery === delivery) this.#held.delete(delivery.subject);
    else if (held?.failures.delete(delivery) && held.failures.size === 0 && !held.isQueued) this.#end(held.recovery);
  }

  #takeResult(pending: Pending): DeliveryResult {
    const { clock } = this.#options;
    // Failed receivers come first, since the first error is shown as the cause.
    const deliveries = [...pending.deliveries].sort((left, right) => Number(right.hasFailed) - Number(left.hasFailed));
    const waiting = deliveries.map(({ report, hasFailed }): Undelivered => {
      return hasFailed && pending.isTried ? report : { ...report, isUntried: true };
    });
    pending.isTried = false;
    const result = { key: pending.key, undelivered: [...pending.abandoned.splice(0), ...waiting] };
    if (waiting.length === 0) return result;
    const dueMs = Math.min(...deliveries.map((delivery) => delivery.lane.dueMs(delivery)));
    return { ...result, retryMs: Math.max(0, Math.ceil(dueMs - clock.monotonic())) };
  }
}

/** A very long list of subscriptions is stored without the receivers' names. */
function mayBeProgram({ meta: { wishes = [] } }: State, name: string): boolean {
  const own = wishes.filter(({ receiver }) => receiver === name);
  return !name.includes('@') && (own.length > 0 ? own : wishes).some(({ readers }) => readers === 'programs');
}

/** A repeated recovery needs its own ID, or receivers would discard it as a duplicate. */
function withRepeatId(request: DeliveryRequest, { repeatedAfter }: Delivery): DeliveryRequest {
  if (repeatedAfter === undefined || request.type !== 'send') return request;
  return { ...request, message: { ...request.message, id: `${request.message.id}-after-${repeatedAfter}` } };
}

/** Email addresses share a lane, since they share an SMTP server. So do `http` processors with the same host. */
function laneOf(about: MessageRow['about'], receiver: string): string {
  if (about.type !== 'output') return receiver.includes('@') ? '@' : receiver;
  const { url = '' } = about.processors[receiver] ?? {};
  return `@${receiver} ${/^[^/]*\/\/[^/?#]*/.exec(url.trim().toLowerCase())}`;
}

const KINDS: Readonly<Record<string, Ordered['kind']>> = {
  started: 'routine',
  succeeded: 'routine',
  summary: 'routine',
  recovered: 'recovery',
  resolved: 'recovery',
  'cluster-recovered': 'recovery',
};

/** Each output is its own subject, since processors need no order. */
function orderOf(about: MessageRow['about'], receiver: string): Omit<Ordered, 'sequence'> {
  if (about.type === 'output') return { subject: about.id, kind: 'routine', run: about.run };
  if (about.type === 'incident') {
    const [first] = about.report.changes;
    const kind = first?.change === 'resolved' ? 'recovery' : 'problem';
    // Like the cluster's problems, reports are never dropped to make room.
    return { subject: `${receiver} incident ${first?.key}`, kind, run: '', topic: CLUSTER_TOPIC, isUrgent: true };
  }
  const kind = KINDS[about.happening] ?? 'problem';
  if (about.type === 'cluster')
    return {
      subject: `${receiver} ${about.problem.kind} ${about.problem.subject}`,
      kind,
      run: '',
      topic: CLUSTER_TOPIC,
    };
  const problem = about.approvalIn === undefined ? about.kind : 'pending-approval';
  const topic = problem === undefined || isOfRuns(problem) ? 'runs' : problem;
  return { subject: `${receiver} job ${about.job.name}`, kind, run: about.run?.id ?? '', topic };
}
