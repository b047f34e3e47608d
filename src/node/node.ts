/**
 * Builds and starts a node from its configuration and platform.
 *
 *   `platform.ts`       configuration and injected dependencies
 *   `node-identity.ts`  the node's identity
 *   `work.ts`           job execution, on every node
 *   `consensus.ts`      Raft, scheduling and dispatch, on servers: on this thread or on its own (`consensus-thread.ts`)
 *   `server-side.ts`    the API backend, on servers
 *   `drain.ts`     graceful shutdown
 */

import assert from 'node:assert/strict';
import { ActorSystem } from '../actors/system.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import { offeredLevel } from '../base/offered-level.ts';
import { PayloadUnpacker } from '../executors/payload-unpacker.ts';
import type { NotifierTools } from '../messages/notification.ts';
import {
  createNotifierActor,
  NOOP_NOTIFIER,
  type NotifierAnswer,
  type NotifierMessage,
  type NotifierRef,
} from '../messages/notifier-actor.ts';
import { OLDEST_LEVEL } from '../scheduler/state/model/feature-level.ts';
import type { ConfigurationMessage, Progress } from '../scheduler/storage/state-actor.ts';
import type { DamageReport } from '../store/damage.ts';
import { DamageStatus } from '../store/damage-status.ts';
import type { Shortage } from '../store/disk-space.ts';
import { DiskSpaceMonitor } from '../store/disk-space-monitor.ts';
import type { startInlineConsensus } from './consensus-inline.ts';
import { drain } from './drain.ts';
import { routeFrames } from './frame-router.ts';
import { loadIdentity } from './node-identity.ts';
import type { ConsensusHandle, NodeConfig, Platform } from './platform.ts';
import { runDeletions } from './run-deletions.ts';
import { DEFAULT_TIMING, type Self } from './self.ts';
import type { ServerSide } from './server-side.ts';
import { startWork, type Work } from './work.ts';

export interface RunningNode {
  readonly self: Self;
  readonly system: ActorSystem;
  /** Null on an agent. */
  readonly consensus: ConsensusHandle | null;
  readonly work: Work;
  /** The API backend; null on an agent. */
  readonly backend: ServerBackend | null;
  readonly progress: () => Progress | null;
  /** The committed Raft membership in this server's log; null until it is known, and on an agent. */
  readonly configuration: () => ConfigurationMessage | null;
  /** The disk space shortage, or null if there is enough space. */
  readonly shortage: () => Shortage | null;
  readonly damage: () => readonly DamageReport[];
  /** Transfers leadership, so that a shutdown causes no election. Returns the new leader, or null. */
  transfer(timeoutMs: number): Promise<string | null>;
  /**
   * Marks the node as not ready, starts nothing new, and waits up to `timeoutMs` for running attempts. Any that remain
   * are terminated, and `onEnding` receives their longest grace period. Returns true if all results were delivered; the
   * node then also closes its session, provided a leader responds promptly. Clients waiting here for a run on another
   * node receive the run's id.
   * With `isRestart` (default false), attempts that can outlive the node are left running.
   */
  drain(timeoutMs: number, onEnding?: (graceMs: number) => void, isRestart?: boolean): Promise<boolean>;
  stop(): Promise<void>;
}

/** Server-only code, injected so that agents need not load it. */
export interface ServerCode {
  readonly ServerSide: typeof ServerSide;
  /** Omitted if the platform runs the consensus side on its own thread. */
  readonly startInlineConsensus?: typeof startInlineConsensus;
}

