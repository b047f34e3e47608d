/**
 * Keeps slow host name lookups from delaying others. Only `getaddrinfo` honours all of the system's configuration, but
 * it cannot be cancelled, and a Node process runs just two calls at a time. So a queue takes one of these two slots,
 * shares identical lookups, and passes those that have to wait to helper processes, which exit when they are idle.
 *
 * c-ares would bypass NSS, and a larger thread pool would cost every idle node threads and memory.
 */
import type { Clock, Timer } from '../clock.ts';

export interface Query {
  readonly name: string;
  /** Those of `dns.lookup`. */
  readonly options: object;
}

/** An error is plain data, so that it keeps its fields between threads and processes. */
export type Answer =
  | { readonly addresses: readonly { readonly address: string; readonly family: number }[] }
  | { readonly error: { readonly message: string; readonly code?: string | undefined } };

/** Calls `answered` at most once, and never synchronously. */
export type Resolve = (query: Query, answered: (answer: Answer) => void) => void;

export interface Helper {
  readonly resolve: Resolve;
  stop(): void;
}

export interface LookupQueueOptions {
  readonly clock: Clock;
  readonly resolveHere: Resolve;
  readonly isReserved: (name: string) => boolean;
  /** `gone` is called later if the helper dies or cannot start. */
  readonly startHelper: (gone: () => void) => Helper;
}

export const LOOKUPS_PER_HELPER = 64;
/** Further lookups wait. One more helper may start for reserved names. */
export const HELPERS_MAX = 8;
/** Beyond this number of unanswered lookups, only those of reserved names are accepted. */
export const LOOKUPS_MAX = 4_096;
/** How long lookups wait before another helper starts. */
const SPILL_MS = 200;
/** While answers keep arriving, the queue is only busy, and waits up to this many times as long. */
const BUSY_ROUNDS = 5;
/** Doubles with each helper that dies, until one answers. */
const RESTART_MS = 2_000;
const RESTART_MS_MAX = 60_000;
const IDLE_MS = 30_000;
/** A lookup that hangs must not capture all later ones of its name. */
const LOOKUP_MS_MAX = 120_000;

interface Lookup {
  readonly key: string;
  readonly query: Query;
  readonly callers: ((answer: Answer) => void)[];
  readonly deadline: Timer;
}

interface Lane {
  readonly helper: Helper;
  readonly running: Set<Lookup>;
  idle?: Timer;
}

export class LookupQueue {
  readonly #options: LookupQueueOptions;
  readonly #unanswered = new Map<string, Lookup>();
  readonly #waiting = new Set<Lookup>();
  readonly #lanes = new Set<Lane>();
  #isBusyHere = false;
  #answers = 0;
  #restartMs = RESTART_MS;
  #spill: Timer | null = null;

  constructor(options: LookupQueueOptions) {
    this.#options = options;
  }

  readonly resolve: Resolve = (query, answered) => {
    const { clock } = this.#options;
    const key = JSON.stringify(query);
    const shared = this.#unanswered.get(key);
    if (shared !== undefined) return void shared.callers.push(answered);
    if (this.#unanswered.size >= LOOKUPS_MAX && !this.#options.isReserved(query.name))
      return void clock.after(0, () => answered(failure(query, `was refused: ${LOOKUPS_MAX} others are unanswered`)));
    const deadline = clock.after(LOOKUP_MS_MAX, () => this.#answer(lookup, failure(query, 'timed out')));
    const lookup: Lookup = { key, query, callers: [answered], deadline };
    this.#unanswered.set(key, lookup);
    this.#waiting.add(lookup);
    this.#dispatch();
  };

  #dispatch(): void {
    const lanes = [...this.#lanes];
    let running = lanes.reduce((sum, lane) => sum + lane.running.size, 0);
    for (const lookup of this.#waiting) {
      if (!this.#isBusyHere) this.#runHere(lookup);
      else if (running < HELPERS_MAX * LOOKUPS_PER_HELPER || this.#options.isReserved(lookup.query.name)) {
        const lane = lanes.find((one) => one.running.size < LOOKUPS_PER_HELPER);
        if (lane === undefined) return this.#spillAfter(SPILL_MS);
        this.#runIn(lane, lookup);
        running += 1;
      }
    }
    this.#cancelSpill();
  }

  #runHere(lookup: Lookup): void {
    this.#waiting.delete(lookup);
    this.#isBusyHere = true;
    this.#options.resolveHere(lookup.query, (answer) => {
      this.#isBusyHere = false;
      this.#answer(lookup, answer);
    });
  }

  #runIn(lane: Lane, lookup: Lookup): void {
    this.#waiting.delete(lookup);
    lane.running.add(lookup);
    lane.idle?.cancel();
    lane.helper.resolve(lookup.query, (answer) => {
      lane.running.delete(lookup);
      this.#restartMs = RESTART_MS;
      this.#stopWhenIdle(lane);
      this.#answer(lookup, answer);
    });
  }

  #answer(lookup: Lookup, answer: Answer): void {
    if (this.#unanswered.get(lookup.key) === lookup) {
      this.#unanswered.delete(lookup.key);
      this.#waiting.delete(lookup);
      lookup.deadline.cancel();
      this.#answers += 1;
      for (const answered of lookup.callers.splice(0)) answered(answer);
    }
    this.#dispatch();
  }

  #spillAfter(delayMs: number, round = 1): void {
    if (this.#lanes.size > HELPERS_MAX) return;
    const answersBefore = this.#answers;
    this.#spill ??= this.#options.clock.after(delayMs, () => {
      this.#spill = null;
      if (this.#answers > answersBefore && round < BUSY_ROUNDS) return this.#spillAfter(SPILL_MS, round + 1);
      const lane: Lane = { helper: this.#options.startHelper(() => this.#onGone(lane)), running: new Set() };
      this.#lanes.add(lane);
      this.#stopWhenIdle(lane);
      this.#dispatch();
    });
  }

  #cancelSpill(): void {
    this.#spill?.cancel();
    this.#spill = null;
  }

  #stopWhenIdle(lane: Lane): void {
    if (lane.running.size > 0) return;
    lane.idle = this.#options.clock.after(IDLE_MS, () => {
      if (this.#lanes.delete(lane)) lane.helper.stop();
    });
  }

  /** If no helper can start, the lookups still run here, one at a time. */
  #onGone(lane: Lane): void {
    if (!this.#lanes.delete(lane)) return;
    for (const lookup of lane.running) if (lookup.callers.length > 0) this.#waiting.add(lookup);
    this.#cancelSpill();
    this.#spillAfter(this.#restartMs);
    this.#restartMs = Math.min(2 * this.#restartMs, RESTART_MS_MAX);
    this.#dispatch();
  }
}

function failure({ name }: Query, problem: string): Answer {
  return { error: { message: `the DNS lookup of ${name} ${problem}`, code: 'EAI_AGAIN' } };
}
