/**
 * The calls actor runs on every server. It forwards client writes ("calls") and membership changes to the leader and
 * returns the responses. It also notifies clients that are waiting for a run to finish.
 *
 *   write ───────► here ──► leader's scheduler ──► raft ──► … ──► local apply ──► response
 *   membership ──► here ──► leader's actor, `membership-requests.ts` ──► response
 *
 * A write that was lost in a failover is resent under the same idempotency key (`scope`: a hash of the operation, job
 * and request ID), so it takes effect once. Rejections go through the log too, because a copy of the request may still
 * reach another leader that would accept it. A membership change is sent only once.
 */

import type { Actor, ActorContext, ActorRef, AskOutcome, Reply } from '../actors/actor.ts';
import type { Timer } from '../base/clock.ts';
import { type Random, randomInteger } from '../base/random.ts';
import { isFinished } from '../jobs/run.ts';
import type { RaftAnswer, RaftRequest } from '../raft/model/raft-protocol.ts';
import type { CompleteMessage } from '../scheduler/leader/leader.ts';
import { callOf, limitToFeatureLevel } from '../scheduler/state/core/idempotency.ts';
import type { State } from '../scheduler/state/core/state.ts';
import { refusalFor } from '../scheduler/state/limits/backpressure.ts';
import type { StateEvent } from '../scheduler/state/model/event.ts';
import type {
  ClientResult,
  CompleteAnswer,
  FinishedRun,
  Result,
  Submission,
  WriteCall,
} from '../scheduler/state/model/intent.ts';
import { findUndeletedRun } from '../scheduler/state/model/run-lookup.ts';
import { Autopilot } from './autopilot.ts';
import type { CallsAnswer, CallsMessage, SubmitAnswer } from './calls-message.ts';
import {
  COMPLETE_MS,
  completionOf,
  type ForwardedMessage,
  type ForwardMessage,
  type LeaderRequest,
} from './forwards.ts';
import { type MembershipAnswer, MembershipRequests, NO_LEADER, UNKNOWN } from './membership-requests.ts';
import { Watchers } from './watchers.ts';

export interface CallsOptions {
  readonly node: string;
  readonly state: State;
  readonly scheduler: ActorRef<CompleteMessage, CompleteAnswer>;
  readonly raft: ActorRef<RaftRequest, RaftAnswer>;
  /** Called when clients start or stop waiting on this server. */
  readonly onAttended: (isAttended: boolean) => void;
  /** Best effort: the message may be lost. */
  readonly toServer: (server: string, message: ForwardMessage) => void;
  readonly nameOf: (node: string) => string;
  /** How long a server may be unreachable before it is removed; 0 disables removal. */
  readonly removeGoneAfterMs: number;
}

interface Client {
  readonly reply: Reply<CallsAnswer>;
  readonly waitMs: number | null;
}

interface Pending {
  order: LeaderRequest;
  /** A request that arrived before the cluster's first command, when its feature level was not known. */
  early: Submission | null;
  readonly clients: Client[];
  readonly sinceMs: number;
  /** When to resend (monotonic). */
  sendAtMs: number;
  /** The latest recipient. Responses from earlier recipients are ignored. */
  sentTo: string | null;
  /** True once a leader may have proposed the request. Its outcome is then unknown until a response arrives. */
  mayBeProposed: boolean;
  /** Unanswered messages to the local scheduler. While there are any, the request may still take effect. */
  pendingAsks: number;
  /** The leader last deferred the request because its job must first catch up on overdue scheduled times. */
  isCatchingUp: boolean;
}

/** Maximum clients waiting for a response. A client's retry of a pending request counts as another client. */
const CLIENTS_MAX = 10_000;
/** A request that was never proposed fails with `no-leader` after this long. Many clients time out at 5 s. */
const NO_LEADER_MS = 4_500;
/** A request that may have been proposed fails with `outcome-unknown` after this long. */
const UNKNOWN_MS = 10_000;
const RESEND_MS = 1_000;
const RETRY_MS = 30;
/** Batches deadlines that are close together into one check. */
const CHECK_MS_MIN = 50;
const RAFT_MS = 3_000;

