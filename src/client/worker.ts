/**
 * The client side of a worker, a program that polls the cluster for attempts and runs them. Each request lists all of
 * its attempts, and each response says which to start or stop. Despite server or network failures, the worker starts
 * each attempt at most once and resends its result until the cluster acknowledges it.
 *
 *   poll:    long-polls for work ──► start ──► the handler ──► output and result
 *   report:  one request at a time, so a result never overtakes its output ◄──┘
 */
import { randomBytes } from 'node:crypto';
import { format } from 'node:util';
import type { HandBack, WrittenWorkerAnswer, WrittenWorkerCall } from '../api/workers/definitions.ts';
import { type Clock, pauseOn, type Timer } from '../base/clock.ts';
import { CodedError, messageOf, stackOf } from '../base/errors.ts';
import { lruSet } from '../base/lru-map.ts';
import { SystemClock } from '../base/system-clock.ts';
import { AttemptFailure, type FailOptions, failWork, snoozeWork } from '../executors/attempt-failure.ts';
import { keepResult, NO_RESULT } from '../executors/result-limits.ts';
import { REASON_CHARACTERS_MAX } from '../jobs/execution.ts';
import { progressOf, type WorkProgress } from '../jobs/runs/progress.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import { isRequestError } from './client.ts';

type Task = WrittenWorkerAnswer['start'][number];
type RunReport = NonNullable<WrittenWorkerCall['runs']>[number];

/** The second argument of a worker's handler. */
export interface WorkContext extends Omit<Task, 'input' | 'again' | 'timeout_ms' | 'lease_ms'> {
  /** Aborted when the attempt must stop. The server then waits for the job's `grace` period. */
  readonly signal: AbortSignal;
  /** Appends a line to the run's output. */
  readonly log: (...values: readonly unknown[]) => void;
  /** Reports progress from 0 to 100, with an optional description. */
  readonly progress: (percent: number, text?: string) => void;
  /** Fails the attempt with the given reason. */
  readonly fail: (reason: string, options?: FailOptions) => never;
  /** Ends the attempt without using up a retry. The run starts again after `delay`, such as `5m` or milliseconds. */
  readonly snooze: (delay: string | number) => never;
}

/** A worker's handler. Its return value becomes the run's result; if it throws, the attempt fails with that error. */
export type Work<Payload = unknown, Result = unknown> = (
  input: Payload,
  context: WorkContext,
) => Result | PromiseLike<Result>;

export interface WorkOptions {
  /** Maximum number of concurrent attempts. Default: 1. */
  readonly slots?: number;
  /** Tags that jobs use to select workers. */
  readonly tags?: Readonly<Record<string, string>>;
  /** Display name. Default: `worker`. */
  readonly name?: string;
}

export interface CloseOptions {
  /**
   * How long running attempts may continue, as a duration such as `30s` or in milliseconds. After that they are aborted
   * and handed back. Default: until they finish.
   */
  readonly timeout?: string | number;
}

export interface WorkerPort {
  /** Throws a `CodedError`. */
  readonly call: (body: WrittenWorkerCall, timeoutMs: number) => Promise<WrittenWorkerAnswer>;
  readonly note: (text: string) => void;
  /** The simulator supplies these two. Default: the system clock, and 32 random hex digits. */
  readonly clock?: Clock;
  readonly id?: string;
}

interface Run {
  readonly execution: string;
  readonly abort: AbortController;
  readonly isAgain: boolean;
  /** The job's `lease`, or 0. */
  readonly leaseMs: number;
  /** The attempt was aborted because its lease expired. */
  hasExpired: boolean;
  output: string;
  /** Null if there is no unreported progress. */
  progress: WorkProgress | null;
  /** Null while the attempt is running. */
  end: Partial<RunReport> | null;
}

