import { randomUUID } from 'node:crypto';
import { OPERATIONS } from '../api/operation-table.ts';
import type { Job } from '../api/rows/job-answers.ts';
import type { OperationRow } from '../api/rows/row.ts';
import type { StartedRun, WholeRun } from '../api/rows/run-answers.ts';
import { CodedError } from '../base/errors.ts';
import { isFinished } from '../jobs/run.ts';
import { type Ask, accepted, type Client, parseItems, RUN_TIMEOUT, warningOf } from './client.ts';
import { askList, everyItem } from './pages.ts';
import { Patience, patient } from './patience.ts';
import { lookUntilEnded } from './run-end.ts';
import {
  type AnswerOf,
  type BodyOf,
  type CallName,
  type CallOf,
  type FlatCallOf,
  type ItemOf,
  type ListName,
  writeCall,
} from './typed-call.ts';
import { unbroken } from './unbroken.ts';
import { type Work, Worker, type WorkOptions } from './worker.ts';

/** Most runs end within the first call. */
const FIRST_WAIT = '5s';
const RUN_TIMEOUT_MS = 3_600_000;
/** For the way of the answer. */
const GRACE_MS = 15_000;

/** All methods throw a `CodedError` if the answer is no, or if no server answers for half a minute. */
export class Connection {
  readonly #client: Client;
  readonly #note: (text: string) => void;
  readonly #warn: (text: string) => void;
  readonly #end = new AbortController();
  readonly #workers = new Set<Worker>();

  /** Without a `note` Node prints the warnings of servers, unless it is told not to. */
  constructor(client: Client, note?: (text: string) => void) {
    this.#client = client;
    this.#note = note ?? (() => {});
    this.#warn = note ?? emitWarning;
  }

  /** Any operation of the API, such as `call('why', { name: 'report', time: '03:00' })`. */
  async call<Name extends CallName>(operation: Name, call?: FlatCallOf<Name>): Promise<AnswerOf<Name>> {
    const { text } = await this.#ask(writeCall(operation, call, this.#warn));
    return JSON.parse(text) as AnswerOf<Name>;
  }

