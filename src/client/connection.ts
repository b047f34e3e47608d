/** The `Connection` that `connect()` returns: the client library's methods, with retries over either transport. */

import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { DiscardedFailures, KeptFailures, RetriedFailures } from '../api/failures/schemas.ts';
import type { Job } from '../api/job-schemas.ts';
import { BATCH_RUN_PARAMS, type OperationDefinition } from '../api/operation-definition.ts';
import { OPERATIONS } from '../api/operation-table.ts';
import type { BatchResult } from '../api/runs/batch-schemas.ts';
import type { StartedRun, WholeRun } from '../api/runs/schemas.ts';
import type { WholeWorkflowRun } from '../api/workflows/schemas.ts';
import { CodedError } from '../base/errors.ts';
import { losslessJson } from '../base/json/lossless-json.ts';
import { isFinished } from '../jobs/run.ts';
import { catchRemovedRun } from '../jobs/runs/removed-run.ts';
import { isWorkflowFinished } from '../jobs/workflows/workflow.ts';
import { type BatchOptions, type BatchRun, type StartedBatch, startBatch } from './batches.ts';
import { checkOptions } from './check-options.ts';
import {
  type Client,
  type ClientCall,
  parseItems,
  pollUntilFinished,
  RUN_TIMEOUT,
  type SendRequest,
  throwIfError,
  warningOf,
  warningsOf,
} from './client.ts';
import { Deadlines, heldMsOf } from './deadlines.ts';
import { type EndedRun, hasEnded } from './ended-run.ts';
import { EnqueueChain } from './enqueue-chain.ts';
import { type FailureFilter, settleFailures } from './failures.ts';
import { Gatherer } from './gatherer.ts';
import { type Middleware, wrapHandler } from './middleware.ts';
import {
  type CallOptions,
  type JobOptions,
  type OrIndex,
  type QueueOptions,
  type RequestOptions,
  serializeJob,
} from './options.ts';
import { everyItem, fetchList } from './pagination.ts';
import { Queue } from './queue.ts';
import { RetryPolicy, resumableEvents, retrying } from './retry.ts';
import { RunSelection, type RunSelector } from './run-selection.ts';
import {
  type AnswerOf,
  type BodyOf,
  type CallName,
  type CallOf,
  type FlatCallOf,
  type ItemOf,
  type ListName,
  serializeCall,
} from './typed-call.ts';
import { oncePerKind, type Warn } from './warnings.ts';
import { workerPort } from './work/client-port.ts';
import type { Handler } from './work/handler.ts';
import { type PoolQueues, poolOf, type QueueHandler, queuesOf } from './work/pool.ts';
import { type CloseOptions, POOL_OPTIONS, Worker, type WorkOptions } from './worker.ts';
import { fetchWorkflow, pollWorkflow } from './workflows.ts';

/** How long the request that starts a run waits for it. Most runs finish in that time. */
const FIRST_WAIT = '5s';
const RUN_TIMEOUT_MS = 3_600_000;
/** Extra time beyond the run's timeout, for the response to arrive. */
const GRACE_MS = 15_000;
/** The same beyond the timeout of a caller who waits for a run. */
const WAIT_GRACE_MS = 1_000;

export interface ConnectionOptions {
  /** Without it, server warnings go to `process.emitWarning`. */
  readonly note?: ((text: string) => void) | undefined;
  readonly middleware?: readonly Middleware[] | undefined;
  /** The time limit of each request, with its retries. */
  readonly timeoutMs?: number;
}

/** A cluster connection. Methods throw a `CodedError` on an error response, or if no server responds in time. */
export class Connection {
  readonly #client: Client;
  readonly #note: (text: string) => void;
  readonly #warn: (text: string) => void;
  readonly #warnOnce: Warn;
  readonly #closing = new AbortController();
  readonly #workers = new Set<Worker>();
  readonly #gatherer: Gatherer;
  readonly #middleware: readonly Middleware[];
  readonly #enqueueChain: EnqueueChain;
  readonly #deadlines = new Deadlines();
  readonly #timeoutMs: number;

