/**
 * A cluster of real server and agent processes from the build, on one machine with a real nats-server. A killed node
 * keeps its directory when it is restarted under the same name.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from 'nats';
import { callWithRetry, type RetryOptions } from './call-with-retry.ts';
import {
  type DevNode,
  type DevNodeOptions,
  NEWEST_LEVEL,
  type ProcessResult,
  type Reply,
  spawnNode,
  temporaryDirectory,
  until,
} from './dev-node.ts';
import { type NatsServer, startNatsServer } from './nats-server.ts';

export interface ClusterOptions {
  /** Default: a new server, stopped with the cluster. */
  readonly nats?: NatsServer;
  /** Default: a unique name. */
  readonly name?: string;
  /** The value of `--bootstrap-expect`. Default 3. */
  readonly expect?: number;
  /** The command that starts a node. Default: this build. */
  readonly command?: DevNodeOptions['command'];
  /** Sent with each request. Default: none. */
  readonly headers?: Readonly<Record<string, string>>;
}

const ROUNDS_MAX = 3;

/** A started node that may not be up yet, or may exit. */
export type SpawnedNode = Awaited<ReturnType<typeof spawnNode>>;

export class Cluster {
  readonly name: string;
  readonly nats: NatsServer;
  readonly #expect: number;
  readonly #headers: Readonly<Record<string, string>>;
  /** The command for nodes that start from now on. Undefined means this build. */
  command: DevNodeOptions['command'];
  readonly #keyFile: string;
  readonly #directories = new Map<string, string>();
  readonly #extras = new Map<string, readonly string[]>();
  /** The running servers. */
  readonly servers = new Map<string, DevNode>();
  readonly agents = new Map<string, DevNode>();

  private constructor(
    options: ClusterOptions & Required<Pick<ClusterOptions, 'name' | 'nats' | 'expect'>>,
    keyFile: string,
  ) {
    this.name = options.name;
    this.nats = options.nats;
    this.#expect = options.expect;
    this.#headers = options.headers ?? {};
    this.command = options.command;
    this.#keyFile = keyFile;
  }

  static async create(options: ClusterOptions = {}): Promise<Cluster> {
    const { name = `t${randomUUID().slice(0, 8)}`, expect = 3 } = options;
    const nats = options.nats ?? (await startNatsServer());
    if (options.nats === undefined) nats.unref();
    const keyFile = join(await temporaryDirectory(), 'cluster.key');
    await writeFile(keyFile, randomBytes(32).toString('hex'));
    await chmod(keyFile, 0o600);
    return new Cluster({ ...options, nats, name, expect }, keyFile);
  }

  /** Starts servers s1, s2, … without slots, and agents with their tags. Resolves once the cluster accepts writes. */
  static async start(
    options: ClusterOptions & { readonly servers?: number; readonly agents?: Readonly<Record<string, string>> },
  ): Promise<Cluster> {
    const { servers = 3, agents = {} } = options;
    const cluster = await Cluster.create({ expect: servers, ...options });
    const names = Array.from({ length: servers }, (_unused, number) => `s${number + 1}`);
    await Promise.all(names.map((name) => cluster.startServer(name)));
    await Promise.all(Object.entries(agents).map(([name, tag]) => cluster.startAgent(name, ['--tag', tag])));
    await cluster.untilMembers(servers + Object.keys(agents).length);
    if (cluster.command === undefined) await cluster.untilNewestLevel();
    return cluster;
  }

  async directoryOf(name: string): Promise<string> {
    const directory = this.#directories.get(name) ?? (await temporaryDirectory());
    this.#directories.set(name, directory);
    return directory;
  }

  /** Starts a node without waiting for it. `extraArgs` is reused when the node restarts. */
  async spawn(kind: 'server' | 'agent', name: string, extraArgs?: readonly string[]): Promise<SpawnedNode> {
    const directory = await this.directoryOf(name);
    if (extraArgs !== undefined) this.#extras.set(name, extraArgs);
    const args = ['--node-name', name, '--cluster', this.name, '--nats-url', this.nats.url];
    args.push('--cluster-key-file', this.#keyFile, '--log-level', 'info');
    if (kind === 'server') {
      args.push('--http-addr', '127.0.0.1:0', '--bootstrap-expect', String(this.#expect), '--slots', '0');
    }
    const command = this.command === undefined ? {} : { command: this.command };
    return spawnNode(kind, { ...command, directory, args: [...args, ...(this.#extras.get(name) ?? [])] });
  }

  async startServer(name: string, extraArgs?: readonly string[]): Promise<DevNode> {
    const node = await (await this.spawn('server', name, extraArgs)).up;
    this.servers.set(name, node);
    return node;
  }

  async startAgent(name: string, extraArgs?: readonly string[]): Promise<DevNode> {
    const node = await (await this.spawn('agent', name, extraArgs)).up;
    this.agents.set(name, node);
    return node;
  }

  async stop(name: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<ProcessResult> {
    const nodes = this.servers.has(name) ? this.servers : this.agents;
    const node = nodes.get(name);
    if (node === undefined) throw new Error(`${name} is not up`);
    nodes.delete(name);
    return node.stop(signal);
  }

  /** Gives the node an empty directory at its next start. */
  wipe(name: string): void {
    this.#directories.delete(name);
  }

  get anyServer(): DevNode {
    const [server] = this.servers.values();
    if (server === undefined) throw new Error('no server is up');
    return server;
  }

  /** Retries on all running servers, using `callWithRetry`. */
  call(method: string, path: string, options: RetryOptions = {}): Promise<Reply> {
    const headers = { ...this.#headers, ...options.headers };
    return callWithRetry(() => this.servers.values(), method, path, { ...options, headers });
  }

  /** Returns the server that reports itself as the leader; the others may not know yet. */
  async leader(): Promise<string> {
    return until('a leader is elected', async () => {
      for (const [name, server] of this.servers) {
        const reply = await server
          .call('GET', '/v1/isleader', { headers: this.#headers, timeoutMs: 2_000 })
          .catch(() => undefined);
        if (reply?.status === 200) return name;
      }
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
      const reply = await this.anyServer.call('GET', '/v1/members', { timeoutMs: 2_000 }).catch(() => undefined);
      if (reply?.status !== 200) return undefined;
      const alive = reply.items.filter((member) => member['statusText'] === 'alive');
      return alive.length === count ? reply.items : undefined;
    });
  }

  /** Waits until every server reports the newest feature level. */
  async untilNewestLevel(): Promise<void> {
    for (const server of this.servers.values()) {
      await until('the cluster is at the newest feature level', async () => {
        const options = { headers: this.#headers, timeoutMs: 2_000 };
        const reply = await server.call('GET', '/v1/cluster', options).catch(() => undefined);
        return reply?.body['feature_level'] === NEWEST_LEVEL ? true : undefined;
      });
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
    await this.nats.stop();
  }
}
