/** Three servers and an agent of the last format-1 release. A server restarts with any build, and keeps its addresses. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { NodeConnectionOptions } from 'nats';
import { callWithRetry, type RetryOptions } from '../call-with-retry.ts';
import type { SpawnedNode } from '../cluster.ts';
import { type DevNode, MAIN, type Reply, spawnNode, temporaryDirectory, until } from '../dev-node.ts';
import { freeJoinPort, freePort } from '../free-port.ts';
import { findNatsServer, type NatsServer, startNatsServer } from '../nats-server.ts';
import { releasedMain } from '../released-build.ts';

/** `switch-off` is the current build with the conversion to data format 2 disabled. */
export type Build = 'released' | 'current' | 'switch-off';

export const RELEASED_MAIN = await releasedMain('5c8facfa');
export const SERVERS = ['s1', 's2', 's3'] as const;
export const CLUSTER = 'upgrade';
export const WAIT_MS = 60_000;
const POLL_MS = 200;

/** Polls less often than `until`, to leave the CPUs to the cluster. */
export function eventually(description: string, isTrue: () => boolean | Promise<boolean>): Promise<true> {
  return until(description, async () => (await isTrue()) || pause(POLL_MS, undefined), WAIT_MS);
}

export class MixedCluster {
  /** The running servers. */
  readonly servers = new Map<string, DevNode>();
  /** Every process that was started, oldest first. */
  readonly processes: (SpawnedNode & { readonly name: string; readonly build: Build })[] = [];
  readonly killed = new Set<string>();
  readonly token = randomBytes(32).toString('hex');
  readonly folder: string;
  /** Null with the built-in NATS. */
  readonly nats: NatsServer | null;
  readonly #httpPorts = new Map<string, number>();
  readonly #joinAddresses = new Map<string, string>();

  private constructor(folder: string, nats: NatsServer | null) {
    this.folder = folder;
    this.nats = nats;
  }

  static async create(nats: 'external' | 'built-in'): Promise<MixedCluster> {
    const cluster = new MixedCluster(await temporaryDirectory(), nats === 'external' ? await startNatsServer() : null);
    await writeFile(cluster.path('key'), randomBytes(32).toString('hex'), { mode: 0o600 });
    await writeFile(cluster.path('token'), cluster.token, { mode: 0o600 });
    if (nats === 'built-in')
      for (const name of SERVERS) cluster.#joinAddresses.set(name, `127.0.0.1:${await freeJoinPort()}`);
    return cluster;
  }

  /** With the built-in NATS, the agent has an identity instead of the cluster key. */
  async form(): Promise<void> {
    await Promise.all(SERVERS.map((name) => this.start(name, 'released')));
    await eventually(
      'the cluster is at feature level 10, the last of data format 1',
      async () => (await this.status())['feature_level'] === 10,
    );
    const created =
      this.nats === null
        ? await this.call('POST', '/v1/join-tokens', { status: 201, body: { tags: { on: 'a1' } } })
        : null;
    const flags = created ? ['--join-token', String(created.body['token'])] : ['--cluster-key-file', this.path('key')];
    await (await this.#spawn('agent', 'a1', 'released', flags)).up;
    await this.untilAlive('a1');
  }

  /** Returns a path in the cluster's temporary folder. A node's name gives its data directory. */
  path(...names: readonly string[]): string {
    return join(this.folder, ...names);
  }

  /** Returns client options for the external NATS, or else for the built-in NATS of the server `name`. */
  natsLogin(name: string): NodeConnectionOptions {
    if (this.nats !== null) return { servers: new URL(this.nats.url).host, token: this.nats.token };
    const tls = { caFile: this.path(name, 'cluster-ca.pem') };
    return { servers: this.#joinAddresses.get(name) ?? '', user: 'client', pass: this.token, tls };
  }

  /** Starts a server without waiting for it. */
  async launch(name: string, build: Build): Promise<SpawnedNode> {
    const port = this.#httpPorts.get(name) ?? (await freePort());
    this.#httpPorts.set(name, port);
    return this.#spawn('server', name, build, [
      ...['--http-addr', `127.0.0.1:${port}`, '--bootstrap-expect', '3'],
      ...['--cluster-key-file', this.path('key'), '--api-token-file', this.path('token')],
      ...(this.nats === null ? ['--encryption', 'required'] : []),
    ]);
  }

  async start(name: string, build: Build = 'current'): Promise<void> {
    await this.#untilReady(name, await this.launch(name, build));
  }