  constructor(client: Client, { note, middleware = [], timeoutMs = Number.POSITIVE_INFINITY }: ConnectionOptions = {}) {
    if (!middleware.every((one) => typeof (one?.enqueue ?? one?.handle) === 'function'))
      throw new TypeError('middleware must be a list of objects with a method enqueue, handle, or both');
    this.#middleware = middleware;
    this.#enqueueChain = new EnqueueChain(middleware);
    this.#timeoutMs = timeoutMs;
    // Each request that waits for a retry listens.
    setMaxListeners(0, this.#closing.signal);
    this.#client = client;
    this.#note = note ?? (() => {});
    this.#warn = note ?? emitWarning;
    this.#warnOnce = oncePerKind(this.#warn);
    this.#gatherer = new Gatherer({
      send: async (call) => {
        const reply = throwIfError(await client.call(call), client);
        // The other warnings summarise the outcomes, which each call gets itself.
        const unused = warningsOf(reply).find(({ reason }) => reason === 'unused-retry');
        if (unused !== undefined) this.#warnOnce({ kind: 'unused retry', text: `enqueue: ${unused.message}` });
        return reply;
      },
      retryPolicy: () => this.#retryPolicy(),
      startAlone: (job, run, signal) => this.#startAlone(job, JSON.parse(run) as BodyOf<'run'>, { signal }),
      onRefusal: this.#deadlines.noteFailure,
      signal: this.#closing.signal,
      note: this.#note,
    });
  }

  /** Calls any API operation, such as `call('why', { name: 'report', time: '03:00' })`. */
  async call<Name extends CallName>(operation: Name, call?: FlatCallOf<Name>): Promise<AnswerOf<Name>> {
    const { text } = await this.#ask(serializeCall(operation, call));
    return JSON.parse(text) as AnswerOf<Name>;
  }

  /** Iterates over a list, fetching pages as needed, such as `each('run-list', { state: 'failed' })`. */
  async *each<Name extends ListName>(operation: Name, call?: FlatCallOf<Name>): AsyncGenerator<ItemOf<Name>> {
    const written = serializeCall(operation, call);
    const requester = { ask: this.#ask, warn: this.#note };
    const { query = {} }: OperationDefinition = OPERATIONS[operation];
    const items =
      'cursor' in query ? everyItem(requester, written) : parseItems(await fetchList(requester, written, {}));
    for await (const item of items) yield item as ItemOf<Name>;
  }

  /** Creates a job, or replaces the job with the same name. */
  put(job: JobOptions, options?: OrIndex<CallOptions>): Promise<Job> {
    return this.call('put', { body: serializeJob(job) as BodyOf<'put'>, signal: options?.signal });
  }

  /**
   * Returns a handle to a queue, which is created with queue defaults if it does not exist. Of an existing queue, only
   * the fields in `options` are changed. Every producer and worker can call this when it starts: unless something
   * changes, the role `runner` is enough.
   */
  async queue<Payload = unknown, Result = unknown>(
    name: string,
    options: QueueOptions & CallOptions = {},
  ): Promise<Queue<Payload, Result>> {
    const { signal, ...fields } = { ...options, name };
    await this.call('queue-put', { name, body: serializeJob(fields), signal });
    return this.getQueue(name);
  }

  /** Returns a handle to an existing queue or any other job, without a request. */
  getQueue<Payload = unknown, Result = unknown>(name: string): Queue<Payload, Result> {
    return new Queue(this, name, this.#enqueueChain, this.#warnOnce);
  }

  /** Runs a job and waits for the run to finish. `given` overrides the job's settings for this run. */
  async run(
    job: string,
    given?: BodyOf<'run'>,
    { requestId = randomUUID(), signal }: OrIndex<RequestOptions> = {},
  ): Promise<EndedRun> {
    let started: StartedRun | undefined;
    const id = await this.#enqueueChain.one(job, given ?? {}, async (body) => {
      started = await this.#startAndWait({ name: job, requestId, signal, body });
      return started.id;
    });
    return started !== undefined && hasEnded(started) ? started : this.wait(id, undefined, { signal });
  }

  async #startAndWait(call: CallOf<'run'>): Promise<StartedRun> {
    const { ephemeral, run } = await this.call('run', { ...call, query: { timeout: FIRST_WAIT } });
    if (hasEnded(run) || !ephemeral) return run;
    // An ephemeral job's records are deleted with it, so only a request that is open when the run finishes gets the
    // result. Do not retry: servers forget the request id after ten minutes, and would start another run.
    const last = serializeCall('run', {
      ...call,
      query: { timeout: RUN_TIMEOUT },
      timeoutMs: RUN_TIMEOUT_MS + GRACE_MS,
    });
    const reply = await this.#deadlines.within({ signal: last.signal }, (signal) =>
      this.#client.call({ ...last, signal }).catch(() => undefined),
    );
    return reply?.status === 200 ? (JSON.parse(reply.text) as AnswerOf<'run'>).run : run;
  }

  /** Enqueues a run and returns its id, for use with `logs` and `wait`. Concurrent calls for a job share a request. */
  async start(
    job: string,
    given?: BodyOf<'run'>,
    { requestId, signal }: OrIndex<RequestOptions> = {},
  ): Promise<string> {
    return this.#enqueueChain.one(job, given ?? {}, (body) => {
      if (requestId !== undefined || !isBatchRun(body)) return this.#startAlone(job, body, { requestId, signal });
      const run = losslessJson(body);
      return this.#deadlines.within({ signal, timeoutMs: this.#timeoutMs }, (own) => this.#gatherer.add(job, run, own));
    });
  }

  async #startAlone(
    job: string,
    body: BodyOf<'run'>,
    { requestId = randomUUID(), signal }: RequestOptions,
  ): Promise<string> {
    const started = this.call('run', { name: job, body, requestId, signal, query: { wait: false } });
    return started.then(({ run }) => run.id, catchRemovedRun);
  }

  /** Enqueues up to 10,000 runs as one batch. If any is refused, throws a `RefusedRunsError`; the others still run. */
  async startMany(job: string, runs: readonly BatchRun[], options: BatchOptions = {}): Promise<StartedBatch> {
    let batch = '';
    const ids = await this.#enqueueChain.many(job, runs, async (changed) => {
      const started = await startBatch(this, job, changed, options);
      batch = started.batch;
      return started.ids;
    });
    return { batch, ids };
  }

  /** Iterates over the runs of a batch that has `then`, in request order, with their states and results. */
  batchResults(batch: string, options?: OrIndex<CallOptions>): AsyncGenerator<BatchResult> {
    return this.each('batch-results', { id: batch, signal: options?.signal });
  }

  /** Waits for a run to finish. Throws `deadline` after `timeoutMs` (default: no limit); the run continues. */
  async wait(run: string, timeoutMs = Number.POSITIVE_INFINITY, options?: CallOptions): Promise<WholeRun> {
    const { run: last } = await this.#poll(timeoutMs, options, (ask) => pollUntilFinished({ ask }, run, timeoutMs));
    if (isFinished(last.state)) return last;
    throw new CodedError(
      'deadline',
      `run ${run} is still ${last.state} after ${timeoutMs / 1_000} s; it has not been cancelled`,
    );
  }

  /** Like `wait`, for a whole workflow run, given its ID or that of one of its runs. Check the result's `state`. */
  async waitForWorkflow(
    id: string,
    timeoutMs = Number.POSITIVE_INFINITY,
    options?: CallOptions,
  ): Promise<WholeWorkflowRun> {
    const polled = await this.#poll(timeoutMs, options, (ask) => pollWorkflow(ask, id, { timeoutMs }));
    const last = await fetchWorkflow((call) => this.#ask({ ...call, signal: options?.signal }), polled.id);
    if (isWorkflowFinished(last.state)) return last;
    throw new CodedError(
      'deadline',
      `workflow run ${last.id} is still ${last.state} after ${timeoutMs / 1_000} s; it has not been cancelled`,
    );
  }

  /** Keeps the timeout even if no server responds. */
  #poll<Value>(
    timeoutMs: number,
    options: CallOptions | undefined,
    poll: (ask: SendRequest) => Promise<Value>,
  ): Promise<Value> {
    const limit = { signal: options?.signal, timeoutMs: Math.max(0, timeoutMs) + WAIT_GRACE_MS };
    return this.#deadlines.within(limit, (signal) => poll((call) => this.#ask({ ...call, signal })));
  }

  /** Returns a handle to find, count and repair the matching runs, such as `runs({ header: 'tenant=acme' }).cancel()`. */
  runs(selector: RunSelector): RunSelection {
    return new RunSelection(this.#ask, selector);
  }

  /** Lists the failed runs that a job keeps, grouped by error. */
  failures(job: string, query: CallOf<'queue-failures'>['query'] = {}, options?: CallOptions): Promise<KeptFailures> {
    return this.call('queue-failures', { name: job, query: { ...query, missing: 'empty' }, signal: options?.signal });
  }

  /** Retries any number of kept failures, such as `{ since: '1h' }` or `{ all: true }`. Check `problem` and `skipped`. */
  retryFailures(job: string, filter: FailureFilter, options?: OrIndex<CallOptions>): Promise<RetriedFailures> {
    return this.#settle(serializeCall('queue-retry', { name: job, query: filter, signal: options?.signal }));
  }

  discardFailures(job: string, filter: FailureFilter, options?: OrIndex<CallOptions>): Promise<DiscardedFailures> {
    return this.#settle(serializeCall('queue-discard', { name: job, query: filter, signal: options?.signal }));
  }

  async #settle<Answer extends RetriedFailures | DiscardedFailures>(call: ClientCall): Promise<Answer> {
    const total = await settleFailures<Answer>(this.#ask, call);
    if (total.problem !== undefined) this.#warn(`${call.operation} stopped early: ${total.problem.detail}`);
    return total;
  }

  /**
   * Starts a worker for a job whose executor is `worker`, and keeps it running until it is closed. `work` is called for
   * each attempt, and its return value becomes the result.
   */
  work<Payload = unknown, Result = unknown>(
    job: string,
    work: Handler<Payload, Result>,
    options: WorkOptions = {},
  ): Worker {
    return this.#startWorker(queuesOf(job, options.types), work as Handler, options);
  }

  /** Starts one worker whose slots are shared by several queues: by weight, or else in strict priority order. */
  workMany(handlers: readonly QueueHandler[], options: Omit<WorkOptions, 'types'> = {}): Worker {
    checkOptions('workMany(handlers, options)', options, POOL_OPTIONS, 'worker');
    const { queues, work } = poolOf(handlers);
    return this.#startWorker(queues, work, options);
  }

  #startWorker(queues: PoolQueues, work: Handler, options: WorkOptions): Worker {
    const port = workerPort(this.#client, this.#note, this.#warn);
    const worker = new Worker(port, queues, wrapHandler(this.#middleware, work), options);
    this.#workers.add(worker);
    return worker;
  }

  /** Streams a run's output from the beginning until the run finishes. */
  logs(run: string, query: CallOf<'logs'>['query'] = {}, options?: CallOptions): AsyncGenerator<AnswerOf<'logs'>> {
    return this.#follow('logs', { id: run, query: { follow: true, ...query }, signal: options?.signal });
  }

  /** Streams cluster changes forever. The first event, also after a reconnect, means anything may have changed. */
  events(query: CallOf<'events'>['query'] = {}, options?: CallOptions): AsyncGenerator<AnswerOf<'events'>> {
    return this.#follow('events', { query, signal: options?.signal });
  }

  /**
   * Workers stop accepting attempts, and are awaited until they have reported all results or, after `timeout`, handed
   * their attempts back. Gathered enqueue calls then get 5 s. Other pending requests are rejected; their runs continue.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled([...this.#workers].map((worker) => worker.close(options)));
    await this.#gatherer.close();
    await this.#client.close();
  }

  readonly #ask: SendRequest = (call) => {
    const ask: SendRequest = async (asked) => {
      const reply = await this.#client.call(asked);
      // An unhealthy server returns its health report with status 503.
      const isHealth = asked.operation === 'health' && reply.text.startsWith('{"status":');
      if (!isHealth) throwIfError(reply, this.#client);
      const warning = warningOf(reply);
      // A `put` response has its warnings in the body, so repeat only those about fields that were dropped.
      const shouldWarn =
        asked.operation !== 'put' || warningsOf(reply).some(({ reason }) => reason === 'field-not-stored');
      if (warning !== undefined && shouldWarn) this.#warn(`${asked.operation}: ${warning}`);
      return reply;
    };
    const limit = { signal: call.signal, timeoutMs: Math.max(call.timeoutMs ?? 0, this.#timeoutMs + heldMsOf(call)) };
    return this.#deadlines.within(limit, (signal) =>
      retrying(ask, this.#retryPolicy())(signal ? { ...call, signal } : call),
    );
  };

  async *#follow<Name extends 'logs' | 'events'>(operation: Name, call: CallOf<Name>): AsyncGenerator<AnswerOf<Name>> {
    const streamOptions = { client: this.#client, retryPolicy: this.#retryPolicy(), retriesFirstEvent: true };
    const request = serializeCall(operation, call);
    const events = resumableEvents(streamOptions, request);
    try {
      for (;;) {
        const { done, value } = await this.#deadlines.within(request, () => events.next());
        if (done) return;
        // Skip keep-alives, which arrive as events over NATS.
        if (!value.text.startsWith('{"type":"waiting"')) yield JSON.parse(value.text) as AnswerOf<Name>;
      }
    } finally {
      // After an abort, this waits behind the pending read, whose failure no longer matters.
      events.return(undefined).catch(() => {});
    }
  }

  /** Each request gets its own retry budget, so that an earlier failure does not count against it. */
  #retryPolicy(): RetryPolicy {
    return new RetryPolicy({
      note: this.#note,
      signal: this.#closing.signal,
      isAnswered: true,
      onFailure: this.#deadlines.noteFailure,
    });
  }
}

export function emitWarning(text: string): void {
  process.emitWarning(text, 'CarillonWarning');
}

/** Whether `enqueue` accepts all of these options. */
function isBatchRun(given: Readonly<Record<string, unknown>>): boolean {
  if (Object.getPrototypeOf(given) !== Object.prototype) return false;
  for (const name in given) if (given[name] !== undefined && !Object.hasOwn(BATCH_RUN_PARAMS, name)) return false;
  return true;
}
