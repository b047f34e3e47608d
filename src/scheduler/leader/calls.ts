/**
 * What clients want, on the leader: each call is completed from the state, proposed once, and answered as soon as raft has
 * taken or refused it. What came of it is told by the apply, on the server where the call came in.
 */
import type { AskOutcome, Reply } from '../../actors/actor.ts';
import type { Random } from '../../base/random.ts';
import type { Clock } from '../../base/time.ts';
import type { RaftAnswer } from '../../raft/raft-protocol.ts';
import { DEFAULT_LIMITS } from '../../raft/state.ts';
import type { ClientCommand } from '../state/command.ts';
import type { CompleteAnswer, Intent, WriteCall } from '../state/intent.ts';
import { failedRequest, isFatal } from '../state/quarantine.ts';
import type { State } from '../state/state.ts';
import { type Completed, type Completing, complete } from './complete.ts';
import type { Reservations } from './reservations.ts';
import type { Roster } from './roster.ts';
import type { Schedules } from './schedules.ts';

export interface CallsOptions {
  readonly state: State;
  readonly schedules: Schedules;
  readonly roster: Roster;
  readonly reservations: Reservations;
  readonly clock: Clock;
  readonly random: Random;
  /** Null: what time it is, or what the cluster's settings are, is not known yet. */
  readonly moment: () => Pick<Completing, 'nowMs' | 'isSettled'> | null;
  /** `isQuiet`: nobody waits for the commit itself. */
  readonly propose: (
    command: ClientCommand,
    isQuiet: boolean,
    settled: (outcome: AskOutcome<RaftAnswer>) => void,
  ) => void;
  /** Called when completing a request throws. */
  readonly onError: (error: unknown, intent: Intent) => void;
}

/** A call that was proposed so recently is not proposed again. */
const IN_FLIGHT_MS = 2_500;

export class Calls {
  readonly #options: CallsOptions;
  readonly #turns = new JobTurns(({ call, reply }) => this.take(call, reply));

  constructor(options: CallsOptions) {
    this.#options = options;
  }

  take(call: WriteCall, reply: Reply<CompleteAnswer>): void {
    const { state, reservations, clock, moment, propose } = this.#options;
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
    propose(command, isQuiet, (outcome) => this.#settle(scope, reply, outcome));
  }

  /** An uncaught exception would stop this leader, and the retried request would then stop the next one. */
  #complete(call: WriteCall, now: Pick<Completing, 'nowMs' | 'isSettled'>): Completed {
    const { state, schedules, roster, random, onError } = this.#options;
    try {
      return complete({ state, schedules, roster, random, ...now }, call);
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

  /** It was applied: the next change of the same job may come. */
  ended(scope: string): void {
    this.#turns.end(scope);
  }

  /** This server leads from now on, or no longer. */
  restart(): void {
    // Those that raft has not answered yet may still be committed: nobody says anything of them.
    for (const { reply } of this.#turns.clear()) reply({ type: 'later' });
  }

  #refusal(outcome: AskOutcome<RaftAnswer>): CompleteAnswer {
    if (outcome.type === 'failed') {
      // Raft did not say in time: it may have taken it.
      return outcome.code === 'mailbox-full' ? { type: 'refused', code: 'overloaded' } : { type: 'proposed' };
    }
    const code = outcome.answer.type === 'refused' ? outcome.answer.code : 'overloaded';
    if (code !== 'too-large') return { type: 'refused', code };
    const most = `${DEFAULT_LIMITS.entryBytesMax / 1_024} KiB`;
    const message = `the job is too large: with all its fields it may have ${most}, as any entry of the log`;
    return { type: 'result', result: { type: 'refused', code, message }, index: this.#options.state.meta.appliedIndex };
  }
}

export function isAppended(outcome: AskOutcome<RaftAnswer>): boolean {
  return outcome.type === 'answer' && outcome.answer.type === 'accepted';
}

export interface WaitingCall {
  readonly call: WriteCall;
  readonly reply: Reply<CompleteAnswer>;
}

/** For one job; those beyond are told to come later. */
const WAITING_MAX = 1_000;

/**
 * Changes of one job go through the log one after another, each completed from the state that the one before has left.
 * Completed side by side, all but the first would be stale when they are applied: each would come again, and n changes
 * at a time would cost n²/2 entries.
 */
class JobTurns {
  readonly #complete: (call: WaitingCall) => void;
  /** Scope of the call that is under way, by name of the job. */
  readonly #turns = new Map<string, string>();
  /** By name of the job, then call id; in the order in which they came. */
  readonly #waiting = new Map<string, Map<string, WaitingCall>>();
  /** Which job a call changes, by the call's scope. */
  readonly #jobs = new Map<string, string>();

  /** `complete` is called for each that has waited, when its turn has come. */
  constructor(complete: (call: WaitingCall) => void) {
    this.#complete = complete;
  }

  /** True: another change of the job is under way. A copy of that one does not wait for it. */
  mustWait({ call, reply }: WaitingCall): boolean {
    const job = changedJob(call.intent);
    const turn = job === null ? undefined : this.#turns.get(job);
    if (job === null || turn === undefined || turn === call.request.scope) return false;
    const waiting = this.#waiting.get(job) ?? new Map<string, WaitingCall>();
    this.#waiting.set(job, waiting);
    // A copy of one that waits must not be done a second time, nor be told that nothing will be done.
    const { callId } = call.request;
    if (waiting.has(callId)) reply({ type: 'proposed' });
    else if (waiting.size < WAITING_MAX) waiting.set(callId, { call, reply });
    else reply({ type: 'later' });
    return true;
  }

  /** The call is about to be proposed. */
  begin({ intent, request: { scope } }: WriteCall): void {
    const job = changedJob(intent);
    if (job === null) return;
    this.#turns.set(job, scope);
    this.#jobs.set(scope, job);
  }

  /** The call was applied, or refused by raft. */
  end(scope: string): void {
    const job = this.#jobs.get(scope);
    if (job === undefined) return;
    this.#jobs.delete(scope);
    if (this.#turns.get(job) !== scope) return;
    this.#turns.delete(job);
    const waiting = this.#waiting.get(job) ?? new Map<string, WaitingCall>();
    for (const [callId, next] of waiting) {
      // Whoever is answered without an entry takes no turn; the first that takes one has the rest wait for it.
      if (this.#turns.has(job)) return;
      waiting.delete(callId);
      this.#complete(next);
    }
    if (waiting.size === 0) this.#waiting.delete(job);
  }

  /** Gives those who wait. */
  clear(): readonly WaitingCall[] {
    const waiting = [...this.#waiting.values()].flatMap((calls) => [...calls.values()]);
    this.#turns.clear();
    this.#waiting.clear();
    this.#jobs.clear();
    return waiting;
  }
}

/** A run by hand changes nothing of its job, so any number of them may be under way. A backfill changes the record of a past time. */
function changedJob(intent: Intent): string | null {
  if (intent.type === 'put-job') return intent.job.name;
  if (intent.type === 'run-job') return intent.scheduledAtMs === undefined ? null : intent.name;
  return intent.type === 'toggle-job' || intent.type === 'delete-job' ? intent.name : null;
}
