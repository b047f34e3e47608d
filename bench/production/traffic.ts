/** An open-loop load: one producer in this process, and workers in others. */
import { randomBytes } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { ChildGroup } from '../child-group.ts';
import { pause, waitFor } from '../harness.ts';
import { Latencies } from '../latencies.ts';
import { openClient } from '../queues/open-client.ts';
import { type Client, type Endpoint, nowMs, payloadOf, type Queue, type QueueStatus } from '../queues/queue.ts';
import type { ApplicationSettings, WorkReport } from './applications.ts';
import { Ledger } from './ledger.ts';

export interface Workload {
  /** Runs per second, over all queues. */
  readonly rate: number;
  readonly payloadBytes: number;
  readonly queues: number;
  /** Each has one worker per queue. */
  readonly applications: number;
  readonly slots: number;
  readonly workMs: number;
}

const APPLICATIONS = fileURLToPath(new URL('./applications.js', import.meta.url));
const WORKERS_PER_PROCESS = 2_500;
const WORKER_STARTS_PER_SECOND = 1_000;
const START_MS_MAX = 120_000;
const FINISH_MS_MAX = 60_000;
const TICK_MS = 5;

export class Traffic {
  readonly ledger = new Ledger();
  /** Time from the call to its response, and to the handler's start. Replace them to begin a new interval. */
  enqueues = new Latencies();
  starts = new Latencies();
  /** When the most recent of the acknowledged enqueues was called. */
  lastAcceptedCallMs = 0;
  readonly #endpoint: Endpoint;
  readonly #workload: Workload;
  readonly #names: readonly string[];
  readonly #queues: Queue[] = [];
  #group: ChildGroup | undefined;
  #producer: Client | undefined;
  #pendingCalls = 0;
  #isStopped = false;

  constructor(endpoint: Endpoint, workload: Workload) {
    this.#endpoint = endpoint;
    this.#workload = workload;
    this.#names = Array.from({ length: workload.queues }, (_none, number) => `q${number}`);
  }

  /** Creates the queues, and resolves when all workers are connected. */
  async connect(keptResults: number): Promise<void> {
    const { applications, queues, slots, workMs } = this.#workload;
    this.#group = await ChildGroup.open();
    this.#producer = await openClient(this.#endpoint);
    for (const name of this.#names) this.#queues.push(await this.#producer.create(name, keptResults));
    const processes = Math.ceil((applications * queues) / WORKERS_PER_PROCESS);
    const staggerMs = (1_000 * processes * queues) / WORKER_STARTS_PER_SECOND;
    const common = { endpoint: this.#endpoint, queues: this.#names, slots, workMs, staggerMs };
    const ready = new Set<number>();
    for (let number = 0; number < processes; number += 1) {
      const settings: ApplicationSettings = {
        ...common,
        applications: Math.floor((applications + number) / processes),
      };
      const command = [process.execPath, APPLICATIONS, JSON.stringify(settings)];
      const child = this.#group.start(`workers-${number}`, command, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] });
      child.process.on('message', ({ started, finished }: WorkReport) => {
        ready.add(number);
        for (const [run, waitedMs] of started) if (this.ledger.start(run)) this.starts.add(waitedMs);
        for (const run of finished) this.ledger.finish(run);
      });
    }
    const isConnected = async (): Promise<boolean> =>
      ready.size === processes && (await this.#allQueues(({ workers }) => workers >= applications));
    if (!(await this.#waitFor(isConnected, START_MS_MAX)))
      throw new Error(`not all workers connected within ${START_MS_MAX / 1_000} s`);
  }

  /** Enqueues at the fixed rate, without waiting for responses, until `finish` or `close`. */
  async produce(): Promise<void> {
    const { rate } = this.#workload;
    const startedAtMs = nowMs();
    for (let run = 0; !this.#isStopped; await pause(TICK_MS)) {
      const due = ((nowMs() - startedAtMs) * rate) / 1_000;
      while (run < due) void this.#enqueue(run++);
    }
  }

  /** Waits for the handlers, and then for the servers: a run whose result was lost has yet to be repeated. */
  async finish(): Promise<void> {
    this.#isStopped = true;
    const isDone = async (): Promise<boolean> =>
      this.#pendingCalls + this.ledger.unfinished === 0 && (await this.#allQueues(({ active }) => active === 0));
    const isInTime = await this.#waitFor(isDone, FINISH_MS_MAX);
    // The workers' last reports.
    await pause(300);
    if (!isInTime && !this.ledger.verdict().isFailure)
      throw new Error(`calls or runs were still active ${FINISH_MS_MAX / 1_000} s after the load`);
  }

  async close(): Promise<void> {
    this.#isStopped = true;
    await this.#producer?.close();
    await this.#group?.close();
  }

  async #enqueue(run: number): Promise<void> {
    const payload = payloadOf(run, randomBytes(Math.ceil(0.75 * this.#workload.payloadBytes)).toString('base64'));
    this.#pendingCalls += 1;
    try {
      await this.#queues[run % this.#queues.length]?.submit(payload);
      this.enqueues.add(nowMs() - payload.submittedMs);
      this.ledger.accept(run);
      this.lastAcceptedCallMs = Math.max(this.lastAcceptedCallMs, payload.submittedMs);
    } catch (error) {
      this.ledger.reject((error as { readonly code?: string }).code ?? 'unknown');
    }
    this.#pendingCalls -= 1;
  }

  async #allQueues(isMet: (status: QueueStatus) => boolean): Promise<boolean> {
    for (const queue of this.#queues) if ((await queue.status?.().then(isMet, () => false)) === false) return false;
    return true;
  }

  #waitFor(isMet: () => Promise<boolean>, timeoutMs: number): Promise<boolean> {
    const check = (): Promise<boolean> => {
      if (this.#group?.exitedChild !== undefined)
        throw new Error(`a worker process exited: ${this.#group.stderrTail()}`);
      return isMet();
    };
    return waitFor(check, timeoutMs, 500);
  }
}
