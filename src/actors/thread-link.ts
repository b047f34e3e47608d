/** Carries actor messages between two threads: sends (one-way), asks (requests) and their responses. */
import { unreachable } from '../base/errors.ts';
import type { ActorRef, AskOutcome } from './actor.ts';
import { type AskGroup, describeError, failAll } from './ask.ts';
import type { DeadLetter } from './cell.ts';
import type { ActorSystem } from './system.ts';

/** The maximum number of sends and asks in transit to the other thread. */
const CREDIT_MAX = 10_000;

/** A message on the link. The `id` of an ask is assigned by the asking thread, and repeated in the answer. */
export type LinkMessage =
  | { readonly type: 'send'; readonly to: string; readonly message: unknown }
  | {
      readonly type: 'ask';
      readonly to: string;
      readonly id: number;
      readonly deadlineMs: number;
      readonly message: unknown;
    }
  | { readonly type: 'answer'; readonly id: number; readonly outcome: AskOutcome<unknown> };

/** One turn's messages, sent in a single `postMessage`. */
export interface LinkBatch {
  readonly messages: readonly LinkMessage[];
  /** Returned credit: how many of the peer's sends and asks were delivered or dropped since the last batch. */
  readonly takenCount: number;
}

export interface LinkPort {
  postMessage(batch: LinkBatch): void;
  on(event: 'message', listener: (batch: LinkBatch) => void): unknown;
  close(): void;
}

export interface ThreadLinkOptions {
  readonly system: ActorSystem;
  readonly peer: string;
  /** Buffers posted messages until the peer listens. */
  readonly port: LinkPort;
  /** The most messages in transit. Beyond it, sends are dropped and asks fail with `mailbox-full`. Default 10,000. */
  readonly creditMax?: number;
}

/**
 * One end of the link between two threads, with credit-based flow control. Each send or ask uses one credit, which the
 * peer returns on delivery; responses are bounded by the asks. Credit is piggybacked on messages, and posted on its own
 * only when enough has built up, since each post is costly.
 */
export class ThreadLink {
  readonly peer: string;
  readonly #system: ActorSystem;
  readonly #port: LinkPort;
  readonly #creditMax: number;
  readonly #asks: AskGroup = new Map();
  #outbox: LinkMessage[] = [];
  #credit: number;
  #takenCount = 0;
  #isFlushDue = false;
  /** Why the link ended, or null while it is open. */
  #endReason: string | null = null;

  constructor({ system, peer, port, creditMax = CREDIT_MAX }: ThreadLinkOptions) {
    this.peer = peer;
    this.#system = system;
    this.#port = port;
    this.#creditMax = creditMax;
    this.#credit = creditMax;
  }

  /** Returns a ref to an actor in the other thread, which need not exist yet. */
  ref<Message, Answer = never>(name: string): ActorRef<Message, Answer> {
    const ref: ActorRef<unknown, unknown> = {
      address: `${this.peer}/${name}`,
      send: (message) => this.#send(name, message),
      ask: (message, deadlineMs, done) => this.#ask(name, message, deadlineMs, done),
    };
    return ref as ActorRef<Message, Answer>;
  }

  /** Starts receiving. Call once this thread's actors exist. */
  listen(): void {
    this.#port.on('message', (batch) => this.receive(batch));
  }