  /** Adds a server of the current build with an empty directory. */
  async add(name: string): Promise<void> {
    const spawnedNode = await this.launch(name, 'current');
    await eventually(`${name} is waiting`, async () =>
      JSON.stringify((await this.status())['waiting']).includes(`"${name}"`),
    );
    await this.call('POST', `/v1/cluster/servers/${name}`, { timeoutMs: WAIT_MS });
    await this.#untilReady(name, spawnedNode);
    await eventually(`${name} is a voter`, async () => (await this.status())['settled'] === true);
  }

  async stop(name: string): Promise<void> {
    const { code, signal } = await this.#take(name).stop();
    assert.equal(code ?? signal, 0, `the exit code of ${name} after SIGTERM`);
  }

  async kill(name: string): Promise<void> {
    this.killed.add(name);
    const { signal } = await this.#take(name).stop('SIGKILL');
    assert.equal(signal, 'SIGKILL', `${name} had already exited`);
  }

  /** A rolling restart. */
  async restart(names: readonly string[], build: Build = 'current'): Promise<void> {
    for (const name of names) {
      await this.stop(name);
      await this.start(name, build);
    }
  }

  server(name: string): DevNode {
    return this.servers.get(name) ?? assert.fail(`${name} is not running`);
  }

  /** Retries on all running servers, or only on `server`. */
  call(method: string, path: string, options: RetryOptions & { readonly server?: string } = {}): Promise<Reply> {
    const { server, ...rest } = options;
    const servers = () => (server === undefined ? this.servers.values() : [this.server(server)]);
    return callWithRetry(servers, method, path, { ...rest, headers: { Authorization: `Bearer ${this.token}` } });
  }

  async status(): Promise<Reply['body']> {
    return (await this.call('GET', '/v1/cluster')).body;
  }

  leader(): Promise<string> {
    return until('a running server is the leader', async () => {
      const leader = String((await this.status())['leader']);
      return this.servers.has(leader) ? leader : undefined;
    });
  }

  async makeLeader(name: string): Promise<void> {
    if ((await this.leader()) !== name) await this.call('POST', `/v1/cluster/transfer?to=${name}`);
    await eventually(`${name} is the leader`, async () => (await this.leader()) === name);
  }

  async untilAlive(name: string): Promise<void> {
    await eventually(`${name} is alive`, async () => {
      const { items } = await this.call('GET', '/v1/members?consistent=true');
      return items.some((member) => member['Name'] === name && member['statusText'] === 'alive');
    });
  }

  async untilLogged(name: string, text: string): Promise<void> {
    await eventually(`${name} logs "${text}"`, () => this.server(name).log().includes(text));
  }

  async saveLogs(folder: string): Promise<void> {
    await mkdir(folder, { recursive: true });
    for (const [index, { name, build, log }] of this.processes.entries())
      await writeFile(join(folder, `${name}-${index}-${build}.log`), log());
  }

  async close(): Promise<void> {
    for (const { kill } of this.processes) kill();
    await Promise.all([...this.servers.values()].map((server) => server.stop('SIGKILL')));
    await this.nats?.stop();
  }

  #take(name: string): DevNode {
    const server = this.server(name);
    this.servers.delete(name);
    return server;
  }

  async #untilReady(name: string, spawnedNode: SpawnedNode): Promise<void> {
    this.servers.set(name, await spawnedNode.up);
    await this.call('GET', '/readyz', { server: name });
    await this.untilAlive(name);
  }

  async #spawn(kind: 'server' | 'agent', name: string, build: Build, flags: readonly string[]): Promise<SpawnedNode> {
    // A server takes the first free port of the list.
    const peers = new Set([this.#joinAddresses.get(name) ?? [], ...this.#joinAddresses.values()].flat());
    const network = this.nats === null ? ['--join', [...peers].join()] : ['--nats-url', this.nats.url];
    const spawnedNode = await spawnNode(kind, {
      command: [process.execPath, build === 'released' ? RELEASED_MAIN : MAIN],
      directory: this.path(name),
      args: ['--node-name', name, '--cluster', CLUSTER, '--tag', `on=${name}`, ...network, ...flags],
      environment: {
        PATH: `${dirname(await findNatsServer())}:/usr/bin:/bin`,
        CARILLON_TEST_FORMAT_2: build === 'current' ? '' : '0',
      },
    });
    this.processes.push({ ...spawnedNode, name, build });
    return spawnedNode;
  }
}
