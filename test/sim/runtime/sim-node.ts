import type { ActorRef } from '../../../src/actors/actor.ts';
import type { ActorSystem } from '../../../src/actors/system.ts';
import type { Backend } from '../../../src/api/backend.ts';
import type { Clock } from '../../../src/base/clock.ts';
import type { Random } from '../../../src/base/random.ts';
import { type LogFields, noMetrics } from '../../../src/base/telemetry.ts';
import type { Channel, Transport } from '../../../src/cluster/transport/transport.ts';
import type { Executor } from '../../../src/executors/executor.ts';
import type { Zones } from '../../../src/jobs/schedule/time/zone.ts';
import type { Notifier } from '../../../src/messages/notification.ts';
import { startInlineConsensus } from '../../../src/node/consensus-inline.ts';
import { type RunningNode, startNode } from '../../../src/node/node.ts';
import type { NodeConfig, Platform } from '../../../src/node/platform.ts';
import { ServerSide } from '../../../src/node/server-side.ts';
import type { RaftAnswer, RaftRequest } from '../../../src/raft/model/raft-protocol.ts';
import type { VirtualTurns } from '../../actors/virtual-turns.ts';
import type { VirtualClock } from '../../base/virtual-clock.ts';
import type { MemoryNetwork } from '../../cluster/memory-transport.ts';
import { virtualGunzip } from '../../executors/virtual-gunzip.ts';
import { MemoryDrive } from '../../store/memory-disk.ts';
import type { CrashMode } from '../../store/memory-storage.ts';
import { Incarnation, type Thread } from './incarnation.ts';
import { idWithDisk } from './members.ts';
import { SimEventSources } from './sim-event-sources.ts';
import { type DiskWatch, SimDisk, SimLog } from './sim-platform.ts';
import { placeOnThread, SharedTransport } from './sim-thread.ts';
import { WorkerEndpoint } from './worker-endpoint.ts';

/** The simulation services that a node depends on. */
export interface NodeEnvironment {
  readonly clock: VirtualClock;
  readonly turns: VirtualTurns;
  readonly network: MemoryNetwork;
  readonly zonesOf: (node: SimNode) => Zones;
  /** The IDs of the current servers. */
  readonly serverIds: () => readonly string[];
  readonly writeDelayMs: () => number;
  /** The latency between a node's threads. */
  readonly hopMs: () => number;
  readonly isThreaded: boolean;
  /** Whether it starts with a newer build than last time. */
  readonly isNewer: (node: SimNode) => boolean;
  /** Returns the `hold-feature-level` of a starting node. */
  readonly holdOf?: (node: SimNode) => number | undefined;
  readonly executor: (node: SimNode, incarnation: Incarnation) => Executor;
  /** Default: only `shell`. */
  readonly executorKinds?: readonly string[];
  readonly messenger: (node: SimNode, clock: Clock) => Notifier;
  readonly probes: (node: SimNode) => NonNullable<Platform['probes']>;
  readonly onLine: (node: SimNode, level: string, message: string, fields: LogFields) => void;
  /** Called when a fatal error terminates the node. */
  readonly onFailed: (node: SimNode, error: unknown, actor: string) => void;
  /** Called after a graceful shutdown. */
  readonly onStopped: (node: SimNode) => void;
  /** Called for each outgoing frame. The simulator catches errors from its checks. */
  readonly onSend: (node: SimNode, to: string, channel: Channel, body: Uint8Array) => void;
  /** Called for an unreachability hint. The simulator calls `deliver` now, later or never to deliver it to Raft. */
  readonly onHint: (node: SimNode, suspectId: string, deliver: () => boolean) => void;
  readonly diskWatch: (node: SimNode) => DiskWatch;
}

interface StopTimes {
  readonly transferMs: number;
  readonly drainMs: number;
  /** Attempts that can survive a restart keep running after the drain. By default they are terminated. */
  readonly isRestart?: boolean;
}

