/**
 * The client side of a worker, a program that gets attempts from the cluster and runs them. Despite server or network
 * failures, the worker starts each attempt at most once and resends its result until the cluster acknowledges it.
 *
 *   streaming ──a stream is refused──► polling ──a poll succeeds, and a stream is due──► streaming
 *
 * So only a poll has to interpret errors, and a server or proxy that cannot carry a stream still serves the worker.
 */

import { randomBytes } from 'node:crypto';
import type { Clock, Timer } from '../base/clock.ts';
import { CodedError, messageOf } from '../base/errors.ts';
import { SystemClock } from '../base/system-clock.ts';
import { WORKER_SLOTS_MAX } from '../jobs/placement/queue-shares.ts';
import { parseDuration } from '../jobs/schedule/time/duration.ts';
import { ForeignResponseError } from './client.ts';
import { oncePerKind } from './warnings.ts';
import type { Launcher } from './work/attempt.ts';
import { Attempts } from './work/attempts.ts';
import { CheckpointWriter } from './work/checkpoints.ts';
import { ExceptionLog } from './work/exception-log.ts';
import type { Handler } from './work/handler.ts';
import { Polling } from './work/polling.ts';
import type { PoolQueues } from './work/pool.ts';
import type { WorkerPort } from './work/port.ts';
import { Streaming } from './work/streaming.ts';

export interface WorkOptions {
  /** Maximum number of concurrent attempts. Default: 1. */
  readonly slots?: number;
  /** Tags that jobs use to select workers. */
  readonly tags?: Readonly<Record<string, string>>;
  /** The worker receives only runs of these types; `''` stands for runs without one. Default: all runs. */
  readonly types?: readonly string[] | undefined;
  /** Display name. Default: `worker`. */
  readonly name?: string;
  /** Hands all attempts back once the event loop has been blocked for this long, such as `1m`. Default: never. */
  readonly stallTimeout?: string | number | undefined;
  /**
   * Called when a job is missing or has another executor, when a request fails, and with the error that ends the
   * worker. Only the last is final. Default: a process warning, except for failed requests.
   */
  readonly onError?: ((error: Error) => void) | undefined;
  /** Whether to print the handler's exceptions to standard error, at most ten a minute. Default: true. */
  readonly logErrors?: boolean | undefined;
}

/** In a pool, each queue has its own `types`. */
export const POOL_OPTIONS: readonly (keyof WorkOptions)[] = [
  'slots',
  'tags',
  'name',
  'onError',
  'stallTimeout',
  'logErrors',
];
export const WORK_OPTIONS: readonly (keyof WorkOptions)[] = [...POOL_OPTIONS, 'types'];

export interface CloseOptions {
  /**
   * How long running attempts may continue, as a duration such as `30s` or in milliseconds. After that they are aborted
   * and handed back. Default: until they finish.
   */
  readonly timeout?: string | number;
}

/** How long a closing worker tries to hand its attempts back. If it cannot, they are lost when their leases expire. */
const HAND_BACK_MS = 5_000;
/** How much of that time an aborted handler has to call `save`. The write itself may take longer. */
const INTERRUPT_MS = 100;

export class Worker {
  readonly #port: WorkerPort;
  readonly #clock: Clock;
  readonly #onError: WorkOptions['onError'];
  readonly #attempts: Attempts;
  readonly #closeTimers: Timer[] = [];
  readonly #warnedStatuses = new Set<number>();
  #giveUp = (): void => {};
  /** Resolves after `close`; rejects if a server permanently rejects the worker. It need not be handled. */
  readonly ended: Promise<void>;

