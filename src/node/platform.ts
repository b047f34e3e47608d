/** What a node is started with: its configuration, and the platform that provides its clock, disk and network. */

import { askPromise } from '../actors/ask.ts';
import type { ActorSystem, Turns } from '../actors/system.ts';
import type { HealthView } from '../api/backend.ts';
import type { WaitingServer } from '../api/cluster/reads.ts';
import type { Random } from '../base/random.ts';
import type { Formation } from '../cluster/formation/formation.ts';
import type { Identity } from '../cluster/identity.ts';
import type { SecretBox } from '../cluster/secret-box.ts';
import type { Transport } from '../cluster/transport/transport.ts';
import type { Executor } from '../executors/executor.ts';
import type { Gunzip } from '../executors/payload-unpacker.ts';
import type { Zones } from '../jobs/schedule/time/zone.ts';
import type { Notifier, NotifierTools } from '../messages/notification.ts';
import type { State } from '../scheduler/state/core/state.ts';
import type { ClusterSettings } from '../scheduler/state/model/settings.ts';
import type { ConfigurationMessage, Progress } from '../scheduler/storage/state-actor.ts';
import type { Disk } from '../store/disk.ts';
import type { Storage } from '../store/storage.ts';
import type { Consensus, ConsensusProbes } from './consensus.ts';
import type { ConnectionServices } from './nats-connections.ts';
import type { Self, Timing } from './self.ts';

export interface NodeConfig {
  readonly nodeName: string;
  readonly cluster: string;
  readonly isServer: boolean;
  readonly tags: Readonly<Record<string, string>>;
  readonly slots: number;
  /** The machine's boot id, which changes on reboot. Omitted if unknown. */
  readonly machineBoot?: string;
  /** How long the node's shell jobs can outlive it. Omitted if they die with it. */
  readonly outlivedMs?: number;
  /** Initial cluster settings, used only when the cluster is formed. */
  readonly settings?: Partial<ClusterSettings>;
  readonly timing?: Partial<Timing>;
  /** Free disk space below which the node and the cluster start to refuse work; 0 disables the check. */
  readonly minFreeBytes: number;
  /** The cluster that the node belongs to; null for a standalone node. */
  readonly formation: Formation | null;
  /** The identity, if the data directory has already been opened for this boot. */
  readonly identity?: Identity;
  readonly version: string;
  /** The highest supported feature level. Only the simulator overrides it. */
  readonly knownLevel?: number;
  /** A server's `hold-feature-level`. */
  readonly heldLevel?: number | undefined;
  /** The API address, shown in the member list. */
  readonly address: string;
  /** Whether attempts receive their trace context. Default: false. */
  readonly isTraced?: boolean;
  /** Jobs can read the cluster's keys (`exposure.ts`). Default: false. */
  readonly isExposed?: boolean;
}

export interface Platform extends ConnectionServices {
  /** Receives what the node is waiting for while it starts and stops. */
  readonly phases?: { starting(what: string): void; stopping(what: string): void };
  readonly random: Random;
  readonly turns: Turns;
  readonly disk: Disk;
  readonly zones: Zones;
  readonly gunzip: Gunzip;
  readonly executors: ReadonlyMap<string, Executor>;
  /** Returns the names of the executors that are currently usable. Default: all. */
  readonly executorsHere?: () => readonly string[];
  /** Decrypts job secrets. Without it, no secret can be decrypted. */
  readonly secretBox?: SecretBox;
  /** Sends job notifications while this server is the leader. Without it, none are sent. */
  readonly messenger?: (tools: NotifierTools) => Notifier;
  /** Returns a random id of 32 hex characters. */
  readonly mint: () => string;
  readonly checks?: () => HealthView['checks'];
  /** Returns the metrics of all threads, for `/metrics`. */
  readonly metricsText?: () => Promise<string>;
  /** Called when a Raft membership change is committed in this server's log. */
  readonly onConfiguration?: (message: ConfigurationMessage) => void;
  /** Returns the discovered servers that have not joined a cluster yet. */
  readonly waitingServers?: () => readonly WaitingServer[];
  /** Returns the name that a node, including this one, has announced. */
  readonly heardName?: (node: string) => string | undefined;
  /** Returns the `hold-feature-level` that another server has announced. */
  readonly heardHold?: (node: string) => number | undefined;
  /** Returns an agent's last known server ids, as the same array until they change. Default: the initial voters. */
  readonly servers?: () => readonly string[];
  /** Returns the reachable nodes' ids, including this one, or the NATS address if NATS is down. Default: all. */
  readonly heardNodes?: () => ReadonlySet<string> | string;
  /** Returns false only if the other servers are reachable and do not list this one as a member. Default: true. */
  readonly isMember?: () => boolean;
  /** Opens the transport to the other nodes; null on a standalone node. */
  readonly connect: ((self: Self) => Transport) | null;
  readonly onStopProcess: (error: unknown, actor: string) => void;
  /** Simulator hooks, for a consensus side on this thread. */
  readonly probes?: ConsensusProbes;
  /** Starts Raft and the scheduler on their own thread. Without it, they run on this one. */
  readonly placeConsensus?: (place: {
    readonly self: Self;
    readonly timing: Timing;
    readonly minFreeBytes: number;
    readonly system: ActorSystem;
  }) => Promise<ConsensusHandle>;
}

/** A handle on the consensus side (Raft, the state machine and the scheduler), on whichever thread it runs. */
export interface ConsensusHandle extends Pick<Consensus, 'calls' | 'damage' | 'raft' | 'scheduler' | 'stateActor'> {
  /** The consensus side itself, or null if it runs on another thread. */
  readonly here: Consensus | null;
  readonly state: State | null;
  /** Returns the durable state for reading. The storage changes when a snapshot is installed. */
  readonly reader: () => Storage;
  follow(progress: Progress): void;
  /** Transfers leadership if this server is the leader. Returns the new leader, or null. */
  transfer(timeoutMs: number): Promise<string | null>;
  stop(): Promise<void>;
}

/** Returns the new leader, or null if the transfer failed. */
export async function transferLeadership(raft: Consensus['raft'], timeoutMs: number): Promise<string | null> {
  const outcome = await askPromise(raft, { type: 'transfer' }, timeoutMs);
  return outcome.type === 'answer' && outcome.answer.type === 'transferred' ? outcome.answer.leader : null;
}
