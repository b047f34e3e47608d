/** A real server and an agent on a virtual clock, behind the real HTTP routes. Any internal error fails the test. */
import assert from 'node:assert/strict';
import { setImmediate as turn } from 'node:timers/promises';
import { TokenCache } from '../../src/api/access/token-cache.ts';
import type { ApiContext } from '../../src/api/request.ts';
import { type Random, seededRandom } from '../../src/base/random.ts';
import { silentLog } from '../../src/base/telemetry.ts';
import type { AttemptSpec } from '../../src/executors/executor.ts';
import type { Notifier } from '../../src/messages/notification.ts';
import { NOOP_NOTIFIER } from '../../src/messages/notifier-actor.ts';
import { recoverServer } from '../../src/node/recover-server.ts';
import type { State } from '../../src/scheduler/state/core/state.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import type { Disk } from '../../src/store/disk.ts';
import { VirtualTurns } from '../actors/virtual-turns.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { MemoryNetwork } from '../cluster/memory-transport.ts';
import { pick } from '../helpers/seed.ts';
import { NOON_MS, schedules } from '../scheduler/machine.ts';
import { CLUSTER_UUID } from '../sim/runtime/members.ts';
import { stateOf } from '../sim/runtime/node-status.ts';
import { type AttemptBehaviour, SimExecutor } from '../sim/runtime/sim-executor.ts';
import { type NodeEnvironment, SimNode } from '../sim/runtime/sim-node.ts';
import { SimLog } from '../sim/runtime/sim-platform.ts';
import { type Reply, type Setup, setup } from './http-transport.ts';
import { Replica } from './replica.ts';

export interface ApiRequest {
  readonly method: string;
  readonly url: string;
  readonly body?: unknown;
  readonly headers?: Record<string, string>;
}

export interface ClusterOptions {
  /** Agents in addition to `agent`. */
  readonly moreAgents?: number;
  /** Servers in addition to `server`. */
  readonly moreServers?: number;
  /** Of each node. Default: 3. */
  readonly slots?: number;
  /** Keeps generated request IDs apart from those in a restored backup. */
  readonly firstRequestId?: number;
  readonly notifier?: Notifier;
  /** Lets the API store secrets. The nodes cannot decrypt them. */
  readonly secrets?: ApiContext['secrets'];
  /** Replaces the simulated `shell` executor of each node. */
  readonly executors?: Partial<Pick<NodeEnvironment, 'executor' | 'executorKinds'>>;
}

const SERVER_ID = '1'.padStart(32, '0');
export const AGENT_ID = '2'.padStart(32, '0');
const WAIT_MS_MAX = 120_000;
const RUN_MS = [0, 0, 10, 300, 2_000, 20_000];

export class VirtualCluster {
  readonly replica = new Replica();
  readonly servers: readonly SimNode[];
  /** The leader, which gets the requests. */
  server: SimNode;
  readonly agent: SimNode;
  /** Replaces the random duration and outcome of attempts. */
  fateOf: ((task: AttemptSpec) => AttemptBehaviour) | undefined;
  readonly #clock = new VirtualClock(NOON_MS);
  readonly #turns = new VirtualTurns();
  readonly #random: Random;
  readonly #agents: SimNode[];
  readonly #executorKinds: readonly string[];
  readonly #secrets: ApiContext['secrets'];
  readonly #failures: unknown[] = [];
  #http: Setup | undefined;
  #requestIds: number;
  #boots = 0;
  #isReset = false;