  constructor(port: WorkerPort, queues: string | PoolQueues, work: Handler | Launcher, options: WorkOptions) {
    const { name = 'worker', slots = 1, tags = {}, onError } = options;
    const clock = port.clock ?? new SystemClock();
    const identity = {
      worker: port.id ?? randomBytes(16).toString('hex'),
      ...(typeof queues === 'string' ? { jobs: [queues] } : { ...queues, partial: true }),
      ...{ name, slots, tags },
      ...(typeof work !== 'function' && { kills: true }),
    };
    const job = identity.jobs.join(', ');
    const stallMs = durationMs('stallTimeout', options.stallTimeout);
    if (stallMs !== undefined) port.heartbeat?.handBackAfter?.(stallMs);
    const attempts = new Attempts(identity, work, clock, port.heartbeat);
    this.#port = port;
    this.#clock = clock;
    this.#onError = onError;
    this.#attempts = attempts;
    attempts.onUnserved = (reason) =>
      this.#report(new CodedError('not-found', reason), `the worker for ${job} serves only its other queues`);
    const { sendCheckpoint } = port;
    if (sendCheckpoint)
      attempts.openCheckpoints = (spec, warn) => new CheckpointWriter(spec, sendCheckpoint, clock, warn);
    const exceptions = new ExceptionLog(job, clock, (text) => port.logError?.(text));
    if (port.logError && options.logErrors !== false) attempts.onException = (text) => exceptions.add(text);
    attempts.onWarning = oncePerKind(port.warn ?? port.note);
    const onFailure = (error: Error): void => this.#reportFailure(error);
    const streaming =
      port.streams && new Streaming({ attempts, clock, onFailure, port: port.streams, probe: () => polling.probe() });
    const polling: Polling = new Polling({
      ...{ attempts, clock, onFailure, call: port.call },
      mayStream: () => streaming?.isDue === true,
      onPolled: (isAnswered) => streaming?.onPolled(isAnswered),
      onMissingJob: (error) => this.#report(error, `the worker for ${job} is waiting for its job`),
    });
    const run = async (): Promise<void> => {
      if (streaming === undefined) return void (await polling.run(false));
      while ((await streaming.run()) === 'must-poll') if ((await polling.run(true)) === 'left') return;
    };
    const givenUp = new Promise<void>((resolve) => {
      this.#giveUp = resolve;
    });
    this.ended = Promise.race([run(), givenUp]).finally(() => {
      for (const timer of this.#closeTimers) timer.cancel();
      attempts.end();
      exceptions.flush();
    });
    this.ended.catch((error: Error) => this.#report(error, `the worker for ${job} has stopped`));
  }

  /**
   * Starts no more attempts, and waits until the running ones have finished and their results are acknowledged. A later
   * call can set an earlier timeout.
   */
  close({ timeout }: CloseOptions = {}): Promise<void> {
    const timeoutMs = durationMs('close(): timeout', timeout);
    if (timeoutMs !== undefined && !this.#attempts.hasEnded)
      this.#closeTimers.push(this.#clock.after(timeoutMs, () => this.#handBackRunning()));
    this.#attempts.leave();
    return this.ended;
  }

  /**
   * Changes the maximum number of concurrent attempts. After a decrease, the running attempts finish, and the cluster
   * sends no other until there is room.
   */
  async setSlots(slots: number): Promise<void> {
    checkSlots(slots);
    this.#attempts.setSlots(slots);
  }

  #handBackRunning(): void {
    this.#closeTimers.push(this.#clock.after(HAND_BACK_MS, this.#giveUp));
    this.#closeTimers.push(this.#clock.after(INTERRUPT_MS, () => this.#attempts.endInterruptions()));
    this.#attempts.handBackRunning();
  }

  /** Warns once about each status with which a proxy rejects the worker, since the address may be wrong. */
  #reportFailure(error: Error): void {
    const isNew =
      error instanceof ForeignResponseError && error.status < 500 && !this.#warnedStatuses.has(error.status);
    if (isNew) this.#warnedStatuses.add(error.status);
    this.#report(error, 'worker request failed, retrying', isNew ? this.#port.warn : this.#port.note);
  }

  #report(error: Error, what: string, print = this.#port.warn ?? this.#port.note): void {
    if (this.#onError === undefined) return print(`${what}: ${error.message}`);
    // An async function also catches the rejection of an async hook.
    (async () => this.#onError?.(error))().catch((thrown: unknown) =>
      (this.#port.warn ?? this.#port.note)(`onError failed: ${messageOf(thrown)}`),
    );
  }
}

export function checkSlots(slots: number): void {
  if (!Number.isInteger(slots) || slots < 1 || slots > WORKER_SLOTS_MAX)
    throw new TypeError(`setSlots(slots): slots must be a whole number from 1 to ${WORKER_SLOTS_MAX}, not ${slots}`);
}

/** Throws a `TypeError` that refers to `option` if the duration is invalid. */
export function durationMs(option: string, duration: string | number | undefined): number | undefined {
  const ms = typeof duration === 'string' ? (parseDuration(duration) ?? Number.NaN) : duration;
  if (ms === undefined || ms >= 0) return ms;
  throw new TypeError(`${option} must be a duration such as 30s, not ${JSON.stringify(duration)}`);
}
