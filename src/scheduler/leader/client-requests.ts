/**
 * Handles client requests on the leader: builds each command from the state, proposes it once, and replies as soon as
 * Raft accepts or rejects it. The server that received the request learns the result by applying the entry.
 */

import type { AskOutcome, Reply } from '../../actors/actor.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { DEFAULT_LIMITS } from '../../raft/core/state.ts';
import type { RaftAnswer } from '../../raft/model/raft-protocol.ts';
import { statusRow } from '../state/core/apply-context.ts';
import { failedRequest, isFatal } from '../state/core/quarantine.ts';
import type { State } from '../state/core/state.ts';
import type { ClientCommand, RunCommand } from '../state/model/command.ts';
import type { CompleteAnswer, Intent, WriteCall } from '../state/model/intent.ts';
import type { Reservations } from './cache/reservations.ts';
import type { Roster } from './cache/roster.ts';
import type { WaitQueue } from './cache/wait-queue.ts';
import { type Completed, complete } from './complete.ts';
import type { CompletionContext } from './completion-context.ts';
import type { Schedules } from './planning/schedules.ts';
import { isAppended, type Proposals } from './proposals.ts';

export interface ClientRequestsOptions {
  readonly state: State;
  readonly schedules: Schedules;
  readonly roster: Roster;
  readonly waiting: WaitQueue;
  readonly reservations: Reservations;
  readonly clock: Clock;
  readonly random: Random;
  /** Returns the current cluster time, or null until that time and the cluster settings are known. */
  readonly moment: () => Pick<CompletionContext, 'nowMs' | 'jumpedMs' | 'isSettled'> | null;
  readonly proposals: Pick<Proposals, 'gather' | 'proposeForClient'>;
  /** Called when building a request's command throws. */
  readonly onError: (error: unknown, intent: Intent) => void;
}

/** A request proposed within this time is not proposed again. */
const IN_FLIGHT_MS = 2_500;

export class ClientRequests {
  readonly #options: ClientRequestsOptions;
  readonly #turns = new JobSerializer(({ call, reply }) => this.take(call, reply));

  constructor(options: ClientRequestsOptions) {
    this.#options = options;
  }

  take(call: WriteCall, reply: Reply<CompleteAnswer>): void {
    const { state, reservations, clock, moment, proposals } = this.#options;
    const now = moment();
    if (now === null) return reply({ type: 'later' });
    if (this.#turns.mustWait({ call, reply })) return;
    const completed = this.#complete(call, now);
    if (completed.type === 'later') return reply(completed);
    if (completed.type === 'result') return reply({ ...completed, index: state.meta.appliedIndex });
    const { command, targets } = completed;
    const nowMs = clock.monotonic();
    const { scope } = command.request;
    if (nowMs - reservations.sinceMs(scope) < IN_FLIGHT_MS) return reply({ type: 'proposed' });
    reservations.hold(scope, targets, nowMs);
    this.#turns.begin(call);
    const isQuiet = call.awaitsEnd === true && command.type === 'run-job';
    const settled = (outcome: AskOutcome<RaftAnswer>): void => this.#settle(scope, reply, outcome);
    if (mayShareEntry(state, command)) proposals.gather(command, isQuiet, settled);
    else proposals.proposeForClient(command, isQuiet, settled);
  }

  /** An uncaught exception would stop this leader, and the retried request would then stop the next one. */
  #complete(call: WriteCall, now: Pick<CompletionContext, 'nowMs' | 'jumpedMs' | 'isSettled'>): Completed {
    const { state, schedules, roster, waiting, random, onError } = this.#options;
    const { nowMs, jumpedMs, isSettled } = now;
    try {
      return complete({ state, schedules, roster, waiting, random, nowMs, jumpedMs, isSettled }, call);
    } catch (error) {
      if (isFatal(error)) throw error;
      onError(error, call.intent);
      return { type: 'result', result: failedRequest() };
    }
  }

  #settle(scope: string, reply: Reply<CompleteAnswer>, outcome: AskOutcome<RaftAnswer>): void {
    if (isAppended(outcome)) return reply({ type: 'proposed' });
    this.#options.reservations.release(scope);
    this.#turns.end(scope);
    reply(this.#refusal(outcome));
  }

  /** Called when a request has been applied, so that the job's next change can proceed. */
  ended(scope: string): void {
    this.#turns.end(scope);
  }

