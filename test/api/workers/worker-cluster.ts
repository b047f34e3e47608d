/** Real worker clients and a real server on a virtual clock. A test can block, kill or disconnect a worker's process. */
import assert from 'node:assert/strict';
import { writeJson } from '../../../src/api/json.ts';
import type { ApiContext } from '../../../src/api/request.ts';
import { handleWorkerPoll } from '../../../src/api/workers/handlers.ts';
import { type Clock, pauseOn } from '../../../src/base/clock.ts';
import type { Work } from '../../../src/client/work/handler.ts';
import type { WorkerPort } from '../../../src/client/work/port.ts';
import { Worker } from '../../../src/client/worker.ts';
import { type ClusterOptions, VirtualCluster } from '../virtual-cluster.ts';

const STEP_MS = 50;
const WAIT_MS_MAX = 600_000;

export interface RunSummary {
  readonly state: string;
  /** The outcome of each attempt. */
  readonly outcomes: readonly (string | null)[];
}

export class WorkerCluster {
  readonly cluster: VirtualCluster;
  #ids = 0;

  constructor(options?: ClusterOptions) {
    this.cluster = new VirtualCluster(1, options);
  }

  /** Starts a cluster with the worker job `mail`. */
  static async start(job: object = {}): Promise<WorkerCluster> {
    const fixture = new WorkerCluster();
    await fixture.cluster.start();
    await fixture.call('POST', '/v1/jobs', { name: 'mail', schedule: '@manually', executor: 'worker', ...job });
    return fixture;
  }

  async call(method: string, url: string, body?: unknown): Promise<unknown> {
    const [reply] = await this.cluster.send([{ method, url, body }]);
    assert.ok(reply !== undefined && reply.status < 300, reply?.text);
    return reply.json;
  }

  /** Enqueues runs with the payloads 0, 1, 2 and so on, and returns their IDs. */
  async enqueue(count: number): Promise<readonly string[]> {
    const runs = Array.from({ length: count }, (_, payload) => ({ payload }));
    const response = (await this.call('POST', '/v1/jobs/mail/runs', { runs })) as { runs: { id: string }[] };
    return response.runs.map(({ id }) => id);
  }

  async summaries(ids: readonly string[]): Promise<readonly RunSummary[]> {
    const replies = await this.cluster.send(ids.map((id) => ({ method: 'GET', url: `/v1/runs/${id}` })));
    return replies.map(({ json }) => {
      const { state, executions } = json as { state: string; executions: { outcome: string | null }[] };
      return { state, outcomes: executions.map(({ outcome }) => outcome) };
    });
  }

  async runFor(virtualMs: number): Promise<void> {
    for (let ms = 0; ms < virtualMs; ms += STEP_MS) await this.cluster.runFor(STEP_MS);
  }

  async until(isTrue: () => boolean, waitMsMax = WAIT_MS_MAX): Promise<void> {
    for (let ms = 0; !isTrue(); ms += STEP_MS) {
      assert.ok(ms < waitMsMax, `timed out waiting for ${isTrue}`);
      await this.cluster.runFor(STEP_MS);
    }
  }

  /** Waits until the runs have finished. */
  async finished(ids: readonly string[]): Promise<readonly RunSummary[]> {
    for (let ms = 0; ms < WAIT_MS_MAX; ms += 5_000) {
      await this.runFor(5_000);
      const runs = await this.summaries(ids);
      if (runs.every(({ state }) => state !== 'pending' && state !== 'running')) return runs;
    }
    return assert.fail(`the runs did not finish: ${JSON.stringify(await this.summaries(ids))}`);
  }

  /** Starts a worker for `mail`. */
  work(work: (process: WorkerProcess, ...rest: Parameters<Work>) => unknown, slots = 10): WorkerProcess {
    const { backend, system, work: node } = this.cluster.server.running ?? assert.fail('the server is down');
    const context = { backend, workers: node.workers, makeRequestId: () => this.#nextId() } as unknown as ApiContext;
    const process: WorkerProcess = new WorkerProcess(system.clock, context, (port) => {
      return new Worker({ ...port, id: this.#nextId() }, 'mail', (...rest) => work(process, ...rest), { slots });
    });
    return process;
  }

  #nextId(): string {
    this.#ids += 1;
    return String(this.#ids).padStart(32, '0');
  }
}

export class WorkerProcess {
  readonly worker: Worker;
  readonly #clock: Clock;
  readonly #connections = new Set<() => void>();
  /** Callbacks that are waiting for the blocked event loop; null while it runs. */
  #backlog: (() => void)[] | null = null;

  constructor(clock: Clock, context: ApiContext, start: (port: WorkerPort) => Worker) {
    this.#clock = {
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      after: (delayMs, run) => {
        let isCancelled = false;
        const timer = clock.after(delayMs, () => this.#dispatch(() => isCancelled || run()));
        return {
          cancel() {
            isCancelled = true;
            timer.cancel();
          },
        };
      },
    };
    this.block = (blockedMs) => {
      this.#backlog = [];
      return new Promise((resolve) => {
        clock.after(blockedMs, () => {
          const backlog = this.#backlog ?? [];
          this.#backlog = null;
          resolve();
          for (const run of backlog) run();
        });
      });
    };
    this.worker = start({ call: (body) => this.#call(context, body), note() {}, clock: this.#clock });
  }

  /** Blocks the process's event loop for `blockedMs`. */
  readonly block: (blockedMs: number) => Promise<void>;

  /** Kills the process, which closes its connections. */
  kill(): Promise<never> {
    this.#backlog = [];
    for (const close of this.#connections) close();
    return new Promise(() => {});
  }

  /** Rejects if `signal` is aborted first. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    const aborted = new Promise<never>((_, reject) => signal?.addEventListener('abort', () => reject(signal.reason)));
    return Promise.race([pauseOn(this.#clock, delayMs), aborted]);
  }

  #dispatch(run: () => void): void {
    if (this.#backlog === null) run();
    else this.#backlog.push(run);
  }

  #call(context: ApiContext, body: unknown): ReturnType<WorkerPort['call']> {
    return new Promise((resolve, reject) =>
      this.#dispatch(() => {
        const closed = new Promise<void>((close) => this.#connections.add(close));
        const request = { query: {}, name: '', id: '', body: Buffer.from(JSON.stringify(body)), closed };
        handleWorkerPoll(context, request).then(
          (response) => this.#dispatch(() => resolve(JSON.parse(writeJson(response.body)))),
          (error) => this.#dispatch(() => reject(error)),
        );
      }),
    );
  }
}
