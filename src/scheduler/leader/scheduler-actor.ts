/**
 * The scheduler actor, active only on the leader. It fires due jobs, assigns or expires runs that wait for a slot
 * ("waits"), builds the commands for client requests, and hosts the dispatcher. It works from a cache that events and a
 * periodic scan of the state (the "sweep") keep current. It only proposes commands; the state machine's `apply`
 * decides.
 *
 *   due index ──poll──► fire ─────┐
 *   waits ──────poll──► assign    ├─► raft ─► apply ─► events ─► cache, dispatcher ─► nodes
 *   clients ──complete► put …     │
 *   nodes ──from-node─► finish …  ┘
 */

import type { Actor, ActorContext, ActorRef, AskOutcome, Reply } from '../../actors/actor.ts';
import type { Timer } from '../../base/clock.ts';
import type { Finish } from '../../jobs/execution.ts';
import type { NotifierRef } from '../../messages/notifier-actor.ts';
import type { RaftAnswer, RaftRequest } from '../../raft/model/raft-protocol.ts';
import { isRestoring } from '../state/cluster/restore.ts';
import { jobRow } from '../state/core/apply-context.ts';
import { quarantineOf } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import type { Command, SlotOffer } from '../state/model/command.ts';
import type { StateEvent } from '../state/model/event.ts';
import type { CompleteAnswer } from '../state/model/intent.ts';
import { keys } from '../state/model/row-keys.ts';
import type { LeadingMessage } from '../storage/state-actor.ts';
import type { Burst } from './burst-pace.ts';
import { LeaderCache, type SweepResult } from './cache/leader-cache.ts';
import { ClientRequests, type ClientRequestsOptions } from './client-requests.ts';
import type { ClusterTime } from './cluster-time.ts';
import { Firing } from './firing.ts';
import { type Genesis, proposeFirstLevel } from './genesis.ts';
import { afterRead, type Dispatching, type Leader, type SchedulerMessage } from './leader.ts';
import { LeaderQuarantine } from './leader-quarantine.ts';
import { Migrator } from './migrator.ts';
import { NotificationDispatcher } from './notification-dispatcher.ts';
import { Placing } from './placing.ts';
import type { Schedules } from './planning/schedules.ts';
import { Proposals } from './proposals.ts';
import { Replanner } from './replanner.ts';
import { Report } from './report.ts';
import { RestoreFinisher } from './restore-finisher.ts';
import { ScheduleReplanner } from './schedule-replanner.ts';
import { TimerPoller } from './timer-poller.ts';
import { WaitDeadlines } from './wait-deadlines.ts';

export interface SchedulerOptions<NodeMessage> {
  readonly state: State;
  readonly schedules: Schedules;
  readonly raft: ActorRef<RaftRequest, RaftAnswer>;
  readonly time: ClusterTime;
  /** The actor that delivers this server's notifications. */
  readonly messenger: NotifierRef;
  readonly dispatcher: (
    leader: Leader,
    surroundings: Pick<ActorContext<unknown>, 'clock' | 'log'>,
  ) => Dispatching<NodeMessage>;
  /** How long a live node may be silent. A new leader expires no wait before this time has passed. */
  readonly downMs: number;
  readonly genesis: Genesis;
  readonly pace?: Pace;
}

/** Polling intervals, which apply even without events. */
export interface Pace {
  /**
   * Interval between sweeps, which load the jobs due next and catch what events missed. Timers and deadlines are read
   * this far ahead.
   */
  readonly sweepMs: number;
  /** Maximum interval between scheduling passes, since the wall clock may be adjusted while a timer runs. */
  readonly pollMs: number;
}

const PACE: Pace = { sweepMs: 5_000, pollMs: 500 };
/** A new leader waits this long for heartbeats before telling a client that no node matches. */
const SETTLE_MS = 1_500;
/** Coalescing delay for passes requested by `pollSoon`. */
const PAUSE_MS = 20;
/** Retry delay after Raft rejects a proposal. */
const REFUSED_MS = 50;
/** Retry delay while a new leader does not know the cluster time. */
const TIME_UNKNOWN_MS = 50;
/** Timer slack for an idle pass, so that it can coincide with a Raft tick. */
const IDLE_SLACK_MS = 60;