  receive({ messages, takenCount }: LinkBatch): void {
    if (this.#endReason !== null) return;
    this.#credit += takenCount;
    for (const message of messages) this.#handle(message);
    if (this.#takenCount > this.#creditMax / 32) this.#flushLater();
  }

  /** Flushes and closes the link. Later sends become dead letters, and asks fail with `thread-died`. */
  end(reason: string): void {
    if (this.#endReason !== null) return;
    this.#flush();
    this.#endReason = reason;
    this.#port.close();
    failAll(this.#asks, 'thread-died', reason);
  }

  #send(name: string, message: unknown): void {
    if (this.#endReason !== null) this.#deadLetter(name, message, 'thread-died');
    else if (this.#credit === 0) this.#deadLetter(name, message, 'link-full');
    else this.#postCounted({ type: 'send', to: name, message });
  }

  #ask(name: string, message: unknown, deadlineMs: number, done: (outcome: AskOutcome<never>) => void): void {
    const ask = this.#system.asks.open(this.#asks, `${this.peer}/${name}`, deadlineMs, done);
    if (ask === undefined) return;
    if (this.#endReason !== null) ask.fail('thread-died', this.#endReason);
    else if (this.#credit > 0) this.#postCounted({ type: 'ask', to: name, id: ask.id, deadlineMs, message });
    else ask.fail('mailbox-full', `${this.#creditMax} messages are under way to thread ${this.peer}; try again later`);
  }

  #handle(message: LinkMessage): void {
    switch (message.type) {
      case 'send':
        this.#takenCount++;
        return this.#handleSend(message.to, message.message);
      case 'ask':
        this.#takenCount++;
        return this.#handleAsk(message);
      case 'answer':
        return this.#asks.get(message.id)?.settle(message.outcome as AskOutcome<never>);
      default:
        unreachable(message);
    }
  }

  #handleSend(name: string, message: unknown): void {
    const cell = this.#system.findCell(name);
    const address = `${this.#system.thread}/${name}`;
    if (cell !== undefined) cell.send(message);
    else this.#system.deadLetters.add({ address, message, reason: 'stopped' });
  }

  #handleAsk({ to, id, deadlineMs, message }: Extract<LinkMessage, { readonly type: 'ask' }>): void {
    const answer = (outcome: AskOutcome<never>) => this.#post({ type: 'answer', id, outcome });
    const cell = this.#system.findCell(to);
    if (cell !== undefined) return cell.ask(message, deadlineMs, answer);
    answer({ type: 'failed', code: 'stopped', message: `there is no actor ${this.#system.thread}/${to}` });
  }

  #postCounted(message: LinkMessage): void {
    this.#credit--;
    this.#post(message);
  }

  #post(message: LinkMessage): void {
    if (this.#endReason !== null) return;
    this.#outbox.push(message);
    this.#flushLater();
  }

  #flushLater(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#system.atTurnEnd(() => this.#flush());
  }

  #flush(): void {
    this.#isFlushDue = false;
    if (this.#endReason !== null || (this.#outbox.length === 0 && this.#takenCount === 0)) return;
    const messages = this.#outbox;
    const takenCount = this.#takenCount;
    this.#outbox = [];
    this.#takenCount = 0;
    try {
      this.#port.postMessage({ messages, takenCount });
    } catch {
      // One message could not be cloned, so none was posted. Post them one by one.
      this.#port.postMessage({ messages: [], takenCount });
      for (const message of messages) this.#postAlone(message);
    }
  }

  /** A message that cannot be cloned is a bug. Only that message fails, not the rest of its batch. */
  #postAlone(message: LinkMessage): void {
    try {
      this.#port.postMessage({ messages: [message], takenCount: 0 });
    } catch (error) {
      const actor = 'to' in message ? message.to : undefined;
      this.#system.log.error('a message to another thread is not plain data', { actor, error: describeError(error) });
      if (message.type === 'answer') {
        const reason = 'the actor answered with something that is not plain data';
        const outcome = { type: 'failed', code: 'stopped', message: reason } as const;
        this.#port.postMessage({ messages: [{ ...message, outcome }], takenCount: 0 });
        return;
      }
      this.#credit++;
      if (message.type === 'send') this.#deadLetter(message.to, message.message, 'not-cloneable');
      else this.#asks.get(message.id)?.fail('stopped', `the question to ${this.peer}/${message.to} cannot be cloned`);
    }
  }

  #deadLetter(name: string, message: unknown, reason: DeadLetter['reason']): void {
    this.#system.deadLetters.add({ address: `${this.peer}/${name}`, message, reason });
  }
}
