/** Injects planned faults: picks a target, applies the fault, waits, reverts it, and records the outcome. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Application } from '../applications/application.ts';
import { STORAGE_EXITS } from '../checks/guarantees.ts';
import { type ChaosCluster, TINY_DISK_MIB } from '../cluster/chaos-cluster.ts';
import { call } from '../cluster/http.ts';
import type { NodeProcess } from '../cluster/node-process.ts';
import { damageLog, loseDisk, untilRecovered } from './lost-data.ts';
import type { FaultKind, PlannedFault } from './plan.ts';
import { SyscallFault } from './syscall-fault.ts';

export interface FaultRecord {
  readonly kind: FaultKind;
  /** Null if every possible target already had another fault. */
  readonly target: string | null;
  /** Since the load began. */
  readonly fromMs: number;
  readonly toMs: number;
  readonly outcome: string;
}

export interface FaultsOptions {
  readonly cluster: ChaosCluster;
  readonly applications: readonly Application[];
  readonly strace: string | undefined;
  readonly directory: string;
  /** Since the load began. */
  readonly elapsedMs: () => number;
  /** Reports a violation detected while injecting a fault. */
  readonly onViolation: (text: string) => void;
}

export class Faults {
  readonly #options: FaultsOptions;
  readonly #records: FaultRecord[] = [];
  readonly #busyResources = new Set<string>();

  constructor(options: FaultsOptions) {
    this.#options = options;
  }

  get records(): readonly FaultRecord[] {
    return [...this.#records].sort((left, right) => left.fromMs - right.fromMs);
  }

  async inject(fault: PlannedFault): Promise<void> {
    const fromMs = Math.round(this.#options.elapsedMs());
    const result = await this.#perform(fault);
    const toMs = Math.round(this.#options.elapsedMs());
    const { target, outcome } = result ?? { target: null, outcome: 'skipped: all possible targets had other faults' };
    this.#records.push({ kind: fault.kind, target, fromMs, toMs, outcome });
  }

  #perform(fault: PlannedFault): Promise<FaultResult | undefined> {
    switch (fault.kind) {
      case 'kill-leader':
      case 'kill-follower':
      case 'kill-agent':
        return this.#onNode(fault, (node) => kill(node, fault));
      case 'pause-leader':
      case 'pause-follower':
      case 'pause-agent':
        return this.#onNode(fault, (node) => pauseNode(node, fault));
      case 'nats-kill':
      case 'nats-kill-one':
        return this.#exclusively('nats', () => this.#killNats(fault));
      case 'disk-full':
        return this.#exclusively('space', () => this.#onNode(fault, (node) => this.#fillDisk(node, fault)));
      case 'disk-low':
        return this.#exclusively('space', () => this.#shrinkDisks(fault));
      case 'latency':
      case 'narrow-link':
        return this.#exclusively(fault.kind, () => this.#degradeLinks(fault));
      case 'half-open':
        return this.#silenceClients(fault);
      case 'kill-worker':
        return this.#killWorker(fault);
      case 'fsync-error':
        return this.#onNode(fault, (node) => this.#failSync(node, fault));
      case 'fsync-slow':
        return this.#onNode(fault, (node) => this.#slowSync(node, fault));
      case 'cut-outward':
      case 'cut-inward':
        return this.#onNode(fault, (node) => this.#cut(node, fault));
      case 'clock-ahead':
      case 'clock-behind':
        return this.#onNode(fault, () => this.#moveClock(fault));
      case 'log-damage':
      case 'disk-lost':
        // One server at a time, because data loss on a majority requires manual recovery.
        return this.#exclusively('data', () => this.#onNode(fault, (node) => this.#corruptData(node, fault)));
    }
  }

  async #exclusively(
    resource: string,
    inject: () => Promise<FaultResult | undefined>,
  ): Promise<FaultResult | undefined> {
    if (this.#busyResources.has(resource)) return undefined;
    this.#busyResources.add(resource);
    return inject().finally(() => this.#busyResources.delete(resource));
  }

  async #onNode(
    fault: PlannedFault,
    applyFault: (node: NodeProcess) => Promise<string>,
  ): Promise<FaultResult | undefined> {
    const leader = await this.#options.cluster.leader();
    const availableNodes = this.#candidates(fault.kind, leader).filter((node) => node.isUp && node.fault === null);
    const node = availableNodes[Math.floor(fault.draw * availableNodes.length)];
    if (node === undefined) return undefined;
    node.fault = fault.kind;
    try {
      const outcome = await applyFault(node);
      return { target: node === leader ? `${node.name} (leader)` : node.name, outcome };
    } finally {
      node.fault = null;
    }
  }

  #candidates(kind: FaultKind, leader: NodeProcess | undefined): readonly NodeProcess[] {
    const { servers, agents, clockServer } = this.#options.cluster;
    switch (kind) {
      case 'kill-leader':
      case 'pause-leader':
        return leader === undefined ? servers : [leader];
      case 'kill-follower':
      case 'pause-follower':
        return servers.filter((node) => node !== leader);
      case 'kill-agent':
      case 'pause-agent':
        return agents;
      case 'disk-full':
        return servers.slice(0, 1);
      case 'clock-ahead':
      case 'clock-behind':
        return clockServer === undefined ? [] : [clockServer];
      default:
        return servers;
    }
  }

  async #killNats({ kind, durationMs, draw }: PlannedFault): Promise<FaultResult | undefined> {
    const { nats } = this.#options.cluster;
    const all = Array.from({ length: nats.count }, (_unused, number) => number);
    const targets = kind === 'nats-kill' ? all : [Math.floor(draw * nats.count)];
    await Promise.all(targets.map((number) => nats.kill(number)));
    await pause(durationMs);
    await Promise.all(targets.map((number) => nats.start(number)));
    return { target: targets.map((number) => `n${number + 1}`).join(' '), outcome: `down for ${seconds(durationMs)}` };
  }