/** A node across restarts. Only its drive survives a crash; `src/node/node.ts` recreates everything else. */
export class SimNode {
  /** Changes when the disk is replaced. */
  id: string;
  readonly config: NodeConfig;
  drive: MemoryDrive;
  /** The speed of its monotonic clock; 1 means no drift. */
  readonly rate: number;
  /** The wall clock offset, which survives crashes. */
  skewMs = 0;
  /** The part of `skewMs` that stands for idle time. */
  skippedMs = 0;
  incarnations = 0;
  crashes = 0;
  /** The highest feature level that its build supports. */
  knownLevel: number;
  heldLevel: number | undefined;
  /** The node has an identity and, if it is a server, a bootstrapped log. */
  isFormed = false;
  #servers: readonly string[] = [];
  /** A fatal fault was injected, so the node is expected to exit. */
  isExitExpected = false;
  /** The disk fails all writes, and all reads after the first failed write. */
  isDiskDead = false;
  /** The next write reports failure, and is randomly persisted or lost. */
  isDiskFlaky = false;
  /** Prevents restarts. */
  isKeptDown = false;
  /** The simulation time at which the disk began to hang, or null if it works. */
  #hangsSinceMs: number | null = null;
  readonly #firstId: string;
  /** The number of disk replacements. */
  #disks = 0;
  readonly #world: NodeEnvironment;
  readonly #random: Random;
  #incarnation: Incarnation | undefined;
  #systems: ActorSystem[] = [];

  constructor(options: {
    readonly id: string;
    readonly config: NodeConfig;
    readonly random: Random;
    readonly rate: number;
    readonly knownLevel: number;
    readonly world: NodeEnvironment;
  }) {
    this.knownLevel = options.knownLevel;
    this.#firstId = options.id;
    this.id = options.id;
    this.config = options.config;
    this.#world = options.world;
    this.#random = options.random;
    this.rate = options.rate;
    this.drive = this.#makeDrive();
  }

  get name(): string {
    return this.config.nodeName;
  }

  /** Started or starting. */
  get isUp(): boolean {
    return this.#incarnation !== undefined;
  }

  /** Whether a promise-based operation is in progress: a start, stop or transfer. */
  get hasPendingPromises(): boolean {
    return (
      this.#incarnation !== undefined && (this.#incarnation.node === undefined || this.#incarnation.pendingPromises > 0)
    );
  }

  /** Whether a worker request is pending or the server accepts events. Both also use promises. */
  get hasPendingCalls(): boolean {
    return (
      this.#incarnation !== undefined && (this.#incarnation.calls > 0 || this.#incarnation.eventSources !== undefined)
    );
  }

  /** Whether one of its threads is blocked. */
  get isBlocked(): boolean {
    return this.#incarnation?.isBlocked === true;
  }

  /** One actor system per thread; empty while the node is down. */
  get systems(): readonly ActorSystem[] {
    return this.#incarnation?.node === undefined ? [] : this.#systems;
  }

  get isStopping(): boolean {
    return this.#incarnation?.isStopping === true;
  }

  /** The node has reported that all attempts have finished and all results are acknowledged. */
  get isDrained(): boolean {
    return this.#incarnation?.isDrained === true;
  }

  /** Undefined while it is down or starting. */
  get running(): RunningNode | undefined {
    return this.#incarnation?.node;
  }

