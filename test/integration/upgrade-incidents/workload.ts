/** A job that runs every second and a light queue load. Both record their work outside the cluster. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import type { Connection } from '../../../src/client/connect.ts';
import type { Cluster } from '../../helpers/cluster.ts';
import { until } from '../../helpers/dev-node.ts';
import { type ApiClient, assertNoGaps, describeFires, firstSecondMs, readFires } from '../../helpers/fires.ts';
import { stopSchedule } from '../../helpers/stop-schedule.ts';

export const QUEUE = 'mail';
const ENQUEUE_EVERY_MS = 400;
/** Often enough to exceed the hourly notification limit within a minute. */
const RUNS_PER_FAILURE = 12;

export class Workload {
  /** The IDs of the queue's stray failures. */
  readonly failedRuns: string[] = [];
  readonly #cluster: Cluster;
  readonly #client: Connection;
  readonly #accepted: string[] = [];
  readonly #handled: string[] = [];
  readonly #errors: unknown[] = [];
  readonly #ticks = { firstMs: 0, lastMs: 0 };
  #producing: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(cluster: Cluster, client: Connection) {
    this.#cluster = cluster;
    this.#client = client;
  }

  async start(): Promise<void> {
    const command = `echo "$CARILLON_SCHEDULED_AT" >> ${this.#cluster.path('ticks')}`;
    const body = { name: 'tick', schedule: '* * * * * *', command, targets: 1, keep_runs: 1_000, start_within: '1m' };
    this.#ticks.firstMs = firstSecondMs((await this.#cluster.call('POST', '/v1/jobs', { body, status: 201 })).body);
    const queue = await this.#client.queue<boolean>(QUEUE, { retries: 0 });
    queue.work(
      (isInvalid, { run }) => {
        this.#handled.push(run);
        if (!isInvalid) return;
        this.failedRuns.push(run);
        throw new Error('invalid address');
      },
      { logErrors: false, slots: 1 },
    );
    this.#producing = this.#produce().catch((error) => this.#errors.push(error));
  }

  /** The queue's last run succeeds. */
  async finish(): Promise<void> {
    await this.#stopProducing();
    await this.#enqueue(false);
    this.#ticks.lastMs = (await stopSchedule(this.#cluster, 'tick')).untilMs - 1_000;
    await until('all runs have ended', async () => {
      const { body } = await this.#cluster.call('GET', '/v1/runs?state=pending,running&consistent=true');
      return (body['items'] as readonly unknown[]).length === 0 || undefined;
    });
  }

  /** Compares the work that was done with what was accepted, and with the records of `api`. Returns a summary. */
  async assertExactlyOnce(api: ApiClient): Promise<string> {
    assert.deepEqual(this.#errors, []);
    assert.deepEqual(this.#handled.toSorted(), this.#accepted.toSorted());
    const [runs, failures] = [this.#accepted.length, this.failedRuns.length];
    const { body } = await api.call('GET', `/v1/jobs/${QUEUE}?consistent=true`);
    assert.deepEqual([body['success_count'], body['error_count']], [runs - failures, failures]);
    const fires = await readFires(api, 'tick');
    assertNoGaps(fires, this.#ticks.firstMs, this.#ticks.lastMs);
    assert.equal(describeFires(fires), `ran×${fires.length}`);
    const lines = (await readFile(this.#cluster.path('ticks'), 'utf8')).trim().split('\n');
    assert.deepEqual(
      lines.toSorted().map(Date.parse),
      fires.map((fire) => Date.parse(String(fire.scheduled_at))),
    );
    return `${fires.length} scheduled times and ${runs} enqueued runs, of which ${failures} failed`;
  }

  async close(): Promise<void> {
    await this.#stopProducing();
    await this.#client.close();
  }

  #stopProducing(): Promise<unknown> {
    this.#isStopped = true;
    return this.#producing;
  }

  async #produce(): Promise<void> {
    for (let number = 1; !this.#isStopped; number += 1)
      await Promise.all([this.#enqueue(number % RUNS_PER_FAILURE === 0), pause(ENQUEUE_EVERY_MS)]);
  }

  async #enqueue(isInvalid: boolean): Promise<void> {
    this.#accepted.push(await this.#client.getQueue<boolean>(QUEUE).enqueue(isInvalid));
  }
}
