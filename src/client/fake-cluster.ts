/** An in-memory stand-in for a cluster. It replaces the transport, so an application uses the real `Connection`. */

import type { ScheduleDocument } from '../api/queue-schedules/schemas.ts';
import { CodedError, noSuch } from '../base/errors.ts';
import { cancelOutcomeOf } from '../jobs/runs/cancel-outcome.ts';
import type { EndedBatch } from '../jobs/runs/ended-batch.ts';
import { attributesOf, type RunAttributes } from '../jobs/runs/run-attributes.ts';
import type { FollowUp } from './batches.ts';
import type { Client, ClientCall } from './client.ts';
import { Connection, type ConnectionOptions } from './connection.ts';
import { EagerCalls } from './fake-eager.ts';
import { isActive, newHistory, type RunHistory } from './fake-listing.ts';
import { FakePauses } from './fake-pauses.ts';
import { FakeSchedules } from './fake-schedules.ts';
import { FakeSelection } from './fake-selection.ts';
import { unsupported } from './fake-selector.ts';
import { type RequestKind, refusalOf } from './fake-validation.ts';
import { type Middleware, wrapHandler } from './middleware.ts';
import type { EnqueueOptions } from './options.ts';
import type { Queue } from './queue.ts';
import { type HandlerOutcome, runHandler } from './run-handler.ts';
import { RunSelection } from './run-selection.ts';
import type { RunType } from './typed-queue.ts';
import { AttemptAbortedError } from './work/attempt-aborted-error.ts';
import type { Handler } from './work/handler.ts';
import { type PoolQueues, poolOf } from './work/pool.ts';
import { checkSlots, type Worker } from './worker.ts';

export interface FakeRun<Payload = unknown> extends RunAttributes {
  readonly id: string;
  readonly queue: string;
  readonly payload: Payload;
  /** As sent to a server: 5000 milliseconds are `5000ms`, and a date is a string. */
  readonly options: EnqueueOptions;
  readonly state: 'pending' | 'running' | 'succeeded' | 'failed' | 'cancelled';
  /** One per finished attempt. */
  readonly outcomes: readonly HandlerOutcome[];
}

interface StoredRun extends FakeRun {
  state: FakeRun['state'];
  readonly outcomes: HandlerOutcome[];
  readonly abort: AbortController;
  readonly enqueuedAt: Date;
  readonly history: RunHistory;
  /** Its latest attempt. */
  attempt?: Promise<unknown>;
  batch?: EndedBatch;
}

interface FakeBatch {
  readonly job: string;
  readonly runs: readonly StoredRun[];
  readonly refused: number;
  /** Null once it has been enqueued or skipped. */
  followUp: FollowUp | null;
}

export interface FakeClusterOptions {
  /** An enqueue runs the handler of a worker, or of the declared type, before it returns. */
  readonly eager?: boolean;
  /** In eager mode, an enqueue throws the error of a failed run. */
  readonly propagate?: boolean;
  /** Deprecated: a fake always refuses an invalid name, option or schedule. */
  readonly strict?: boolean;
}

type Fields = Readonly<Record<string, unknown>>;

