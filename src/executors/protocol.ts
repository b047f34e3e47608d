/**
 * The protocol between the leader and a node. Any message may be lost, duplicated, delayed or reordered, so each side
 * resends until it gets a response, and every message is idempotent. A `boot` number identifies one lifetime of a node
 * process. A finish is the report of how an attempt ended, and a tail is the last part of its output.
 */

import { crc32Of } from '../base/hash.ts';
import type { Finish, ResultPart } from '../jobs/execution.ts';
import type { NodeDescription } from '../jobs/node-description.ts';
import type { PackedFinish } from '../jobs/packed-finish.ts';
import type { Shortage } from '../store/disk-space.ts';
import type { AlikeOrder } from './alike-order.ts';
import type { AttemptSpec, OutputPart, OutputRange } from './executor.ts';
import type { OrderedPayload } from './ordered-payload.ts';

export type { Finish, ResultPart };

/** An attempt that a committed entry has assigned to this node. */
export interface AttemptOrder
  extends Omit<AttemptSpec, 'outputBytesMax' | 'masked' | 'begunAtMs' | 'livesElsewhere' | 'hasStoredPayload'> {
  /** The secrets that `config` refers to, by name, sealed by `SecretBox`. If absent, `config` is taken literally. */
  readonly secrets?: Readonly<Record<string, string>>;
  /** Such an order may need several frames. */
  readonly payload?: OrderedPayload;
  /** The node session it was assigned to. Any other session refuses it. */
  readonly session: number;
  /** Cluster time after which the attempt must not start. */
  readonly startByMs: number;
  /** The run has an expiry, so the attempt must also have reached its worker by then. */
  readonly expires?: true;
  /** An exposed node must not start it (`exposure.ts`). Nodes without `corrected-defaults` ignore this. */
  readonly isByOperator?: true;
  /** Further orders that are otherwise like this one. Sent only to workers. */
  readonly alike?: readonly AlikeOrder[];
}

export type ToNode =
  /** Broadcast every second to announce the leader. Unlike `welcome`, it does not allow a node to start work. */
  | { readonly type: 'beacon'; readonly leader: string; readonly term: number }
  /** Confirms that the session is open. Answers every `hello`, and heartbeats without `isContent`. */
  | {
      readonly type: 'welcome';
      readonly leader: string;
      readonly boot: number;
      readonly session: number;
      /** `sentAtMs` of the message being answered. The node's lease runs from this time. */
      readonly echoMs: number;
      /** Cluster time. */
      readonly nowMs: number;
      /** The session lasts at least this long after `echoMs`. */
      readonly keptMs: number;
    }
  | LeasesRenewed
  | { readonly type: 'execute'; readonly leader: string; readonly items: readonly AttemptOrder[] }
  | {
      readonly type: 'cancel';
      readonly executions: readonly string[];
      readonly graceMs: number;
      /** The cancellation is caused by a blackout, not by a user. */
      readonly isBlackout?: true;
    }
  /**
   * Lists attempts that the leader considers active on this node. The node sends `finish` for those that ended, never
   * started or are lost. After a restart it does not answer until it has a session.
   */
  | {
      readonly type: 'reconcile';
      readonly executions: readonly { readonly execution: string; readonly session: number }[];
    }
  /** Response to `leave`: a committed entry has closed the session, or it was already closed. */
  /** The node is too old for the leader. A build that does not know this type logs its name, which is therefore the remedy. */
  | { readonly type: 'refused-upgrade-this-node' }
  | { readonly type: 'left'; readonly boot: number; readonly session: number }
  /** Those of a heartbeat's `keptJobs` that no longer exist. */
  | { readonly type: 'jobs-deleted'; readonly uids: readonly string[] }
  /** These finishes are committed, or their attempts no longer exist. The node can discard them. */
  | { readonly type: 'acknowledge'; readonly executions: readonly string[] };

/** The response to `leases`. It counts as a `welcome` for each listed worker. */
export interface LeasesRenewed {
  readonly type: 'leases-renewed';
  readonly leader: string;
  readonly boot: number;
  readonly report: number;
  readonly nowMs: number;
  readonly keptMs: number;
  /** The positions of the workers whose sessions are not open. */
  readonly declined: readonly number[];
}

/** A worker's heartbeat. `held` is its number of attempts. */
export type LeaseStatus = readonly [
  node: string,
  session: number,
  held: number,
  presence: 'ready' | 'away' | 'stalled' | 'leaving',
];

/** Node attributes that are fixed until the node restarts, apart from a worker's `slots`. */
export interface NodeFacts extends NodeDescription {
  /** The highest feature level (version of the replicated state machine) that the build supports. */
  readonly knownLevel: number;
}

