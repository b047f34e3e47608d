/** The cluster under test: servers without slots, agents that run the jobs, and NATS. */
import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { type NatsServer, startNatsServer } from '../../helpers/nats-server.ts';
import { ADMIN_TOKEN, call } from './http.ts';
import type { Machine } from './machine.ts';
import { NatsGroup } from './nats-group.ts';
import { Network } from './network.ts';
import { type NodeExit, NodeProcess } from './node-process.ts';
import { Relay } from './relay.ts';
import { TinyDisk } from './tiny-disk.ts';
import { STALL_MS_MAX } from './wait.ts';

export interface ChaosClusterOptions {
  readonly machine: Machine;
  readonly build: string;
  /** The `hold-feature-level` in the environment of every node. */
  readonly heldLevel: number | null;
  readonly minFreeMib: number;
  readonly agentSlots: number;
  readonly servers: number;
  readonly natsServers: number;
  /** Holds data, logs and other files. */
  readonly directory: string;
  /** Called when a node exits unexpectedly. The node is then restarted. */
  readonly onUnexpectedExit: (node: string, exit: NodeExit) => void;
}

const AGENTS = 2;
export const TINY_DISK_MIB = 512;
/** The server that reaches NATS through relays. */
const RELAYED_SERVER = 2;
const RESTART_MS = 1_000;

export class ChaosCluster {
  readonly network: Network;
  readonly nats: NatsGroup;
  readonly servers: NodeProcess[] = [];
  readonly agents: NodeProcess[] = [];
  /** The applications' own NATS, which holds their streams and has no faults. */
  readonly jetStream: NatsServer;
  /** Hold the data of the first servers, a quorum, if mounting is possible. */
  readonly tinyDisks: TinyDisk[] = [];
  /** Between the applications and each server, by URL. */
  readonly clientRelays = new Map<string, Relay>();
  readonly natsRelays: Relay[] = [];
  /** Contains the wall clock offset of the last server. */
  readonly clockFile: string;
  readonly #options: ChaosClusterOptions;
  #isFormed = false;
  #isClosed = false;

  private constructor(options: ChaosClusterOptions, network: Network, nats: NatsGroup, jetStream: NatsServer) {
    this.#options = options;
    this.network = network;
    this.nats = nats;
    this.jetStream = jetStream;
    this.clockFile = join(options.directory, 'clock');
  }

