/** A worker that speaks the raw protocol to a real server on a virtual clock, one poll at a time. */
import assert from 'node:assert/strict';
import type { WrittenWorkerAnswer } from '../../../src/api/workers/definitions.ts';
import type { ClusterOptions } from '../virtual-cluster.ts';
import { WorkerCluster } from './worker-cluster.ts';

type Task = WrittenWorkerAnswer['start'][number];

const QUIET_POLLS = 4;
const TAKE_POLLS_MAX = 200;
const PAUSE_MS = 300;

let workers = 0;

/** Starts a cluster with the queue `mail`, and the limit `api` with one unit. */
export async function startQueue(job: object = {}, options?: ClusterOptions) {
  const cluster = new WorkerCluster(options);
  await cluster.cluster.start();
  await cluster.call('PUT', '/v1/limits/api?units=1');
  await cluster.call('POST', '/v1/jobs', { name: 'mail', schedule: '@manually', executor: 'worker', ...job });
  return {
    cluster,
    summaries: (ids: readonly string[]) => cluster.summaries(ids),
    async enqueue(runs: readonly object[], name = 'mail'): Promise<readonly string[]> {
      const response = (await cluster.call('POST', `/v1/jobs/${name}/runs`, { runs })) as { runs: { id: string }[] };
      return response.runs.map(({ id }) => id);
    },
  };
}

export class PollingWorker {
  /** Sent with each poll. */
  fields: object;
  readonly received: Task[] = [];
  readonly running: Task[] = [];
  readonly #cluster: WorkerCluster;
  readonly #id = String(++workers).padStart(32, 'a');
  #ended: ({ readonly execution: string } & object)[] = [];
  #place: string | null = null;

  constructor({ cluster }: { readonly cluster: WorkerCluster }, fields: object) {
    this.#cluster = cluster;
    this.fields = fields;
  }

  /** Ends the oldest attempts. The next poll reports that. */
  finish(count = this.running.length, end: object = {}): void {
    for (const { execution } of this.running.splice(0, count))
      this.#ended.push({ execution, ...{ ended: true, ...end } });
  }

  /** Returns the number of new tasks. */
  async poll(): Promise<number> {
    const runs = [...this.running.map(({ execution }) => ({ execution })), ...this.#ended];
    const body = { worker: this.#id, jobs: ['mail'], wait: '0s', place: this.#place, runs, ...this.fields };
    const { place, start, done } = (await this.#cluster.call('POST', '/v1/work', body)) as WrittenWorkerAnswer;
    this.#place = place;
    this.#ended = this.#ended.filter(({ execution }) => !done.includes(execution));
    this.received.push(...start);
    this.running.push(...start);
    await this.#cluster.runFor(PAUSE_MS);
    return start.length;
  }

  /** Polls until it is running this many attempts, and returns the newest. */
  async take(count = 1): Promise<Task> {
    for (let polls = 0; this.running.length < count; polls += 1) {
      assert.ok(polls < TAKE_POLLS_MAX, `the worker has ${this.running.length} of ${count} tasks`);
      await this.poll();
    }
    return this.running.at(-1) as Task;
  }

  /** Ends the next attempt, and reports that. */
  async end(end: object): Promise<Task> {
    const task = await this.take();
    this.finish(1, end);
    await this.poll();
    return task;
  }

  /** Polls until no more tasks arrive. */
  async settle(afterPoll = (): void => {}): Promise<void> {
    for (let quiet = 0; quiet < QUIET_POLLS; afterPoll()) quiet = (await this.poll()) > 0 ? 0 : quiet + 1;
  }

  /** Finishes every task at once, and returns all that it has received. */
  async drain(): Promise<readonly Task[]> {
    await this.settle(() => this.finish());
    return this.received;
  }
}
