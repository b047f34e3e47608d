/** The handle that `Connection.queue` returns. It holds no state besides the name, so there is nothing to close. */

import type { DiscardedFailures, KeptFailures, RetriedFailures } from '../api/failures/schemas.ts';
import { OPERATIONS } from '../api/operation-table.ts';
import type { Queue as QueueCounts } from '../api/queues/schemas.ts';
import type { WholeRun } from '../api/runs/schemas.ts';
import { definedFields } from '../base/defined-fields.ts';
import type { RunState } from '../jobs/run.ts';
import type { CancelOutcome } from '../jobs/runs/cancel-outcome.ts';
import { type BatchOptions, startBatches } from './batches.ts';
import { checkOptions } from './check-options.ts';
import type { EndedRun } from './ended-run.ts';
import type { EnqueueChain } from './enqueue-chain.ts';
import type { FailureFilter } from './failures.ts';
import {
  type CallOptions,
  type Duration,
  type EnqueueOptions,
  type OrIndex,
  type QueueRun,
  type RequestOptions,
  timeoutMsOf,
} from './options.ts';
import { resultOf } from './run-failed-error.ts';
import type { RunSelection, RunSelector } from './run-selection.ts';
import {
  type KeyedSchedule,
  type ListedSchedule,
  type ScheduleOptions,
  type ScheduleOutcome,
  saveSchedules,
} from './schedules.ts';
import type { TypeCounts } from './type-handle.ts';
import type { AnswerOf, BodyOf, CallOf, FlatCallOf, ItemOf, ListName, OperationCaller } from './typed-call.ts';
import { type KnownOptions, type RunTypes, type TypedQueue, typedQueue } from './typed-queue.ts';
import type { Warn } from './warnings.ts';
import type { Handler } from './work/handler.ts';
import { WORK_OPTIONS, type Worker, type WorkOptions } from './worker.ts';

/** The methods of `Connection` that a queue delegates to. */
interface QueueConnection extends OperationCaller {
  runs(selector: RunSelector): RunSelection;
  each<Name extends ListName>(operation: Name, call: FlatCallOf<Name>): AsyncGenerator<ItemOf<Name>>;
  start(job: string, given: BodyOf<'run'>, options: RequestOptions): Promise<string>;
  run(job: string, given: BodyOf<'run'>, options: RequestOptions): Promise<EndedRun>;
  wait(run: string, timeoutMs: number, options: CallOptions): Promise<WholeRun>;
  work<Payload, Result>(job: string, work: Handler<Payload, Result>, options: WorkOptions): Worker;
  failures(job: string, query: CallOf<'queue-failures'>['query'], options?: CallOptions): Promise<KeptFailures>;
  retryFailures(job: string, filter: FailureFilter, options?: OrIndex<CallOptions>): Promise<RetriedFailures>;
  discardFailures(job: string, filter: FailureFilter, options?: OrIndex<CallOptions>): Promise<DiscardedFailures>;
}

export interface CancelResult {
  /**
   * `cancelled`: no attempt was running, and none will start. `stopping`: the running attempt is being aborted.
   * `already-finished`: nothing has changed.
   */
  readonly outcome: CancelOutcome;
  /** The run's state after the call. */
  readonly state: RunState;
}

interface OfType {
  readonly type?: string | undefined;
}

const RUN_OPTIONS = [...Object.keys(OPERATIONS.run.fields).filter((name) => name !== 'payload'), 'requestId', 'signal'];

/** The types of payloads and results are not checked at run time, and both travel as JSON. */
export class Queue<Payload = unknown, Result = unknown> {
  readonly name: string;
  readonly #connection: QueueConnection;
  readonly #enqueueChain: EnqueueChain;
  readonly #warn: Warn;

  constructor(connection: QueueConnection, name: string, enqueueChain: EnqueueChain, warn: Warn) {
    this.#warn = warn;
    this.#enqueueChain = enqueueChain;
    this.#connection = connection;
    this.name = name;
  }