const RETRY_MS = 500;
const BATCH_MS = 500;
const REQUEST_TIMEOUT_MS = 15_000;
/** Shorter timeout while an attempt needs its lease renewed (`isAgain`), to leave time to try another server. */
const LEASED_REQUEST_TIMEOUT_MS = 3_500;
/** How long a closing worker tries to hand its attempts back. If it cannot, they are lost when their leases expire. */
const HAND_BACK_MS = 5_000;
/** How many started attempts to remember, so that a late or duplicate response cannot start one twice. */
const KNOWN_MAX = 10_000;
/** JSON size limits per request, because servers reject bodies over 1 MiB. The rest is sent in later requests. */
const OUTPUT_BYTES_MAX = 300_000;
const END_BYTES_MAX = 300_000;
/** The size of an escaped control character in JSON. */
const CHARACTER_BYTES_MAX = 6;
/** Servers keep no more output than this. */
const OUTPUT_CHARACTERS_MAX = 256_000;

export class Worker {
  readonly #port: WorkerPort;
  readonly #clock: Clock;
  readonly #work: Work;
  readonly #self: Pick<WrittenWorkerCall, 'worker' | 'jobs' | 'name' | 'slots' | 'tags'>;
  readonly #runs = new Map<string, Run>();
  readonly #started = new Map<string, true>();
  #place: string | null = null;
  #isLeaving = false;
  #hasEnded = false;
  #reporting: Promise<void> | null = null;
  #hasUpdates = false;
  /** Timer that sends buffered output and progress. */
  #batchTimer: Timer | undefined;
  #leaseTimer: Timer | undefined;
  #closeTimers: Timer[] = [];
  /** When the latest request that renewed the lease was sent, and until when its response is valid. */
  #renewedMs = Number.NEGATIVE_INFINITY;
  #validUntilMs = Number.NEGATIVE_INFINITY;
  #giveUp = (): void => {};
  /** Resolves after `close`; rejects if a server permanently rejects the worker. */
  readonly ended: Promise<void>;

