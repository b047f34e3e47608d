/** Attempts that run until the test releases them: on a worker, on the agent, and on servers (shell and http). */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Connection } from '../../../src/client/connect.ts';
import { attemptsOf } from '../attempts.ts';
import { eventually, type MixedCluster, WAIT_MS } from './mixed-cluster.ts';

export class LongAttempts {
  readonly #cluster: MixedCluster;
  readonly #client: Connection;
  /** Each attempt appends its job's name when it starts. */
  readonly #startsFile: string;
  /** Shell attempts run while this file exists. */
  readonly #holdFile: string;
  readonly #runs: { readonly job: string; readonly node: string; readonly id: string }[] = [];
  readonly #events = new EventEmitter();
  readonly #released = once(this.#events, 'release');
  readonly #web = createServer(async ({ url = '' }, response) => {
    await this.#hold(url.slice(1));
    response.end('before\nafter\n');
  });

  constructor(cluster: MixedCluster, client: Connection) {
    this.#cluster = cluster;
    this.#client = client;
    this.#startsFile = cluster.path('starts');
    this.#holdFile = cluster.path('hold');
  }

  async start(servers: readonly string[]): Promise<void> {
    for (const file of [this.#startsFile, this.#holdFile]) writeFileSync(file, '');
    await once(this.#web.listen(0, '127.0.0.1'), 'listening');
    const { port } = this.#web.address() as AddressInfo;

    const queue = await this.#client.queue('long');
    queue.work(async (_payload, { signal }) => {
      await this.#hold('long');
      signal.throwIfAborted();
    });
    this.#runs.push({ job: 'long', node: 'worker', id: await queue.enqueue({}) });
    for (const node of ['a1', ...servers]) {
      const wait = `while [ -e ${this.#holdFile} ]; do sleep 0.5; done`;
      const command = `echo before; echo shell-${node} >>${this.#startsFile}; ${wait}; echo after`;
      await this.#run(`shell-${node}`, node, { command });
    }
    for (const node of servers) {
      const config = { method: 'GET', url: `http://127.0.0.1:${port}/http-${node}`, timeout: '10m' };
      await this.#run(`http-${node}`, node, { executor: 'http', executor_config: config });
    }
    await eventually('the long attempts have started', () => this.#starts().length >= this.#runs.length);
  }

  /** Checks that each run had one attempt, which succeeded unless its server was killed. */
  async finish(): Promise<void> {
    this.release();
    for (const { job, node, id } of this.#runs) {
      const attempts = attemptsOf((await this.#client.wait(id, WAIT_MS)).executions);
      const isLost = this.#cluster.killed.has(node);
      const outcomes = attempts.map(({ outcome }) => outcome);
      assert.deepEqual(outcomes, [isLost ? 'lost' : 'succeeded'], `${job}: ${JSON.stringify(attempts)}`);
      if (!isLost && node !== 'worker') assert.match(String(attempts[0]?.['output']), /before\nafter/, job);
    }
    assert.deepEqual(this.#starts().toSorted(), this.#runs.map(({ job }) => job).toSorted());
  }

  release(): void {
    this.#events.emit('release');
    rmSync(this.#holdFile, { force: true });
    this.#web.close();
  }

  async #run(job: string, node: string, fields: object): Promise<void> {
    const body = { name: job, schedule: '@manually', tags: { on: node }, ...fields };
    await this.#cluster.call('POST', '/v1/jobs', { status: 201, body });
    this.#runs.push({ job, node, id: await this.#client.start(job) });
  }

  async #hold(job: string): Promise<void> {
    appendFileSync(this.#startsFile, `${job}\n`);
    await this.#released;
  }

  #starts(): readonly string[] {
    return readFileSync(this.#startsFile, 'utf8').split('\n').slice(0, -1);
  }
}