  constructor(
    seed: number,
    {
      moreAgents = 0,
      moreServers = 0,
      slots = 3,
      firstRequestId = 0,
      notifier = NOOP_NOTIFIER,
      executors,
      secrets,
    }: ClusterOptions = {},
  ) {
    this.#random = seededRandom(seed);
    this.#requestIds = firstRequestId;
    this.#secrets = secrets;
    const environment = { ...this.#environment(notifier), ...executors };
    this.#executorKinds = [...(executors?.executorKinds ?? ['shell', 'http']), 'worker'];
    const voters = Array.from({ length: 1 + moreServers }, (_, at) => `${at}${SERVER_ID.slice(1)}`);
    const node = (id: string, nodeName: string) => {
      const config = {
        ...{ nodeName, cluster: 'test', isServer: voters.includes(id), tags: { role: nodeName }, slots },
        ...{ formation: { clusterUuid: CLUSTER_UUID, voters }, minFreeBytes: 0, version: '', address: '' },
      };
      // Each start of a node is a reboot of its machine.
      const configWithBootId = Object.defineProperty(config, 'machineBoot', {
        enumerable: true,
        get: () => `boot-${++this.#boots}`,
      });
      return new SimNode({
        id,
        config: configWithBootId,
        random: this.#random,
        rate: 1,
        knownLevel: KNOWN_LEVEL,
        world: environment,
      });
    };
    this.servers = voters.map((id, at) => node(id, `s${at + 1}`));
    this.server = this.servers[0] as SimNode;
    this.agent = node(AGENT_ID, 'a1');
    this.#agents = [this.agent];
    for (let agentNumber = 2; agentNumber <= 1 + moreAgents; agentNumber += 1)
      this.#agents.push(node(String(agentNumber + 1).padStart(32, '0'), `a${agentNumber}`));
  }

  get context(): Setup['context'] {
    return this.#http?.context ?? assert.fail('the cluster has not been started');
  }

  get nowMs(): number {
    return this.#clock.now() + this.server.skewMs;
  }

  get state(): State {
    return stateOf(this.server);
  }

  /** Starts the nodes that are down, and waits until a server leads at its highest feature level and has registered. */
  async start(): Promise<void> {
    const isServerNew = !this.server.isUp;
    const nodes = [...this.servers, ...this.#agents];
    for (const node of nodes) node.start();
    await this.#until(() => nodes.every(({ running }) => running !== undefined));
    for (const server of this.servers) for (const peer of this.servers) if (peer !== server) peer.recordBoot(server);
    await this.#until(() => this.#leader() !== undefined);
    this.server = this.#leader() as SimNode;
    for (const agent of this.#agents) for (const server of this.servers) agent.recordBoot(server);
    await this.#until(() => this.state.meta.featureLevel === this.server.knownLevel);
    await this.#until(() => this.state.get(keys.node(this.server.id)) !== undefined);
    if (!isServerNew) return;
    const { backend, system, work } = this.server.running ?? {};
    assert.ok(backend != null && system !== undefined && work !== undefined);
    this.#http = setup({
      backend,
      clock: system.clock,
      executors: this.#executorKinds,
      workers: work.workers,
      ...(this.#secrets && { secrets: this.#secrets }),
      log: new SimLog({}, (level, message, fields) => this.#checkLogLine(level, message, fields)),
      joinTerms: () => ({ pin: undefined, flags: '--join s1' }),
      access: { tokens: new TokenCache(backend), apiToken: null, natsRole: null },
      makeRequestId: () => `generated-${++this.#requestIds}`,
    });
    await this.settled(backend.catchUp().then(() => backend.refreshFacts()));
  }

  /** After a restart, `start` returns before the nodes can run jobs again. */
  async untilSessionsOpen(): Promise<void> {
    await this.#until(() =>
      [...this.servers, ...this.#agents].every(({ id, running }) => {
        const row = this.state.get(keys.node(id));
        return row?.isOpen === true && row.boot === running?.self.boot;
      }),
    );
    await this.settled(this.context.backend.catchUp());
  }

  /** Crashes the leader, and starts it again once another server leads. */
  async failOver(): Promise<void> {
    const old = this.server;
    this.crash(old);
    await this.#until(() => this.#leader() !== undefined);
    await this.start();
    assert.notEqual(this.server.id, old.id);
  }

  #leader(): SimNode | undefined {
    return this.servers.find(({ id, running }) => running?.progress()?.isReady && running.progress()?.leader === id);
  }

