/**
 * Assembles the part of a node that runs jobs: its local store and the executor actor, plus the output store and worker
 * registry on a server. Messages to this node go straight to the actor; all others go over the transport.
 */

import { type ActorRef, LARGE_MAILBOX } from '../actors/actor.ts';
import type { ActorSystem } from '../actors/system.ts';
import { WorkerRegistry, type WorkerRegistryOptions } from '../api/workers/worker-registry.ts';
import { encodeFrame } from '../cluster/transport/json-frame.ts';
import type { Transport } from '../cluster/transport/transport.ts';
import type { Ending } from '../executors/executor.ts';
import { createExecutorActor } from '../executors/executor-actor.ts';
import type { ExecutorMessage, ExecutorReply, Resumed } from '../executors/executor-message.ts';
import type { PayloadUnpacker } from '../executors/payload-unpacker.ts';
import { addressed, type FromNode, type OutputChunk, type PartResponse } from '../executors/protocol.ts';
import { type NodeStoreState, openNodeStore, type StartRecord } from '../executors/results/node-store.ts';
import {
  createOutputActor,
  type OutputMessage,
  type OutputReply,
  type RunDeletions,
} from '../executors/results/output-actor.ts';
import { specOfOrder } from '../executors/spec-of-order.ts';
import type { SchedulerMessage } from '../scheduler/leader/leader.ts';
import type { DamageStatus } from '../store/damage-status.ts';
import type { DiskSpaceMonitor } from '../store/disk-space-monitor.ts';
import { openExpendableStore } from '../store/expendable-store.ts';
import type { Storage } from '../store/storage.ts';
import type { NodeConfig, Platform } from './platform.ts';
import type { Self, Timing } from './self.ts';

/** The store of a node's outbox and start records. */
export const WORK_STORAGE = 'node';

export interface WorkOptions
  extends Pick<NodeConfig, 'isServer' | 'tags' | 'slots' | 'version' | 'address' | 'isExposed'>,
    Pick<Platform, 'disk' | 'executors' | 'executorsHere' | 'secretBox'> {
  readonly self: Self;
  readonly timing: Timing;
  readonly system: ActorSystem;
  readonly diskSpace: DiskSpaceMonitor;
  readonly damage: DamageStatus;
  readonly unpacker: PayloadUnpacker;
  /** Whether attempts receive their trace context. */
  readonly isTraced: boolean;
  readonly transport: Transport | null;
  readonly servers: () => readonly string[];
  /** Returns the feature level that the node reports to the leader. */
  readonly offeredLevel: () => number;
  /** Whether a job was deleted, as far as this server knows. */
  readonly isJobGone: (uid: string) => boolean;
  readonly deletions: RunDeletions;
  /** Reads a node's row from this server's copy of the state. */
  readonly rowOf: WorkerRegistryOptions['rowOf'];
  /** Resolves to whether the node was assigned the attempt. Rejects if that is unknown, as without a leader. */
  readonly isAssignee: (execution: string, node: string) => Promise<boolean>;
  readonly assignedAttempts: WorkerRegistryOptions['begun'];
  readonly assignees: WorkerRegistryOptions['assignees'];
  readonly platform: Pick<WorkerRegistryOptions, 'clock' | 'turns' | 'onStopProcess'>;
  /** Returns this node's scheduler, or null on an agent. */
  readonly scheduler: () => ActorRef<SchedulerMessage<FromNode>, unknown> | null;
  /** Resolves once the node is able to reach a leader. */
  readonly leaderReachable: Promise<unknown> | undefined;
}

export interface Work {
  readonly executor: ActorRef<ExecutorMessage, ExecutorReply>;
  readonly output: ActorRef<OutputMessage, OutputReply> | null;
  readonly outputStorage: Storage | null;
  /** Null on an agent. */
  readonly workers: WorkerRegistry | null;
}

/** Memory budget per storage. It is small because few rows are long-lived and few are read. */
const MEMORY_BYTES = 1024 * 1024;