  /** Each item of a list, however long it is, such as `each('run-list', { state: 'failed' })`. */
  async *each<Name extends ListName>(operation: Name, call?: FlatCallOf<Name>): AsyncGenerator<ItemOf<Name>> {
    const written = writeCall(operation, call, this.#warn);
    const asking = { ask: this.#ask, warn: this.#note };
    const { query = {} }: OperationRow = OPERATIONS[operation];
    const items = 'cursor' in query ? everyItem(asking, written) : parseItems(await askList(asking, written, {}));
    for await (const item of items) yield item as ItemOf<Name>;
  }

  /** Stores a job, in place of one of the same name. */
  put(job: BodyOf<'put'>): Promise<Job> {
    return this.call('put', { body: job });
  }

  /** Runs a job and waits for the end. `given`: what this run gets in place of what its job says. */
  async run(job: string, given?: BodyOf<'run'>): Promise<EndedRun> {
    const call = { name: job, requestId: randomUUID(), ...(given === undefined ? {} : { body: given }) };
    const { ephemeral, run } = await this.call('run', { ...call, query: { timeout: FIRST_WAIT } });
    if (hasEnded(run)) return run;
    if (ephemeral) {
      // All records go with such a job: only a call that is open at the end of the run is answered with it. The call is not repeated,
      // since servers forget its id after ten minutes, and would begin another run.
      const query = { timeout: RUN_TIMEOUT };
      const last = writeCall('run', { ...call, query, timeoutMs: RUN_TIMEOUT_MS + GRACE_MS });
      const reply = await this.#client.call(last).catch(() => undefined);
      const answer = reply?.status === 200 ? (JSON.parse(reply.text) as AnswerOf<'run'>) : undefined;
      if (answer !== undefined && hasEnded(answer.run)) return answer.run;
    }
    return this.wait(run.id);
  }

  /** Begins a run and gives its id, for `logs` and `wait`. */
  async start(job: string, given?: BodyOf<'run'>): Promise<string> {
    const body = given === undefined ? {} : { body: given };
    const { run } = await this.call('run', { name: job, ...body, query: { wait: false } });
    return run.id;
  }

  /** Waits for the end of a run. After `timeoutMs` it throws `deadline`, and the run goes on. Default: no limit. */
  async wait(run: string, timeoutMs = Number.POSITIVE_INFINITY): Promise<WholeRun> {
    const { run: last } = await lookUntilEnded({ ask: this.#ask }, run, timeoutMs);
    if (isFinished(last.state)) return last;
    throw new CodedError('deadline', `run ${run} is ${last.state} after ${timeoutMs / 1_000} s, and goes on`);
  }

  /**
   * Does the work of a job that has the executor `worker`, until `close` of what it gives. `work` is called for each attempt, and what
   * it returns is the result.
   */
  work(job: string, work: Work, options: WorkOptions = {}): Worker {
    const call = async (body: BodyOf<'work'>, timeoutMs: number): Promise<AnswerOf<'work'>> => {
      const reply = accepted(await this.#client.call(writeCall('work', { body, timeoutMs })), this.#client);
      return JSON.parse(reply.text) as AnswerOf<'work'>;
    };
    const worker = new Worker({ call, note: this.#note }, job, work, options);
    this.#workers.add(worker);
    return worker;
  }

  /** What a run prints, from its beginning until it has ended. */
  logs(run: string, query: CallOf<'logs'>['query'] = {}): AsyncGenerator<AnswerOf<'logs'>> {
    return this.#follow('logs', { id: run, query: { follow: true, ...query } });
  }

  /** What changes in the cluster, without an end. The first event, and the first after a break, says that all has changed. */
  events(query: CallOf<'events'>['query'] = {}): AsyncGenerator<AnswerOf<'events'>> {
    return this.#follow('events', { query });
  }

  /** Calls that still wait are rejected; runs go on. Workers take no more, and are waited for until all that they have is done and told. */
  async close(): Promise<void> {
    this.#end.abort();
    await Promise.allSettled([...this.#workers].map((worker) => worker.close()));
    await this.#client.close();
  }

  readonly #ask: Ask = (call) => {
    const ask: Ask = async (asked) => {
      const reply = await this.#client.call(asked);
      // An unhealthy server says so with a status of 503.
      const isHealth = asked.operation === 'health' && reply.text.startsWith('{"status":');
      if (!isHealth) accepted(reply, this.#client);
      const warning = warningOf(reply);
      // The answer to a put has its warnings in the body; a field that is lost may be one that matters.
      const isTold = asked.operation !== 'put' || warning?.includes('unknown fields') === true;
      if (warning !== undefined && isTold) this.#warn(`${asked.operation}: ${warning}`);
      return reply;
    };
    return patient(ask, this.#patience())(call);
  };

  async *#follow<Name extends 'logs' | 'events'>(operation: Name, call: CallOf<Name>): AsyncGenerator<AnswerOf<Name>> {
    const following = { client: this.#client, patience: this.#patience(), isSure: true };
    // Over NATS a sign of life is an event.
    for await (const { text } of unbroken(following, writeCall(operation, call)))
      if (!text.startsWith('{"type":"waiting"')) yield JSON.parse(text) as AnswerOf<Name>;
  }

  /** Each call has its own: one that failed an hour ago says nothing about this one. */
  #patience(): Patience {
    return new Patience({ note: this.#note, signal: this.#end.signal, isAnswered: true });
  }
}

export function emitWarning(text: string): void {
  process.emitWarning(text, 'CarillonWarning');
}

export type EndedRun = Required<Omit<StartedRun, 'begins_at'>>;

function hasEnded(run: StartedRun): run is EndedRun {
  return run.executions !== undefined;
}