export function createCallsActor(
  options: CallsOptions,
): (context: ActorContext<CallsMessage, CallsAnswer>) => Actor<CallsMessage, CallsAnswer> {
  return (context) => new CallsActor(options, context);
}

class CallsActor implements Actor<CallsMessage, CallsAnswer> {
  readonly #options: CallsOptions;
  readonly #context: ActorContext<CallsMessage, CallsAnswer>;
  readonly #pending = new Map<string | number, Pending>();
  /** Results from the leader at a log index that this server has not applied yet. */
  readonly #awaitingApply = new Map<Pending, { readonly result: Result; readonly index: number }>();
  readonly #watchers: Watchers;
  readonly #membership: MembershipRequests;
  readonly #autopilot: Autopilot;
  #leader: string | null = null;
  #nextId = 1;
  #clients = 0;
  /** Whether clients are waiting on this server, as last reported; null before the first report. */
  #isAttended: boolean | null = null;
  #checkTimer: Timer | null = null;
  /** When that timer fires (monotonic). */
  #checkAtMs = Number.POSITIVE_INFINITY;

  constructor(options: CallsOptions, context: ActorContext<CallsMessage, CallsAnswer>) {
    this.#options = options;
    this.#context = context;
    this.#watchers = new Watchers(options.state);
    const { clock, log, metrics } = context;
    const common = {
      ...options,
      clock,
      log,
      askRaft: (request: RaftRequest, answered: (answer: RaftAnswer | null) => void) =>
        this.#ask(options.raft, request, RAFT_MS, (outcome) =>
          answered(outcome.type === 'answer' ? outcome.answer : null),
        ),
      after: (delayMs: number, run: () => void) => void context.after(delayMs, { type: 'run', run }),
    };
    this.#membership = new MembershipRequests({
      ...common,
      askLeader: (leader, answered) => {
        this.#onLeaderChange(leader);
        const order = { type: 'membership-request', id: this.#nextId++, request: { type: 'status' } } as const;
        this.#enqueue(order, answered as Reply<CallsAnswer>);
      },
    });
    this.#autopilot = new Autopilot({ ...common, metrics, membership: this.#membership });
  }

  receive(message: CallsMessage, reply: Reply<CallsAnswer>): void {
    this.#handle(message, reply);
    const isAttended = this.#pending.size > 0 || this.#watchers.size > 0;
    if (isAttended !== this.#isAttended) this.#options.onAttended(isAttended);
    this.#isAttended = isAttended;
  }

  #handle(message: CallsMessage, reply: Reply<CallsAnswer>): void {
    switch (message.type) {
      case 'submit':
        return this.#submit(message.submission, reply, message.waitMs ?? null);
      case 'membership':
        // Without a leader, answer a status request from local knowledge.
        if (this.#leader === null && message.request.type === 'status') {
          return this.#membership.execute(message.request, reply);
        }
        return this.#enqueue({ type: 'membership-request', id: this.#nextId++, request: message.request }, reply);
      case 'await-run':
        return this.#watch(message.run, false, message.waitMs, (finished) =>
          reply({ type: 'over', finished, index: this.#options.state.meta.appliedIndex }),
        );
      case 'events':
        for (const event of message.events) this.#onEvent(event);
        return this.#finishApplied();
      case 'progress':
        this.#finishApplied();
        this.#watchers.follow(message.storageName);
        return this.#onLeaderChange(message.leader === this.#options.node && !message.isReady ? null : message.leader);
      case 'forwarded':
        return this.#forwarded(message);
      case 'run':
        return message.run();
      case 'let-go':
        this.#watchers.dropOverdue(Number.POSITIVE_INFINITY);
        return;
    }
  }

  #submit(submission: Submission, reply: Reply<CallsAnswer>, waitMs: number | null): void {
    const { state } = this.#options;
    const call = callOf(limitToFeatureLevel(state, submission), newCallId(this.#context.random), waitMs !== null);
    const same = this.#pending.get(call.request.scope);
    if (same?.order.type === 'forward') {
      if (same.order.call.request.bodyHash !== call.request.bodyHash)
        return reply({ type: 'done', result: REUSED, index: state.meta.appliedIndex });
      if (this.#admitClient(reply)) same.clients.push({ reply, waitMs });
      return;
    }
    const storageError = refusalFor(state, call);
    if (storageError !== null) return reply({ type: 'failed', code: 'storage-low', message: storageError });
    this.#enqueue({ type: 'forward', call }, reply, waitMs, state.meta.cluster === '' ? submission : null);
  }

  #enqueue(
    order: LeaderRequest,
    reply: Reply<CallsAnswer>,
    waitMs: number | null = null,
    early: Submission | null = null,
  ): void {
    if (!this.#admitClient(reply)) return;
    const nowMs = this.#context.clock.monotonic();
    const pending: Pending = {
      order,
      early,
      clients: [{ reply, waitMs }],
      sinceMs: nowMs,
      sendAtMs: nowMs,
      sentTo: null,
      mayBeProposed: false,
      pendingAsks: 0,
      isCatchingUp: false,
    };
    this.#pending.set(keyOf(order), pending);
    this.#send(pending);
    this.#scheduleCheck(pending.sendAtMs);
  }

  /** Reserves capacity for one more client, or replies `overloaded` and returns false. */
  #admitClient(reply: Reply<CallsAnswer>): boolean {
    if (this.#clients < CLIENTS_MAX) {
      this.#clients += 1;
      return true;
    }
    const message = `${CLIENTS_MAX} requests are pending on this server: try again later`;
    reply({ type: 'failed', code: 'overloaded', message });
    return false;
  }

  #forget(pending: Pending): void {
    this.#pending.delete(keyOf(pending.order));
    this.#awaitingApply.delete(pending);
    this.#clients -= pending.clients.length;
  }

  #send(pending: Pending): void {
    const { node, toServer } = this.#options;
    const isPrepared = this.#prepare(pending);
    const { order } = pending;
    pending.sendAtMs = this.#context.clock.monotonic() + (isPrepared ? RESEND_MS : RETRY_MS);
    if (this.#leader === null || !isPrepared) return;
    // Never resend a membership request: the previous leader may have carried it out.
    if (order.type === 'membership-request' && pending.sentTo !== null) return;
    pending.sentTo = this.#leader;
    if (this.#leader === node && order.type === 'forward') return this.#complete(pending, order.call);
    // From now on the outcome is uncertain: the leader may carry out the request and its response may be lost.
    pending.mayBeProposed = true;
    if (this.#leader !== node) toServer(this.#leader, order);
    else if (order.type === 'membership-request') {
      this.#membership.execute(order.request, (answer) => this.#finish(pending, answer));
    }
  }

  /** Builds an early request again, so that it keeps the fields of the level that the cluster started at. */
  #prepare(pending: Pending): boolean {
    const { state } = this.#options;
    const { early, order } = pending;
    if (early === null || order.type !== 'forward') return true;
    if (state.meta.cluster === '') return false;
    const { request, awaitsEnd } = order.call;
    pending.order = { ...order, call: callOf(limitToFeatureLevel(state, early), request.callId, awaitsEnd) };
    pending.early = null;
    return true;
  }

  #complete(pending: Pending, call: WriteCall): void {
    pending.pendingAsks += 1;
    this.#ask(this.#options.scheduler, { type: 'complete', call }, COMPLETE_MS, (outcome) => {
      pending.pendingAsks -= 1;
      this.#completed(pending, completionOf(outcome));
    });
  }

  #completed(pending: Pending, answer: CompleteAnswer): void {
    if (this.#pending.get(keyOf(pending.order)) !== pending) return;
    pending.isCatchingUp = answer.type === 'later' && answer.isCatchingUp === true;
    if (answer.type === 'proposed') {
      pending.mayBeProposed = true;
    } else if (answer.type === 'result') {
      this.#awaitingApply.set(pending, answer);
      this.#finishApplied();
      this.#scheduleCheck(this.#nextApplyCheckMs);
    } else if (answer.type === 'refused' && answer.code === 'overloaded' && !mayHaveTakenEffect(pending)) {
      const message = 'too many writes are waiting to be committed: try again later';
      this.#finish(pending, { type: 'failed', code: 'overloaded', message });
    } else {
      pending.sendAtMs = this.#context.clock.monotonic() + RETRY_MS;
      this.#scheduleCheck(pending.sendAtMs);
    }
  }

  #forwarded({ from, message }: ForwardedMessage): void {
    if (message.type === 'membership-request') {
      const { id, request } = message;
      const answered = (answer: MembershipAnswer): void =>
        this.#options.toServer(from, { type: 'membership-answer', id, answer });
      // A newly elected leader can report its peers' progress before it is ready for other requests.
      const isReady = this.#leader === this.#options.node || request.type === 'status';
      return isReady ? this.#membership.execute(request, answered) : answered(NO_LEADER);
    }
    const pending = this.#pending.get(message.type === 'forward-answer' ? message.scope : message.id);
    if (pending?.sentTo !== from) return;
    if (message.type === 'membership-answer') return this.#finish(pending, message.answer);
    const { order } = pending;
    if (order.type === 'forward' && order.call.request.callId === message.callId) {
      this.#completed(pending, message.answer);
    }
  }

  #onEvent(event: StateEvent): void {
    if (event.type === 'run-ended') return this.#watchers.ended(event);
    if (event.type === 'job-deleted') return this.#watchers.onJobDeleted(event.uid);
    if (event.type !== 'answered') return;
    const pending = this.#pending.get(event.scope);
    if (pending?.order.type !== 'forward') return;
    const { bodyHash, callId } = pending.order.call.request;
    // The entry may belong to another request with the same ID. If the bodies differ, keep waiting for our own.
    if (event.bodyHash !== bodyHash) return;
    // If another server submitted the same request, its success counts for ours too. After its rejection, resend ours.
    const isRefusedElsewhere = event.result.type === 'refused' && event.callId !== callId;
    if (event.isStale || isRefusedElsewhere) return this.#send(pending);
    const index = this.#options.state.meta.appliedIndex;
    this.#finish(pending, { type: 'done', result: trimmed(event.result), index }, true);
  }

  /** Holds each result until this server has applied its index, so that clients can read their own writes. */
  #finishApplied(): void {
    const { appliedIndex } = this.#options.state.meta;
    for (const [pending, { result, index }] of this.#awaitingApply) {
      if (index <= appliedIndex) this.#finish(pending, { type: 'done', result, index: appliedIndex });
    }
  }

  /** `isNew`: the response comes from a local apply event, so a run that it started can only end in a later event. */
  #finish(pending: Pending, answer: CallsAnswer, isNew = false): void {
    if (this.#pending.get(keyOf(pending.order)) !== pending) return;
    this.#forget(pending);
    for (const { reply, waitMs } of pending.clients) {
      if (waitMs === null || answer.type !== 'done' || !('result' in answer) || answer.result.type !== 'run') {
        reply(answer);
        continue;
      }
      const { run, job } = answer.result;
      // A repeated request or key can return a finished run that has been removed, for which no event will come.
      if (isFinished(run.state) && findUndeletedRun(this.#options.state, run.id) === undefined) {
        reply({ ...answer, finished: { run, job, executions: [] } });
        continue;
      }
      // Register the watcher before handling the next event, so that the end of a new run is not missed.
      this.#watch(run.id, isNew, waitMs, (finished) =>
        reply(finished === undefined ? answer : { ...answer, finished }),
      );
    }
  }

  #watch(run: string, isNew: boolean, waitMs: number, notify: (finished?: FinishedRun | null) => void): void {
    const untilMs = this.#context.clock.monotonic() + waitMs;
    this.#watchers.add(run, isNew, { untilMs, notify });
    this.#scheduleCheck(untilMs);
  }

  #onLeaderChange(leader: string | null): void {
    if (leader === this.#leader) return;
    this.#leader = leader;
    this.#autopilot.follow(leader === this.#options.node);
    if (leader !== null) for (const pending of this.#pending.values()) this.#send(pending);
  }

  /** Ensures a deadline check by `atMs`. A single timer avoids polling, so long waits cause no wake-ups. */
  #scheduleCheck(atMs: number): void {
    if (atMs >= this.#checkAtMs) return;
    const nowMs = this.#context.clock.monotonic();
    this.#checkTimer?.cancel();
    this.#checkAtMs = Math.max(atMs, nowMs + CHECK_MS_MIN);
    this.#checkTimer = this.#context.after(this.#checkAtMs - nowMs, { type: 'run', run: () => this.#checkDeadlines() });
  }

  #checkDeadlines(): void {
    this.#checkAtMs = Number.POSITIVE_INFINITY;
    this.#finishApplied();
    const nowMs = this.#context.clock.monotonic();
    let nextMs = this.#nextApplyCheckMs;
    for (const pending of this.#pending.values()) {
      const endMs = pending.sinceMs + (mayHaveTakenEffect(pending) ? UNKNOWN_MS : NO_LEADER_MS);
      if (nowMs >= endMs) this.#giveUp(pending);
      else if (nowMs >= pending.sendAtMs) this.#send(pending);
      if (nowMs < endMs) nextMs = Math.min(nextMs, pending.sendAtMs, endMs);
    }
    this.#scheduleCheck(Math.min(nextMs, this.#watchers.dropOverdue(nowMs)));
  }

  /** Held results need polling, because applying an entry does not always emit an event. */
  get #nextApplyCheckMs(): number {
    return this.#awaitingApply.size > 0 ? this.#context.clock.monotonic() : Number.POSITIVE_INFINITY;
  }

  #giveUp(pending: Pending): void {
    const { order, clients } = pending;
    const refusal = pending.isCatchingUp && this.#leader !== null ? CATCHING_UP : NOT_EXECUTED;
    if (order.type === 'forward') return this.#finish(pending, mayHaveTakenEffect(pending) ? OUTCOME_UNKNOWN : refusal);
    if (order.request.type !== 'status')
      return this.#finish(pending, mayHaveTakenEffect(pending) ? UNKNOWN : NO_LEADER);
    this.#forget(pending);
    for (const { reply } of clients) this.#membership.execute(order.request, reply);
  }

  #ask<Message, Answer>(
    ref: ActorRef<Message, Answer>,
    message: Message,
    deadlineMs: number,
    answered: (outcome: AskOutcome<Answer>) => void,
  ): void {
    this.#context.ask(ref, message, deadlineMs, (outcome) => ({ type: 'run', run: () => answered(outcome) }));
  }
}