  /** Leaves a quorum with less than `min-free-mib`, or less than half of it. */
  async #shrinkDisks({ durationMs, draw }: PlannedFault): Promise<FaultResult> {
    const { tinyDisks, minFreeMib, servers } = this.#options.cluster;
    const freeMib = minFreeMib * (draw < 0.5 ? 0.45 : 0.9);
    const targets = servers.slice(0, tinyDisks.length);
    for (const node of targets) node.mayFailStorage = true;
    for (const disk of tinyDisks) await disk.leaveFree(freeMib);
    await pause(durationMs);
    for (const disk of tinyDisks) await disk.leaveFree(TINY_DISK_MIB);
    return { target: targets.map(({ name }) => name).join(' '), outcome: `${freeMib} of ${minFreeMib} MiB free` };
  }

  async #degradeLinks({ kind, durationMs, draw }: PlannedFault): Promise<FaultResult> {
    const { clientRelays, natsRelays } = this.#options.cluster;
    const relays = [...clientRelays.values(), ...natsRelays];
    const [field, value, normal, unit] =
      kind === 'latency'
        ? (['latencyMs', Math.round(10 + draw * 190), 0, 'ms each way'] as const)
        : (['bytesPerSecond', Math.round(50_000 + draw * 450_000), Number.POSITIVE_INFINITY, 'bytes/s'] as const);
    for (const relay of relays) relay[field] = value;
    await pause(durationMs);
    for (const relay of relays) relay[field] = normal;
    return { target: 's2, clients', outcome: `${value} ${unit} for ${seconds(durationMs)}` };
  }

  /** Prefers the leader, as the libraries do. */
  async #silenceClients({ draw }: PlannedFault): Promise<FaultResult | undefined> {
    const { cluster } = this.#options;
    const number = (await cluster.leader())?.spec.number ?? 1 + Math.floor(draw * cluster.servers.length);
    const relay = [...cluster.clientRelays.values()][number - 1];
    return relay && { target: `s${number}`, outcome: `${relay.silence()} client connections went silent for good` };
  }

  async #killWorker({ draw }: PlannedFault): Promise<FaultResult | undefined> {
    const { applications } = this.#options;
    const application = applications[Math.floor(draw * applications.length)];
    application?.restart();
    return application && { target: application.options.language, outcome: 'killed and restarted' };
  }

  async #fillDisk(node: NodeProcess, { durationMs }: PlannedFault): Promise<string> {
    const [tinyDisk] = this.#options.cluster.tinyDisks;
    node.mayFailStorage = true;
    try {
      await tinyDisk?.leaveFree(8);
      await tinyDisk?.fill();
      await Promise.race([node.ended, pause(durationMs)]);
    } finally {
      await tinyDisk?.free();
      await tinyDisk?.leaveFree(TINY_DISK_MIB);
    }
    return this.#restartIfExited(node, 'had no need to write');
  }

  async #failSync(node: NodeProcess, { durationMs }: PlannedFault): Promise<string> {
    node.mayFailStorage = true;
    const syscall = this.#injectSyscallFault(node, 'error=EIO');
    await Promise.race([node.ended, pause(durationMs)]);
    const { injected, stderr } = await syscall.detach();
    if (node.isUp && injected > 0) {
      await call(node, 'GET', '/v1/jobs?consistent=true', { timeoutMs: RESPONSE_MS_MAX });
      await Promise.race([node.ended, pause(EXIT_MS_MAX)]);
      if (node.isUp) this.#options.onViolation(`${node.incarnation} kept running after ${injected} failed syncs`);
    }
    return `${injected} syncs failed${stderr}; ${await this.#restartIfExited(node, 'kept running')}`;
  }

  async #slowSync(node: NodeProcess, { durationMs, draw }: PlannedFault): Promise<string> {
    const delayMs = 20 + Math.round(draw * 300);
    const syscall = this.#injectSyscallFault(node, `delay_enter=${delayMs * 1_000}`);
    await pause(durationMs);
    const { injected, stderr } = await syscall.detach();
    return `${injected} syncs took ${delayMs} ms longer${stderr}`;
  }

  #injectSyscallFault(node: NodeProcess, injection: string): SyscallFault {
    const { strace = '', directory } = this.#options;
    return new SyscallFault({ strace, pid: node.pid, injection, directory });
  }

  /** Restarts the node if the storage fault terminated it. Call this after reverting the fault. */
  async #restartIfExited(node: NodeProcess, otherwise: string): Promise<string> {
    const hasEnded = !node.isUp;
    const { code, signal } = await (hasEnded ? node.ended : { code: null, signal: null });
    // The cluster restarts the node after any other exit, which it reports, and after a later one.
    if (hasEnded && STORAGE_EXITS.has(code ?? signal)) node.start();
    return hasEnded ? `it exited with ${signal ?? `exit code ${code}`}` : `it ${otherwise}`;
  }

  async #corruptData(node: NodeProcess, { kind, durationMs, draw }: PlannedFault): Promise<string> {
    const { cluster, onViolation } = this.#options;
    const isNew = kind === 'disk-lost';
    await node.kill();
    // Use other digits of the random value than those that selected the server.
    const description = isNew ? 'all its data deleted' : await damageLog(node, (draw * 100) % 1);
    if (isNew) await loseDisk(node);
    await pause(durationMs);
    node.start();
    const sinceMs = performance.now();
    const { servers } = cluster;
    const hasRecovered = await untilRecovered({ node, servers, isNew, timeoutMs: RECOVERY_MS_MAX });
    if (!hasRecovered)
      onViolation(`${node.incarnation} did not recover within ${seconds(RECOVERY_MS_MAX)}: ${description}`);
    return `killed, ${description}; voted again ${seconds(performance.now() - sinceMs)} after its start`;
  }

  async #cut(node: NodeProcess, { kind, durationMs }: PlannedFault): Promise<string> {
    const { network, nats, natsRelays } = this.#options.cluster;
    const ports = [...nats.ports, ...natsRelays.map(({ port }) => port)];
    const direction = kind === 'cut-outward' ? 'outward' : 'inward';
    await network.cut(node.spec.number, direction, ports);
    try {
      await pause(durationMs);
    } finally {
      await network.heal(node.spec.number, direction, ports);
    }
    return `no traffic ${kind === 'cut-outward' ? 'to' : 'from'} NATS for ${seconds(durationMs)}`;
  }

  async #moveClock({ kind, durationMs, draw }: PlannedFault): Promise<string> {
    const { cluster } = this.#options;
    const size = JUMPS_SECONDS[Math.floor(draw * JUMPS_SECONDS.length)] ?? 0;
    const offset = kind === 'clock-ahead' ? size : -size;
    await cluster.setClock(offset);
    try {
      await pause(durationMs);
    } finally {
      await cluster.setClock(0);
    }
    return `off by ${offset} s for ${seconds(durationMs)}`;
  }
}

interface FaultResult {
  readonly target: string;
  readonly outcome: string;
}

/** Allows for concurrent faults, including NATS outages of up to a minute. */
const RECOVERY_MS_MAX = 180_000;
const RESPONSE_MS_MAX = 30_000;
/** How long a server may outlive the request that follows a failed sync. */
const EXIT_MS_MAX = 2_000;
const JUMPS_SECONDS = [8, 30, 3_600, 86_400];

async function kill(node: NodeProcess, { durationMs }: PlannedFault): Promise<string> {
  await node.kill();
  await pause(durationMs);
  if (!node.isUp) node.start();
  return `killed, restarted after ${seconds(durationMs)}`;
}

async function pauseNode(node: NodeProcess, { durationMs }: PlannedFault): Promise<string> {
  node.signal('SIGSTOP');
  await pause(durationMs);
  node.signal('SIGCONT');
  return `paused for ${seconds(durationMs)}`;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
