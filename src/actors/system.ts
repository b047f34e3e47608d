/** Runs the actors of one thread. It delivers their messages in turns, each of which lasts a few milliseconds. */
import assert from 'node:assert/strict';
import type { Clock } from '../base/clock.ts';
import type { Random } from '../base/random.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { ActorRef, ActorSpec } from './actor.ts';
import { AskTable } from './ask.ts';
import { Cell, type CellHost, type DeadLetter, DeadLetters } from './cell.ts';
import { Ring } from './ring.ts';

/** An actor yields to the others after this many messages. */
const BURST_MESSAGES = 64;
/** A turn yields to I/O and timers after this much time or this many messages, whichever comes first. */
const TURN_MS = 5;
const TURN_MESSAGES = 20_000;
const PENDING_ASKS_MAX = 100_000;

export interface ActorSystemOptions {
  /** The thread's name, which prefixes its actors' addresses. */
  readonly thread: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly turns: Turns;
  /** Called when an actor has failed and the process must exit. The system has already stopped delivering messages. */
  readonly onStopProcess: (error: unknown, actorAddress: string) => void;
  readonly onDeadLetter?: (letter: DeadLetter) => void;
  /** Further asks fail with `mailbox-full`. Default 100,000. */
  readonly pendingAsksMax?: number;
}

export class ActorSystem {
  readonly thread: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly asks: AskTable;
  readonly deadLetters: DeadLetters;
  readonly #turns: Turns;
  readonly #host: CellHost;
  readonly #cells = new Map<string, Cell>();
  readonly #runnable = new Ring<Cell>();
  readonly #turnEnds = new Ring<() => void>();
  #isScheduled = false;
  #isInTurn = false;
  #isHalted = false;
  #turnNowMs = 0;

  constructor(options: ActorSystemOptions) {
    this.thread = options.thread;
    this.clock = options.clock;
    this.log = options.log;
    this.metrics = options.metrics;
    this.#turns = options.turns;
    this.asks = new AskTable({
      ...options,
      capacity: options.pendingAsksMax ?? PENDING_ASKS_MAX,
      wake: () => this.#wake(),
    });
    this.deadLetters = new DeadLetters(options);
    this.#host = {
      ...options,
      asks: this.asks,
      deadLetters: this.deadLetters,
      stampMs: () => (this.#isInTurn ? this.#turnNowMs : this.clock.monotonic()),
      wake: (cell) => {
        cell.isQueued = true;
        this.#runnable.push(cell);
        this.#wake();
      },
      forget: (cell) => {
        if (this.#cells.get(cell.name) === cell) this.#cells.delete(cell.name);
      },
      stopProcess: (error, address) => {
        this.#isHalted = true;
        options.onStopProcess(error, address);
      },
    };
  }

  /** Creates the actor synchronously. An exception from `create` propagates to the caller. */
  spawn<Message, Answer = never>(spec: ActorSpec<Message, Answer>): ActorRef<Message, Answer> {
    assert.match(spec.name, /^[a-z0-9-]+$/, `actor name '${spec.name}': use a-z, 0-9 and -`);
    assert(!this.#cells.has(spec.name), `actor '${spec.name}' exists already on thread '${this.thread}'`);
    assert((spec.mailboxCapacity ?? 1) >= 1, `actor '${spec.name}': a mailbox holds at least 1 message`);
    // From here on, only the ref carries the message types.
    const cell = new Cell(this.#host, spec as unknown as ActorSpec<unknown, unknown>);
    this.#cells.set(cell.name, cell);
    return cell as ActorRef<unknown, unknown> as ActorRef<Message, Answer>;
  }

  /** For thread links, which carry untyped messages. */
  findCell(name: string): Cell | undefined {
    return this.#cells.get(name);
  }

  /** Stops all actors, newest first. Queued sends become dead letters, and pending asks fail with `stopped`. */
  stopAll(): void {
    this.deadLetters.expect();
    for (const cell of [...this.#cells.values()].reverse()) cell.stop();
  }

  /** True once an actor has failed. No more messages are delivered. */
  get isHalted(): boolean {
    return this.#isHalted;
  }

  get depth(): number {
    return [...this.#cells.values()].reduce((sum, cell) => sum + cell.depth, 0);
  }

  /** Records each mailbox's depth and the age of its oldest message. Called when metrics are read. */
  sample(): void {
    const nowMs = this.clock.monotonic();
    for (const cell of this.#cells.values()) {
      const labels = { actor: cell.name };
      this.metrics.gauge('carillon_mailbox_depth', cell.depth, labels);
      this.metrics.observe('carillon_message_age_seconds', cell.oldestAgeMs(nowMs) / 1000, labels);
    }
  }

  /** Calls `run` once at the end of the current turn or, between turns, of the next. */
  atTurnEnd(run: () => void): void {
    this.#turnEnds.push(run);
    this.#wake();
  }

  #wake(): void {
    if (this.#isScheduled || this.#isInTurn || this.#isHalted) return;
    this.#isScheduled = true;
    this.#turns.schedule(this.#takeTurn);
  }

  /** Bound once, so that scheduling a turn allocates no closure. */
  readonly #takeTurn = (): void => {
    this.#isScheduled = false;
    if (this.#isHalted) return;
    this.#isInTurn = true;
    try {
      this.#deliver();
      for (let run = this.#turnEnds.shift(); run !== undefined && !this.#isHalted; run = this.#turnEnds.shift()) run();
    } finally {
      this.#isInTurn = false;
    }
    if (this.#runnable.size > 0 || this.#turnEnds.size > 0 || this.asks.settledCount > 0) this.#wake();
  };

  #deliver(): void {
    this.#turnNowMs = this.clock.monotonic();
    const endMs = this.#turnNowMs + TURN_MS;
    let left = TURN_MESSAGES;
    this.asks.handOver();
    while (left > 0 && this.#turnNowMs < endMs && !this.#isHalted) {
      const cell = this.#runnable.shift();
      if (cell === undefined) return;
      left -= cell.run(BURST_MESSAGES);
      if (cell.hasWork) this.#runnable.push(cell);
      else cell.isQueued = false;
      this.#turnNowMs = this.clock.monotonic();
      this.asks.handOver();
    }
  }
}

/** Schedules turns. Production uses `system-turns.ts`; tests and the simulator use `virtual-turns.ts`. */
export interface Turns {
  /** Calls `run` once, soon, and never synchronously. */
  schedule(run: () => void): void;
}