  restart(): void {
    // Only queued requests get a reply; those already proposed may still commit.
    for (const { reply } of this.#turns.clear()) reply({ type: 'later' });
  }

  #refusal(outcome: AskOutcome<RaftAnswer>): CompleteAnswer {
    if (outcome.type === 'failed') {
      // After a timeout, Raft may still have appended the entry.
      return outcome.code === 'mailbox-full' ? { type: 'refused', code: 'overloaded' } : { type: 'proposed' };
    }
    const code = outcome.answer.type === 'refused' ? outcome.answer.code : 'overloaded';
    if (code !== 'too-large') return { type: 'refused', code };
    const most = `${DEFAULT_LIMITS.entryBytesMax / 1_024} KiB`;
    const message = `the job is too large: with all its fields it may have ${most}, as any entry of the log`;
    return { type: 'result', result: { type: 'refused', code, message }, index: this.#options.state.meta.appliedIndex };
  }
}

/**
 * A batch needs an entry of its own, because its ID is the entry's index. So does a single run of a parent job, whose
 * response reads every child.
 */
function mayShareEntry(state: State, command: ClientCommand): command is RunCommand {
  if (command.type === 'run-jobs') return command.isUnbatched === true || command.events !== undefined;
  return command.type === 'run-job' && statusRow(state, command.uid).children.length === 0;
}

export interface WaitingCall {
  readonly call: WriteCall;
  readonly reply: Reply<CompleteAnswer>;
}

/** Maximum queued requests per job; further ones are told to retry. */
const WAITING_MAX = 1_000;

/**
 * Serialises changes to each job, so that each command is built from the state left by the previous one. Built
 * concurrently, all but the first would be stale and retried, and n changes would cost O(n²) entries.
 */
class JobSerializer {
  readonly #complete: (call: WaitingCall) => void;
  /** By job name: the idempotency key (`scope`) of the request that is changing the job now. */
  readonly #turns = new Map<string, string>();
  /** Queued requests by job name and call id, in arrival order. */
  readonly #waiting = new Map<string, Map<string, WaitingCall>>();
  readonly #jobs = new Map<string, string>();

  /** `complete` is called for each queued request when its turn comes. */
  constructor(complete: (call: WaitingCall) => void) {
    this.#complete = complete;
  }

  /** Returns true, and queues or answers the request, if another change to its job is in flight. */
  mustWait({ call, reply }: WaitingCall): boolean {
    const job = changedJob(call.intent);
    const turn = job === null ? undefined : this.#turns.get(job);
    if (job === null || turn === undefined || turn === call.request.scope) return false;
    const waiting = this.#waiting.get(job) ?? new Map<string, WaitingCall>();
    this.#waiting.set(job, waiting);
    // A copy of a queued request must neither run twice nor be reported as rejected.
    const { callId } = call.request;
    if (waiting.has(callId)) reply({ type: 'proposed' });
    else if (waiting.size < WAITING_MAX) waiting.set(callId, { call, reply });
    else reply({ type: 'later' });
    return true;
  }

  begin({ intent, request: { scope } }: WriteCall): void {
    const job = changedJob(intent);
    if (job === null) return;
    this.#turns.set(job, scope);
    this.#jobs.set(scope, job);
  }

  /** Starts the next queued request after this one was applied or rejected by Raft. */
  end(scope: string): void {
    const job = this.#jobs.get(scope);
    if (job === undefined) return;
    this.#jobs.delete(scope);
    if (this.#turns.get(job) !== scope) return;
    this.#turns.delete(job);
    const waiting = this.#waiting.get(job) ?? new Map<string, WaitingCall>();
    for (const [callId, next] of waiting) {
      // A request that is answered without a log entry does not block the job; stop at the first that does.
      if (this.#turns.has(job)) return;
      waiting.delete(callId);
      this.#complete(next);
    }
    if (waiting.size === 0) this.#waiting.delete(job);
  }

  clear(): readonly WaitingCall[] {
    const waiting = [...this.#waiting.values()].flatMap((calls) => [...calls.values()]);
    this.#turns.clear();
    this.#waiting.clear();
    this.#jobs.clear();
    return waiting;
  }
}

/** Returns the job that an intent changes. A manual run changes nothing, but a backfill changes the fire history. */
function changedJob(intent: Intent): string | null {
  if (intent.type === 'put-job') return intent.job.name;
  if (intent.type === 'run-job') return intent.scheduledAtMs === undefined ? null : intent.name;
  return intent.type === 'toggle-job' || intent.type === 'delete-job' ? intent.name : null;
}