/** `code` is required for a server. */
export async function startNode(config: NodeConfig, platform: Platform, code?: ServerCode): Promise<RunningNode> {
  const { phases } = platform;
  phases?.starting('its data directory');
  const self = await loadIdentity(config, platform);
  const { disk, clock, random, metrics, turns, executors, onStopProcess } = platform;
  const log = platform.log.with({ node: config.nodeName });
  const system = new ActorSystem({ thread: 'main', clock, random, log, metrics, turns, onStopProcess });
  const timing = { ...DEFAULT_TIMING, ...config.timing };
  const diskSpace = new DiskSpaceMonitor({ disk, minFreeBytes: config.minFreeBytes, metrics, log });
  const damage = new DamageStatus(clock, metrics);
  const transport = platform.connect?.(self) ?? null;
  const { isServer, tags, slots, version, address, minFreeBytes } = config;
  const common = { self, timing, system, transport };
  const server = code === undefined ? null : new code.ServerSide({ config, platform, self, system, diskSpace, damage });
  const messenger = startNotifier(system, platform, () => server?.backend);
  // The consensus thread starts in parallel with the work side.
  const consensusStarting =
    server === null ? undefined : platform.placeConsensus?.({ self, timing, minFreeBytes, system });
  const starting = startWork({
    ...common,
    disk,
    diskSpace,
    damage,
    executors,
    ...(platform.executorsHere === undefined ? {} : { executorsHere: platform.executorsHere }),
    ...(platform.secretBox === undefined ? {} : { secretBox: platform.secretBox }),
    isServer,
    tags,
    slots,
    version,
    address,
    unpacker: new PayloadUnpacker(platform.gunzip),
    isTraced: config.isTraced === true,
    isExposed: config.isExposed === true,
    servers: () => server?.servers ?? platform.servers?.() ?? self.voters,
    offeredLevel: () => offeredLevel(self, server?.backend?.cluster.facts().level ?? OLDEST_LEVEL),
    isJobGone: (uid) => server?.isJobGone(uid) === true,
    deletions: runDeletions(() => server?.reader ?? null),
    rowOf: (node) => server?.rowOf(node),
    isAssignee: async (execution, node) => (await server?.isAssignee(execution, node)) === true,
    assignedAttempts: async (node, executions) => (await server?.assignedAttempts(node, executions)) ?? [],
    assignees: async () => (await server?.assignees()) ?? new Set(),
    platform: { clock, turns, onStopProcess },
    scheduler: () => server?.consensus?.scheduler ?? null,
    // A standalone node need not wait for a leader before resuming attempts: no other node can retry them.
    leaderReachable: transport === null ? undefined : consensusStarting,
  });
  phases?.starting(isServer ? 'its log and state to load' : 'its stored attempts to load');
  const work = await awaitWork(starting, consensusStarting);
  if (server !== null) {
    server.output = work.output;
    const parts = { ...common, minFreeBytes, work, backend: server.actor, messenger };
    const handle = await (consensusStarting ?? code?.startInlineConsensus?.(platform, parts));
    assert(handle !== undefined, 'a server must have a consensus handle');
    server.open(handle, work);
  }
  const { consensus = null, backend = null } = server ?? {};
  if (transport !== null) routeFrames(transport, { consensus: consensus?.here ?? null, work }, system);
  return {
    self,
    system,
    consensus,
    work,
    backend,
    progress: () => server?.progress ?? null,
    configuration: () => server?.configuration ?? null,
    shortage: () => diskSpace.shortage,
    damage: () => damage.reports,
    transfer: async (timeoutMs) => (await consensus?.transfer(timeoutMs)) ?? null,
    async drain(timeoutMs, onEnding = () => {}, isRestart = false) {
      if (server !== null) server.isDraining = true;
      const stateActor = consensus?.stateActor ?? null;
      // Detached jobs are terminated after `outlivedMs`, which must not shorten the drain timeout.
      const mayDetachEarly = timeoutMs <= (config.outlivedMs ?? 0);
      const survivable = mayDetachEarly ? [...new Set(executors.values())].filter((one) => one.survivors) : [];
      const { executor } = work;
      const isDrained = await drain({ executor, stateActor, clock, timeoutMs, isRestart, survivable, onEnding });
      consensus?.calls.send({ type: 'let-go' });
      return isDrained;
    },
    async stop() {
      backend?.close();
      work.workers?.close();
      phases?.stopping('its log and state to close');
      await consensus?.stop();
      system.stopAll();
      phases?.stopping('its NATS connections to close');
      await transport?.close();
      phases?.stopping('its executors to close');
      for (const executor of new Set(executors.values())) await executor.close();
      phases?.stopping('its data directory to close');
      await disk.close();
    },
  };
}

/** Time limits for fetching an output that may be on another server, or still on its way there. */
const OUTPUT_FETCH = { forMs: 2_000, waitMs: 1_000 };

function startNotifier(
  system: ActorSystem,
  { messenger }: Platform,
  backend: () => ServerBackend | null | undefined,
): NotifierRef {
  const outputOf: NotifierTools['outputOf'] = async (execution) =>
    backend()?.executions.output(execution, Number.POSITIVE_INFINITY, OUTPUT_FETCH);
  return system.spawn<NotifierMessage, NotifierAnswer>({
    name: 'messenger',
    create: createNotifierActor(messenger?.({ outputOf }) ?? NOOP_NOTIFIER),
  });
}

/** Waits for the work side, and stops the consensus thread if it fails to start. */
async function awaitWork(
  starting: Promise<Work>,
  consensusStarting: Promise<ConsensusHandle> | undefined,
): Promise<Work> {
  // Avoid an unhandled rejection; the caller awaits this promise later.
  consensusStarting?.catch(() => {});
  try {
    return await starting;
  } catch (error) {
    // If the thread failed too, reporting either error will do.
    const handle = await consensusStarting?.catch(() => undefined);
    await handle?.stop();
    throw error;
  }
}