  /** Declares the named types of work in this queue, without a request. Annotate the payload of each handler. */
  types<Types extends RunTypes>(types: Types & KnownOptions<Types>): TypedQueue<Types> {
    const start = (run: QueueRun): Promise<string> => this.#connection.start(this.name, run, {});
    return typedQueue<Types>({ queue: this as Queue, start, warn: this.#warn }, types);
  }

  /** Enqueues a run and returns its ID, for `result` or `cancel`. If an active run has the same `key`, returns the ID of that run. */
  async enqueue(payload: Payload, options: EnqueueOptions = {}): Promise<string> {
    checkOptions('enqueue(payload, options)', options, RUN_OPTIONS, 'run');
    const { requestId, signal, ...given } = options;
    return this.#connection.start(this.name, Object.assign(given, { payload }), { requestId, signal });
  }

  /**
   * Enqueues any number of runs, in as many requests as needed, and returns their IDs. If only some are accepted, stops
   * and throws a `RefusedRunsError`, which says which. With `then`, the runs must fit into one request.
   */
  async enqueueMany(runs: readonly QueueRun<Payload>[], options: BatchOptions = {}): Promise<readonly string[]> {
    checkOptions('enqueueMany(runs, options)', options, ['then', 'signal']);
    return this.#enqueueChain.many(this.name, runs, (changed) =>
      startBatches(this.#connection, this.name, changed, options),
    );
  }

  /** Enqueues a run and waits for its result, as `result` does. */
  async run(payload: Payload, options: EnqueueOptions = {}): Promise<Result> {
    checkOptions('run(payload, options)', options, RUN_OPTIONS, 'run');
    const { requestId, signal, ...given } = options;
    return resultOf(await this.#connection.run(this.name, { ...given, payload }, { requestId, signal })) as Result;
  }

  /**
   * Waits until a run has finished, including its retries, and returns its result: null if it has none. Throws a
   * `RunFailedError` unless it succeeded, a `ResultOmittedError` if its result could not be stored, and `deadline` after
   * `timeout` (default: no limit), while the run continues.
   */
  async result(run: string, options: CallOptions & { readonly timeout?: Duration | undefined } = {}): Promise<Result> {
    checkOptions('result(run, options)', options, ['timeout', 'signal']);
    return resultOf(await this.#connection.wait(run, timeoutMsOf('result', options.timeout), options)) as Result;
  }

  /** Cancels a run. If it is running, its handler's `signal` is aborted; this call does not wait for that. */
  async cancel(run: string, options?: OrIndex<CallOptions>): Promise<CancelResult> {
    const answer = await this.#connection.call('run-stop', {
      id: run,
      query: { wait: false },
      signal: options?.signal,
    });
    return { outcome: answer.cancel_outcome, state: answer.run.state };
  }

  /** Creates the schedule with this key and type, or replaces all of it. Each of its times enqueues a run. */
  async schedule(key: string, options: ScheduleOptions<Payload> & CallOptions): Promise<ScheduleOutcome> {
    if (typeof options !== 'object')
      throw new TypeError("schedule(key, options): pass options such as { schedule: '0 8 * * *' }");
    const { signal, ...given } = options;
    const [outcome] = await this.scheduleMany([{ ...given, key }], { signal });
    return outcome as ScheduleOutcome;
  }

  /** Saves any number of schedules, up to 1,000 per request. After an error, it is safe to repeat the whole call. */
  scheduleMany(
    schedules: readonly KeyedSchedule<Payload>[],
    options: CallOptions = {},
  ): Promise<readonly ScheduleOutcome[]> {
    return saveSchedules(this.#connection, this.name, schedules, options);
  }

  /** Iterates over the schedules in key order, optionally only those whose key starts with `prefix`, or those of one `type`. */
  schedules(
    options: CallOptions & { readonly prefix?: string | undefined } & OfType = {},
  ): AsyncGenerator<ListedSchedule<Payload>> {
    checkOptions('schedules(options)', options, ['prefix', 'type', 'signal']);
    const { prefix = '', type, signal } = options;
    const query = { prefix, ...definedFields({ type }), consistent: true, missing: 'empty' } as const;
    const call = { name: this.name, query, signal };
    return this.#connection.each('queue-schedules', call) as AsyncGenerator<ListedSchedule<Payload>>;
  }

  /** Removes the key's schedule of `type`, or else of all types, and returns whether one existed. Enqueued runs continue. */
  async unschedule(key: string, options: CallOptions & OfType = {}): Promise<boolean> {
    const call = {
      name: this.name,
      query: { key, ...typeIn('unschedule(key, options)', options) },
      signal: options.signal,
    };
    return (await this.#connection.call('queue-unschedule', call)).removed;
  }

  /** Starts a worker that calls `work` with the payload of each run; see `Connection.work`. */
  work(work: Handler<Payload, Result>, options: WorkOptions = {}): Worker {
    if (typeof work !== 'function') throw new TypeError('work(handler, options): the handler must be a function');
    checkOptions('work(handler, options)', options, WORK_OPTIONS, 'worker');
    return this.#connection.work(this.name, work, options);
  }

  /** The number of runs by state, with the age of the oldest, the throughput and the number of workers. */
  async counts(options?: OrIndex<CallOptions>): Promise<QueueCounts> {
    const call = { name: this.name, query: { consistent: true, missing: 'empty' }, signal: options?.signal } as const;
    const {
      history: _history,
      worker_list: _workers,
      schedules: _schedules,
      ...counts
    } = await this.#connection.call('queue', call);
    return counts;
  }

  /** Counts the active runs of one type, by reading them. */
  async countType(type: string, { signal }: CallOptions = {}): Promise<TypeCounts> {
    const { groups } = await this.#connection
      .runs({ job: this.name, type, phase: 'active' })
      .count({ by: 'phase', signal });
    const countOf = (phase: string): number => groups.find(({ value }) => value === phase)?.count ?? 0;
    return {
      waiting: countOf('waiting'),
      delayed: countOf('delayed'),
      retrying: countOf('retrying'),
      running: countOf('running'),
    };
  }

  /** The failed runs that the queue keeps, grouped by error. */
  failures(
    query: CallOf<'queue-failures'>['query'] = {},
    options?: OrIndex<CallOptions>,
  ): Promise<AnswerOf<'queue-failures'>> {
    return this.#connection.failures(this.name, query, options);
  }

  /** See `Connection.retryFailures`. */
  retryFailures(filter: FailureFilter, options?: OrIndex<CallOptions>): Promise<AnswerOf<'queue-retry'>> {
    return this.#connection.retryFailures(this.name, filter, options);
  }

  discardFailures(filter: FailureFilter, options?: OrIndex<CallOptions>): Promise<AnswerOf<'queue-discard'>> {
    return this.#connection.discardFailures(this.name, filter, options);
  }

  /**
   * Cancels the waiting, delayed and retrying runs, or `only` one kind or `type`. None of them starts after this returns; the
   * cluster records them as cancelled in the background.
   */
  purge(query: CallOf<'queue-purge'>['query'] = {}, options?: OrIndex<CallOptions>): Promise<AnswerOf<'queue-purge'>> {
    return this.#connection.call('queue-purge', { name: this.name, query, signal: options?.signal });
  }

  /** Running attempts finish. New runs are accepted, and wait until `resume` or `until`. `type` pauses only that type. */
  async pause(
    options: CallOptions & OfType & { readonly reason?: string; readonly until?: Date | string } = {},
  ): Promise<void> {
    const { until, signal, ...given } = options;
    const others = definedFields(given);
    const query =
      until === undefined ? others : { ...others, until: typeof until === 'string' ? until : until.toISOString() };
    await this.#connection.call('pause', { name: this.name, query, signal });
  }

  /** A type's pause and the queue's pause are independent, so each needs its own `resume`. */
  async resume(options?: OrIndex<CallOptions & OfType>): Promise<void> {
    const query = typeIn('resume(options)', options);
    await this.#connection.call('resume', { name: this.name, query, signal: options?.signal });
  }
}

/** A misspelt `type` must not select every type. */
function typeIn(call: string, options: OrIndex<OfType> | undefined): { readonly type?: string } {
  if (typeof options !== 'object') return {};
  checkOptions(call, options, ['type', 'signal']);
  return definedFields({ type: options.type });
}