  static async start(options: ChaosClusterOptions): Promise<ChaosCluster> {
    const { machine, directory } = options;
    const network = await Network.create(machine);
    const nats = await NatsGroup.start(network.hubHost, options.natsServers);
    const data = join(directory, 'data');
    await mkdir(join(directory, 'logs'), { recursive: true });
    await mkdir(join(directory, 'functions'));
    const host = network.hubHost;
    const jetStream = await startNatsServer({ host, config: `jetstream { store_dir: "${data}" }` });
    const cluster = new ChaosCluster(options, network, nats, jetStream);
    for (let number = 1; machine.isPrivate && number <= Math.ceil(options.servers / 2); number += 1)
      cluster.tinyDisks.push(await TinyDisk.mount(join(data, `s${number}`), `${TINY_DISK_MIB}m`));
    for (const port of nats.ports) cluster.natsRelays.push(await Relay.start(host, { host, port }));
    await writeFile(join(directory, 'api-token'), ADMIN_TOKEN, { mode: 0o600 });
    await writeFile(join(directory, 'cluster.key'), randomBytes(32).toString('hex'), { mode: 0o600 });
    await cluster.setClock(0);
    for (let number = 1; number <= options.servers; number += 1) cluster.servers.push(await cluster.#server(number));
    for (let number = 1; number <= AGENTS; number += 1) cluster.agents.push(cluster.#agent(number));
    for (const node of cluster.nodes) node.start();
    await cluster.untilComplete(STALL_MS_MAX);
    cluster.#isFormed = true;
    return cluster;
  }

  get nodes(): readonly NodeProcess[] {
    return [...this.servers, ...this.agents];
  }

  get minFreeMib(): number {
    return this.#options.minFreeMib;
  }

  /** The server whose wall clock can be moved. */
  get clockServer(): NodeProcess | undefined {
    return this.#options.machine.faketime === undefined ? undefined : this.servers.at(-1);
  }

  async setClock(offsetSeconds: number): Promise<void> {
    await writeFile(this.clockFile, `${offsetSeconds < 0 ? '' : '+'}${offsetSeconds}\n`);
  }

  /** The first server that reports being leader, if any. */
  async leader(): Promise<NodeProcess | undefined> {
    const leaders = await Promise.all(
      this.servers.map(async (node) => {
        const reply = await call(node, 'GET', '/v1/isleader', { timeoutMs: 700 });
        return reply?.status === 200 ? node : undefined;
      }),
    );
    return leaders.find((node) => node !== undefined);
  }

  /** Waits until every server sees a leader and all nodes alive. */
  async untilComplete(timeoutMs: number): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs;
    const missing = new Set(this.servers);
    for (;;) {
      const exitedNode = this.#isFormed ? undefined : this.nodes.find((node) => !node.isUp);
      if (exitedNode !== undefined) throw new Error(`${exitedNode.name} exited before the cluster formed; see its log`);
      for (const node of missing) if (await this.#isComplete(node)) missing.delete(node);
      if (missing.size === 0) return;
      if (performance.now() > deadlineMs) {
        throw new Error(
          `timed out after ${timeoutMs / 1_000} s waiting for ${[...missing].map(({ name }) => name)} to see all nodes`,
        );
      }
      await pause(100);
    }
  }

  /** JetStream keeps running, for the restores. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.nodes.map((node) => node.kill()));
    await this.nats.close();
    for (const relay of [...this.clientRelays.values(), ...this.natsRelays]) relay.close();
    for (const disk of this.tinyDisks) await disk.unmount();
  }

  async #isComplete(node: NodeProcess): Promise<boolean> {
    const reply = await call(node, 'GET', '/v1/members');
    if (reply?.status !== 200) return false;
    const members = reply.json as readonly {
      readonly Name: string;
      readonly is_alive: boolean;
      readonly is_leader: boolean;
    }[];
    const alive = members.filter(({ is_alive }) => is_alive);
    return (
      this.nodes.every(({ name }) => alive.some(({ Name }) => Name === name)) &&
      members.some(({ is_leader }) => is_leader)
    );
  }

  async #server(number: number): Promise<NodeProcess> {
    const { directory, minFreeMib, servers } = this.#options;
    const serverNetwork = await this.network.addServer(number);
    const args = [
      '--http-addr',
      `${serverNetwork.host}:${serverNetwork.port}`,
      '--bootstrap-expect',
      String(servers),
      '--slots',
      '0',
    ];
    args.push('--min-free-mib', String(minFreeMib), '--api-token-file', join(directory, 'api-token'));
    args.push('--jetstream-url', this.jetStream.url);
    const relay = await Relay.start('127.0.0.1', serverNetwork);
    this.clientRelays.set(`http://127.0.0.1:${relay.port}`, relay);
    return this.#node('server', number, {
      args,
      prefix: serverNetwork.prefix,
      url: `http://${serverNetwork.host}:${serverNetwork.port}`,
      // Variables rather than flags, which a release without continuous backup would refuse.
      environment: {
        CARILLON_BACKUP_DIR: join(directory, 'backups'),
        CARILLON_BACKUP_CONTINUOUS: 'true',
        ...(number === servers && this.#clockEnvironment()),
      },
    });
  }

  #agent(number: number): NodeProcess {
    const args = ['--tag', 'my_role=web', '--tag', 'shell=yes', '--slots', String(this.#options.agentSlots)];
    return this.#node('agent', number, { args, prefix: [], url: '', environment: {} });
  }

  #node(
    kind: 'server' | 'agent',
    number: number,
    nodeSpec: Pick<NodeProcess['spec'], 'args' | 'prefix' | 'url' | 'environment'>,
  ): NodeProcess {
    const { directory, build, heldLevel } = this.#options;
    const name = `${kind === 'server' ? 's' : 'a'}${number}`;
    const natsPorts = name === `s${RELAYED_SERVER}` ? this.natsRelays.map(({ port }) => port) : this.nats.ports;
    const commonArgs = ['--cluster', 'chaos', '--nats-url', this.nats.urlVia(natsPorts)];
    commonArgs.push('--cluster-key-file', join(directory, 'cluster.key'), '--log-level', 'info');
    commonArgs.push('--functions-dir', join(directory, 'functions'));
    return new NodeProcess({
      ...nodeSpec,
      environment: { ...nodeSpec.environment, CARILLON_HOLD_FEATURE_LEVEL: String(heldLevel ?? '') },
      name,
      kind,
      build,
      number,
      directory: join(directory, 'data', name),
      logFile: join(directory, 'logs', `${name}.log`),
      args: [...nodeSpec.args, ...commonArgs],
      onExit: (node, exit) => this.#restart(node, exit),
    });
  }

  #restart(node: NodeProcess, exit: NodeExit): void {
    if (this.#isClosed || !this.#isFormed) return;
    if (!node.hasFailedStorage(exit)) this.#options.onUnexpectedExit(node.name, exit);
    const timer = setInterval(() => {
      if (node.fault !== null) return;
      clearInterval(timer);
      if (!this.#isClosed && !node.isUp) node.start();
    }, RESTART_MS);
  }

  #clockEnvironment(): Record<string, string> {
    const { faketime } = this.#options.machine;
    if (faketime === undefined) return {};
    return {
      LD_PRELOAD: faketime,
      FAKETIME_TIMESTAMP_FILE: this.clockFile,
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_DISABLE_SHM: '1',
      NO_FAKE_STAT: '1',
    };
  }
}
