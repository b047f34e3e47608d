/**
 * The messages between the raft actor and the rest of the server. Commands are opaque bytes.
 *
 *   propose, configure, read ──► raft actor ──► committed (to the state actor, in order, each entry once per process)
 *                                   │  ▲ applied, stored
 *                                   └──► role, configuration (leadership and membership changes)
 */
import type { ErrorCode } from '../../base/errors.ts';

/** `configuration` lists the members, `no-op` starts a term, and `command` carries data for the state machine. */
export type EntryKind = 'command' | 'no-op' | 'configuration';

export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

export type Role = 'follower' | 'candidate' | 'leader';

/**
 * Cluster membership, in effect as soon as it is in the log. While `outgoing` is not empty, every decision needs a
 * quorum of both `voters` and `outgoing` (joint consensus, thesis §4.3). All lists are sorted.
 */
export interface Configuration {
  /** One to seven node IDs. */
  readonly voters: readonly string[];
  readonly outgoing: readonly string[];
  /** Learners receive the log but count towards no quorum. No node is both a learner and a voter. */
  readonly learners: readonly Learner[];
}

export interface Learner {
  readonly node: string;
  /** If true, the leader promotes it once it has caught up. */
  readonly becomesVoter: boolean;
  /** The voter that is removed in the same change that promotes this learner. */
  readonly replaces: string | null;
}

export type ConfigurationChange =
  /** Adds the node as a learner, or updates an existing learner. */
  | { readonly type: 'add'; readonly node: string; readonly becomesVoter: boolean; readonly replaces: string | null }
  | { readonly type: 'promote'; readonly node: string }
  /** Removes a voter or a learner. A leader that removes itself steps down once the change is committed. */
  | { readonly type: 'remove'; readonly node: string };

/** Use `ask` for `propose`, `configure`, `read`, `status`, `export` and `transfer`, and `send` for the others. */
export type RaftRequest =
  | {
      readonly type: 'propose';
      readonly data: Uint8Array;
      readonly class: 'client' | 'internal';
      /** If set, the proposal is rejected unless this server is the leader of that term. */
      readonly term?: number;
      /** No other server awaits the commit, so followers can learn of it with the next append or heartbeat. */
      readonly isQuiet?: boolean;
      /** The entry may exceed the size limit by `ENTRY_HEADROOM_BYTES`. */
      readonly usesHeadroom?: boolean;
    }
  | { readonly type: 'frame'; readonly from: string; readonly channel: 'raft' | 'bulk'; readonly body: Uint8Array }
  /** The state is durable up to `index`, so the log may be compacted that far. */
  | { readonly type: 'stored'; readonly index: number }
  | { readonly type: 'applied'; readonly index: number }
  /** The state machine cannot apply the entry after `index`, and waits for a snapshot. */
  | { readonly type: 'needs-state'; readonly index: number }
  | { readonly type: 'status' }
  /** Reads some of the applied entries after an index, for continuous backup. */
  | { readonly type: 'export'; readonly after: number }
  /** Spares the entries after an index from compaction, while the log is small and the disk has space. */
  | { readonly type: 'retain'; readonly after: number }
  /** Whether clients are waiting on this server, so that it must learn of each commit at once. Initially true. */
  | { readonly type: 'attended'; readonly isAttended: boolean }
  /** The transport's hint that `node` is unreachable. It can speed up an election but never affects safety. */
  | { readonly type: 'unreachable'; readonly node: string }
  /**
   * Transfers leadership to `to`, or to the most up-to-date follower, for example before a shutdown. {@link
   * TransferAnswer} comes when there is a new leader or after one election timeout. It comes immediately if this server
   * is not the leader or is the only voter, or if `to` is not a voter.
   */
  | { readonly type: 'transfer'; readonly to?: string }
  /** Changes the membership. {@link ConfigureAnswer} says whether the leader appended the change. */
  | { readonly type: 'configure'; readonly change: ConfigurationChange }
  /**
   * Requests a read index, on any server; see {@link ReadAnswer}. With `isPatient` the read may wait up to an election
   * timeout for the next quorum check, and so costs the leader no extra frames.
   */
  | { readonly type: 'read'; readonly isPatient?: true };

export type ConfigureAnswer =
  /** The appended entry or, if nothing changed, the entry of the current configuration. */
  | { readonly type: 'configured'; readonly index: number; readonly term: number }
  | {
      readonly type: 'configure-refused';
      readonly code: Extract<ErrorCode, 'no-leader' | 'not-leader' | 'conflict' | 'invalid'>;
      readonly leader: string | null;
      /** A readable reason, for `conflict` and `invalid`. */
      readonly message: string;
    };

