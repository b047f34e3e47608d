/** Tracks asks. An ask is a request to an actor that expects one response before a deadline. */
import type { Clock, Timer } from '../base/clock.ts';
import { CodedError, stackOf } from '../base/errors.ts';
import type { Log } from '../base/telemetry.ts';
import type { ActorRef, AskOutcome } from './actor.ts';
import { Ring } from './ring.ts';

export type AskFailureCode = Extract<AskOutcome<never>, { readonly type: 'failed' }>['code'];

export type AskGroup = Map<number, PendingAsk>;

type Done = (outcome: AskOutcome<never>) => void;

/** `ask` as a promise, for code outside actors. Never rejects: failures are values. */
export function askPromise<Message, Answer>(
  ref: ActorRef<Message, Answer>,
  message: Message,
  deadlineMs: number,
): Promise<AskOutcome<Answer>> {
  return new Promise((resolve) => {
    ref.ask(message, deadlineMs, resolve);
  });
}

/**
 * An actor system's pending asks. Each settles exactly once: by response, deadline or loss of the target. Outcomes are
 * delivered between messages, never inside `ask` or `reply`. At `capacity`, an ask fails with `mailbox-full`.
 */
export class AskTable {
  readonly capacity: number;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #wake: () => void;
  readonly #settled = new Ring<SettledAsk>();
  #pendingCount = 0;
  #nextId = 1;

  /** `wake` is called when an ask has settled, so that the actor system calls `handOver`. */
  constructor(options: {
    readonly clock: Clock;
    readonly log: Log;
    readonly capacity: number;
    readonly wake: () => void;
  }) {
    this.capacity = options.capacity;
    this.#clock = options.clock;
    this.#log = options.log;
    this.#wake = options.wake;
  }

  get pendingCount(): number {
    return this.#pendingCount;
  }

  get settledCount(): number {
    return this.#settled.size;
  }

  /** Returns undefined if the table is full; the ask has then already failed. */
  open(group: AskGroup, target: string, deadlineMs: number, done: Done): PendingAsk | undefined {
    if (this.#pendingCount >= this.capacity) {
      const message = `${target} is unavailable: this thread already has ${this.capacity} pending requests; send fewer at a time`;
      this.#deliverLater(done, { type: 'failed', code: 'mailbox-full', message });
      return undefined;
    }
    const ask = new PendingAsk(this.#nextId++, target, group, (outcome) => {
      this.#pendingCount--;
      this.#deliverLater(done, outcome);
    });
    this.#pendingCount++;
    group.set(ask.id, ask);
    ask.timer = this.#clock.after(deadlineMs, () => {
      ask.fail('deadline', `${target} gave no answer within ${deadlineMs} ms`);
    });
    return ask;
  }

  /** Calls `done` for every settled ask. */
  handOver(): void {
    for (let settled = this.#settled.shift(); settled !== undefined; settled = this.#settled.shift()) {
      try {
        settled.done(settled.outcome);
      } catch (error) {
        // A failing callback must not affect the responding actor or the other callbacks.
        this.#log.error('an ask callback threw', { error: describeError(error) });
      }
    }
  }

  #deliverLater(done: Done, outcome: AskOutcome<never>): void {
    this.#settled.push({ done, outcome });
    this.#wake();
  }
}

export class PendingAsk {
  readonly id: number;
  timer: Timer | undefined;
  readonly #target: string;
  readonly #group: AskGroup;
  #settle: ((outcome: AskOutcome<never>) => void) | undefined;

  constructor(id: number, target: string, group: AskGroup, settle: (outcome: AskOutcome<never>) => void) {
    this.id = id;
    this.#target = target;
    this.#group = group;
    this.#settle = settle;
  }

  /** Passed to the target actor. Bound, because the actor may keep it and call it later. */
  readonly reply = (answer: unknown): void => {
    this.settle({ type: 'answer', answer: answer as never });
  };

  /** Does nothing after the first call. */
  settle(outcome: AskOutcome<never>): void {
    const settle = this.#settle;
    if (settle === undefined) return;
    this.#settle = undefined;
    this.timer?.cancel();
    this.timer = undefined;
    this.#group.delete(this.id);
    settle(outcome);
  }

  fail(code: AskFailureCode, message = `${this.#target}: ${code}`): void {
    this.settle({ type: 'failed', code, message });
  }
}

export function failAll(group: AskGroup, code: AskFailureCode, message: string): void {
  for (const ask of [...group.values()]) ask.fail(code, message);
}

interface SettledAsk {
  readonly done: Done;
  readonly outcome: AskOutcome<never>;
}

/** Formats an error for a log field: its stack, or only its message for a disk failure, where the stack is useless. */
export function describeError(error: unknown): string {
  if (error instanceof CodedError && error.code === 'storage-failed') return error.message;
  return stackOf(error);
}
