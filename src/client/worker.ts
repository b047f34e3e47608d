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
import type { WrittenWorkerAnswer, WrittenWorkerCall } from '../api/workers/definitions.ts';
import { type Clock, pauseOn, type Timer } from '../base/clock.ts';
import { CodedError, messageOf, stackOf } from '../base/errors.ts';
import { lruSet } from '../base/lru-map.ts';
import { SystemClock } from '../base/system-clock.ts';
import { AttemptFailure, type FailOptions, failWork } from '../executors/attempt-failure.ts';
import { keepResult, NO_RESULT } from '../executors/result-limits.ts';
import { REASON_CHARACTERS_MAX } from '../jobs/execution.ts';
import { progressOf, type WorkProgress } from '../jobs/runs/progress.ts';
import { isRequestError } from './client.ts';

type Task = WrittenWorkerAnswer['start'][number];
type RunReport = NonNullable<WrittenWorkerCall['runs']>[number];

/** The second argument of a worker's handler. */
export interface WorkContext extends Omit<Task, 'input' | 'again' | 'timeout_ms'> {
  /** Aborted when the attempt must stop. The server then waits for the job's `grace` period. */
  readonly signal: AbortSignal;
  /** Appends a line to the run's output. */
  readonly log: (...values: readonly unknown[]) => void;
  /** Reports progress from 0 to 100, with an optional description. */
  readonly progress: (percent: number, text?: string) => void;
  /** Fails the attempt with the given reason. */
  readonly fail: (reason: string, options?: FailOptions) => never;
}

/** A worker's handler. Its return value becomes the run's result; if it throws, the attempt fails with that error. */
export type Work = (input: unknown, context: WorkContext) => unknown;

export interface WorkOptions {
  /** Maximum number of concurrent attempts. Default: 1. */
  readonly slots?: number;
  /** Tags that jobs use to select workers. */
  readonly tags?: Readonly<Record<string, string>>;
  /** Display name. Default: `worker`. */
  readonly name?: string;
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
  /** Resolves after `close`; rejects if a server permanently rejects the worker. */
  readonly ended: Promise<void>;

  constructor(port: WorkerPort, job: string, work: Work, { name = 'worker', slots = 1, tags = {} }: WorkOptions) {
    this.#port = port;
    this.#clock = port.clock ?? new SystemClock();
    this.#work = work;
    this.#self = { worker: port.id ?? randomBytes(16).toString('hex'), jobs: [job], name, slots, tags };
    this.ended = this.#poll();
  }

  /** Stops accepting attempts, and waits until the running ones have finished and their results are acknowledged. */
  close(): Promise<void> {
    if (!this.#isLeaving) {
      this.#isLeaving = true;
      this.#reportSoon();
    }
    return this.ended;
  }

  async #poll(): Promise<void> {
    try {
      while (!this.#isLeaving || this.#runs.size > 0) {
        if ([...this.#runs.values()].some(hasUpdate)) this.#reportSoon();
        await this.#send('10s', []);
      }
      await this.#reporting;
      // Tell the server that the worker has left, so that it need not wait for a timeout.
      await this.#send('0s', []);
    } finally {
      this.#isLeaving = true;
      this.#hasEnded = true;
      this.#leaseTimer?.cancel();
      this.#batchTimer?.cancel();
      for (const { abort } of this.#runs.values()) abort.abort();
    }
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
    while (this.#hasUpdates) {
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
      this.#handleResponse(answer, sentMs + answer.valid_ms);
    } catch (error) {
      for (const { undo } of updates) undo();
      if (!(error instanceof CodedError) || isRequestError(error) || error.code === 'unauthorized') throw error;
      this.#port.note(`worker request failed, retrying: ${error.message}`);
      await pauseOn(this.#clock, RETRY_MS);
      if (updates.length > 0) this.#hasUpdates = true;
    }
  }

  #handleResponse({ place, start, stop, done }: WrittenWorkerAnswer, validUntilMs: number): void {
    this.#place = place;
    for (const execution of done) this.#runs.delete(execution);
    for (const execution of stop) {
      const run = this.#runs.get(execution);
      // An attempt that has already finished is being reported in a concurrent request.
      if (run?.end === null) run.abort.abort();
    }
    const leftMs = validUntilMs - this.#clock.monotonic();
    if (leftMs <= 0 || this.#hasEnded) return;
    this.#leaseTimer?.cancel();
    this.#leaseTimer = this.#clock.after(leftMs, () => this.#abortLeased());
    for (const task of start) if (!this.#started.has(task.execution)) void this.#start(task);
  }

  /** Aborts the attempts that will be retried elsewhere, now that the worker's lease has expired. */
  #abortLeased(): void {
    for (const { abort, isAgain } of this.#runs.values()) if (isAgain) abort.abort();
  }

  async #start(task: Task): Promise<void> {
    const { input, again, timeout_ms: timeoutMs, ...facts } = task;
    const { execution } = task;
    lruSet(this.#started, execution, true, KNOWN_MAX);
    const abort = new AbortController();
    const run: Run = { execution, abort, isAgain: again, output: '', progress: null, end: null };
    this.#runs.set(execution, run);
    const context: WorkContext = {
      ...facts,
      signal: abort.signal,
      log: (...values) => {
        print(run, `${format(...values)}\n`);
        this.#reportLater(run);
      },
      progress: (percent, text) => {
        run.progress = progressOf(percent, text);
        this.#reportLater(run);
      },
      fail: failWork,
    };
    try {
      const returned = await this.#work(input ?? undefined, context);
      const { result, note } = returned === undefined ? NO_RESULT : keepResult(() => JSON.stringify(returned));
      print(run, note);
      run.end = result === null ? {} : { result: JSON.parse(result) };
    } catch (error) {
      run.end = failureOf(error, run);
    }
    this.#reportSoon();
  }
}

/** Buffers output, dropping the oldest part if it is produced faster than it can be sent. */
function print(run: Run, text: string): void {
  run.output += text;
  if (run.output.length > 2 * OUTPUT_CHARACTERS_MAX) run.output = run.output.slice(-OUTPUT_CHARACTERS_MAX);
}

function failureOf(error: unknown, run: Run): Partial<RunReport> {
  if (error instanceof AttemptFailure) {
    const { reason, retryInMs } = error;
    return {
      error: reason,
      ...(retryInMs === undefined ? {} : { retry: retryInMs === null ? false : `${retryInMs}ms` }),
    };
  }
  print(run, `${error instanceof Error ? stackOf(error) : format(error)}\n`);
  return { error: messageOf(error).slice(0, REASON_CHARACTERS_MAX) || 'error' };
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
