/** Three encrypted servers, an agent with an identity, and a worker process, all on one fake clock. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { RetryOptions } from '../helpers/call-with-retry.ts';
import { carillon, type DevNode, MODULES_COMMAND, type Reply } from '../helpers/dev-node.ts';
import { secretFile } from '../helpers/identity-cluster.ts';
import { JoinedCluster } from '../helpers/joined-cluster.ts';
import { FakeClock } from './fake-clock.ts';

export const SERVERS = ['s1', 's2', 's3'];
export const AGENT = 'a1';
export const BACKUPS_KEPT = 3;
const TOKEN = 'the-admin-token-of-the-year-suite';
const SKIP_STEPS = new URL('./skip-steps.js', import.meta.url).href;
const WORKER = fileURLToPath(new URL('./worker.js', import.meta.url));

export class YearCluster {
  readonly clock: FakeClock;
  readonly joined: JoinedCluster;
  readonly headers = { Authorization: `Bearer ${TOKEN}` };
  readonly #directory: string;
  readonly #flags = new Map<string, readonly string[]>();
  #worker: { readonly name: string; readonly child: ChildProcess } | undefined;

  private constructor(joined: JoinedCluster, directory: string, startMs: number) {
    this.joined = joined;
    this.#directory = directory;
    this.clock = new FakeClock(this.path('clock'), startMs);
  }

  static async create(directory: string, startMs: number): Promise<YearCluster> {
    return new YearCluster(await JoinedCluster.create(SERVERS, TOKEN), directory, startMs);
  }

  async start(notifications: object): Promise<void> {
    const keyFile = await secretFile();
    mkdirSync(this.path('backups'));
    writeFileSync(this.path('ledger'), '');
    writeFileSync(this.path('ca.pem'), (await carillon(['cluster', 'ca', keyFile])).out);
    const flags = [
      ...['--cluster-key-file', keyFile, '--api-token-file', await secretFile(TOKEN), '--encryption', 'required'],
      ...['--backup-dir', this.path('backups'), '--backup-keep', String(BACKUPS_KEPT), '--slots', '0'],
      ...['--notifications-file', await secretFile(JSON.stringify(notifications)), '--literal-payloads'],
    ];
    await Promise.all(SERVERS.map((name) => this.#startNode(name, flags)));
    const { body } = await this.call('POST', '/v1/join-tokens', { body: {}, status: 201 });
    await this.#startNode(AGENT, ['--join-token-file', await secretFile(String(body['token']))]);
    await this.joined.untilHealthy();
  }

  path(name: string): string {
    return join(this.#directory, name);
  }

  node(name: string): DevNode {
    return this.joined.nodes.get(name) ?? assert.fail(`${name} is not running`);
  }

  call(method: string, path: string, options?: RetryOptions): Promise<Reply> {
    return this.joined.call(method, path, options);
  }

  /** A server leads when it is stopped, so that its restart is also a failover. */
  async restart(name: string, signal: NodeJS.Signals): Promise<void> {
    if (name !== AGENT) await this.call('POST', `/v1/cluster/transfer?to=${name}`);
    const { code, error } = await this.node(name).stop(signal);
    this.clock.release(this.node(name).pid);
    appendFileSync(this.path(`${name}.log`), error);
    assert.equal(code, signal === 'SIGKILL' ? null : 0, `the exit status of ${name}`);
    await this.#startNode(name, this.#flags.get(name) ?? []);
  }

  /** Like a deployment: the new process has another name and token, and verifies the certificates on the fake clock. */
  async replaceWorker(name: string, signal: NodeJS.Signals): Promise<void> {
    if (this.#worker !== undefined) {
      assert.ok(this.#worker.child.kill(signal), `${this.#worker.name} has exited by itself`);
      await once(this.#worker.child, 'exit', { signal: AbortSignal.timeout(60_000) });
      this.clock.release(this.#worker.child.pid);
      await this.call('DELETE', `/v1/tokens/${this.#worker.name}`);
    }
    const body = { role: 'runner', expires: '30d' };
    const created = await this.call('POST', `/v1/tokens/${name}`, { body, status: 201, timeoutMs: 30_000 });
    const env = {
      CARILLON_URL: SERVERS.map((server) => this.node(server).url.replace('http:', 'https:')).join(),
      CARILLON_TOKEN: String(created.body['token']),
      NODE_EXTRA_CA_CERTS: this.path('ca.pem'),
    };
    const [program, ...args] = [...this.clock.prefix, process.execPath, WORKER, name, this.path('ledger')];
    this.#worker = { name, child: spawn(program, args, { env, stdio: ['pipe', 'ignore', 'inherit'] }) };
  }

  async close(): Promise<void> {
    this.#worker?.child.kill('SIGKILL');
    for (const [name, node] of this.joined.nodes) appendFileSync(this.path(`${name}.log`), node.log());
    await this.joined.close();
    for (const killed of [this.#worker?.child, ...this.joined.nodes.values()]) this.clock.release(killed?.pid);
  }

  #startNode(name: string, flags: readonly string[]): Promise<void> {
    this.#flags.set(name, flags);
    const [node, ...main] = MODULES_COMMAND;
    return this.joined.start(name, flags, [...this.clock.prefix, node, `--import=${SKIP_STEPS}`, ...main]);
  }
}
