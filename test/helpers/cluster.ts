/**
 * A cluster of real server and agent processes from the build, on one machine with a real nats-server. A killed node
 * keeps its directory when it is restarted under the same name.
 */

import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { dirname, join } from 'node:path';
import { connect } from 'nats';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { callWithRetry, type RetryOptions } from './call-with-retry.ts';
import {
  carillon,
  type DevNode,
  type DevNodeOptions,
  MAIN,
  MAIN_COMMAND,
  type ProcessResult,
  type Reply,
  spawnNode,
  temporaryDirectory,
  until,
} from './dev-node.ts';
import { freeJoinPort } from './free-port.ts';
import { findNatsServer, type NatsServer, startNatsServer } from './nats-server.ts';

type Command = DevNodeOptions['command'];

export interface ClusterOptions extends Pick<DevNodeOptions, 'command' | 'checksSchemas'> {
  /** The external NATS. Default: a new server, stopped with the cluster. */
  readonly nats?: NatsServer;
  /** These servers run the built-in NATS instead. Agents then need a join token or the cluster key in their arguments. */
  readonly join?: readonly string[];
  /** All servers get the same `--join` list, and take their ports in starting order. Default: each lists its own port first. */
  readonly sharesJoinList?: boolean;
  /** Default: a unique name, or the product's default with `join`. */
  readonly name?: string;
  /** The value of `--bootstrap-expect`. Default 3. */
  readonly expect?: number;
  /** Default: a file with a new cluster key. */
  readonly keyFile?: string;
  /** The admin token, which the servers require and each request sends. Default: none. */
  readonly token?: string;
  /** Sent with each request. Default: only `token`. */
  readonly headers?: Readonly<Record<string, string>>;
  /** For every server. Default: `--slots 0`. */
  readonly serverArgs?: readonly string[];
  /**
   * Leaves out `--encryption off`, with which tests need no CA, and the own user as `--job-user`, with which operators may
   * save commands.
   */
  readonly hasSecureDefaults?: boolean;
}

export type Setup = ClusterOptions & Pick<Cluster, 'addresses' | 'folder' | 'keyFile'>;

export const SERVERS = ['s1', 's2', 's3'] as const;
const ROUNDS_MAX = 3;

/** A started node that may not be up yet, or may exit. */
export type SpawnedNode = Awaited<ReturnType<typeof spawnNode>>;

export async function secretFile(content = randomBytes(32).toString('hex')): Promise<string> {
  const file = join(await temporaryDirectory(), 'secret');
  await writeFile(file, content, { mode: 0o600 });
  return file;
}

export class Cluster {
  readonly name: string;
  readonly keyFile: string;
  readonly token: string;
  readonly headers: Readonly<Record<string, string>>;
  /** A temporary folder for the test's files. */
  readonly folder: string;
  /** The address of each server's built-in NATS. Empty without `join`. */
  readonly addresses: ReadonlyMap<string, string>;
  /** The command for nodes that start from now on. Undefined means this build. */
  command: Command;
  readonly #options: ClusterOptions;
  readonly #directories = new Map<string, string>();
  readonly #extras = new Map<string, readonly string[]>();
  /** The running servers. */
  readonly servers = new Map<string, DevNode>();
  readonly agents = new Map<string, DevNode>();
  /** Every process that was started, oldest first. */
  readonly processes: (SpawnedNode & { readonly name: string })[] = [];

  protected constructor(setup: Setup) {
    this.#options = setup;
    this.name = setup.name ?? 'carillon';
    this.keyFile = setup.keyFile;
    this.token = setup.token ?? '';
    this.headers = setup.headers ?? (this.token === '' ? {} : { Authorization: `Bearer ${this.token}` });
    this.folder = setup.folder;
    this.addresses = setup.addresses;
    this.command = setup.command;
  }

  /** Starts no node yet. */
  static async create(options: ClusterOptions = {}): Promise<Cluster> {
    return new Cluster(await Cluster.prepare(options));
  }

  protected static async prepare(options: ClusterOptions): Promise<Setup> {
    const addresses = new Map<string, string>();
    for (const name of options.join ?? []) addresses.set(name, `127.0.0.1:${await freeJoinPort()}`);
    const { keyFile = await secretFile(), token } = options;
    const serverArgs = [...(options.serverArgs ?? ['--slots', '0'])];
    if (token !== undefined) serverArgs.push('--api-token-file', await secretFile(token));
    const setup = { ...options, addresses, keyFile, serverArgs, folder: await temporaryDirectory() };
    if (options.join !== undefined) return setup;
    const nats = options.nats ?? (await startNatsServer());
    if (options.nats === undefined) nats.unref();
    return { name: `t${randomUUID().slice(0, 8)}`, expect: 3, ...setup, nats };
  }

