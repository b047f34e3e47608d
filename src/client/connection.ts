/** The `Connection` that `connect()` returns: the client library's methods, with retries over either transport. */

import { randomUUID } from 'node:crypto';
import type { DiscardedFailures, KeptFailures, RetriedFailures } from '../api/failures/schemas.ts';
import type { Job } from '../api/job-schemas.ts';
import { BATCH_RUN_PARAMS, type OperationDefinition } from '../api/operation-definition.ts';
import { OPERATIONS } from '../api/operation-table.ts';
import type { BatchResult } from '../api/runs/batch-schemas.ts';
import type { StartedRun, WholeRun } from '../api/runs/schemas.ts';
import type { WholeWorkflowRun } from '../api/workflows/schemas.ts';
import { CodedError } from '../base/errors.ts';
import { isFinished } from '../jobs/run.ts';
import { isWorkflowFinished } from '../jobs/workflows/workflow.ts';
import { type BatchOptions, type StartedBatch, startBatch } from './batches.ts';
import {
  type Client,
  type ClientCall,
  type ClientReply,
  parseItems,
  pollUntilFinished,
  RUN_TIMEOUT,
  type SendRequest,
  throwIfError,
  warningOf,
} from './client.ts';
import { type FailureFilter, settleFailures } from './failures.ts';
import { Gatherer } from './gatherer.ts';
import { type JobOptions, type QueueOptions, type RequestOptions, serializeJob, serializeRun } from './options.ts';
import { everyItem, fetchList } from './pagination.ts';
import { Queue } from './queue.ts';
import { RetryPolicy, resumableEvents, retrying } from './retry.ts';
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
import { workerPort } from './work/client-port.ts';
import { type CloseOptions, type Work, Worker, type WorkOptions } from './worker.ts';
import { fetchWorkflow, pollWorkflow } from './workflows.ts';

/** How long the request that starts a run waits for it. Most runs finish in that time. */
const FIRST_WAIT = '5s';
const RUN_TIMEOUT_MS = 3_600_000;
/** Extra time beyond the run's timeout, for the response to arrive. */
const GRACE_MS = 15_000;

/** `list.map(connection.start.bind(connection, 'job'))` passes an index in place of the options. It is ignored. */
type OptionsOrIndex = RequestOptions | (number & RequestOptions);

/** A cluster connection. Methods throw a `CodedError` on an error response, or if no server responds for 30 s. */
export class Connection {
  readonly #client: Client;
  readonly #note: (text: string) => void;
  readonly #warn: (text: string) => void;
  readonly #closing = new AbortController();
  readonly #workers = new Set<Worker>();
  readonly #gatherer: Gatherer;

