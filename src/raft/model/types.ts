/** The core's data types: log entries, messages between peers, and the work it hands to the raft actor. */
import type { IndexedConfiguration } from './configuration.ts';
import type { Entry } from './raft-protocol.ts';

export interface EntryId {
  readonly index: number;
  readonly term: number;
}

export interface LogPoint extends EntryId {
  readonly chain: number;
}

/** Stands for an unknown chain hash (running checksum) after a damaged log was reset. The leader supplies it later. */
export const UNKNOWN_CHAIN = -1;

/** The point to which a log is reset, with the configuration in effect there. */
export interface LogReset {
  readonly point: LogPoint;
  readonly configuration: IndexedConfiguration;
}

/** `chain` hashes the previous entry's chain hash and this entry's content. */
export interface LogEntry extends Entry {
  readonly chain: number;
}

/** Persistent state besides the entries. `commit` may be stale, because it is never synced on its own. */
export interface HardState {
  readonly term: number;
  readonly vote: string | null;
  readonly commit: number;
}

/** The highest index known to be durable and committed on each peer, by node ID. */
export type PeerIndexes = ReadonlyMap<string, number>;

/** Evidence of a rollback: peer `from` saw this server's log reach `heard`, but it now ends at `last`. */
export interface Rollback {
  readonly from: string;
  readonly heard: number;
  readonly last: number;
}

export type CoreRole = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

interface Addressed {
  readonly from: string;
  readonly to: string;
  readonly term: number;
}

export interface Append extends Addressed {
  readonly type: 'append';
  /** The leader's entry just before `entries`. */
  readonly previous: LogPoint;
  readonly entries: readonly LogEntry[];
  readonly commit: number;
  /** The message only carries `commit`. The follower responds only to reject it. */
  readonly isCommitOnly?: true;
}

export interface AppendAnswer extends Addressed {
  readonly type: 'append-answer';
  /** If accepted, the last index that matches the leader's log. If rejected, the request's `previous.index`. */
  readonly index: number;
  readonly isRejected: boolean;
  /** If rejected, the follower's last entry that may still match. */
  readonly hint: EntryId;
  /** The sender has lost log entries, so the leader must not count its acknowledgements towards a quorum. */
  readonly isWounded?: true;
}

export interface VoteRequest extends Addressed {
  readonly type: 'vote-request';
  readonly isPreVote: boolean;
  readonly last: EntryId;
  /** The leader requested this election, so servers vote even if they have just heard from it. */
  readonly isTransfer?: true;
}

export interface VoteAnswer extends Addressed {
  readonly type: 'vote-answer';
  readonly isPreVote: boolean;
  readonly isGranted: boolean;
}

export interface Heartbeat extends Addressed {
  readonly type: 'heartbeat';
  readonly commit: number;
  /** The number of the latest read round; 0 before the first. */
  readonly position: number;
}

export interface HeartbeatAnswer extends Addressed {
  readonly type: 'heartbeat-answer';
  /** Echoes the heartbeat's position, so that a delayed response cannot confirm a later round. */
  readonly position: number;
  readonly isWounded?: true;
}

/** Asks the leader for the index up to which the sender must apply before reading (ReadIndex, thesis §6.4). */
export interface ReadRequest extends Addressed {
  readonly type: 'read-request';
  /** Unique across the sender's restarts, so that a response to an earlier incarnation is ignored. */
  readonly id: number;
  /** The sender has lost log entries, and asks up to which index it must recover them. */
  readonly isWounded?: true;
}

export interface ReadAnswer extends Addressed {
  readonly type: 'read-answer';
  readonly id: number;
  readonly index: number;
}

/** Tells an up-to-date follower to campaign immediately, in a leadership transfer. */
export interface TimeoutNow extends Addressed {
  readonly type: 'timeout-now';
}