export type ReadAnswer =
  /** A state applied up to `index` includes every write acknowledged before the request (ReadIndex, thesis §6.4). */
  | {
      readonly type: 'read';
      readonly index: number;
      /** The leader, confirmed by a quorum after the read was requested. */
      readonly leader: string | null;
    }
  | { readonly type: 'read-refused'; readonly code: Extract<ErrorCode, 'no-leader' | 'overloaded'> };

export type ExportAnswer =
  | {
      readonly type: 'exported';
      /** The entries up to `index`, as in `log-record.ts`; null if there are none. */
      readonly block: Uint8Array | null;
      readonly chainBefore: number;
      readonly index: number;
      /** The last entry that is both applied and durable here. */
      readonly endIndex: number;
      readonly appliedIndex: number;
    }
  /** The entry at `after` is applied, but not yet durable here. */
  | { readonly type: 'export-pending' }
  /** The entries are compacted or unreadable, or `after` is beyond `appliedIndex`. */
  | { readonly type: 'not-exported'; readonly appliedIndex: number };

export interface TransferAnswer {
  readonly type: 'transferred';
  /** The new leader, or null if the transfer failed. */
  readonly leader: string | null;
}

export type ProposeAnswer =
  /** Appended to the leader's log. The proposal is committed once an entry with this index *and* term is. */
  | { readonly type: 'accepted'; readonly index: number; readonly term: number }
  | {
      readonly type: 'refused';
      readonly code: Extract<ErrorCode, 'no-leader' | 'not-leader' | 'overloaded' | 'too-large'>;
      readonly leader: string | null;
    };

export interface RaftStatus {
  readonly type: 'status';
  readonly role: Role;
  readonly term: number;
  readonly leader: string | null;
  readonly configuration: Configuration;
  readonly isConfigurationCommitted: boolean;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly firstIndex: number;
  /** This server has lost log entries and does not vote until it has recovered them. */
  readonly isWounded: boolean;
  /** Empty unless this server is the leader. */
  readonly peers: readonly PeerStatus[];
}

export interface PeerStatus {
  readonly node: string;
  /** The last index known to match the leader's log. */
  readonly matchIndex: number;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly isActive: boolean;
  readonly isWounded: boolean;
}

export type RaftAnswer = ProposeAnswer | RaftStatus | TransferAnswer | ConfigureAnswer | ReadAnswer | ExportAnswer;

/** This server's role and leader, and anything that keeps it from taking part. */
export interface RoleStatus {
  readonly role: Role;
  readonly term: number;
  readonly leader: string | null;
  readonly isReady: boolean;
  /** This server has lost log entries and does not vote until it has recovered them. */
  readonly isWounded?: true;
  /** A log write is stalled, so this server cannot acknowledge entries. */
  readonly isDiskHanging?: true;
  /** This follower is seconds behind its leader, so its clients would wait that long for each write. */
  readonly isLagging?: true;
  /** Voters that did not respond in the last failed election. */
  readonly silentVoters?: readonly string[];
}

export type RaftEvent =
  /** `commitIndex` is beyond these entries while the state machine is behind. */
  | { readonly type: 'committed'; readonly entries: readonly Entry[]; readonly commitIndex: number }
  /** `isReady` means that this server is the leader and its no-op entry is committed *and* delivered. */
  | ({ readonly type: 'role' } & RoleStatus)
  /** A snapshot from the leader has replaced the state (see `SnapshotPort.receive`). */
  | { readonly type: 'installed'; readonly index: number; readonly term: number }
  /** Sent at start-up, and whenever the configuration changes or is committed. */
  | {
      readonly type: 'configuration';
      readonly configuration: Configuration;
      /** The index of its entry, or 0 if there is none yet. */
      readonly index: number;
      readonly isCommitted: boolean;
    };

export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
}

/** The state machine's snapshot interface, used to catch up followers that are too far behind for the log. */
export interface SnapshotPort {
  /** Opens a snapshot of the durable state; `reader.meta` is the last entry it includes. */
  open(done: (error: Error | null, reader: SnapshotReader | null) => void): void;
  /** Starts receiving a snapshot, which replaces the state on `finish`. Discards any unfinished one. */
  receive(meta: SnapshotMeta, done: (error: Error | null, writer: SnapshotWriter | null) => void): void;
}

export interface SnapshotReader {
  readonly meta: SnapshotMeta;
  /** Yields chunks of at most 256 KiB in order, then null. */
  next(done: (error: Error | null, chunk: Uint8Array | null) => void): void;
  close(): void;
}

export interface SnapshotWriter {
  write(chunk: Uint8Array, done: (error: Error | null) => void): void;
  /** Verifies the snapshot and durably installs it as the state. */
  finish(done: (error: Error | null) => void): void;
  /** Discards the snapshot. Has no effect once it is installed, even if `finish` has not called back yet. */
  abort(): void;
}
