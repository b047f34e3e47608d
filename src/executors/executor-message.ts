/** Messages, replies and options of the executor actor, which runs the attempts that are assigned to a node. */

import type { Shortage } from '../store/disk-space.ts';
import type { DiskSpaceMonitor } from '../store/disk-space-monitor.ts';
import type { Storage } from '../store/storage.ts';
import type { Ending, Executor, ResumedRun } from './executor.ts';
import type {
  ForWorker,
  FromNode,
  NodeFacts,
  OutputChunk,
  OutputStored,
  PartRequest,
  PartResponse,
  ToNode,
  ToWorkerHost,
} from './protocol.ts';
import type { NodeStoreState } from './results/node-store.ts';
import type { SpecOptions } from './spec-of-order.ts';

export type ExecutorMessage =
  | ToNode
  | OutputStored
  | PartRequest
  | ForWorker
  /** Stops starting attempts. Replies `drained` once nothing is running and all results are durable. */
  | { readonly type: 'drain' }
  /** Detaches the work that can outlive the node, ahead of a restart. Replies `left-running`. */
  | { readonly type: 'leave-running' }
  /** The drain has timed out: cancels running attempts. Replies `ending`. */
  | { readonly type: 'end-running' }
  /** After `drained`: closes the session so that the leader need not await expiry. Replies `left` within 1.5 s. */
  | { readonly type: 'leave' }
  | { readonly type: 'inspect' }
  // Internal messages.
  | { readonly type: 'tick' }
  | { readonly type: 'leave-again' }
  | { readonly type: 'unpacked' }
  | { readonly type: 'send' }
  | { readonly type: 'write' }
  | { readonly type: 'written'; readonly error: Error | null }
  | { readonly type: 'ended'; readonly execution: string; readonly ending: Ending };

export type ExecutorReply =
  | { readonly type: 'drained' }
  /** `count` attempts were detached; `running` remain on the node. */
  | { readonly type: 'left-running'; readonly count: number; readonly running: number }
  /** The longest grace period among the running attempts. */
  | { readonly type: 'ending'; readonly graceMs: number }
  /** `isConfirmed`: a leader has confirmed that the session is closed. Otherwise it expires later. */
  | { readonly type: 'left'; readonly isConfirmed: boolean }
  | {
      readonly type: 'state';
      readonly leader: string | null;
      readonly session: number | null;
      readonly mayStart: boolean;
      readonly waiting: number;
      readonly running: readonly string[];
      readonly outbox: number;
      /** The number of results that are not committed yet, or whose output no server has stored. */
      readonly owed: number;
    };

export interface ExecutorActorOptions
  extends Required<Omit<NodeFacts, 'machine' | 'outlivedMs' | 'via' | 'sharing' | 'types'>>,
    Pick<NodeFacts, 'machine' | 'outlivedMs'>,
    SpecOptions {
  readonly executors: ReadonlyMap<string, Executor>;
  /** Jobs can read the cluster's keys (`exposure.ts`). Default: false. */
  readonly isExposed?: boolean;
  /** Names of the executors whose required programs and packages are installed. Default: all. */
  readonly executorsHere?: () => readonly string[];
  /** Returns the feature level to report in a hello. Default: `knownLevel`. */
  readonly offeredLevel?: () => number;
  /** The node's local store, and the state that `openNodeStore` read from it. */
  readonly storage: Storage;
  readonly stored: NodeStoreState;
  /** Runs that survived the node's restart. Default: none. */
  readonly resumed?: readonly Resumed[];
  /** Delivery is not guaranteed, as with all messages between nodes. */
  readonly toLeader: (leader: string, message: FromNode) => void;
  readonly toServer: (server: string, message: OutputChunk | PartResponse) => void;
  /** IDs of the servers known to this node; never empty. */
  readonly servers: () => readonly string[];
  /** On a server: forwards messages to the workers that it hosts. */
  readonly toWorkers?: (message: ToWorkerHost) => void;
  /** Checks free disk space and returns null if there is enough. Default: always enough. */
  readonly pollDiskSpace?: () => Shortage | null;
  /** Default: no limit. */
  readonly diskBudget?: Pick<DiskSpaceMonitor, 'isSettled' | 'spareBytes' | 'headroomBytes' | 'takeSpace'>;
  /** How long after sending an answered heartbeat the node may start attempts. Default 5,000. */
  readonly leaseMs?: number;
  /** Maximum number of queued attempts. Default 10,000. */
  readonly queueMax?: number;
  /** New attempts are refused while this many results await delivery. Default 50,000. */
  readonly outboxEntriesMax?: number;
}

export interface Resumed extends ResumedRun {
  readonly executor: Executor;
}