export async function startWork(options: WorkOptions): Promise<Work> {
  const { self, timing, system, disk, diskSpace, isServer, transport, scheduler } = options;
  const opening = { ...options.platform, disk, damage: options.damage, log: system.log, memoryBytes: MEMORY_BYTES };
  const storage = await openExpendableStore(WORK_STORAGE, opening);
  const found = await openNodeStore(storage);
  const outputStorage = isServer ? await openExpendableStore('output', opening) : null;
  storage.startReclaiming?.();
  outputStorage?.startReclaiming?.();
  // Wait for a leader: resuming a surviving attempt disarms the timer that stops it before a retry elsewhere.
  await options.leaderReachable;
  const { stored, resumed } = await resumeWork(found, options);
  const refs: { executor?: Work['executor'] } = {};
  const output =
    outputStorage === null
      ? null
      : system.spawn<OutputMessage, OutputReply>({
          name: 'output',
          create: createOutputActor({
            server: self.node,
            storage: outputStorage,
            isGone: options.isJobGone,
            deletions: options.deletions,
            takeSpace: (bytes) => diskSpace.takeSpace(bytes, 'output'),
            checkAssignee: (execution, node, done) =>
              void options.isAssignee(execution, node).then(done, () => done(undefined)),
            others: () => options.servers().filter((server) => server !== self.node),
            toServer: (server, message) => transport?.send(server, 'exec', encodeFrame(message)),
            toNode: (node, message) => {
              const route = addressed(node, options.rowOf(node)?.via, message);
              if (route.to === self.node) refs.executor?.send(route.message);
              else transport?.send(route.to, 'exec', encodeFrame(route.message));
            },
          }),
        });
  const toLeader = (leader: string, message: FromNode): void => {
    if (leader === self.node) scheduler()?.send({ type: 'from-node', message });
    else transport?.send(leader, 'report', encodeFrame(message));
  };
  const toServer = (server: string, message: OutputChunk | PartResponse, node = self.node): void => {
    if (server !== self.node) transport?.send(server, 'exec', encodeFrame(message));
    else
      output?.send(message.type === 'part' ? message : { type: 'chunk', node: message.node ?? node, chunk: message });
  };
  const workers = isServer ? openWorkerRegistry(options, { toLeader, toServer }) : null;
  const executor = system.spawn<ExecutorMessage, ExecutorReply>({
    name: 'executor',
    ...LARGE_MAILBOX,
    create: createExecutorActor({
      ...options,
      ...self,
      storage,
      stored,
      resumed,
      pollDiskSpace: () => diskSpace.poll(),
      diskBudget: diskSpace,
      leaseMs: timing.leaseMs,
      toLeader,
      toServer,
      ...(workers === null ? {} : { toWorkers: (message) => workers.receive(message) }),
    }),
  });
  refs.executor = executor;
  return { executor, output, outputStorage, workers };
}

function openWorkerRegistry(
  {
    self,
    timing,
    system,
    version,
    isTraced,
    secretBox,
    unpacker,
    transport,
    servers,
    assignedAttempts,
    assignees,
    rowOf,
    platform,
  }: WorkOptions,
  to: Pick<WorkerRegistryOptions, 'toLeader' | 'toServer'>,
): WorkerRegistry {
  return new WorkerRegistry({
    ...{ version, isTraced, unpacker, transport, servers, knownLevel: self.knownLevel, leaseMs: timing.leaseMs },
    downMs: timing.leaseMs + timing.marginMs,
    ...(secretBox === undefined ? {} : { secretBox }),
    ...{ ...platform, log: system.log, server: self.node, boot: self.boot, begun: assignedAttempts },
    rowOf,
    assignees,
    ...to,
  });
}

/** Resumes attempts that survived the restart and removes their start records from `stored`. The rest are lost. */
async function resumeWork(
  stored: NodeStoreState,
  options: Pick<WorkOptions, 'executors' | 'secretBox' | 'isTraced'>,
): Promise<{ readonly stored: NodeStoreState; readonly resumed: readonly Resumed[] }> {
  const found: Resumed[] = [];
  for (const executor of new Set(options.executors.values())) {
    for (const run of (await executor.resume?.()) ?? []) found.push({ ...run, executor });
  }
  const attached = new Set(found.map(({ execution }) => execution));
  const others = stored.marks.filter(({ execution }) => !attached.has(execution));
  found.push(...others.flatMap((mark) => resumeRemote(mark, options) ?? []));
  // A process that outlived the node may report attempts whose results the node had already stored.
  const finished = new Set(stored.finishes.map(({ execution }) => execution));
  const resumed = found.filter(({ execution }) => !finished.has(execution));
  for (const { execution, executor } of found) if (finished.has(execution)) executor.stored?.([execution]);
  const resumedIds = new Set(resumed.map(({ execution }) => execution));
  return { stored: { ...stored, marks: stored.marks.filter(({ execution }) => !resumedIds.has(execution)) }, resumed };
}

/** Reattaches to an attempt that runs outside the node. Returns undefined for any other, or if that fails. */
function resumeRemote(
  { item: order, startedAtMs }: StartRecord,
  options: Pick<WorkOptions, 'executors' | 'secretBox' | 'isTraced'>,
): Resumed | undefined {
  const executor = options.executors.get(order?.executor ?? '');
  if (order === undefined || startedAtMs === null || executor?.livesElsewhere !== true) return undefined;
  const spec = specOfOrder(order, options);
  if (typeof spec === 'string') return undefined;
  const ending = new Promise<Ending>((resolve) => executor.start({ ...spec, begunAtMs: startedAtMs }, resolve));
  return { ...order, graceMs: spec.graceMs, startedAtMs, ending, executor };
}