export function createSchedulerActor<NodeMessage>(
  options: SchedulerOptions<NodeMessage>,
): (
  context: ActorContext<SchedulerMessage<NodeMessage>, CompleteAnswer>,
) => Actor<SchedulerMessage<NodeMessage>, CompleteAnswer> {
  return (context) => new SchedulerActor(options, context);
}

class SchedulerActor<NodeMessage> implements Actor<SchedulerMessage<NodeMessage>, CompleteAnswer>, Leader {
  readonly #options: SchedulerOptions<NodeMessage>;
  readonly #context: ActorContext<SchedulerMessage<NodeMessage>, CompleteAnswer>;
  readonly cache: LeaderCache;
  readonly quarantine: LeaderQuarantine = new LeaderQuarantine({
    after: (delayMs, run) => this.after(delayMs, run),
    onFailure: (error, step, uid) => this.#report.failedStep(error, step, uid),
    onRelease: (uid) => {
      this.cache.reloadDue(uid);
      this.pollSoon();
    },
  });
  readonly #firing: Firing;
  readonly #placing: Placing;
  readonly #proposals: Proposals;
  readonly #calls: ClientRequests;
  readonly #report: Report;
  readonly #migrator: Migrator;
  readonly #replanner: Replanner;
  readonly #scheduleReplanner: ScheduleReplanner;
  readonly #notifications: NotificationDispatcher;
  readonly #restoring: RestoreFinisher;
  readonly #timers: TimerPoller;
  readonly #deadlines: WaitDeadlines;
  readonly #dispatcher: Dispatching<NodeMessage>;
  readonly #pace: Pace;
  #isLeading = false;
  term = 0;
  /** Incremented on each leadership change, to invalidate older callbacks. */
  #epoch = 0;
  #leadingSinceMs = 0;
  #timer: Timer | null = null;
  /** Undefined while a sweep is reading. */
  #sweepTimer: Timer | undefined;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #refusedUntilMs = 0;