  /** Starts servers s1, s2, … without slots, and agents with their tags. Resolves once the cluster accepts writes. */
  static async start(
    options: ClusterOptions & { readonly servers?: number; readonly agents?: Readonly<Record<string, string>> },
  ): Promise<Cluster> {
    const { servers = 3, agents = {} } = options;
    const cluster = await Cluster.create({ expect: servers, ...options });
    const names = Array.from({ length: servers }, (_unused, number) => `s${number + 1}`);
    await cluster.startServers(names);
    await Promise.all(Object.entries(agents).map(([name, tag]) => cluster.startAgent(name, ['--tag', tag])));
    await cluster.untilMembers(servers + Object.keys(agents).length);
    if (cluster.command === undefined) await cluster.untilNewestLevel();
    return cluster;
  }

  get nats(): NatsServer {
    return this.#options.nats ?? assert.fail('the cluster has no external NATS');
  }

  get peers(): string[] {
    return [...this.addresses.values()];
  }

  path(...names: readonly string[]): string {
    return join(this.folder, ...names);
  }

  async directoryOf(name: string): Promise<string> {
    const directory = this.#directories.get(name) ?? (await temporaryDirectory());
    this.#directories.set(name, directory);
    return directory;
  }

  /** Starts a node without waiting until it is up. `extraArgs` overrides the options, and is reused when the node restarts. */
  async spawn(
    kind: 'server' | 'agent',
    name: string,
    extraArgs?: readonly string[],
    command?: Command,
  ): Promise<SpawnedNode> {
    const { nats, sharesJoinList, checksSchemas = true } = this.#options;
    const directory = await this.directoryOf(name);
    if (extraArgs !== undefined) this.#extras.set(name, extraArgs);
    const spawned = await spawnNode(kind, {
      command: command ?? this.command ?? MAIN_COMMAND,
      directory,
      args: [
        ...this.#relaxedArgs(command ?? this.command),
        ...this.#argsOf(kind, name),
        ...(this.#extras.get(name) ?? []),
      ],
      environment: nats === undefined ? { PATH: `${dirname(await findNatsServer())}:/usr/bin:/bin` } : {},
      checksSchemas,
    });
    this.processes.push({ ...spawned, name });
    if (sharesJoinList && kind === 'server')
      await until(`${name} has taken a port`, async () => /connected to NATS.*\n/.exec(spawned.log())?.[0], 90_000);
    return spawned;
  }

  async startServer(name: string, extraArgs?: readonly string[], command?: Command): Promise<DevNode> {
    const node = await (await this.spawn('server', name, extraArgs, command)).up;
    this.servers.set(name, node);
    return node;
  }

  async startServers(names: readonly string[], extraArgs?: readonly string[]): Promise<void> {
    const starting = new Map<string, SpawnedNode>();
    for (const name of names) starting.set(name, await this.spawn('server', name, extraArgs));
    await Promise.all([...starting].map(async ([name, { up }]) => this.servers.set(name, await up)));
  }

  async startAgent(name: string, extraArgs?: readonly string[], command?: Command): Promise<DevNode> {
    const node = await (await this.spawn('agent', name, extraArgs, command)).up;
    this.agents.set(name, node);
    return node;
  }

  node(name: string): DevNode {
    return this.servers.get(name) ?? this.agents.get(name) ?? assert.fail(`${name} is not up`);
  }

  async stop(name: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<ProcessResult> {
    const node = this.node(name);
    if (!this.servers.delete(name)) this.agents.delete(name);
    return node.stop(signal);
  }

  /** Stops a running node gracefully, and starts it with its data. */
  async restart(name: string, extraArgs?: readonly string[], command?: Command): Promise<DevNode> {
    const isServer = this.servers.has(name);
    await this.stop(name);
    return isServer ? this.startServer(name, extraArgs, command) : this.startAgent(name, extraArgs, command);
  }

  /** Gives the node an empty directory at its next start. */
  wipe(name: string): void {
    this.#directories.delete(name);
  }

  get anyServer(): DevNode {
    return [...this.servers.values()][0] ?? assert.fail('no server is up');
  }

  /** Retries on all running servers, or only on `server`, using `callWithRetry`. */
  call(method: string, path: string, options: RetryOptions & { readonly server?: string } = {}): Promise<Reply> {
    const servers = () => (options.server === undefined ? this.servers.values() : [this.node(options.server)]);
    return callWithRetry(servers, method, path, { ...options, headers: { ...this.headers, ...options.headers } });
  }

  cli(...args: readonly string[]): Promise<ProcessResult> {
    return carillon(args, { CARILLON_URL: this.anyServer.url, CARILLON_TOKEN: this.token });
  }

  async status(): Promise<Reply['body']> {
    return (await this.call('GET', '/v1/cluster')).body;
  }

  async createJoinToken(body: object = {}): Promise<string> {
    return String((await this.call('POST', '/v1/join-tokens', { body, status: 201 })).body['token']);
  }

  /** Returns the server that reports itself as the leader; the others may not know yet. */
  async leader(): Promise<string> {
    return until('a leader is elected', async () => {
      for (const [name, server] of this.servers) if (await this.probe(server, '/v1/isleader')) return name;
      return undefined;
    });
  }

  /**
   * Checks that `action` causes no leader change. A busy machine can also cause one, so this retries: an action that
   * deposes the leader does so every time.
   */
  async assertLeaderUnchanged(action: () => Promise<void>): Promise<void> {
    const leaders: string[] = [];
    for (let round = 1; round <= ROUNDS_MAX; round += 1) {
      const leader = await this.leader();
      await action();
      const next = await this.leader();
      if (next === leader) return;
      leaders.push(`${leader} → ${next}`);
    }
    throw new Error(`the leader changed in every round: ${leaders.join(', ')}`);
  }

  /** Waits until the first server sees `count` live nodes. */
  async untilMembers(count: number): Promise<readonly Readonly<Record<string, unknown>>[]> {
    return until(`${count} members are alive`, async () => {
      const members = (await this.probe(this.anyServer, '/v1/members'))?.items;
      return members?.filter((member) => member['statusText'] === 'alive').length === count ? members : undefined;
    });
  }

  untilAlive(name: string): Promise<Reply['body']> {
    const find = async () => (await this.#liveMembers()).find((member) => member['Name'] === name);
    return until(`${name} is alive`, find, 60_000);
  }

  /** Waits as an operator does between restarts: until all nodes are alive and no link is known to be broken. */
  async untilHealthy(): Promise<void> {
    const areAlive = async () => (await this.#liveMembers()).length === this.servers.size + this.agents.size;
    const isHealthy = async () => ((await areAlive()) && (await this.linkStatus()) !== 'broken') || undefined;
    await until('all nodes are alive and linked', isHealthy, 60_000);
  }

  /** Undefined for a build that does not check links. */
  async linkStatus(): Promise<string | undefined> {
    return ((await this.status())['links'] as { readonly status: string } | undefined)?.status;
  }

  /** Waits until every server reports the newest feature level. */
  async untilNewestLevel(): Promise<void> {
    for (const server of this.servers.values()) {
      const level = async () => (await this.probe(server, '/v1/cluster'))?.body['feature_level'];
      await until('the feature level is the newest', async () => (await level()) === KNOWN_LEVEL || undefined);
    }
  }

  /** A server joins the NATS queue group shortly after it is up. */
  async untilAllServeNats(): Promise<void> {
    const client = await connect({ servers: `127.0.0.1:${this.nats.port}`, token: this.nats.token });
    await until('all servers respond over NATS', async () => {
      const options = { strategy: 'count', maxMessages: this.servers.size, maxWait: 1_000 } as const;
      let count = 0;
      try {
        for await (const _reply of await client.requestMany('$SRV.PING.carillon', '', options)) count += 1;
      } catch {
        // No responders yet.
      }
      return count === this.servers.size ? true : undefined;
    });
    await client.close();
  }

  async close(): Promise<void> {
    const names = [...this.agents.keys(), ...this.servers.keys()];
    await Promise.all(names.map((name) => this.stop(name, 'SIGKILL')));
    for (const { kill } of this.processes) kill();
    await this.#options.nats?.stop();
  }

  /** Sends one request. Returns undefined unless it succeeds. */
  protected async probe(server: DevNode, path: string): Promise<Reply | undefined> {
    const reply = await server.call('GET', path, { headers: this.headers, timeoutMs: 2_000 }).catch(() => undefined);
    return reply?.status === 200 ? reply : undefined;
  }

  async #liveMembers(): Promise<Reply['items']> {
    const { items } = await this.call('GET', '/v1/members?consistent=true');
    return items.filter((member) => member['statusText'] === 'alive');
  }

  #relaxedArgs(command: Command = MAIN_COMMAND): readonly string[] {
    const { nats, hasSecureDefaults } = this.#options;
    if (hasSecureDefaults) return [];
    // An earlier build refuses its own user.
    const user = command.includes(MAIN) ? ['--job-user', userInfo().username] : [];
    return nats === undefined ? [...user, '--encryption', 'off'] : user;
  }

  #argsOf(kind: 'server' | 'agent', name: string): readonly string[] {
    const { name: cluster, nats, expect, serverArgs = [], sharesJoinList } = this.#options;
    const args = ['--node-name', name, ...(cluster === undefined ? [] : ['--cluster', cluster])];
    // A server takes the first free port of the list.
    const peers = sharesJoinList ? this.peers : new Set([this.addresses.get(name) ?? [], this.peers].flat());
    args.push(
      ...(nats === undefined ? ['--join', [...peers].join()] : ['--nats-url', nats.url, '--log-level', 'info']),
    );
    if (kind === 'server' || nats !== undefined) args.push('--cluster-key-file', this.keyFile);
    if (kind === 'agent') return args;
    if (expect !== undefined) args.push('--bootstrap-expect', String(expect));
    return [...args, '--http-addr', '127.0.0.1:0', ...serverArgs];
  }
}