  /** Without `note`, server warnings go to `process.emitWarning`. */
  constructor(client: Client, note?: (text: string) => void) {
    this.#client = client;
    this.#note = note ?? (() => {});
    this.#warn = note ?? emitWarning;
    this.#gatherer = new Gatherer({
      send: async (call) => throwIfError(await client.call(call), client),
      retryPolicy: () => this.#retryPolicy(),
      startAlone: (job, run) => this.#startAlone(job, JSON.parse(run) as BodyOf<'run'>),
      signal: this.#closing.signal,
      note: this.#note,
    });
  }

  /** Calls any API operation, such as `call('why', { name: 'report', time: '03:00' })`. */
  async call<Name extends CallName>(operation: Name, call?: FlatCallOf<Name>): Promise<AnswerOf<Name>> {
    const { text } = await this.#ask(serializeCall(operation, call, this.#warn));
    return JSON.parse(text) as AnswerOf<Name>;
  }

  /** Iterates over a list, fetching pages as needed, such as `each('run-list', { state: 'failed' })`. */
  async *each<Name extends ListName>(operation: Name, call?: FlatCallOf<Name>): AsyncGenerator<ItemOf<Name>> {
    const written = serializeCall(operation, call, this.#warn);
    const requester = { ask: this.#ask, warn: this.#note };
    const { query = {} }: OperationDefinition = OPERATIONS[operation];
    const items =
      'cursor' in query ? everyItem(requester, written) : parseItems(await fetchList(requester, written, {}));
    for await (const item of items) yield item as ItemOf<Name>;
  }

  /** Creates a job, or replaces the job with the same name. */
  put(job: JobOptions): Promise<Job> {
    return this.call('put', { body: serializeJob(job) as BodyOf<'put'> });
  }

  /**
   * Returns a handle to a queue, which is created with queue defaults if it does not exist. Of an existing queue, only
   * the fields in `options` are changed. Every producer and worker can call this when it starts: unless something
   * changes, the role `runner` is enough.
   */
  async queue<Payload = unknown, Result = unknown>(
    name: string,
    options: QueueOptions = {},
  ): Promise<Queue<Payload, Result>> {
    await this.call('queue-put', { name, body: serializeJob({ ...options, name }) });
    return this.getQueue(name);
  }

  /** Returns a handle to an existing queue or any other job, without a request. */
  getQueue<Payload = unknown, Result = unknown>(name: string): Queue<Payload, Result> {
    return new Queue(this, name);
  }

  /** Runs a job and waits for the run to finish. `given` overrides the job's settings for this run. */
  async run(job: string, given?: BodyOf<'run'>, { requestId = randomUUID() }: OptionsOrIndex = {}): Promise<EndedRun> {
    const call = { name: job, requestId, ...(given === undefined ? {} : { body: serializeRun(given) }) };
    const { ephemeral, run } = await this.call('run', { ...call, query: { timeout: FIRST_WAIT } });
    if (hasEnded(run)) return run;
    if (ephemeral) {
      // An ephemeral job's records are deleted with it, so only a request that is open when the run finishes gets the
      // result. Do not retry: servers forget the request id after ten minutes, and would start another run.
      const query = { timeout: RUN_TIMEOUT };
      const last = serializeCall('run', { ...call, query, timeoutMs: RUN_TIMEOUT_MS + GRACE_MS });
      const reply = await this.#client.call(last).catch(() => undefined);
      const answer = reply?.status === 200 ? (JSON.parse(reply.text) as AnswerOf<'run'>) : undefined;
      if (answer !== undefined && hasEnded(answer.run)) return answer.run;
    }
    return this.wait(run.id);
  }

  /** Enqueues a run and returns its id, for use with `logs` and `wait`. Concurrent calls for a job share a request. */
  async start(job: string, given?: BodyOf<'run'>, { requestId }: OptionsOrIndex = {}): Promise<string> {
    const body = serializeRun(given ?? {});
    return requestId === undefined && isBatchRun(body)
      ? this.#gatherer.add(job, JSON.stringify(body))
      : this.#startAlone(job, body, requestId);
  }

  async #startAlone(job: string, body: BodyOf<'run'>, requestId: string = randomUUID()): Promise<string> {
    const { run } = await this.call('run', { name: job, body, requestId, query: { wait: false } });
    return run.id;
  }

  /** Enqueues up to 10,000 runs as one batch. If any is refused, throws a `RefusedRunsError`; the others still run. */
  async startMany(job: string, runs: readonly BatchRun[], options: BatchOptions = {}): Promise<StartedBatch> {
    return startBatch(this, job, runs.map(serializeRun), options);
  }

  /** Iterates over the runs of a batch that has `then`, in request order, with their states and results. */
  batchResults(batch: string): AsyncGenerator<BatchResult> {
    return this.each('batch-results', { id: batch });
  }

  /** Waits for a run to finish. Throws `deadline` after `timeoutMs` (default: no limit); the run continues. */
  async wait(run: string, timeoutMs = Number.POSITIVE_INFINITY): Promise<WholeRun> {
    const { run: last } = await pollUntilFinished({ ask: this.#ask }, run, timeoutMs);
    if (isFinished(last.state)) return last;
    throw new CodedError(
      'deadline',
      `run ${run} is still ${last.state} after ${timeoutMs / 1_000} s; it has not been cancelled`,
    );
  }

  /** Like `wait`, for a whole workflow run, given its ID or that of one of its runs. Check the result's `state`. */
  async waitForWorkflow(id: string, timeoutMs = Number.POSITIVE_INFINITY): Promise<WholeWorkflowRun> {
    const last = await fetchWorkflow(this.#ask, (await pollWorkflow(this.#ask, id, { timeoutMs })).id);
    if (isWorkflowFinished(last.state)) return last;
    throw new CodedError(
      'deadline',
      `workflow run ${last.id} is still ${last.state} after ${timeoutMs / 1_000} s; it has not been cancelled`,
    );
  }

  /** Lists the failed runs that a job keeps, grouped by error. */
  failures(job: string, query: CallOf<'queue-failures'>['query'] = {}): Promise<KeptFailures> {
    return this.call('queue-failures', { name: job, query });
  }

  /** Retries any number of kept failures, such as `{ since: '1h' }` or `{ all: true }`. Check `problem` and `skipped`. */
  retryFailures(job: string, filter: FailureFilter): Promise<RetriedFailures> {
    return this.#settle(serializeCall('queue-retry', { name: job, query: filter }));
  }

  discardFailures(job: string, filter: FailureFilter): Promise<DiscardedFailures> {
    return this.#settle(serializeCall('queue-discard', { name: job, query: filter }));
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
    work: Work<Payload, Result>,
    options: WorkOptions = {},
  ): Worker {
    const worker = new Worker(workerPort(this.#client, this.#note, this.#warn), job, work as Work, options);
    this.#workers.add(worker);
    return worker;
  }

  /** Streams a run's output from the beginning until the run finishes. */
  logs(run: string, query: CallOf<'logs'>['query'] = {}): AsyncGenerator<AnswerOf<'logs'>> {
    return this.#follow('logs', { id: run, query: { follow: true, ...query } });
  }

  /** Streams cluster changes forever. The first event, also after a reconnect, means anything may have changed. */
  events(query: CallOf<'events'>['query'] = {}): AsyncGenerator<AnswerOf<'events'>> {
    return this.#follow('events', { query });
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
      // A `put` response has its warnings in the body, so repeat only those about unknown fields, which were dropped.
      const shouldWarn = asked.operation !== 'put' || hasUnknownFields(reply);
      if (warning !== undefined && shouldWarn) this.#warn(`${asked.operation}: ${warning}`);
      return reply;
    };
    return retrying(ask, this.#retryPolicy())(call);
  };

  async *#follow<Name extends 'logs' | 'events'>(operation: Name, call: CallOf<Name>): AsyncGenerator<AnswerOf<Name>> {
    const streamOptions = { client: this.#client, retryPolicy: this.#retryPolicy(), retriesFirstEvent: true };
    // Skip keep-alives, which arrive as events over NATS.
    for await (const { text } of resumableEvents(streamOptions, serializeCall(operation, call)))
      if (!text.startsWith('{"type":"waiting"')) yield JSON.parse(text) as AnswerOf<Name>;
  }

  /** Each request gets its own retry budget, so that an earlier failure does not count against it. */
  #retryPolicy(): RetryPolicy {
    return new RetryPolicy({ note: this.#note, signal: this.#closing.signal, isAnswered: true });
  }
}

export function emitWarning(text: string): void {
  process.emitWarning(text, 'CarillonWarning');
}

export type BatchRun = Pick<BodyOf<'run'>, keyof typeof BATCH_RUN_PARAMS>;

export type EndedRun = Required<Omit<StartedRun, 'begins_at' | 'workflow' | 'phase'>> &
  Pick<StartedRun, 'workflow' | 'phase'>;

/** Whether `enqueue` accepts all of these options. */
function isBatchRun(given: Readonly<Record<string, unknown>>): boolean {
  if (Object.getPrototypeOf(given) !== Object.prototype) return false;
  for (const name in given) if (given[name] !== undefined && !Object.hasOwn(BATCH_RUN_PARAMS, name)) return false;
  return true;
}

function hasEnded(run: StartedRun): run is EndedRun {
  return run.executions !== undefined;
}

/** Servers before 0.10.0 do not send the header, only the warning. */
function hasUnknownFields(reply: ClientReply): boolean {
  return reply.header('Carillon-Unknown-Fields') !== undefined || warningOf(reply)?.includes('unknown fields') === true;
}