/** A result is copied to the main thread, so a list's runs leave their payloads and other unused fields behind. */
function trimmed(result: Result): ClientResult {
  if (result.type !== 'runs') return result;
  const runs = result.runs.map((outcome) => {
    if (outcome.type !== 'run') return outcome;
    const { id, job, state } = outcome.run;
    return { ...outcome, run: { id, job, state } };
  });
  return { type: 'runs', batch: result.batch, runs };
}

function keyOf(order: LeaderRequest): string | number {
  return order.type === 'forward' ? order.call.request.scope : order.id;
}

function mayHaveTakenEffect({ mayBeProposed, pendingAsks }: Pending): boolean {
  return mayBeProposed || pendingAsks > 0;
}

/** 62 random bits: enough to be unique among ten minutes of requests. */
function newCallId(random: Random): string {
  const part = (): string => randomInteger(random, 0, 2 ** 31 - 1).toString(36);
  return `${part()}-${part()}`;
}

const REUSED: Result = {
  type: 'refused',
  code: 'request-id-reused',
  message: 'this request id is in use with another body: use a new id for a new request',
};

const NOT_EXECUTED: SubmitAnswer = {
  type: 'failed',
  code: 'no-leader',
  message: 'the cluster has no leader, so the request was not executed: try again in a few seconds',
};

const CATCHING_UP: SubmitAnswer = {
  type: 'failed',
  code: 'overloaded',
  message: 'the job is still catching up on overdue scheduled times, so it was not changed: try again shortly',
};

const OUTCOME_UNKNOWN: SubmitAnswer = {
  type: 'failed',
  code: 'outcome-unknown',
  message: 'the leader did not respond in time: retry with the same request id to learn the outcome',
};
