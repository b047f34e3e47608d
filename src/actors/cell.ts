/** A cell is the runtime's container for one actor: its mailbox, its timers and its pending requests (asks). */
import type { Clock, Timer } from '../base/clock.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { Actor, ActorContext, ActorRef, ActorSpec, AskOutcome } from './actor.ts';
import { type AskGroup, type AskTable, describeError, failAll, type PendingAsk } from './ask.ts';
import { Ring } from './ring.ts';

const MAILBOX_CAPACITY = 10_000;

export interface CellHost extends ActorServices {
  readonly thread: string;
  readonly asks: AskTable;
  readonly deadLetters: DeadLetters;
  /** The monotonic timestamp for a new message. It is cached during delivery, so it may lag slightly. */
  stampMs(): number;
  wake(cell: Cell): void;
  forget(cell: Cell): void;
  stopProcess(error: unknown, address: string): void;
}

interface Envelope {
  readonly message: unknown;
  readonly ask: PendingAsk | undefined;
  readonly stampMs: number;
}

/** Holds an actor and its mailbox, and serves as its ref. Once it stops, sends become dead letters and asks fail. */
export class Cell implements ActorRef<unknown, unknown> {
  readonly name: string;
  readonly address: string;
  isQueued = false;
  readonly #host: CellHost;
  readonly #mailbox = new Ring<Envelope>();
  readonly #capacity: number;
  /** The actor's timer messages and ask outcomes. They are handled before the mailbox, and have no capacity limit. */
  readonly #ownMessages = new Ring<OwnMessage>();
  readonly #asks: AskGroup = new Map();
  readonly #context: CellContext;
  readonly #actor: Actor<unknown, unknown>;
  #isStopped = false;
  #isReceiving = false;

  /** Creates the actor. An exception from `create` propagates to the caller. */
  constructor(host: CellHost, { name, create, mailboxCapacity = MAILBOX_CAPACITY }: ActorSpec<unknown, unknown>) {
    this.#host = host;
    this.name = name;
    this.address = `${host.thread}/${name}`;
    this.#capacity = mailboxCapacity;
    const { clock, random, metrics } = host;
    const log = host.log.with({ actor: this.address });
    this.#context = new CellContext(this, { clock, random, log, metrics }, (own) => this.#deliverOwn(own));
    try {
      this.#actor = create(this.#context);
    } catch (error) {
      this.#isStopped = true;
      this.#context.end();
      throw error;
    }
  }

  get depth(): number {
    return this.#mailbox.size + this.#ownMessages.size;
  }

  get hasWork(): boolean {
    return !this.#isStopped && this.depth > 0;
  }