  constructor(
    options: SchedulerOptions<NodeMessage>,
    context: ActorContext<SchedulerMessage<NodeMessage>, CompleteAnswer>,
  ) {
    this.#options = options;
    this.#context = context;
    this.#pace = options.pace ?? PACE;
    this.cache = new LeaderCache(options.state, 2 * this.#pace.sweepMs);
    const { roster, reservations } = this.cache;
    const { clock, random, log, metrics } = context;
    const { state, schedules } = options;
    this.#firing = new Firing({
      state,
      schedules,
      cache: this.cache,
      quarantine: this.quarantine,
      random,
      isSettled: () => this.#ledMs >= options.downMs,
    });
    this.#placing = new Placing({ state, schedules, cache: this.cache, quarantine: this.quarantine, random });
    this.#proposals = new Proposals(this, () => {
      this.#refusedUntilMs = this.nowMs + REFUSED_MS;
      this.#wake(this.#refusedUntilMs);
    });
    this.#calls = new ClientRequests({
      state,
      waiting: this.cache.waiting,
      schedules,
      roster,
      reservations,
      random,
      clock,
      moment: () => this.#moment(),
      proposals: this.#proposals,
      onError: (error, intent) => this.#report.failedRequest(error, intent.type),
    });
    this.#report = new Report({
      clock,
      log,
      metrics,
      jobName: (uid) => jobRow(options.state, uid)?.job.name ?? uid,
      nodeName: (node) => options.state.get(keys.node(node))?.name ?? node,
    });
    this.#migrator = new Migrator({ state, schedules, leader: this, log });
    this.#replanner = new Replanner({ state, schedules, leader: this, log });
    this.#scheduleReplanner = new ScheduleReplanner(state, schedules, this);
    this.#restoring = new RestoreFinisher(state, this);
    this.#timers = new TimerPoller(state, schedules, this, this.#pace.sweepMs);
    this.#deadlines = new WaitDeadlines(state, this, this.#pace.sweepMs);
    this.#notifications = new NotificationDispatcher({
      state,
      clock,
      leader: this,
      askMessenger: (message, deadlineMs, answered) => this.#ask(options.messenger, message, deadlineMs, answered),
    });
    this.#dispatcher = options.dispatcher(this, { clock, log });
    this.#watchClock();
  }

  /** A follower reads its clock too, so that it knows how long a jump has lasted when it takes over. */
  #watchClock(): void {
    const { time, state } = this.#options;
    time.stampMs(state.meta.loggedMs);
    this.after(2 * this.#pace.sweepMs, () => this.#watchClock(), IDLE_SLACK_MS);
  }

  receive(message: SchedulerMessage<NodeMessage>, reply: Reply<CompleteAnswer>): void {
    if (this.#isLeading) this.#dispatcher.awake();
    switch (message.type) {
      case 'leading':
        return this.#onLeadershipChange(message);
      case 'events':
        if (this.#isLeading) this.#onEvents(message.events);
        return;
      case 'complete':
        if (!this.#isLeading) return reply({ type: 'refused', code: 'not-leader' });
        this.#dispatcher.beforeWrite?.(message.call);
        return this.#calls.take(message.call, reply);
      case 'from-node':
        if (this.#isLeading) this.#dispatcher.take(message.message);
        return;
      case 'run':
        if (message.epoch === this.#epoch) message.run();
        return;
    }
  }

  #onLeadershipChange({ isLeading, term }: LeadingMessage): void {
    const { state, genesis } = this.#options;
    const needsLevel = isLeading && state.meta.cluster === '' && state.meta.featureLevel < genesis.firstLevel.level;
    this.#restart(isLeading && !needsLevel, term);
    if (needsLevel) proposeFirstLevel(this, genesis.firstLevel, () => this.#restart(true, term));
  }

  #restart(isLeading: boolean, term: number): void {
    this.#isLeading = isLeading;
    this.term = term;
    this.#epoch += 1;
    this.#refusedUntilMs = 0;
    this.#timer?.cancel();
    this.#timerAtMs = Number.POSITIVE_INFINITY;
    this.cache.restart();
    this.quarantine.clear();
    this.#firing.restart();
    this.#proposals.restart();
    this.#calls.restart();
    this.#migrator.restart();
    this.#replanner.restart();
    this.#scheduleReplanner.restart();
    this.#notifications.restart();
    this.#restoring.restart();
    this.#timers.restart();
    this.#deadlines.restart();
    this.#dispatcher.restart(isLeading);
    if (!isLeading) return this.#watchClock();
    this.#leadingSinceMs = this.#context.clock.monotonic();
    this.#proposeGenesis();
    this.#sweep(true);
  }

  #proposeGenesis(): void {
    const { reservations } = this.cache;
    const { state, time, genesis } = this.#options;
    if (state.meta.cluster !== '' || reservations.has('genesis') || !time.isKnown) return;
    reservations.hold('genesis', [], this.#context.clock.monotonic());
    const { cluster, settings } = genesis;
    this.#proposals.proposeOr({ type: 'genesis', nowMs: this.nowMs, cluster, settings }, () =>
      reservations.release('genesis'),
    );
  }

  #onEvents(events: readonly StateEvent[]): void {
    for (const event of events) {
      this.cache.onEvent(event);
      this.#timers.onEvent(event);
      this.#deadlines.onEvent(event);
      if (event.type === 'answered' && event.result.type === 'job') this.quarantine.release(event.result.job.uid);
      if (event.type === 'answered') this.#calls.ended(event.scope);
      else if (event.type === 'job-deleted') this.#firing.forget(event.uid);
      else if (event.type === 'purge-left') this.#purge(event.uid);
      else if (event.type === 'restore-complete') this.#restoring.poll();
      // Reload everything: the cache describes the empty cluster before the restore.
      else if (event.type === 'restored') return this.#restart(true, this.term);
      this.#report.onEvent(event);
      this.#notifications.onEvent(event);
      this.#dispatcher.onEvent(event);
    }
    // Run a pass immediately, so that freed slots go to waiting runs before the next request.
    this.#poll();
  }

  /** Each entry's event prompts the next. The reservation keeps the sweep from starting a second such chain. */
  #purge(uid: string): void {
    this.cache.reservations.hold(keys.purge(uid), [], this.#context.clock.monotonic());
    this.propose({ type: 'purge', nowMs: this.nowMs, uid });
  }

  isBlackout(uid: string): boolean {
    const { state, schedules } = this.#options;
    const row = jobRow(state, uid);
    return (
      row !== undefined &&
      this.quarantine.contain(uid, 'dispatch', () => schedules.isBlackout(row, this.nowMs)) === true
    );
  }

  get burst(): Burst {
    return this.#firing.burstAt(this.#context.clock.monotonic());
  }

  pollSoon(): void {
    this.#wake(this.nowMs + PAUSE_MS);
  }

  fillSlots(): void {
    const { nowMs } = this;
    if (isRestoring(this.#options.state)) return;
    if (!this.cache.waiting.isEmpty || this.#firing.wantsSlots(nowMs)) this.#fillSlots(nowMs);
  }

  refill(finishes: readonly Finish[]): readonly SlotOffer[] {
    const { nowMs } = this;
    if (isRestoring(this.#options.state) || this.#firing.wantsSlots(nowMs)) return [];
    return this.#placing.offers.refill(finishes, nowMs, this.#context.clock.monotonic());
  }

  offerSlots(runs: ReadonlyMap<string, number>): readonly SlotOffer[] {
    const { nowMs } = this;
    if (this.#firing.wantsSlots(nowMs)) return [];
    return this.#placing.offers.forSchedules(runs, nowMs, this.#context.clock.monotonic());
  }

  pollNow(): void {
    this.#poll();
  }

  #poll(): void {
    this.#proposeGenesis();
    if (isRestoring(this.#options.state)) return;
    this.#continuePurge();
    const { nowMs } = this;
    // After a clock jump, the jobs that are due have not been loaded yet.
    if (nowMs > this.cache.due.horizonMs && this.#sweepTimer !== undefined) this.#sweep(false);
    this.#timers.poll(nowMs);
    // Expire first, so that an overdue wait cannot block its job's next fire.
    this.#deadlines.poll(nowMs, this.#ledMs >= this.#options.downMs);
    this.#fillSlots(nowMs);
    this.#scheduleNextPoll(nowMs);
  }

  /** Cancels more runs of a purged backlog, one entry at a time. */
  #continuePurge(): void {
    const { state } = this.#options;
    const { reservations } = this.cache;
    const uid = state.meta.purging?.find((one) => quarantineOf(state, one) === null);
    if (uid === undefined || reservations.has('continue-purge')) return;
    reservations.hold('continue-purge', [], this.#context.clock.monotonic());
    this.#proposals.proposeOr({ type: 'continue-purge', nowMs: this.nowMs, uid }, () =>
      reservations.release('continue-purge'),
    );
  }

  /** Waiting runs go first, since they are older than jobs that are due now. */
  #fillSlots(nowMs: number): void {
    const leftForDue = this.#placeWaiting(nowMs);
    this.#fireDue(nowMs);
    // The due jobs may not have used all the slots left for them.
    if (leftForDue > 0 && this.cache.roster.freeSlots > 0) this.#placeWaiting(nowMs);
  }

  #fireDue(nowMs: number): void {
    if (this.#dispatcher.isLeftToNext) return;
    for (const { uids, items } of this.#firing.fire(nowMs, this.#context.clock.monotonic())) {
      this.#proposals.proposeOr({ type: 'fire', nowMs, items }, () => this.cache.releaseFires(uids));
    }
  }

  /** Returns the number of free slots left for due jobs. */
  #placeWaiting(nowMs: number): number {
    const isAnyDue = this.#firing.wantsSlots(nowMs) && !this.#dispatcher.isLeftToNext;
    const { items, offers, againMs, leftForDue } = this.#placing.place(
      nowMs,
      this.#context.clock.monotonic(),
      isAnyDue,
    );
    if (againMs !== null) this.#wake(againMs);
    if (items.length + offers.length === 0) return leftForDue;
    this.#proposals.proposeOr({ type: 'assign', nowMs, items, ...(offers.length > 0 && { offers }) }, () => {
      this.cache.releaseAssignments(items);
      this.cache.releaseOffers(offers);
    });
    return leftForDue;
  }

  #moment(): ReturnType<ClientRequestsOptions['moment']> {
    const { state, time } = this.#options;
    if (state.meta.cluster === '' || !time.isKnown) return null;
    const { nowMs } = this;
    return { nowMs, jumpedMs: time.jumpedMs(state.meta.loggedMs, nowMs), isSettled: this.#ledMs >= SETTLE_MS };
  }

  get #ledMs(): number {
    return this.#context.clock.monotonic() - this.#leadingSinceMs;
  }

  propose(command: Command, settled?: (outcome: AskOutcome<RaftAnswer>) => void): void {
    this.#proposals.propose(command, settled);
  }

  stamped(command: Command): Command {
    const { state, time } = this.#options;
    const jumps = time.jumpsBetween(state.meta.loggedMs, command.nowMs);
    const unlogged = command.type === 'finish' ? undefined : this.#dispatcher.unlogged?.();
    const counted = unlogged === undefined ? command : { ...command, unlogged };
    const pendingJumpMs = time.pendingJumpMs(command.nowMs);
    const pending = pendingJumpMs === undefined ? counted : { ...counted, pendingJumpMs };
    const gapMs = time.gapMs(command.nowMs);
    const timed = gapMs === undefined ? pending : { ...pending, gapMs };
    return jumps.length > 0 ? { ...timed, jumps } : timed;
  }

  askRaft(request: RaftRequest, deadlineMs: number, answered: (outcome: AskOutcome<RaftAnswer>) => void): void {
    this.#ask(this.#options.raft, request, deadlineMs, answered);
  }

  #ask<Message, Answer>(
    actor: ActorRef<Message, Answer>,
    message: Message,
    deadlineMs: number,
    answered: (outcome: AskOutcome<Answer>) => void,
  ): void {
    const epoch = this.#epoch;
    this.#context.ask(actor, message, deadlineMs, (outcome) => {
      return { type: 'run', epoch, run: () => answered(outcome) };
    });
  }

  after(delayMs: number, run: () => void, looseMs = 0): Timer {
    return this.#context.after(delayMs, { type: 'run', epoch: this.#epoch, run }, looseMs);
  }

  bindToActor(run: () => void): () => void {
    const epoch = this.#epoch;
    return () => this.#context.self.send({ type: 'run', epoch, run });
  }

  #sweep(isFirst: boolean): void {
    this.#sweepTimer?.cancel();
    this.#sweepTimer = undefined;
    const onSwept = afterRead(this, (found: SweepResult) => this.#onSwept(isFirst, found));
    this.cache.sweep(this.nowMs, onSwept, this.burst !== null);
  }

  #onSwept(isFirst: boolean, found: SweepResult): void {
    // Schedule the next sweep only now, so that sweeps never overlap.
    this.#sweepTimer = this.after(this.#pace.sweepMs, () => this.#sweep(false));
    // During a restore the sweep has seen only part of the backup.
    if (isRestoring(this.#options.state)) return this.#restoring.poll();
    this.cache.take(found);
    this.cache.releaseOlderThan(this.#context.clock.monotonic() - this.#pace.sweepMs);
    for (const uid of found.purges) if (!this.cache.reservations.has(keys.purge(uid))) this.#purge(uid);
    this.#dispatcher.review(isFirst);
    this.#migrator.poll();
    this.#replanner.poll();
    this.#scheduleReplanner.poll();
    this.#notifications.poll();
    this.#poll();
  }

  #scheduleNextPoll(nowMs: number): void {
    const { waiting } = this.cache;
    const nextMs = Math.min(this.#firing.nextMs, this.#timers.nextMs);
    const waitMs = Math.min(waiting.nextMs, this.#deadlines.nextMs);
    // Nothing is pending, so wait for the next event or sweep.
    if (
      Math.min(nextMs, waitMs) === Number.POSITIVE_INFINITY &&
      waiting.isEmpty &&
      this.#options.state.meta.cluster !== ''
    )
      return;
    const dueMs = this.#dispatcher.isLeftToNext ? Number.POSITIVE_INFINITY : nextMs;
    this.#wake(Math.min(dueMs, waitMs, nowMs + this.#pace.pollMs));
  }

  /** Sets the single timer to the earliest requested time, but not before the retry delay of a rejected proposal. */
  #wake(requestedMs: number): void {
    const atMs = Math.max(requestedMs, this.#refusedUntilMs);
    if (this.#timerAtMs <= atMs) return;
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    const { time } = this.#options;
    const { pollMs } = this.#pace;
    const delayMs = time.isKnown ? Math.min(Math.max(0, atMs - time.now()), pollMs) : TIME_UNKNOWN_MS;
    const onTimer = () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY;
      this.#poll();
    };
    this.#timer = this.after(delayMs, onTimer, delayMs === pollMs ? IDLE_SLACK_MS : 0);
  }

  get nowMs(): number {
    return this.#options.time.stampMs(this.#options.state.meta.loggedMs);
  }
}