  crash(node: SimNode): void {
    node.crash(this.#random, 'prefix');
  }

  /** Runs `cluster recover --reset-clock` on the stopped server. `replica` cannot follow from then on. */
  async resetClock(prepare?: (disk: Disk) => void): Promise<void> {
    this.#isReset = true;
    const disk = this.server.drive.open();
    prepare?.(disk);
    const options = { disk, log: silentLog, version: '', knownLevel: KNOWN_LEVEL, mint: () => SERVER_ID };
    const recovery = recoverServer({ ...options, nowMs: this.nowMs, zones: schedules.zones, resetsClock: true });
    await this.settled(recovery.finally(() => disk.close()));
  }

  /** Sends the requests concurrently, so that the leader prepares each without seeing the effects of the others. */
  send(requests: readonly ApiRequest[]): Promise<Reply[]> {
    const http = this.#http;
    assert.ok(http !== undefined, 'the cluster has been started');
    return this.settled(
      Promise.all(requests.map(({ method, url, body, headers }) => http.call(method, url, body, headers))),
    );
  }

  async runFor(virtualMs: number): Promise<void> {
    let isDone = false;
    this.#clock.after(virtualMs, () => {
      isDone = true;
    });
    while (!isDone) this.#step();
    await turn();
  }

  /** Skips idle time, which is much cheaper than running its timers. For a wrong clock, set a node's `skewMs`. */
  jump(wallMs: number): void {
    for (const node of [...this.servers, ...this.#agents]) {
      node.skewMs += wallMs;
      node.skippedMs += wallMs;
    }
  }

  /** Advances the virtual clock until the promise has settled. */
  async settled<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.#until(() => isSettled);
    return promise;
  }

  async #until(condition: () => boolean): Promise<void> {
    const untilMs = this.#clock.monotonic() + WAIT_MS_MAX;
    for (;;) {
      await turn();
      this.#runPendingTurns();
      if (condition()) return;
      assert.ok(this.#clock.monotonic() < untilMs, `timed out waiting for ${condition}`);
      this.#step();
    }
  }

  #step(): void {
    this.#clock.runNext();
    this.#runPendingTurns();
  }

  #runPendingTurns(): void {
    this.#turns.runAll();
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  /** Some exceptions are caught and only logged. */
  #checkLogLine(level: string, message: string, fields: object): void {
    if (level === 'error') this.#failures.push(new Error(`error logged: ${message} ${JSON.stringify(fields)}`));
  }

  #environment(notifier: Notifier): NodeEnvironment {
    const [clock, random] = [this.#clock, this.#random];
    const onStart = (task: AttemptSpec): AttemptBehaviour =>
      this.fateOf?.(task) ?? {
        runMs: pick(random, RUN_MS),
        outcome: pick(random, ['succeeded', 'succeeded', 'failed'] as const),
        outputBytes: 5,
      };
    return {
      clock,
      turns: this.#turns,
      network: new MemoryNetwork({ clock, cluster: CLUSTER_UUID }),
      zonesOf: () => schedules.zones,
      serverIds: () => this.servers.map(({ id }) => id),
      writeDelayMs: () => 1,
      hopMs: () => 0,
      isThreaded: false,
      isNewer: () => false,
      executor: (_node, incarnation) => new SimExecutor({ clock: incarnation.main.clock, onStart }),
      messenger: () => notifier,
      probes: () => ({
        onApplied: (state, entry, events) => {
          try {
            if (!this.#isReset) this.replica.follow(state, entry, events);
          } catch (error) {
            this.#failures.push(error);
          }
        },
      }),
      onLine: (_node, level, message, fields) => this.#checkLogLine(level, message, fields),
      onFailed: (_node, error) => void this.#failures.push(error),
      onStopped: () => {},
      onSend: () => {},
      onHint: (_node, _about, callback) => void callback(),
      diskWatch: () => ({ onPromise: () => {}, verdict: () => 'fine', later: (run) => void clock.after(0, run) }),
    };
  }
}
