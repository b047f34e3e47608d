/** Plays one seeded sequence of API requests, waits, clock jumps and crashes, and checks the cluster as it goes. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { randomInteger } from '../../src/base/random.ts';
import { SecretBox } from '../../src/cluster/secret-box.ts';
import { ENQUEUE_DELAY_MS_MAX } from '../../src/jobs/runs/enqueue-options.ts';
import { pick } from '../helpers/seed.ts';
import { chance, streamFor } from '../sim/draw.ts';
import { at, type Reply } from './http-transport.ts';
import { putPlainJob, RequestDraws } from './request-draws.ts';
import { type ApiRequest, VirtualCluster } from './virtual-cluster.ts';

const STEPS = 80;
const STEPS_PER_CHECK = 10;
const DAY_MS = 86_400_000;
/** Request ids are remembered for ten minutes, batches for a week. */
const JUMPS_MS = [40_000, 601_000, 601_000, 660_000, 3_700_000, 8 * DAY_MS, 200 * DAY_MS];
const WAITS_MS = [10, 300, 1_100, 2_500, 8_000];
/** The leader asks a node about an old attempt of a deleted job only every 160 s. */
const CLEANUP_ROUNDS = 16;
/** The row types that outlive all jobs. */
const PERMANENT_ROW_TYPES = new Set([
  ...['node', 'request', 'audit', 'version', 'versions', 'record', 'message', 'admitted'],
  ...['join-token', 'join-tokens'],
]);

export class RequestSequence {
  /** The steps so far, for the failure message. */
  readonly trace: string[] = [];
  readonly statuses: number[] = [];
  readonly cluster: VirtualCluster;
  readonly #seed: number;
  readonly #draws: RequestDraws;

  constructor(seed: number) {
    this.#seed = seed;
    this.cluster = new VirtualCluster(seed, { secrets: { box: new SecretBox([Buffer.from('key')]), warnings: [] } });
    this.#draws = new RequestDraws(streamFor(seed, 0), this.cluster);
  }

  async play(): Promise<void> {
    const { cluster } = this;
    const random = streamFor(this.#seed, 1);
    await cluster.start();
    for (const request of this.#draws.opening()) await this.#send([request]);
    for (let step = 1; step <= STEPS; step += 1) {
      const requestCount = chance(random, 0.3) ? randomInteger(random, 2, 5) : 1;
      await this.#send(Array.from({ length: requestCount }, () => this.#draws.next()));
      if (chance(random, 0.07)) {
        this.#jump(pick(random, JUMPS_MS));
        if (chance(random, 0.6)) await this.#send(this.#draws.reusedIds());
      }
      if (chance(random, 0.02)) await this.#restart(pick(random, ['server', 'agent']), pick(random, WAITS_MS));
      if (chance(random, 0.25)) await this.#wait(pick(random, WAITS_MS));
      if (step % STEPS_PER_CHECK !== 0) continue;
      await this.#sendUnknownParameter();
      cluster.replica.check();
    }
    await this.#cleanUp();
  }

  async #send(requests: readonly ApiRequest[]): Promise<Reply[]> {
    const first = this.trace.length;
    const time = new Date(this.cluster.nowMs).toISOString();
    for (const { method, url, body, headers } of requests)
      this.trace.push([time, method, url, JSON.stringify(headers), JSON.stringify(body)].join(' '));
    const replies = await this.cluster.send(requests);
    for (const [index, { status, json, text }] of replies.entries()) {
      this.trace[first + index] += ` -> ${status} ${at(json, 'detail') ?? at(json, 'run.id') ?? ''}`;
      this.statuses.push(status);
      assert.ok(status < 500, text);
      this.#draws.learn(json);
    }
    return replies;
  }

  /** Timers change rows meanwhile, so this watches what the API submits. */
  async #sendUnknownParameter(): Promise<void> {
    const submit = mock.method(this.cluster.context.backend, 'submit');
    const [reply] = await this.#send([this.#draws.withUnknownParameter()]);
    submit.mock.restore();
    const types = submit.mock.calls.map(({ arguments: [{ intent }] }) => intent.type);
    assert.equal(reply?.status, 400);
    assert.deepEqual(
      types.filter((type) => !type.startsWith('note')),
      [],
    );
  }

  #jump(wallMs: number): void {
    this.trace.push(`the clock jumps by ${wallMs} ms`);
    this.cluster.jump(wallMs);
  }

  #wait(virtualMs: number): Promise<void> {
    this.trace.push(`${virtualMs} ms pass`);
    return this.cluster.runFor(virtualMs);
  }

  async #restart(node: 'server' | 'agent', downMs: number): Promise<void> {
    this.trace.push(`the ${node} crashes`);
    this.cluster.crash(this.cluster[node]);
    await this.#wait(downMs);
    await this.cluster.start();
  }

  /** Whatever has happened, every job can be deleted, and none of its rows is left behind. */
  async #cleanUp(): Promise<void> {
    const { replica } = this.cluster;
    const remainingRows = () => [...replica.rows()].filter(([, { type }]) => !PERMANENT_ROW_TYPES.has(type));
    for (let round = 0; round < CLEANUP_ROUNDS && remainingRows().length > 0; round += 1) {
      replica.check();
      for (const [, row] of remainingRows()) {
        if (row.type !== 'job') continue;
        // A job cannot be deleted while it has children, or limits and active runs.
        const { name } = row.job;
        await this.#send([putPlainJob(name)]);
        await this.#send([{ method: 'DELETE', url: `/v1/jobs/${name}` }]);
      }
      // A deduplication key stays reserved for the requested time, even if the job is deleted.
      const { jobs, later = 0 } = this.cluster.state.meta;
      if (jobs === 0 && later > 0) this.#jump(ENQUEUE_DELAY_MS_MAX);
      await this.#wait(round * 2_000 + 1_000);
    }
    assert.deepEqual(
      remainingRows().map(([key]) => key),
      [],
    );
    assert.ok(replica.check());
    assert.deepEqual(
      this.cluster.state.limits.filter(({ used }) => used !== 0),
      [],
    );
  }
}