/** Node attributes that change over time. */
export interface NodeState {
  /** The node starts no more attempts during this boot. */
  readonly isDraining: boolean;
  readonly shortage?: Shortage;
  /** The disk space that a server has for large results. Absent if there is no limit. */
  readonly spareBytes?: number;
  /** A server's free disk space above `min-free-mib`. Absent if unknown. */
  readonly headroomBytes?: number;
  /** A worker that takes no new work for now. */
  readonly isAway?: true;
  /** The node's monotonic clock. Opaque to the leader, which echoes it back. */
  readonly sentAtMs: number;
  /** The node's wall clock at the same moment, for detecting clock skew. */
  readonly wallMs: number;
  /** The part of `wallMs` that is a jump which the node does not believe yet. */
  readonly pendingJumpMs?: number;
  /** The available executors. Absent means unchanged. */
  readonly executors?: readonly string[];
}

export const KEPT_JOBS_PER_HEARTBEAT = 10;

export type FromNode =
  | (NodeFacts & NodeState & { readonly type: 'hello' })
  | (NodeState & {
      readonly type: 'heartbeat';
      readonly node: string;
      readonly boot: number;
      readonly session: number;
      /** Number of running and waiting attempts. */
      readonly held: number;
      readonly outbox: number;
      /** The uids of some jobs whose output is kept on the node. */
      readonly keptJobs?: readonly string[];
      /** The node's lease was renewed recently, so it needs no `welcome`. */
      readonly isContent?: true;
    })
  /**
   * The node is about to stop. Sent only when it has no attempts, has nothing left to deliver and will start nothing
   * more, so anything still active in this session never started. Resent for a while, until `left` arrives.
   */
  | { readonly type: 'leave'; readonly node: string; readonly boot: number; readonly session: number }
  /** From a server: the heartbeats of the workers that it hosts. */
  | {
      readonly type: 'leases';
      readonly node: string;
      readonly boot: number;
      readonly report: number;
      readonly workers: readonly LeaseStatus[];
    }
  | { readonly type: 'result-part'; readonly node: string; readonly boot: number; readonly part: ResultPart }
  /** Like `finish`, from a server for its workers. */
  | {
      readonly type: 'packed-finish';
      readonly node: string;
      readonly boot: number;
      readonly finishes: readonly PackedFinish[];
    }
  /** Resent until acknowledged. */
  | { readonly type: 'finish'; readonly node: string; readonly boot: number; readonly finishes: readonly Finish[] };

/** Sent by a node to the servers: an attempt's whole output tail for them to store. It fits in one message. */
export interface OutputChunk {
  readonly type: 'output';
  readonly execution: string;
  /** The originating node, if another node forwards the message. */
  readonly node?: string;
  readonly totalBytes: number;
  readonly crc: number;
  readonly bytes: Uint8Array;
}

export function outputMessage(execution: string, bytes: Uint8Array): OutputChunk {
  return { type: 'output', execution, totalBytes: bytes.length, crc: crc32Of(bytes), bytes };
}

export function isIntact({ totalBytes, crc, bytes }: Omit<OutputChunk, 'type'>): boolean {
  return bytes.length === totalBytes && crc32Of(bytes) === crc;
}

/** Server to node: the attempt's full tail is durable on this server. */
export interface OutputStored {
  readonly type: 'output-stored';
  readonly execution: string;
  readonly server: string;
}

/** Server to node, on behalf of a client that is following live output. */
export interface PartRequest extends OutputRange {
  readonly type: 'part-wanted';
  readonly server: string;
  /** Request ID, echoed in the response. */
  readonly question: number;
}

/** Envelope sent to the server that proxies a worker. */
export interface ForWorker {
  readonly type: 'for-worker';
  /** The node ID under which the cluster knows the worker. */
  readonly worker: string;
  readonly message: ToNode | OutputStored | PartRequest;
}

/** The messages to a server that also concern the workers that it hosts. */
export type ToWorkerHost =
  Extract<ToNode, { readonly type: 'beacon' | 'acknowledge' }> | LeasesRenewed | OutputStored | ForWorker;

/** Addresses a message to a node, wrapping it for the proxy server `via` if there is one. */
export function addressed<Message extends ForWorker['message']>(
  node: string,
  via: string | undefined,
  message: Message,
): { readonly to: string; readonly message: Message | ForWorker } {
  if (via === undefined) return { to: node, message };
  return { to: via, message: { type: 'for-worker', worker: node, message } };
}

export interface PartResponse extends OutputPart {
  readonly type: 'part';
  readonly question: number;
  /** False if the attempt is not running on the node and no output is kept from the requested offset. */
  readonly isThere: boolean;
}

export function partResponse({ question }: Pick<PartRequest, 'question'>, part: OutputPart | null): PartResponse {
  return {
    type: 'part',
    question,
    isThere: part !== null,
    ...(part ?? { from: 0, bytes: new Uint8Array(0), writtenBytes: 0 }),
  };
}

/** Messages with which one server fetches a stored output tail from another. */
export type OutputPeerMessage =
  /** The receiver sends the tail, or `output-missing` if it has not received it within `waitMs`. */
  | { readonly type: 'output-wanted'; readonly execution: string; readonly waitMs: number }
  | { readonly type: 'output-missing'; readonly execution: string }
  /** A copy for reading only; the receiver does not store it. */
  | (Omit<OutputChunk, 'type'> & { readonly type: 'output-copy' });