/** Records every run. It does not apply delays, keys, priorities, limits or backoff, and any queue exists. */
export class FakeCluster {
  /** A test can switch the mode of a shared cluster. Runs that are already pending still need `drain`. */
  eager: boolean;
  readonly #propagates: boolean;
  readonly #eagerCalls = new EagerCalls<StoredRun>((run) => this.#process(run));
  /** The handlers of the declared types, by queue and type. */
  readonly #declared = new Map<string, Handler>();
  readonly #jobs = new Map<string, Fields>();
  #runCount = 0;
  readonly #runs = new Map<string, StoredRun>();
  readonly #workers = new Set<PoolQueues & { readonly work: Handler }>();
  /** Only those with `then`. */
  readonly #batches = new Map<string, FakeBatch>();
  #schedules = new FakeSchedules();
  readonly #pauses = new FakePauses();
  readonly #requests = new Map<string, StoredRun>();
  readonly #selection = new FakeSelection<StoredRun>({
    runs: this.#runs,
    labelsOf: (queue) => (this.#jobs.get(queue)?.['metadata'] ?? {}) as Readonly<Record<string, string>>,
    cancel: (run) => this.#cancel(run),
    add: (queue, fields) => this.#add(queue, fields),
    wake: (run) => this.#eagerCalls.add(run),
    neededRuns: () => {
      const following = new Set(this.#runs.values().map((run) => isActive(run) && run.batch?.id));
      const unfinished = [...this.#batches].filter(([id, { followUp }]) => followUp !== null || following.has(id));
      return new Set(unfinished.flatMap(([, { runs }]) => runs));
    },
  });

  constructor({ eager = false, propagate = false, strict = true }: FakeClusterOptions = {}) {
    this.eager = eager;
    this.#propagates = propagate;
    if (!strict) throw new TypeError('FakeCluster always refuses what a server refuses: remove the option strict');
  }

  /** Unless the cluster is eager, its workers process a run only in `drain`, or when a caller waits for that run. */
  connect({ middleware = [] }: Pick<ConnectionOptions, 'middleware'> = {}): Connection {
    const withoutStreams = (): never => {
      throw new Error('FakeCluster has no event streams');
    };
    const client: Client = {
      url: 'fake://',
      names: { url: '', cluster: '', natsCreds: '', token: '' },
      call: async (call) => ({ status: 200, header: () => undefined, text: JSON.stringify(await this.#respond(call)) }),
      events: withoutStreams,
      download: withoutStreams,
      close: async () => void (await Promise.all(workers.map((worker) => worker.close()))),
    };
    const workers: Worker[] = [];
    const connection = new Connection(client, { middleware });
    connection.work = (queue, handler, { types } = {}) => connection.workMany([{ queue, handler, types }]);
    connection.workMany = (handlers) => {
      const { queues, work } = poolOf(handlers);
      const worker = this.#addWorker(queues, wrapHandler(middleware, work));
      workers.push(worker);
      return worker;
    };
    this.#addEagerMode(connection, client, middleware);
    return connection;
  }

  #addEagerMode(connection: Connection, client: Client, middleware: readonly Middleware[]): void {
    const within = <Value>(work: () => Promise<Value>): Promise<Value> =>
      this.eager ? this.#eagerCalls.within(work, this.#propagates) : work();
    const { start, getQueue } = Connection.prototype;
    const call = connection.call.bind(connection);
    // Below these methods, a handler's error would count as a failed request.
    connection.call = (operation, given) => within(() => call(operation, given));
    connection.runs = (selector) => new RunSelection((request) => within(() => client.call(request)), selector);
    connection.start = (...given) =>
      within(async () => {
        const id = await start.apply(connection, given);
        const run = this.#runs.get(id);
        if (run !== undefined && run.attempt === undefined) this.#eagerCalls.add(run);
        return id;
      });
    connection.getQueue = <Payload, Result>(name: string) => {
      const queue = getQueue.call(connection, name) as Queue<Payload, Result>;
      const declare = queue.types.bind(queue);
      queue.types = (types) => {
        const typed = declare(types);
        for (const [type, { handler }] of Object.entries<RunType<never>>(types))
          if (handler) this.#declared.set(`${name} ${type}`, wrapHandler(middleware, handler as Handler));
        return typed;
      };
      return queue;
    };
  }

  /** Forgets all runs, schedules and pauses. Queues, workers and declared types stay. */
  clear(): void {
    for (const stored of [this.#runs, this.#requests, this.#batches, this.#pauses]) stored.clear();
    this.#schedules = new FakeSchedules();
  }

  /** The runs of a queue, or of all queues, in the order in which they were enqueued. */
  enqueued<Payload = unknown>(queue?: string): FakeRun<Payload>[] {
    return [...this.#runs.values()]
      .filter((run) => queue === undefined || run.queue === queue)
      .map(
        ({ abort: _abort, attempt: _attempt, batch: _batch, enqueuedAt: _enqueuedAt, history: _history, ...run }) =>
          ({ ...run, outcomes: [...run.outcomes] }) as FakeRun<Payload>,
      );
  }

  /** The payloads of a queue's runs, or of those of one type. */
  payloads<Payload = unknown>(queue: string, type?: string): Payload[] {
    return this.enqueued<Payload>(queue)
      .filter((run) => type === undefined || run.type === type)
      .map(({ payload }) => payload);
  }

  /** Gives one attempt to each pending run that has a worker, in order. Runs enqueued meanwhile need another call. */
  async drain(): Promise<HandlerOutcome[]> {
    const outcomes: HandlerOutcome[] = [];
    for (const run of [...this.#runs.values()]) {
      const outcome = await this.#process(run);
      if (outcome !== undefined) outcomes.push(outcome);
    }
    return outcomes;
  }

  #addWorker(queues: PoolQueues, work: Handler): Worker {
    const entry = { ...queues, work };
    this.#workers.add(entry);
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    const close = async (): Promise<void> => {
      this.#workers.delete(entry);
      end();
    };
    const setSlots = async (slots: number): Promise<void> => checkSlots(slots);
    return { ended, close, setSlots } satisfies Pick<Worker, keyof Worker> as unknown as Worker;
  }

  /** Runs one attempt or, in eager mode, also its retries. */
  async #process(run: StoredRun): Promise<HandlerOutcome | undefined> {
    let outcome = await this.#attempt(run);
    while (outcome?.state === 'failed' && run.state === 'pending') outcome = await this.#attempt(run);
    return outcome;
  }

  /** Only eager mode counts retries, and only those that the run or its queue sets. */
  #retriesOf({ queue, options, outcomes }: StoredRun): { retriesUsed?: number; isLastAttempt?: boolean } {
    if (!this.eager) return {};
    const job: EnqueueOptions = this.#jobs.get(queue) ?? {};
    const retriesUsed = outcomes.filter(({ state }) => state === 'failed').length;
    const isRetried = (options.retry?.on ?? job.retry?.on)?.includes('failed') ?? true;
    return { retriesUsed, isLastAttempt: !isRetried || retriesUsed >= (options.retries ?? job.retries ?? 0) };
  }

  async #attempt(run: StoredRun): Promise<HandlerOutcome | undefined> {
    const declared = this.eager ? this.#declared.get(`${run.queue} ${run.type ?? ''}`) : undefined;
    const work = [...this.#workers].find((queues) => receives(queues, run))?.work ?? declared;
    if (work === undefined || run.state !== 'pending' || this.#pauses.holds(run)) return undefined;
    const retries = this.#retriesOf(run);
    run.state = 'running';
    run.history.startedMs ??= Date.now();
    const facts = { job: run.queue, run: run.id, attempt: run.outcomes.length + 1, signal: run.abort.signal };
    const batch = run.batch && { batch: run.batch };
    const headers = run.options.headers && { headers: run.options.headers };
    const { checkpoint } = run.outcomes.at(-1) ?? {};
    const origin = { checkpoint, enqueuedAt: run.enqueuedAt, ...attributesOf(run), ...retries };
    const attempt = runHandler(work, run.payload, { ...facts, ...origin, ...batch, ...headers }).then((outcome) => {
      run.outcomes.push(outcome);
      const isRetried = outcome.retry === true && retries.isLastAttempt === false;
      if (run.state === 'running') run.state = outcome.state === 'snoozed' || isRetried ? 'pending' : outcome.state;
      if (run.state === 'pending') run.history.dueMs = Date.now() + (isRetried ? 0 : (outcome.delayMs ?? 0));
      else run.history.finishedMs = Date.now();
      this.#startFollowUps();
      return outcome;
    });
    run.attempt = attempt;
    return attempt;
  }

  async #respond({
    operation,
    name = '',
    id = '',
    query = {},
    body = '{}',
    requestId = '',
  }: ClientCall): Promise<unknown> {
    const fields = JSON.parse(body) as Fields;
    switch (operation) {
      case 'put':
        this.#check('job', name, fields);
        this.#jobs.set(name, fields);
        return fields;
      case 'queue-put':
        this.#check('queue', name, fields);
        this.#jobs.set(name, { ...this.#jobs.get(name), ...fields });
        return fields;
      case 'queue-schedule':
        for (const schedule of fields['schedules'] as readonly Fields[]) this.#check('schedule', name, schedule);
        return this.#schedules.save(name, fields['schedules'] as readonly ScheduleDocument[]);
      case 'queue-schedules':
        return this.#schedules.list(name, query['prefix'], query['type']);
      case 'queue-unschedule':
        return this.#schedules.remove(name, query['key'] ?? '', query['type']);
      case 'pause':
      case 'resume':
        return this.#setPause(name, query['type'], operation === 'pause');
      case 'queue-purge':
        return this.#selection.purge(name, query);
      case 'enqueue':
        return this.#eagerCalls.outside(() => this.#addMany(name, fields));
      case 'run-many':
        return this.#addMany(name, fields);
      case 'batch-results':
        return { items: this.#findBatch(id).runs.map(describeResult), next: null };
      case 'run': {
        const run = this.#requests.get(`${name} ${requestId}`) ?? this.#add(name, fields);
        this.#requests.set(`${name} ${requestId}`, run);
        return { run: query['wait'] === 'false' ? describe(run) : await this.#finish(run) };
      }
      case 'run-get':
        return query['wait'] === undefined ? describe(this.#find(id)) : this.#finish(this.#find(id));
      case 'run-stop':
        return this.#cancel(this.#find(id));
      default: {
        const response = this.#selection.respond(operation, query);
        if (response === undefined) throw unsupported(`the operation ${operation}`);
        return response;
      }
    }
  }

  #setPause(queue: string, type: string | undefined, isPaused: boolean): Fields {
    const held = [...this.#runs.values()].filter((run) => run.attempt === undefined && this.#pauses.holds(run));
    this.#pauses.set({ queue, type }, isPaused);
    for (const run of held) this.#eagerCalls.add(run);
    return { name: queue };
  }

  #cancel(run: StoredRun): Fields {
    const state = run.state === 'pending' ? 'cancelled' : run.state;
    const hadEnded = !isActive(run);
    if (!hadEnded) run.state = 'cancelled';
    run.history.finishedMs ??= Date.now();
    if (state === 'running') run.abort.abort(new AttemptAbortedError('cancelled'));
    this.#startFollowUps();
    return { cancel_outcome: cancelOutcomeOf(state, hadEnded), run: { ...describe(run), state } };
  }

  #check(kind: RequestKind, name: string, fields: Fields): void {
    const refusal = refusalOf('job', { name }) ?? refusalOf(kind, fields);
    if (refusal !== undefined) throw new CodedError('invalid', refusal);
  }

  #addMany(job: string, fields: Fields): Fields {
    const given = fields['then'] as string | FollowUp | undefined;
    const followUp = typeof given === 'string' ? { job: given } : given;
    if (followUp !== undefined) this.#check('follow-up', followUp.job, { ...followUp });
    const outcomes = (fields['runs'] as readonly Fields[]).map((one) => this.#tryAdd(job, one));
    if (followUp === undefined) return { batch: 'batch', runs: outcomes };
    const runs = outcomes.flatMap(({ id }) => this.#runs.get(id as string) ?? []);
    const batch = `batch-${this.#batches.size + 1}`;
    this.#batches.set(batch, { job, runs, refused: outcomes.length - runs.length, followUp });
    this.#startFollowUps();
    return { batch, follow_up: followUp.job, runs: outcomes };
  }

  #startFollowUps(): void {
    for (const [id, batch] of this.#batches) {
      const { job, runs, refused, followUp } = batch;
      if (followUp === null || runs.some(({ state }) => state === 'pending' || state === 'running')) continue;
      const count = (end: FakeRun['state']): number => runs.filter(({ state }) => state === end).length;
      const counts = { succeeded: count('succeeded'), failed: count('failed'), cancelled: count('cancelled') };
      const { job: next, only_if: condition, ...fields } = followUp;
      batch.followUp = null;
      if (condition && counts.succeeded < runs.length + refused) continue;
      this.#add(next, fields).batch = { id, job, runs: runs.length, ...counts, missed: 0, refused };
    }
  }

  #findBatch(id: string): FakeBatch {
    const batch = this.#batches.get(id);
    if (batch === undefined) throw new CodedError('not-found', noSuch('batch', id));
    return batch;
  }

  #tryAdd(queue: string, fields: Fields): Fields {
    try {
      return { id: this.#add(queue, fields).id };
    } catch (error) {
      const { code, message } = error as CodedError;
      return { problem: { code, detail: message } };
    }
  }

  #add(queue: string, fields: Fields): StoredRun {
    this.#check('run', queue, fields);
    const { payload, ...options } = fields;
    const id = `run-${++this.#runCount}`;
    const enqueuedAt = new Date();
    const run: StoredRun = {
      id,
      queue,
      ...attributesOf(options),
      payload,
      options,
      enqueuedAt,
      history: newHistory(options, this.#jobs.get(queue) ?? {}, enqueuedAt.getTime()),
      state: 'pending',
      outcomes: [],
      abort: new AbortController(),
    };
    this.#runs.set(id, run);
    this.#eagerCalls.add(run);
    return run;
  }

  #find(id: string): StoredRun {
    const run = this.#runs.get(id);
    if (run === undefined) throw new CodedError('not-found', noSuch('run', id));
    return run;
  }

  /** Throws where a real caller would keep waiting, so that the test does not hang. */
  async #finish(run: StoredRun): Promise<Fields> {
    await (run.state === 'running' ? run.attempt : this.#process(run));
    if (run.state !== 'pending') return describe(run);
    if (this.#pauses.holds(run)) throw new Error(`FakeCluster cannot finish ${run.id}: its queue or type is paused`);
    const why =
      run.outcomes.length > 0
        ? 'its handler snoozed it'
        : `the queue ${run.queue} has no worker${run.type ? ` for the type ${run.type}` : ''}`;
    throw new Error(`FakeCluster cannot finish ${run.id}: ${why}`);
  }
}

function receives({ jobs, types = {} }: PoolQueues, { queue, type = '' }: FakeRun): boolean {
  return jobs.includes(queue) && (!Object.hasOwn(types, queue) || types[queue]?.includes(type) === true);
}

function describe({ id, queue, options, payload, state, outcomes }: StoredRun): Fields {
  const executions = outcomes.map(
    ({ state: end, result = null, isResultOmitted, omission, error = '', output }, index) => ({
      attempt: index + 1,
      success: end === 'succeeded',
      reason: isResultOmitted ? `result omitted: ${omission}` : error,
      result,
      result_omitted: isResultOmitted,
      output,
    }),
  );
  return { id, job: queue, ...attributesOf(options), payload, state, reason: '', executions };
}

function describeResult({ id, state, outcomes }: StoredRun): Fields {
  const { result = null, isResultOmitted, error } = outcomes.at(-1) ?? {};
  return { run: id, state, result, result_omitted: isResultOmitted, error };
}
