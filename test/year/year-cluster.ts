/** Three encrypted servers, an agent with an identity, and a worker process, all on one fake clock. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { Cluster, SERVERS, type Setup, secretFile } from '../helpers/cluster.ts';
import { carillon, MODULES_COMMAND } from '../helpers/dev-node.ts';
import { FakeClock } from './fake-clock.ts';

export const AGENT = 'a1';
export const BACKUPS_KEPT = 3;
const TOKEN = 'the-admin-token-of-the-year-suite';
const SKIP_STEPS = new URL('./skip-steps.js', import.meta.url).href;
const WORKER = fileURLToPath(new URL('./worker.js', import.meta.url));

export class YearCluster extends Cluster {
  readonly clock: FakeClock;
  #worker: { readonly name: string; readonly child: ChildProcess } | undefined;

  private constructor(setup: Setup, startMs: number) {
    super(setup);
    this.clock = new FakeClock(this.path('clock'), startMs);
    const [node, ...main] = MODULES_COMMAND;
    this.command = [...this.clock.prefix, node, `--import=${SKIP_STEPS}`, ...main];
  }

  static async inFolder(folder: string, startMs: number): Promise<YearCluster> {
    return new YearCluster({ ...(await Cluster.prepare({ join: SERVERS, token: TOKEN })), folder }, startMs);
  }

  async start(notifications: object): Promise<void> {
    mkdirSync(this.path('backups'));
    writeFileSync(this.path('ledger'), '');
    writeFileSync(this.path('ca.pem'), (await carillon(['cluster', 'ca', this.keyFile])).out);
    await this.startServers(SERVERS, [
      ...['--encryption', 'required', '--backup-dir', this.path('backups'), '--backup-keep', String(BACKUPS_KEPT)],
      ...['--notifications-file', await secretFile(JSON.stringify(notifications))],
    ]);
    await this.startAgent(AGENT, ['--join-token-file', await secretFile(await this.createJoinToken())]);
    await this.untilHealthy();
  }

  /** A server leads when it is stopped, so that its restart is also a failover. */
  async restartWith(name: string, signal: NodeJS.Signals): Promise<void> {
    if (name !== AGENT) await this.call('POST', `/v1/cluster/transfer?to=${name}`);
    const { code, error } = await this.node(name).stop(signal);
    this.clock.release(this.node(name).pid);
    appendFileSync(this.path(`${name}.log`), error);
    assert.equal(code, signal === 'SIGKILL' ? null : 0, `the exit status of ${name}`);
    await this.restart(name);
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

  override async close(): Promise<void> {
    this.#worker?.child.kill('SIGKILL');
    const nodes = new Map([...this.servers, ...this.agents]);
    for (const [name, node] of nodes) appendFileSync(this.path(`${name}.log`), node.log());
    await super.close();
    for (const killed of [this.#worker?.child, ...nodes.values()]) this.clock.release(killed?.pid);
  }
}
