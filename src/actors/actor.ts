/**
 * The actor runtime's public types.
 *
 * An actor owns its state and handles one message at a time. `receive` is synchronous, and I/O results come back as
 * messages, so handlers never interleave. The runtime knows nothing about jobs, Raft or storage.
 *
 *        send / ask                    turn (one macrotask, or the simulator's loop)
 *   ref ───────────► mailbox ───────────────────────────► actor.receive(message, reply)
 *    │                (bounded; the actor's own timers       │ throws: a bug
 *    │                 and ask outcomes come first)          ▼
 *    │ other thread: one MessagePort,                     the process exits
 *    └ messages batched per turn
 *
 * Files, from the inside out: `ring` (queues), `ask` (pending requests and deadlines), `cell` (an actor's mailbox and
 * timers), `system` (spawning and scheduling), `thread-link` (refs across threads), `worker-thread` and `thread-entry`
 * (a thread from outside and inside), `comlink-control` (start and stop). See docs/internals/actors.md for guarantees
 * and limits.
 */

import type { Clock, Timer } from '../base/clock.ts';
import type { ErrorCode } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import type { Log, Metrics } from '../base/telemetry.ts';

/** Answers an ask. Does nothing after the first call, or if the message came from `send`. */
export type Reply<Answer> = (answer: Answer) => void;

/** The result of an ask. Failures are returned as values, not thrown. */
export type AskOutcome<Answer> =
  | { readonly type: 'answer'; readonly answer: Answer }
  | {
      readonly type: 'failed';
      readonly code: Extract<ErrorCode, 'deadline' | 'stopped' | 'thread-died' | 'mailbox-full'>;
      readonly message: string;
    };

export interface Actor<Message, Answer = never> {
  /** Handles one message. An exception stops the process, since continuing could give wrong results. */
  receive(message: Message, reply: Reply<Answer>): void;
  /** Called once when the actor stops, after its timers are cancelled. */
  stop?(): void;
}

/** A handle to an actor in this or another thread. Messages must be plain, cloneable data. */
export interface ActorRef<Message, Answer = never> {
  /** `<thread>/<name>`, unique in the process. */
  readonly address: string;
  /** Delivers at most once, in order per sender. Never throws: an undeliverable message becomes a dead letter. */
  send(message: Message): void;
  /** Sends a request and calls `done` exactly once, with the response or the reason for the failure. */
  ask(message: Message, deadlineMs: number, done: (outcome: AskOutcome<Answer>) => void): void;
}

/** The runtime services available to an actor. Its timers and asks end when it stops. */
export interface ActorContext<Message, Answer = never> {
  readonly self: ActorRef<Message, Answer>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Sends `message` to this actor after `delayMs`, or up to `looseMs` earlier or later to share a wake-up. */
  after(delayMs: number, message: Message, looseMs?: number): Timer;
  /** Asks another actor, and delivers the outcome to this actor as `toMessage(outcome)`. */
  ask<OtherMessage, OtherAnswer>(
    ref: ActorRef<OtherMessage, OtherAnswer>,
    message: OtherMessage,
    deadlineMs: number,
    toMessage: (outcome: AskOutcome<OtherAnswer>) => Message,
  ): void;
}

export interface ActorSpec<Message, Answer = never> {
  /** `[a-z0-9-]+`, unique in its system. */
  readonly name: string;
  readonly create: (context: ActorContext<Message, Answer>) => Actor<Message, Answer>;
  /** When the mailbox is full, a send becomes a dead letter and an ask fails with `mailbox-full`. Default 10,000. */
  readonly mailboxCapacity?: number;
}

/** For actors that must not drop messages, such as those within one server. The senders must limit what they send. */
export const LARGE_MAILBOX = { mailboxCapacity: 1_000_000 } as const;