  start(): void {
    if (this.#incarnation !== undefined || this.isKeptDown) return;
    this.incarnations += 1;
    const world = this.#world;
    this.heldLevel = world.holdOf?.(this);
    if (world.isNewer(this)) this.knownLevel += 1;
    const { clock, turns } = world;
    const isThreaded = world.isThreaded && this.config.isServer;
    const incarnation = new Incarnation({
      clock,
      turns,
      isThreaded,
      skewMs: () => this.skewMs,
      skippedMs: () => this.skippedMs,
      rate: this.rate,
    });
    this.#incarnation = incarnation;
    this.#systems = [];
    const code = this.config.isServer ? { ServerSide, startInlineConsensus } : undefined;
    const { knownLevel, heldLevel } = this;
    startNode({ ...this.config, knownLevel, heldLevel }, this.#platformOf(incarnation, isThreaded), code).then(
      (node) => {
        if (incarnation.isOver) return;
        incarnation.node = node;
        this.#systems.push(node.system);
      },
      (error: unknown) => {
        if (!incarnation.isOver) world.onFailed(this, error, 'start');
      },
    );
  }

  #platformOf(incarnation: Incarnation, isThreaded: boolean): Platform {
    const world = this.#world;
    const { clock } = incarnation.main;
    const log = new SimLog({}, (level, message, fields) => {
      // Treat contained errors as fatal, so that they cannot hide a bug.
      if (message.startsWith('internal error: the leader')) onStopProcess(new Error(`${fields['stack']}`), 'scheduler');
      world.onLine(this, level, message, fields);
    });
    const disk = new SimDisk(this.drive.open(), world.diskWatch(this));
    const onStopProcess = (error: unknown, actor: string): void => {
      if (!incarnation.isOver) world.onFailed(this, error, actor);
    };
    const shared: { transport?: SharedTransport } = {};
    const platform: Platform = {
      clock,
      random: this.#random,
      turns: incarnation.main,
      log,
      metrics: noMetrics,
      disk,
      zones: world.zonesOf(this),
      executors: new Map((world.executorKinds ?? ['shell']).map((kind) => [kind, world.executor(this, incarnation)])),
      messenger: () => world.messenger(this, clock),
      gunzip: virtualGunzip(clock),
      mint: () => this.id,
      connect: (self) => {
        this.isFormed = true;
        const attached = world.network.attach(self.node, self.boot, { isServer: this.config.isServer });
        const transport = this.#wrapTransport(incarnation, attached);
        if (!isThreaded) return transport;
        shared.transport = new SharedTransport(transport);
        return shared.transport.ofMain;
      },
      onStopProcess,
      probes: world.probes(this),
      ...(this.config.isServer ? {} : { servers: () => this.#knownServers() }),
    };
    if (!isThreaded) return platform;
    const placeConsensus = placeOnThread({
      incarnation,
      random: this.#random,
      log,
      disk,
      zones: world.zonesOf(this),
      probes: world.probes(this),
      transport: () => shared.transport ?? throwNotConnected(),
      hopMs: world.hopMs,
      onSystem: (system) => this.#systems.push(system),
      onStopProcess,
    });
    return { ...platform, placeConsensus };
  }

  /** The server list for an agent. Returns the same array until it changes. */
  #knownServers(): readonly string[] {
    const ids = this.#world.serverIds();
    if (ids.join() !== this.#servers.join()) this.#servers = ids;
    return this.#servers;
  }

  /** Gives a stopped node an empty disk, and with it a new identity. */
  wipe(): void {
    this.#disks += 1;
    this.id = idWithDisk(this.#firstId, this.#disks);
    this.drive = this.#makeDrive();
    this.isFormed = false;
  }

  /** Copies the node's durable data. */
  copyDrive(): MemoryDrive {
    const copy = this.#makeDrive();
    this.drive.copyTo(copy);
    return copy;
  }

  /** Replaces a stopped node's disk contents with `copy`. */
  restoreCopy(copy: MemoryDrive): void {
    this.drive = this.#makeDrive();
    copy.copyTo(this.drive);
  }

  #makeDrive(): MemoryDrive {
    const { clock, writeDelayMs } = this.#world;
    return new MemoryDrive({ label: this.config.nodeName, clock, writeDelayMs });
  }

  /** Injects an unreachability hint. Returns false if this node is not running Raft. */
  hint(suspectId: string): boolean {
    return this.#incarnation?.deliverHint?.(suspectId) === true;
  }

  /** Makes all disk writes hang. */
  hang(): void {
    this.#hangsSinceMs ??= this.#world.clock.monotonic();
    this.drive.freeze();
  }

  resumeWrites(): void {
    this.#hangsSinceMs = null;
    this.drive.thaw();
  }

  get isDiskHanging(): boolean {
    return this.#hangsSinceMs !== null;
  }

  /** Whether the disk has hung long enough for the process to exit. */
  get mayExitOnHang(): boolean {
    return this.#hangsSinceMs !== null && this.#world.clock.monotonic() - this.#hangsSinceMs >= HUNG_MS_MIN;
  }

  /** Charges CPU time to the consensus thread's current task. */
  compute(virtualMs: number): void {
    this.#incarnation?.consensus.spend(virtualMs);
  }

  /** Blocks a thread or the process. Returns a function that resumes it, or undefined if the node is not running. */
  block(target: 'process' | 'main' | 'consensus'): (() => void) | undefined {
    const incarnation = this.#incarnation;
    if (incarnation?.node === undefined) return undefined;
    const threads: readonly Thread[] = target === 'process' ? incarnation.threads : [incarnation[target]];
    for (const thread of threads) thread.block();
    return () => {
      for (const thread of threads) thread.resume();
    };
  }

  /** Resumes all blocked threads. */
  resume(): void {
    for (const thread of this.#incarnation?.threads ?? []) thread.resume('all');
  }

  /** Kills only the consensus thread. Returns false if there is none. */
  killThread(): boolean {
    const kill = this.#incarnation?.node === undefined ? undefined : this.#incarnation.killThread;
    if (kill === undefined || this.isStopping) return false;
    this.isExitExpected = true;
    kill();
    return true;
  }

  /** `done` receives null if Raft does not respond, and is not called if the node dies first. */
  askRaft(request: RaftRequest, deadlineMs: number, done: (answer: RaftAnswer | null) => void): void {
    const incarnation = this.#incarnation;
    for (const system of this.systems) {
      const raft = system.findCell('raft') as ActorRef<unknown, unknown> | undefined as
        | ActorRef<RaftRequest, RaftAnswer>
        | undefined;
      raft?.ask(request, deadlineMs, (outcome) => {
        if (incarnation?.isOver === false) done(outcome.type === 'answer' ? outcome.answer : null);
      });
    }
  }

  /** Returns undefined if the node is not accepting connections. */
  workerEndpoint(): WorkerEndpoint | undefined {
    const incarnation = this.#incarnation;
    const { backend = null, work } = incarnation?.node ?? {};
    if (incarnation === undefined || backend === null || work?.workers == null) return undefined;
    const onBug = (error: unknown): void => {
      if (!incarnation.isOver && !incarnation.isStopping && !this.isExitExpected)
        this.#world.onFailed(this, error, 'worker request');
    };
    const makeRequestId = (): string => `${this.name}-${this.incarnations}-${incarnation.workerRequests++}`;
    // A stream that has started logs an unexpected error instead of throwing it.
    const log = new SimLog({}, (level, message, fields) => level === 'error' && onBug(fields['error'] ?? message));
    const context = { backend, workers: work.workers, makeRequestId, log };
    return new WorkerEndpoint({
      incarnation,
      context,
      onBug,
      requestMicrotasks: () => this.#world.diskWatch(this).onPromise(),
    });
  }

  /** Opens the event interfaces once per incarnation. Returns undefined if the server is down, starting or stopping. */
  openEventSources(makeRequestId: () => string, subjects: Backend['jobs']['subjects']): SimEventSources | undefined {
    const incarnation = this.#incarnation;
    const backend = incarnation?.node?.backend;
    if (incarnation === undefined || backend == null || incarnation.isStopping) return undefined;
    const log = new SimLog({}, (level, message, fields) => this.#world.onLine(this, level, message, fields));
    incarnation.eventSources ??= new SimEventSources(
      { backend, clock: incarnation.main.clock, log, metrics: noMetrics, makeRequestId },
      subjects,
    );
    return incarnation.eventSources;
  }

  /** Requests a leadership transfer. `done` receives the new leader, unless the node dies first. */
  transfer(timeoutMs: number, done: (leader: string | null) => void): void {
    const incarnation = this.#incarnation;
    if (incarnation?.node === undefined || incarnation.isStopping) return;
    this.#trackPromise(incarnation, incarnation.node.transfer(timeoutMs), done);
  }

  /** Shuts down gracefully: transfers leadership, drains within a deadline, and closes everything. */
  stop(times: StopTimes, onDrained: () => void): void {
    const incarnation = this.#incarnation;
    const node = incarnation?.node;
    if (incarnation === undefined || node === undefined || incarnation.isStopping) return;
    incarnation.isStopping = true;
    const stopped = (async () => {
      if (incarnation.eventSources !== undefined) await incarnation.eventSources.close();
      await node.transfer(times.transferMs);
      const isDrained = await node.drain(times.drainMs, undefined, times.isRestart);
      if (isDrained && !incarnation.isOver) {
        incarnation.isDrained = true;
        onDrained();
      }
      await node.stop();
    })();
    this.#trackPromise(incarnation, stopped, () => this.#stopped(incarnation));
  }

  /** Discards all in-memory state: timers, mailboxes, connections and runs. */
  crash(random: Random, mode: CrashMode): void {
    if (this.#incarnation === undefined) return;
    this.crashes += 1;
    this.#incarnation.end();
    this.#incarnation = undefined;
    this.isExitExpected = false;
    this.isDiskDead = false;
    this.isDiskFlaky = false;
    this.#hangsSinceMs = null;
    this.#world.network.detach(this.id);
    this.drive.crash(random, mode);
  }

  /** Passes the promise's result to `done`, unless its incarnation has ended. */
  #trackPromise<Value>(incarnation: Incarnation, promise: Promise<Value>, done: (value: Value) => void): void {
    incarnation.pendingPromises += 1;
    promise.then(
      (value) => {
        incarnation.pendingPromises -= 1;
        if (!incarnation.isOver) done(value);
      },
      (error: unknown) => {
        if (!incarnation.isOver) this.#world.onFailed(this, error, 'promise');
      },
    );
  }

  #stopped(incarnation: Incarnation): void {
    // No write has hit the injected disk failure yet, so the next start would.
    if (this.isExitExpected) return this.#world.onFailed(this, new Error('its disk has failed'), 'stop');
    incarnation.end();
    this.#incarnation = undefined;
    this.#world.network.detach(this.id);
    this.#world.onStopped(this);
  }

  /** Records another node's boot number, as discovery would. */
  recordBoot({ id, running }: SimNode): void {
    if (running !== undefined) this.#incarnation?.recordBoot?.(id, running.self.boot);
  }

  #wrapTransport(incarnation: Incarnation, transport: Transport): Transport {
    const { onSend, onHint } = this.#world;
    incarnation.recordBoot = (nodeId, boot) => transport.recordBoot(nodeId, boot);
    return {
      send: (to, channel, body, onUnheard) => {
        onSend(this, to, channel, body);
        transport.send(to, channel, body, onUnheard);
      },
      recordBoot: (nodeId, boot) => transport.recordBoot(nodeId, boot),
      broadcast: (channel, body) => transport.broadcast(channel, body),
      onArrival: (listener) => transport.onArrival(listener),
      onUnreachable: (listener) => {
        if (this.#incarnation !== incarnation) return;
        const deliver = (suspectId: string): boolean => {
          if (!incarnation.isOver) listener(suspectId);
          return !incarnation.isOver;
        };
        if (this.config.isServer) incarnation.deliverHint = deliver;
        transport.onUnreachable((suspectId) => onHint(this, suspectId, () => deliver(suspectId)));
      },
      close: () => transport.close(),
    };
  }
}

/** Less than the one-minute limit, to allow for a fast clock. */
const HUNG_MS_MIN = 50_000;

function throwNotConnected(): never {
  throw new Error('consensus was placed before the node was connected');
}
