/**
 * Gathers concurrent enqueue calls for a job into one `enqueue` request. A job has one request in flight, which keeps
 * the runs in the order of the calls; calls made meanwhile form the next request. Each call has its own outcome.
 */
import { randomUUID } from 'node:crypto';
import { setImmediate } from 'node:timers';
import { type Clock, pauseOn } from '../base/clock.ts';
import { CodedError, type ErrorCode, messageOf } from '../base/errors.ts';
import { lruSet } from '../base/lru-map.ts';
import { SystemClock } from '../base/system-clock.ts';
import { type SequencedKey, writeSequencedKey } from '../jobs/runs/sequenced-key.ts';
import { ForeignResponseError, failureOf, type Problem, parseReply, type SendRequest } from './client.ts';
import { allAborted } from './deadlines.ts';
import { isPermanent, OUTAGE_MS_MAX, RETRY_MS, type RetryPolicy } from './retry.ts';

export interface GathererPort {
  /** Sends a request once, and throws on an error response. */
  readonly send: SendRequest;
  readonly retryPolicy: () => Pick<RetryPolicy, 'wait'>;
  /** Enqueues one run by the operation `run`. */
  readonly startAlone: (job: string, run: string, signal?: AbortSignal) => Promise<string>;
  /** Once it is aborted, refused runs are not retried. */
  readonly signal: AbortSignal;
  readonly onRefusal?: (detail: unknown) => void;
  readonly note: (text: string) => void;
  readonly clock?: Clock;
  /** The number of unsent calls per job at which further calls are rejected. */
  readonly unsentMax?: number;
}

interface Call {
  /** JSON text, so that the caller may change its objects after the call. */
  readonly run: string;
  readonly sinceMs: number;
  readonly signal: AbortSignal | undefined;
  readonly resolve: (id: string | Promise<string>) => void;
  readonly reject: (error: unknown) => void;
}

interface Outcome {
  readonly id?: string;
  readonly problem?: Problem;
}

/** The limits of an `enqueue` request. */
const RUNS_MAX = 500;
const BYTES_MAX = 300_000;
const ENVELOPE_BYTES = '{"runs":[]}'.length;
const UNSENT_MAX = 1_000_000;
/** How long to use `run` before trying `enqueue` again, which a proxy or a NATS permission may allow by then. */
const FALLBACK_MS = 60_000;
const NOTE_AFTER_MS = 3_000;
const CLOSE_MS = 5_000;
/** After a longer pause a job gets a new producer ID, so that the clones of a VM snapshot do not share one. */
const PRODUCER_IDLE_MS = 10_000;
const PRODUCERS_MAX = 1_000;
/** These refusals of a run are temporary, and nothing was stored. */
const RETRIED: ReadonlySet<ErrorCode | undefined> = new Set(['overloaded', 'mailbox-full', 'storage-low']);

export class Gatherer {
  readonly #port: GathererPort;
  readonly #clock: Clock;
  /** A job has an entry while `#drain` is scheduled or running for it. */
  readonly #unsent = new Map<string, Call[]>();
  /** By job: the key of its last request, if that has succeeded. */
  readonly #confirmed = new Map<string, { readonly key: SequencedKey; readonly atMs: number }>();
  readonly #onIdle: (() => void)[] = [];
  /** An `enqueue` request has succeeded. */
  #isSupported = false;
  #fallbackUntilMs = Number.NEGATIVE_INFINITY;
  #nextNoteMs = Number.NEGATIVE_INFINITY;

  constructor(port: GathererPort) {
    this.#port = port;
    this.#clock = port.clock ?? new SystemClock();
  }