/**
 * A message that changes neither term nor role. A follower sends it to a silent leader, so that the transport can tell
 * whether the leader is reachable. It also goes to all peers, every second after a start and then every five, so that
 * they know of this process before any election and can detect rollbacks (`rollback-detection.ts`).
 */
export interface Probe extends Addressed {
  readonly type: 'probe';
  /** The sender's last durable, committed index; 0 if not reported. */
  readonly held: number;
  /** The highest such index that the sender has seen on the receiver; 0 if none. */
  readonly heard: number;
  /** The sender is idle: it has had no waiting clients for a while. */
  readonly isIdle?: true;
}

export type Message =
  | Append
  | AppendAnswer
  | VoteRequest
  | VoteAnswer
  | Heartbeat
  | HeartbeatAnswer
  | ReadRequest
  | ReadAnswer
  | TimeoutNow
  | Probe;

/** Identifies what a write made durable, for `persisted`. A receipt from an earlier term is stale. */
export interface Receipt {
  readonly term: number;
  /** The log's last entry when the write was issued, or null if all entries were already durable. */
  readonly last: EntryId | null;
  /** The snapshot index to which this write reset the log, or 0. */
  readonly resetIndex: number;
}

/**
 * One atomic write. If `entries` start inside the durable log, they replace everything from there on. Send `answers`
 * only once the write is durable, and pass those addressed to this server to `step`.
 */
export interface AppendWork {
  readonly reset: LogReset | null;
  readonly entries: readonly LogEntry[];
  /** The chain hash just before `entries`; 0 if there are none. */
  readonly chainBefore: number;
  /** Null if there is nothing to write, only `answers` to send. */
  readonly hardState: HardState | null;
  readonly answers: readonly Message[];
  readonly receipt: Receipt;
  readonly peerIndexes?: PeerIndexes;
}

/** Entries to read from disk and pass to `entriesRead`. `target` is a follower, or null for the state machine. */
export interface ReadWork {
  readonly target: string | null;
  readonly term: number;
  readonly low: number;
  readonly high: number;
  readonly bytesMax: number;
}

/** The result of a local read. `index` is null if this server lost leadership. */
export interface ReadResult {
  readonly id: number;
  readonly index: number | null;
}

export interface ReadyCapacity {
  readonly append: boolean;
  readonly committedBytes: number;
  readonly committedEntries: number;
}

export interface Ready {
  /** May be sent immediately. */
  readonly messages: readonly Message[];
  readonly append: AppendWork | null;
  /** Committed, locally durable entries, to be applied in order. */
  readonly committed: readonly LogEntry[];
  readonly reads: readonly ReadWork[];
  /** Followers whose next entry is compacted. Send each a snapshot, then call `snapshotSent`. */
  readonly snapshots: readonly string[];
  readonly readResults: readonly ReadResult[];
  /** This server has learned that its log was rolled back. Persist that with `LogStore.wound`. */
  readonly rollback: Rollback | null;
  /** The log has recovered. Persist that with `LogStore.heal`, then call `healed`. */
  readonly hasHealed: boolean;
}

/** The core's view of the durable log. Terms and chain hashes are always available, entries only while cached. */
export interface StableLog {
  /** The last compacted entry; (0, 0, 0) if there is none. */
  readonly base: LogPoint;
  readonly lastIndex: number;
  /** The configuration in effect at `base`, then all later durable ones in index order. */
  readonly configurations: readonly IndexedConfiguration[];
  /** Requires `base.index <= index <= lastIndex`. */
  term(index: number): number;
  chain(index: number): number;
  /** Returns the entries of [low, high) that fit in `bytesMax`, at least one; undefined if `low` is not cached. */
  slice(low: number, high: number, bytesMax: number): readonly LogEntry[] | undefined;
}

/** An entry's size for quotas and message limits: its data plus a fixed overhead. */
export function entryBytes(entry: { readonly data: Uint8Array }): number {
  return entry.data.length + OVERHEAD_BYTES;
}

const OVERHEAD_BYTES = 16;