  oldestAgeMs(nowMs: number): number {
    return Math.max(0, nowMs - (this.#mailbox.head?.stampMs ?? nowMs));
  }

  send(message: unknown): void {
    if (this.#isStopped) return this.#deadLetter(message, 'stopped');
    if (!this.#enqueue(message)) this.#deadLetter(message, 'mailbox-full');
  }

  ask(message: unknown, deadlineMs: number, done: (outcome: AskOutcome<never>) => void): void {
    const ask = this.#host.asks.open(this.#asks, this.address, deadlineMs, done);
    if (ask === undefined) return;
    if (this.#isStopped) ask.fail('stopped', `${this.address} has stopped`);
    else if (!this.#enqueue(message, ask))
      ask.fail('mailbox-full', `${this.address} has ${this.#capacity} messages waiting; try again later`);
  }

  /** Handles up to `limit` messages and returns how many. */
  run(limit: number): number {
    let taken = 0;
    while (taken < limit && !this.#isStopped) {
      const own = this.#ownMessages.shift();
      if (own?.isCancelled) continue;
      const envelope = own === undefined ? this.#mailbox.shift() : undefined;
      if (own !== undefined) this.#receive(own.message, ignoreAnswer);
      else if (envelope !== undefined) this.#receive(envelope.message, envelope.ask?.reply ?? ignoreAnswer);
      else break;
      taken++;
    }
    return taken;
  }

  /** Stops the actor immediately or, if called from its own `receive`, when that returns. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    if (!this.#isReceiving) this.#finishStop();
  }

  #enqueue(message: unknown, ask?: PendingAsk): boolean {
    if (this.#mailbox.size >= this.#capacity) return false;
    this.#mailbox.push({ message, ask, stampMs: this.#host.stampMs() });
    this.#wake();
    return true;
  }

  #receive(message: unknown, reply: (answer: unknown) => void): void {
    this.#isReceiving = true;
    try {
      this.#actor.receive(message, reply);
    } catch (error) {
      this.#context.log.error('an actor failed, so the process ends', { error: describeError(error) });
      this.#host.stopProcess(error, this.address);
      this.#isStopped = true;
    }
    this.#isReceiving = false;
    if (this.#isStopped) this.#finishStop();
  }

  #finishStop(): void {
    this.#host.forget(this);
    this.#context.end();
    this.#ownMessages.clear();
    try {
      this.#actor.stop?.();
    } catch (error) {
      this.#context.log.error('an actor threw while stopping', { error: describeError(error) });
    }
    for (let envelope = this.#mailbox.shift(); envelope !== undefined; envelope = this.#mailbox.shift()) {
      if (envelope.ask === undefined) this.#deadLetter(envelope.message, 'stopped');
    }
    failAll(this.#asks, 'stopped', `${this.address} has stopped`);
  }

  #deliverOwn(own: OwnMessage): void {
    if (this.#isStopped) return;
    this.#ownMessages.push(own);
    this.#wake();
  }

  #wake(): void {
    if (!this.isQueued) this.#host.wake(this);
  }

  #deadLetter(message: unknown, reason: 'stopped' | 'mailbox-full'): void {
    this.#host.deadLetters.add({ address: this.address, message, reason });
  }
}

function ignoreAnswer(): void {}

interface OwnMessage {
  readonly message: unknown;
  isCancelled: boolean;
}

export type ActorServices = Pick<ActorContext<unknown>, 'clock' | 'random' | 'log' | 'metrics'>;

/** An actor's context. Ending it cancels the actor's timers and discards the outcomes of its asks. */
class CellContext implements ActorContext<unknown, unknown> {
  readonly self: ActorRef<unknown, unknown>;
  readonly clock: ActorServices['clock'];
  readonly random: ActorServices['random'];
  readonly log: ActorServices['log'];
  readonly metrics: ActorServices['metrics'];
  readonly #deliver: (own: OwnMessage) => void;
  readonly #timers = new Set<Timer>();
  #isEnded = false;

  constructor(
    self: ActorRef<unknown, unknown>,
    { clock, random, log, metrics }: ActorServices,
    deliver: (own: OwnMessage) => void,
  ) {
    this.self = self;
    this.clock = clock;
    this.random = random;
    this.log = log;
    this.metrics = metrics;
    this.#deliver = deliver;
  }

  after(delayMs: number, message: unknown, looseMs = 0): Timer {
    if (this.#isEnded) return { cancel() {} };
    const own: OwnMessage = { message, isCancelled: false };
    const deliver = () => {
      this.#timers.delete(timer);
      this.#deliver(own);
    };
    const timer = this.clock.after(delayMs, deliver, looseMs);
    this.#timers.add(timer);
    // Cancelling also discards a message that is already queued, so an actor never sees a timer it cancelled.
    return {
      cancel: () => {
        own.isCancelled = true;
        timer.cancel();
        this.#timers.delete(timer);
      },
    };
  }

  ask<OtherMessage, OtherAnswer>(
    ref: ActorRef<OtherMessage, OtherAnswer>,
    message: OtherMessage,
    deadlineMs: number,
    toMessage: (outcome: AskOutcome<OtherAnswer>) => unknown,
  ): void {
    ref.ask(message, deadlineMs, (outcome) => {
      if (!this.#isEnded) this.#deliver({ message: toMessage(outcome), isCancelled: false });
    });
  }

  end(): void {
    this.#isEnded = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
  }
}

const LOG_LINES_PER_MINUTE = 6;

/** An undeliverable message, whose sender is not notified. A failed ask gets an outcome instead. */
export interface DeadLetter {
  /** The intended recipient, as `<thread>/<name>`. */
  readonly address: string;
  readonly message: unknown;
  readonly reason: 'stopped' | 'mailbox-full' | 'link-full' | 'thread-died' | 'not-cloneable';
}

/** Counts dead letters and logs at most six a minute. It does not keep them. */
export class DeadLetters {
  readonly #log: Log;
  readonly #metrics: Metrics;
  readonly #listener: ((letter: DeadLetter) => void) | undefined;
  #isExpected = false;

  constructor(options: {
    readonly clock: Clock;
    readonly log: Log;
    readonly metrics: Metrics;
    readonly onDeadLetter?: (letter: DeadLetter) => void;
  }) {
    this.#log = rateLimited(options.log, options.clock, LOG_LINES_PER_MINUTE);
    this.#metrics = options.metrics;
    this.#listener = options.onDeadLetter;
  }

  /** Stops logging, because dead letters are expected during shutdown. */
  expect(): void {
    this.#isExpected = true;
  }

  add(letter: DeadLetter): void {
    const name = letter.address.slice(letter.address.indexOf('/') + 1);
    this.#metrics.count('carillon_dead_letters_total', { actor: name });
    this.#listener?.(letter);
    if (!this.#isExpected)
      this.#log.warn('an actor message could not be delivered', { actor: letter.address, reason: letter.reason });
  }
}