  /** `run` is the JSON text of one item of the request. Returns the run's ID. `signal` withdraws an unsent run. */
  add(job: string, run: string, signal?: AbortSignal): Promise<string> {
    const sinceMs = this.#clock.monotonic();
    if (sinceMs < this.#fallbackUntilMs) return this.#port.startAlone(job, run, signal);
    return new Promise((resolve, reject) => {
      const call = { run, sinceMs, signal, resolve, reject };
      const unsent = this.#unsent.get(job);
      if (unsent === undefined) {
        const first = [call];
        this.#unsent.set(job, first);
        setImmediate(() => void this.#drain(job, first));
      } else if (unsent.length < (this.#port.unsentMax ?? UNSENT_MAX)) unsent.push(call);
      else
        reject(new CodedError('overloaded', `${unsent.length} runs of ${job} are still unsent: await earlier calls`));
    });
  }

  /** Waits a few seconds for the outcomes of all calls, and then rejects the unsent ones. */
  async close(): Promise<void> {
    if (this.#unsent.size === 0) return;
    await new Promise<void>((resolve) => {
      const timer = this.#clock.after(CLOSE_MS, resolve);
      this.#onIdle.push(() => timer.cancel(), resolve);
    });
    const error = new CodedError('stopped', 'the connection was closed before the run was sent');
    for (const unsent of this.#unsent.values()) for (const { reject } of unsent.splice(0)) reject(error);
  }

  /** Sends one request, and schedules the next for when the callers that it answered have made their next calls. */
  async #drain(job: string, unsent: Call[]): Promise<void> {
    const calls = unsent.splice(0, countThatFits(unsent));
    withdrawAborted(calls);
    try {
      if (calls.length > 0) await this.#enqueue(job, calls, unsent);
    } catch (error) {
      for (const { reject } of calls) reject(error);
      // The calls behind have waited through the same outage.
      if (!isPermanent(error)) {
        const firstRecent = unsent.findIndex((call) => !this.#isOverdue(call));
        for (const { reject } of unsent.splice(0, firstRecent === -1 ? unsent.length : firstRecent)) reject(error);
      }
    }
    if (unsent.length === 0) this.#unsent.delete(job);
    else setImmediate(() => void this.#drain(job, unsent));
    if (this.#unsent.size === 0) for (const notify of this.#onIdle.splice(0)) notify();
  }

  async #enqueue(job: string, calls: Call[], unsent: Call[]): Promise<void> {
    const outcomes = await this.#request(job, calls);
    if (outcomes === null) return this.#startEach(job, calls);
    const again: Call[] = [];
    for (const [index, call] of calls.entries()) {
      const { id, problem = {} } = outcomes[index] as Outcome;
      if (id !== undefined) call.resolve(id);
      else if (RETRIED.has(problem.code) && !this.#isOverdue(call) && !this.#port.signal.aborted) {
        again.push(call);
        this.#port.onRefusal?.(problem.detail);
        this.#noteRetry(call, problem);
      } else call.reject(failureOf(problem, ''));
    }
    if (again.length === 0) return;
    unsent.unshift(...again);
    await pauseOn(this.#clock, RETRY_MS);
  }

  /** Returns null if the calls must be sent separately. Removes those that are withdrawn meanwhile. */
  async #request(job: string, calls: Call[]): Promise<readonly Outcome[] | null> {
    const key = this.#takeKey(job);
    const requestId = writeSequencedKey(key);
    const signal = allAborted(calls);
    let request = { operation: 'enqueue' as const, name: job, body: bodyOf(calls), requestId, signal };
    let retryPolicy: Pick<RetryPolicy, 'wait'> | undefined;
    let mayBeStored = false;
    for (;;) {
      try {
        const { runs } = parseReply(await this.#port.send(request));
        if (!Array.isArray(runs) || runs.length !== calls.length)
          throw new Error('the response does not list the runs: is it a Carillon server?');
        this.#isSupported = true;
        lruSet(this.#confirmed, job, { key, atMs: this.#clock.now() }, PRODUCERS_MAX);
        return runs as Outcome[];
      } catch (error) {
        // The ID is unique, so an earlier try has stored runs, and the server now validates them differently.
        if (error instanceof CodedError && error.code === 'request-id-reused')
          throw new CodedError(
            'outcome-unknown',
            `job ${job} or the request changed during a retry: the run may have been stored`,
          );
        // Separate requests have other IDs, so they would store the runs a second time.
        if (mayBeStored && isPermanent(error) && (this.#isSupported || error instanceof ForeignResponseError))
          throw new CodedError(
            'outcome-unknown',
            `the run may have been stored, and a retry failed: ${messageOf(error)}`,
          );
        mayBeStored ||= error instanceof CodedError && error.code === 'outcome-unknown';
        if (error instanceof CodedError && this.#needsRun(error, retryPolicy === undefined)) return null;
        retryPolicy ??= this.#port.retryPolicy();
        await retryPolicy.wait(error, signal);
        // The key stays, so even if an earlier try was stored after all, no run is stored twice.
        if (!mayBeStored && withdrawAborted(calls)) request = { ...request, body: bodyOf(calls) };
      }
    }
  }

  /** A request that failed may still be on its way, so its producer ID is not used again. */
  #takeKey(job: string): SequencedKey {
    const last = this.#confirmed.get(job);
    this.#confirmed.delete(job);
    if (last === undefined || Math.abs(this.#clock.now() - last.atMs) > PRODUCER_IDLE_MS)
      return { producer: randomUUID(), sequence: 1 };
    return { producer: last.key.producer, sequence: last.key.sequence + 1 };
  }

  #needsRun(error: CodedError, isFirstTry: boolean): boolean {
    if (error instanceof ForeignResponseError && error.isLostRoute) return isFirstTry && !this.#isSupported;
    // One invalid call may have caused the whole request to be rejected.
    if (this.#isSupported) return error.code === 'invalid' || error.code === 'too-large';
    // A proxy or a NATS permission may refuse only this operation.
    return isPermanent(error);
  }

  async #startEach(job: string, calls: readonly Call[]): Promise<void> {
    const started = calls.map(({ run, signal, resolve }) => {
      const id = this.#port.startAlone(job, run, signal);
      resolve(id);
      return id.then(() => {
        if (!this.#isSupported) this.#fallbackUntilMs = this.#clock.monotonic() + FALLBACK_MS;
      });
    });
    await Promise.allSettled(started);
  }

  #isOverdue({ sinceMs }: Call): boolean {
    return this.#clock.monotonic() - sinceMs > OUTAGE_MS_MAX;
  }

  #noteRetry({ sinceMs }: Call, { detail }: Problem): void {
    const nowMs = this.#clock.monotonic();
    if (nowMs - sinceMs < NOTE_AFTER_MS || nowMs < this.#nextNoteMs) return;
    this.#nextNoteMs = nowMs + OUTAGE_MS_MAX;
    this.#port.note(`${detail}; retrying`);
  }
}

function bodyOf(calls: readonly Call[]): string {
  return `{"runs":[${calls.map(({ run }) => run).join()}]}`;
}

/** Returns true if it has removed any. */
function withdrawAborted(calls: Call[]): boolean {
  let kept = 0;
  for (const call of calls) {
    if (call.signal?.aborted) call.reject(call.signal.reason);
    else calls[kept++] = call;
  }
  return calls.splice(kept).length > 0;
}

/** A run that is too large by itself is sent alone. */
function countThatFits(calls: readonly Call[]): number {
  let bytes = ENVELOPE_BYTES;
  let count = 0;
  for (const { run } of calls) {
    bytes += Buffer.byteLength(run) + 1;
    if (count === RUNS_MAX || (count > 0 && bytes > BYTES_MAX)) break;
    count += 1;
  }
  return count;
}
