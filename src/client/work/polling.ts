/**
 * Serves a worker by `POST /v1/work`. Each request lists all of its attempts.
 *
 *   poll:    long-polls for work ──► start ──► the handler ──► output and result
 *   report:  one request at a time, so a result never overtakes its output ◄──┘
 */
import type { WrittenWorkerCall } from '../../api/workers/definitions.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { ForeignResponseError, isRequestError } from '../client.ts';
import type { Attempts, Change } from './attempts.ts';
import type { WorkerPort } from './port.ts';
import type { Reports } from './reports.ts';

export interface PollingOptions extends Pick<WorkerPort, 'call'> {
  readonly attempts: Attempts;
  readonly clock: Clock;
  /** Whether the worker would use a stream now. */
  readonly mayStream: () => boolean;
  readonly onPolled: (isAnswered: boolean) => void;
  readonly onFailure: (error: CodedError) => void;
  /** Called once until the job is back. It may also have another executor. */
  readonly onMissingJob: (error: CodedError) => void;
}

const RETRY_MS = 500;
const MISSING_JOB_RETRY_MS_MAX = 4_000;
const BATCH_MS = 500;
const REQUEST_TIMEOUT_MS = 15_000;
/** If the server of a long poll dies, the next poll must arrive within the default lease of 15 s. */
const POLL_TIMEOUT_MS = 12_500;
/** For a request that neither waits nor reports, as after a stream has failed. */
const PROBE_TIMEOUT_MS = 5_000;
/** Shorter timeout while an attempt needs its lease renewed (`isRetriedIfLost`), to leave time to try another server. */
const LEASED_REQUEST_TIMEOUT_MS = 3_500;

export class Polling {
  readonly #options: PollingOptions;
  readonly #attempts: Attempts;
  #reporting: Promise<void> | null = null;
  #hasUpdates = false;
  /** Timer that sends buffered output and progress. */
  #batchTimer: Timer | undefined;
  readonly #pauses = new Set<() => void>();
  #isSwitching = false;
  /** Consecutive responses that said that the job is missing. */
  #misses = 0;
  /** A request with several ends was refused, so they are sent one by one to find the cause. */
  #isIsolating = false;

  constructor(options: PollingOptions) {
    this.#options = options;
    this.#attempts = options.attempts;
  }

  /** Rejects if a server permanently rejects the worker. */
  async run(isAfterStream: boolean): Promise<'left' | 'can-stream'> {
    const attempts = this.#attempts;
    attempts.onChange = (change) => this.#onChange(change);
    this.#isSwitching = false;
    // The first poll shows why the stream was refused, so it does not wait.
    let isUrgent = isAfterStream;
    do {
      while (!attempts.hasEnded && (!attempts.isLeaving || this.#isAwaited)) {
        if (attempts.some(({ output, progress, end }) => output !== '' || progress !== null || end !== null))
          this.#reportSoon();
        const isAnswered = await this.#send(isUrgent || this.#canStream ? '0s' : '10s', null);
        isUrgent = false;
        this.#options.onPolled(isAnswered);
        if (isAnswered && this.#canStream && !attempts.isLeaving) return this.#switch();
      }
      await this.#reporting;
      // Tell the server that the worker has left, so that it need not wait for a timeout.
      if (!attempts.hasEnded) await this.#send('0s', null);
      // These last responses may have carried attempts.
    } while (this.#isAwaited);
    return 'left';
  }

  /** Sends a single poll between two streams. */
  async probe(): Promise<'answered' | 'failed' | 'missing-job'> {
    this.#isSwitching = true;
    if (await this.#send('0s', null)) return 'answered';
    return this.#misses > 0 ? 'missing-job' : 'failed';
  }

  /** Whether a leaving worker still has attempts to wait for. Without the job, no server accepts their ends. */
  get #isAwaited(): boolean {
    return this.#attempts.some(({ end }) => end === null || this.#misses === 0);
  }

  get #canStream(): boolean {
    return !this.#attempts.isLeaving && this.#options.mayStream();
  }

  async #switch(): Promise<'can-stream'> {
    this.#isSwitching = true;
    this.#interruptPauses();
    await this.#reporting;
    this.#cancelBatch();
    return 'can-stream';
  }

  #onChange(change: Change): void {
    if (change === 'leave' || change === 'end') this.#interruptPauses();
    if (change === 'end') this.#cancelBatch();
    else if (change === 'output') this.#batchTimer ??= this.#options.clock.after(BATCH_MS, () => this.#reportSoon());
    else this.#reportSoon();
  }