  constructor(port: WorkerPort, job: string, work: Work, { name = 'worker', slots = 1, tags = {} }: WorkOptions) {
    this.#port = port;
    this.#clock = port.clock ?? new SystemClock();
    this.#work = work;
    this.#self = { worker: port.id ?? randomBytes(16).toString('hex'), jobs: [job], name, slots, tags };
    const givenUp = new Promise<void>((resolve) => {
      this.#giveUp = resolve;
    });
    this.ended = Promise.race([this.#poll(), givenUp]).finally(() => this.#end());
  }

  /**
   * Starts no more attempts, and waits until the running ones have finished and their results are acknowledged. A later
   * call can set an earlier timeout.
   */
  close({ timeout }: CloseOptions = {}): Promise<void> {
    const timeoutMs = typeof timeout === 'string' ? (parseDuration(timeout) ?? Number.NaN) : timeout;
    if (timeoutMs !== undefined && !(timeoutMs >= 0))
      throw new TypeError(`close(): timeout must be a duration such as 30s, not ${JSON.stringify(timeout)}`);
    if (timeoutMs !== undefined && !this.#hasEnded)
      this.#closeTimers.push(this.#clock.after(timeoutMs, () => this.#handBackRunning()));
    if (!this.#isLeaving) {
      this.#isLeaving = true;
      this.#reportSoon();
    }
    return this.ended;
  }

  async #poll(): Promise<void> {
    do {
      while (!this.#hasEnded && (!this.#isLeaving || this.#runs.size > 0)) {
        if ([...this.#runs.values()].some(hasUpdate)) this.#reportSoon();
        await this.#send('10s', []);
      }
      await this.#reporting;
      // Tell the server that the worker has left, so that it need not wait for a timeout.
      if (!this.#hasEnded) await this.#send('0s', []);
      // These last responses may have carried attempts.
    } while (!this.#hasEnded && this.#runs.size > 0);
  }

  #handBackRunning(): void {
    this.#closeTimers.push(this.#clock.after(HAND_BACK_MS, this.#giveUp));
    for (const run of this.#runs.values()) {
      if (run.end !== null) continue;
      run.end = handBack('shutdown');
      run.abort.abort();
    }
    this.#reportSoon();
  }

  #end(): void {
    this.#isLeaving = true;
    this.#hasEnded = true;
    for (const timer of [this.#leaseTimer, this.#batchTimer, ...this.#closeTimers]) timer?.cancel();
    for (const { abort, end } of this.#runs.values()) if (end === null) abort.abort();
    this.#runs.clear();
  }

  #reportSoon(): void {
    this.#hasUpdates = true;
    this.#reporting ??= this.#report();
  }

  /** Schedules a report after a short delay, so that output lines are batched. */
  #reportLater({ execution }: Run): void {
    if (this.#runs.has(execution)) this.#batchTimer ??= this.#clock.after(BATCH_MS, () => this.#reportSoon());
  }

  /** Sends pending updates. Errors are ignored here, because the polling loop gets them too. */
  async #report(): Promise<void> {
    while (this.#hasUpdates && !this.#hasEnded) {
      this.#hasUpdates = false;
      this.#batchTimer?.cancel();
      this.#batchTimer = undefined;
      const budget = { outputBytes: OUTPUT_BYTES_MAX, endBytes: END_BYTES_MAX };
      const runs = [...this.#runs.values()];
      const updates = runs.map((run) => takeUpdate(run, budget));
      // Whether some output or result did not fit into this request.
      const isTruncated = runs.some(
        ({ output, end }, place) => output !== '' || (end !== null && updates[place]?.said.ended !== true),
      );
      const isEnd = updates.some(({ said }) => said.ended === true);
      await this.#send(isEnd && !isTruncated ? '2s' : '0s', updates).catch(() => {});
      this.#hasUpdates ||= isTruncated;
    }
    this.#reporting = null;
  }

  /** Sends one request. Attempts without an update are listed by id only. */
  async #send(wait: string, updates: readonly RunUpdate[]): Promise<void> {
    const sentMs = this.#clock.monotonic();
    const reports = new Map(updates.map(({ said }) => [said.execution, said]));
    const runs = [...this.#runs.keys()].map((execution) => reports.get(execution) ?? { execution });
    const state = { place: this.#place, runs, leaving: this.#isLeaving };
    const hasLeasedRun = [...this.#runs.values()].some(({ isAgain }) => isAgain);
    try {
      const answer = await this.#port.call(
        { ...this.#self, ...state, wait },
        hasLeasedRun ? LEASED_REQUEST_TIMEOUT_MS : REQUEST_TIMEOUT_MS,
      );
      if (!this.#hasEnded) this.#handleResponse(answer, sentMs);
    } catch (error) {
      if (this.#hasEnded) return;
      for (const { undo } of updates) undo();
      if (!(error instanceof CodedError) || isRequestError(error) || error.code === 'unauthorized') throw error;
      this.#port.note(`worker request failed, retrying: ${error.message}`);
      await pauseOn(this.#clock, RETRY_MS);
      if (updates.length > 0) this.#hasUpdates = true;
    }
  }

  #handleResponse({ place, start, stop, done, valid_ms: validMs }: WrittenWorkerAnswer, sentMs: number): void {
    this.#place = place;
    for (const execution of done) this.#runs.delete(execution);
    for (const execution of stop) {
      const run = this.#runs.get(execution);
      // An attempt that has already finished is being reported in a concurrent request.
      if (run?.end === null) run.abort.abort();
    }
    if (validMs > 0) this.#renewedMs = Math.max(this.#renewedMs, sentMs);
    if (validMs > 0) this.#validUntilMs = Math.max(this.#validUntilMs, sentMs + validMs);
    for (const task of start) {
      if (this.#started.has(task.execution)) continue;
      // An older server cannot take an attempt back, so a closing worker still runs it.
      if (this.#isLeaving && task.lease_ms !== undefined) this.#decline(task);
      // Check for each task, because the previous handler may have blocked the event loop.
      else if (this.#clock.monotonic() < sentMs + validMs) void this.#start(task);
    }
    this.#watchLeases();
  }

  /** Sets a timer for the first lease to expire, among the attempts that would then be retried elsewhere. */
  #watchLeases(): void {
    this.#leaseTimer?.cancel();
    const leased = [...this.#runs.values()].filter(
      ({ isAgain, hasExpired, end }) => isAgain && !hasExpired && end === null,
    );
    if (leased.length === 0) return;
    const expiryOf = ({ leaseMs }: Run): number => Math.max(this.#validUntilMs, this.#renewedMs + leaseMs);
    const firstMs = Math.min(...leased.map(expiryOf));
    this.#leaseTimer = this.#clock.after(Math.max(0, firstMs - this.#clock.monotonic()), () => {
      for (const run of leased) {
        if (run.end !== null || expiryOf(run) > firstMs) continue;
        run.hasExpired = true;
        run.abort.abort();
      }
      this.#watchLeases();
    });
  }

  #add({ execution, again: isAgain, lease_ms: leaseMs }: Task): Run {
    lruSet(this.#started, execution, true, KNOWN_MAX);
    const lease = { isAgain, leaseMs: leaseMs ?? 0, hasExpired: false };
    const run: Run = { execution, abort: new AbortController(), ...lease, output: '', progress: null, end: null };
    this.#runs.set(execution, run);
    return run;
  }

  #decline(task: Task): void {
    this.#add(task).end = handBack('unstarted');
    this.#reportSoon();
  }

  async #start(task: Task): Promise<void> {
    const { input, again: _again, timeout_ms: _timeoutMs, lease_ms: _leaseMs, ...facts } = task;
    const run = this.#add(task);
    const context: WorkContext = {
      ...facts,
      signal: run.abort.signal,
      log: (...values) => {
        print(run, `${format(...values)}\n`);
        this.#reportLater(run);
      },
      progress: (percent, text) => {
        run.progress = progressOf(percent, text);
        this.#reportLater(run);
      },
      fail: failWork,
      snooze: snoozeWork,
    };
    try {
      const returned = await this.#work(input ?? undefined, context);
      const { result, note } = returned === undefined ? NO_RESULT : keepResult(() => JSON.stringify(returned));
      print(run, note);
      run.end ??= result === null ? {} : { result: JSON.parse(result) };
    } catch (error) {
      run.end ??= failureOf(error, run);
    }
    this.#reportSoon();
  }
}

/** Buffers output, dropping the oldest part if it is produced faster than it can be sent. */
function print(run: Run, text: string): void {
  run.output += text;
  if (run.output.length > 2 * OUTPUT_CHARACTERS_MAX) run.output = run.output.slice(-OUTPUT_CHARACTERS_MAX);
}

/** Older servers ignore `hand_back`, and record a failure because of `error`. */
function handBack(why: HandBack): Partial<RunReport> {
  return { hand_back: why, error: `its worker handed it back: ${why}` };
}

function failureOf(error: unknown, run: Run): Partial<RunReport> {
  if (error instanceof AttemptFailure) {
    const { reason, how, retryInMs } = error;
    return {
      error: reason,
      ...(how === 'snoozed' ? { snooze: `${retryInMs}ms` } : {}),
      ...(retryInMs === undefined ? {} : { retry: retryInMs === null ? false : `${retryInMs}ms` }),
    };
  }
  print(run, `${error instanceof Error ? stackOf(error) : format(error)}\n`);
  if (run.hasExpired) return handBack('lease-expired');
  // A thrown object would be `[object Object]`, which would put all such failures into one error group.
  const message = error instanceof Error ? messageOf(error) : format(error).replaceAll(/\s*\n\s*/g, ' ');
  return { error: message.slice(0, REASON_CHARACTERS_MAX) || 'error' };
}

interface RunUpdate {
  readonly said: RunReport;
  /** Puts the update back after a failed request. */
  readonly undo: () => void;
}

function hasUpdate({ output, progress, end }: Run): boolean {
  return output !== '' || progress !== null || end !== null;
}

/** Takes as much of an attempt's pending update as fits. The result is included only once all output has been taken. */
function takeUpdate(run: Run, budget: { outputBytes: number; endBytes: number }): RunUpdate {
  const { execution, progress, end } = run;
  const output = run.output.slice(0, Math.max(0, Math.floor(budget.outputBytes / CHARACTER_BYTES_MAX)));
  run.output = run.output.slice(output.length);
  run.progress = null;
  budget.outputBytes -= bytesOf(output);
  const hasEnded = end !== null && run.output === '' && bytesOf(end) <= budget.endBytes;
  if (hasEnded) budget.endBytes -= bytesOf(end);
  return {
    said: {
      execution,
      ...(output === '' ? {} : { output }),
      ...(progress === null ? {} : { progress }),
      ...(hasEnded ? { ended: true, ...end } : {}),
    },
    undo: () => {
      run.output = output + run.output;
      run.progress ??= progress;
    },
  };
}

function bytesOf(value: unknown): number {
  return Buffer.byteLength(JSON.stringify(value));
}