  #cancelBatch(): void {
    this.#batchTimer?.cancel();
    this.#batchTimer = undefined;
  }

  #reportSoon(): void {
    this.#hasUpdates = true;
    if (!this.#isSwitching && !this.#attempts.hasEnded) this.#reporting ??= this.#report();
  }

  /** Sends pending updates. Errors are ignored here, because the polling loop gets them too. */
  async #report(): Promise<void> {
    const attempts = this.#attempts;
    // The attempts of one response, and their ends, are reported together.
    await null;
    while (this.#hasUpdates && !this.#isSwitching && !attempts.hasEnded) {
      this.#hasUpdates = false;
      this.#cancelBatch();
      const reports = attempts.reportAll(this.#isIsolating ? 1 : undefined);
      const isTruncated = attempts.hasChanges;
      const awaitsDone = reports.ended.length > 0 && (this.#isIsolating || !isTruncated) && !this.#canStream;
      this.#isIsolating &&= isTruncated;
      const mustRepeat = await this.#send(awaitsDone ? '2s' : '0s', reports).then(
        (isAnswered) => (isAnswered ? isTruncated : this.#misses === 0 && attempts.size > 0),
        (error: unknown) => this.#isolateResult(reports, error),
      );
      this.#hasUpdates ||= mustRepeat;
    }
    this.#reporting = null;
  }

  /** One result can get a whole request refused, as by the body limit of a proxy. Returns true to retry. */
  #isolateResult({ ended }: Reports, error: unknown): boolean {
    if (!(error instanceof CodedError) || (error.code !== 'invalid' && error.code !== 'too-large')) return false;
    if (ended.length === 1) ended[0]?.omitResult(error.message);
    const isNew = ended.length > 1 && !this.#isIsolating;
    this.#isIsolating ||= isNew;
    return isNew;
  }

  /** Sends one request. Without `reports`, attempts are listed by ID only. Returns false if it should be repeated. */
  async #send(wait: string, reports: Reports | null): Promise<boolean> {
    const { clock, call } = this.#options;
    const attempts = this.#attempts;
    const sentMs = clock.monotonic();
    const runs: WrittenWorkerCall['runs'] & {} =
      reports === null ? attempts.executions().map((execution) => ({ execution })) : JSON.parse(reports.json);
    const body = { ...attempts.identity, place: attempts.place, runs, leaving: attempts.isLeaving, wait };
    const timeoutMs = reports !== null ? REQUEST_TIMEOUT_MS : wait === '0s' ? PROBE_TIMEOUT_MS : POLL_TIMEOUT_MS;
    try {
      const answer = await call(
        body,
        attempts.some(({ isRetriedIfLost }) => isRetriedIfLost) ? LEASED_REQUEST_TIMEOUT_MS : timeoutMs,
      );
      this.#misses = 0;
      if (!attempts.hasEnded) attempts.apply(answer, sentMs);
      return true;
    } catch (error) {
      if (attempts.hasEnded) return false;
      reports?.undo();
      await this.#pause(this.#onError(error, reports));
      return false;
    }
  }

  /** Returns how long to wait before the next request, or throws if there should be none. */
  #onError(error: unknown, reports: Reports | null): number {
    if (!(error instanceof CodedError)) throw error;
    if (error instanceof ForeignResponseError) {
      // Only Carillon can reject the worker. A proxy's body limit rejects a result, which must then be omitted.
      if (error.status === 413 && reports !== null) throw error;
      this.#options.onFailure(error);
      return RETRY_MS;
    }
    if (error.code === 'not-found' || error.code === 'conflict') {
      if (this.#misses === 0) this.#options.onMissingJob(error);
      this.#misses += 1;
      this.#attempts.expireAll();
      return this.#attempts.isLeaving ? RETRY_MS : Math.min(this.#misses * RETRY_MS, MISSING_JOB_RETRY_MS_MAX);
    }
    if (isRequestError(error) || error.code === 'unauthorized') throw error;
    this.#options.onFailure(error);
    return RETRY_MS;
  }

  #pause(delayMs: number): Promise<void> {
    const attempts = this.#attempts;
    if (this.#isSwitching || (attempts.isLeaving && !this.#isAwaited)) return Promise.resolve();
    return new Promise((resolve) => {
      const resume = (): void => {
        timer.cancel();
        this.#pauses.delete(resume);
        resolve();
      };
      const timer = this.#options.clock.after(delayMs, resume);
      this.#pauses.add(resume);
    });
  }

  #interruptPauses(): void {
    for (const resume of this.#pauses) resume();
  }
}
