import { strict as assert } from 'node:assert';
import { type Random, randomInteger } from '../../base/random.ts';
import type { Electorate } from '../model/configuration.ts';
import type {
  AppendAnswer,
  CoreRole,
  HardState,
  HeartbeatAnswer,
  LogEntry,
  Message,
  PeerIndexes,
  ReadRequest,
  ReadResult,
  ReadWork,
  Rollback,
  StableLog,
} from '../model/types.ts';
import { RaftLog } from './log.ts';
import { Progress } from './progress.ts';
import { ReadQueue } from './read-queue.ts';

/** Limits in ticks, bytes or messages. The actor defines the length of a tick. */
export interface RaftLimits {
  /** A follower's election timeout is random in [T, 2T). A leader steps down after T ticks without a quorum. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Entry bytes per append; a larger entry is sent alone. The whole message must fit the transport's limit. */
  readonly appendBytesMax: number;
  /** Larger proposals are rejected. Must also fit the transport's limit. */
  readonly entryBytesMax: number;
  readonly appendEntriesMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  /** The smaller window for a follower that is catching up. New entries for the others queue behind these bytes. */
  readonly catchUpBytesMax: number;
  /** Beyond this a leader rejects proposals, which bounds memory when there is no quorum. */
  readonly uncommittedBytesMax: number;
}

export const DEFAULT_LIMITS: RaftLimits = {
  electionTicks: 6,
  heartbeatTicks: 1,
  appendBytesMax: 512 * 1024,
  entryBytesMax: 512 * 1024,
  appendEntriesMax: 4_096,
  inflightMessagesMax: 64,
  inflightBytesMax: 4 * 1024 * 1024,
  catchUpBytesMax: 512 * 1024,
  uncommittedBytesMax: 32 * 1024 * 1024,
};

/** What a proposal with `usesHeadroom` may add to `entryBytesMax`. The transport must carry the sum. */
export const ENTRY_HEADROOM_BYTES = 64 * 1024;

export interface RaftOptions {
  readonly id: string;
  readonly log: StableLog;
  readonly hardState: HardState;
  /** The state machine's durable applied index. If it is below the log's base, a snapshot is needed. */
  readonly appliedIndex: number;
  readonly random: Random;
  readonly limits?: Partial<RaftLimits>;
  /** The log has lost acknowledged entries, so this server does not vote until `healed`. */
  readonly isWounded?: boolean;
  /** The persisted peer indexes, for rollback detection. Default: none. */
  readonly peerIndexes?: PeerIndexes;
  /** The ID of the first read. Random by default, so that a response from before a restart matches no new read. */
  readonly firstReadId?: number;
}

interface Transfer {
  /** Null means the first eligible follower that responds. */
  readonly target: string | null;
  /** The caller chose this target, so no other may be used. */
  readonly isNamed: boolean;
  readonly elapsed: number;
}

interface LogRecovery {
  /** The ID of the read request sent to the leader. */
  readonly readId: number;
  /** The index that the log must reach, or null until the leader responds. */
  readonly index: number | null;
  /** The log has reached that index, but the recovery is not yet persisted. */
  readonly isHealed: boolean;
}

/** The mutable state of a Raft server, shared by the core's modules, and its role transitions. */
export class RaftState {
  readonly id: string;
  readonly log: RaftLog;
  readonly limits: RaftLimits;
  readonly random: Random;

  role: CoreRole = 'follower';
  term: number;
  vote: string | null;
  leader: string | null = null;

  /** Follower: ticks since it heard from a leader or voted. Leader: ticks since the last quorum check. */
  electionElapsed = 0;
  heartbeatElapsed = 0;
  electionTimeout = 0;
  readonly votes = new Map<string, boolean>();
  /** Voters that did not respond in the last failed election. Stale while there is a leader. */
  silentVoters: readonly string[] = [];
  /** Follower: the transport has hinted that the leader is unreachable, and it has not been heard since. */
  isLeaderGone = false;
  /** Counts the fast election retries after such a hint. 0 in normal operation. */
  fastElections = 0;
  /** The latest term in which this server withdrew a pre-vote in favour of a rival. */
  withdrawnTerm: number | null = null;

  /** Leader only: the index of its term's first entry. */
  termStart = 0;
  /** Leader only: all members, recently removed servers and the leader itself. */
  readonly progress = new Map<string, Progress>();
  /** Leader only: the last entry whose commit a client on another server may be waiting for. */
  awaitedIndex = 0;
  /** This leader's uncommitted appends, kept to decrease `uncommittedBytes` as they commit. */
  uncommitted: { readonly index: number; readonly bytes: number }[] = [];
  uncommittedBytes = 0;
  /** The running total of entry bytes that this server has appended as leader. */
  appendedBytes = 0;
  /** A write is in flight. It blocks proposals even if it has no entries. */
  isWriting = false;
  stalledTicks = 0;
  /** Ticks for which an incoming snapshot has been waiting for the disk; `stalledTicks` counts this for the log. */
  snapshotStalledTicks = 0;
  /** Leader only: the leadership transfer in progress. */
  transfer: Transfer | null = null;
  /** Leader only: its last index at the previous tick or election. A learner that has reached it has caught up. */
  lastIndexAtTick = 0;
  /** Leader only: reads waiting for a quorum. */
  readonly readQueue = new ReadQueue();

  /** This server has lost acknowledged entries and is recovering them. */
  isWounded: boolean;
  /** The progress of that recovery. */
  wound: LogRecovery | null = null;
  nextReadId: number;
  readonly peerIndexes: Map<string, number>;
  hasNewPeerIndexes = false;
  /** This server is idle: it has had no waiting clients for a while. */
  isIdle = false;
  ticksSincePeerIndexWrite = 0;

  /** Messages that may be sent immediately. */
  messages: Message[] = [];
  /** Responses that count towards a quorum, and are sent only once the state they report is durable. */
  answers: Message[] = [];
  reads: ReadWork[] = [];
  snapshots: string[] = [];
  readResults: ReadResult[] = [];
  hasHealed = false;
  rollback: Rollback | null = null;
  issuedHardState: HardState;
  /** Committed entries read from disk, to be delivered next. */
  readEntries: readonly LogEntry[] = [];
  isReadingToDeliver = false;
  /** A snapshot is being installed, so no entries are delivered. */
  isInstalling = false;
  /**
   * The state machine lacks entries that are already compacted or that it cannot apply, so none are delivered until a
   * snapshot arrives. The log is intact, so this server still votes and acknowledges. If it wins an election, it hands
   * leadership to another server.
   */
  needsState: boolean;

  constructor(options: RaftOptions) {
    const { base } = options.log;
    const appliedIndex = Math.max(options.appliedIndex, base.index);
    this.id = options.id;
    this.log = new RaftLog(options.log, Math.max(options.hardState.commit, appliedIndex), appliedIndex);
    this.limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.random = options.random;
    this.term = options.hardState.term;
    this.vote = options.hardState.vote;
    this.issuedHardState = options.hardState;
    this.isWounded = options.isWounded ?? false;
    this.peerIndexes = new Map(options.peerIndexes);
    this.needsState = options.appliedIndex < base.index;
    this.nextReadId = options.firstReadId ?? randomInteger(options.random, 1, READ_IDS);
    this.#randomizeElectionTimeout();
  }

  /** Includes the outgoing voters of a joint configuration. */
  get voters(): readonly string[] {
    return this.log.configurations.voters;
  }

  /** True if there is no other voter, incoming or outgoing. */
  get isAlone(): boolean {
    return this.voters.every((voter) => voter === this.id);
  }

  get electorate(): Electorate {
    return this.log.configurations.latest.configuration;
  }

  get isVoter(): boolean {
    return this.voters.includes(this.id);
  }

  becomeFollower(term: number, leader: string | null): void {
    if (leader !== null) this.fastElections = 0;
    this.#reset(term);
    this.role = 'follower';
    this.leader = leader;
  }

  heardLeader(leader: string): void {
    assert(this.role === 'follower');
    this.leader = leader;
    this.electionElapsed = 0;
    this.isLeaderGone = false;
    if (this.fastElections === 0) return;
    this.fastElections = 0;
    this.#randomizeElectionTimeout();
  }

  becomePreCandidate(): void {
    assert(this.role !== 'leader');
    // A pre-vote changes neither the term nor the vote.
    this.votes.clear();
    this.role = 'pre-candidate';
    this.leader = null;
    if (this.fastElections > 0) this.#countFastElection();
  }

  becomeCandidate(): void {
    assert(this.role !== 'leader');
    this.#reset(this.term + 1);
    this.vote = this.id;
    this.role = 'candidate';
    // A fast retry must not discard votes that are still on their way from another region.
    if (this.fastElections > 0) this.electionTimeout += 1;
  }

  becomeLeader(): void {
    assert(this.role === 'candidate');
    this.fastElections = 0;
    this.#reset(this.term);
    this.role = 'leader';
    this.leader = this.id;
    const next = this.log.lastIndex + 1;
    this.termStart = next;
    this.lastIndexAtTick = next;
    for (const member of this.log.configurations.members) this.track(member, next);
    if (!this.progress.has(this.id)) this.track(this.id, next);
    const own = this.progressOf(this.id);
    own.becomeReplicate();
    own.next = next;
    own.isRecentlyActive = true;
  }

  track(peer: string, next: number): void {
    const { inflightMessagesMax, inflightBytesMax } = this.limits;
    this.progress.set(peer, new Progress(0, next, inflightMessagesMax, inflightBytesMax));
  }

  /** The disk is stalled, so this server cannot acknowledge entries and must not count as active. */
  get isDiskHanging(): boolean {
    return Math.max(this.stalledTicks, this.snapshotStalledTicks) > STALL_TIMEOUTS * this.limits.electionTicks;
  }

  get isConfigurationCommitted(): boolean {
    return this.log.configurations.latest.index <= this.log.committed;
  }

  /** True for a leader whose removal is committed. It rejects proposals and steps down once its log commits. */
  get isLeaving(): boolean {
    return !this.isVoter && this.hasCommittedInTerm && this.isConfigurationCommitted;
  }

  /** A leader does not know the true commit index until it has committed an entry of its own term (§8). */
  get hasCommittedInTerm(): boolean {
    return this.role === 'leader' && this.log.committed >= this.termStart;
  }

  progressOf(peer: string): Progress {
    const progress = this.progress.get(peer);
    assert(progress !== undefined, `raft: no progress record for ${peer}`);
    return progress;
  }

  send(message: Message): void {
    assert(message.to !== this.id, 'raft: a message to oneself must wait for durability');
    this.messages.push(message);
  }

  sendAfterAppend(message: Message): void {
    this.answers.push(message);
  }

  /** Flags the message if this server is recovering, so that the leader does not count it. */
  flagIfRecovering<Answer extends AppendAnswer | HeartbeatAnswer | ReadRequest>(answer: Answer): Answer {
    return this.isWounded ? { ...answer, isWounded: true } : answer;
  }

  #reset(term: number): void {
    assert(term >= this.term, `raft: term ${term} after ${this.term}`);
    if (term !== this.term) {
      this.term = term;
      this.vote = null;
      // Drop unsent acknowledgements to the old leader: their entries may be overwritten before they are ever written.
      this.answers = this.answers.filter(({ type }) => type !== 'append-answer');
    }
    this.leader = null;
    this.electionElapsed = 0;
    this.isLeaderGone = false;
    this.heartbeatElapsed = 0;
    this.#randomizeElectionTimeout();
    this.votes.clear();
    this.progress.clear();
    this.uncommitted = [];
    this.uncommittedBytes = 0;
    this.transfer = null;
    for (const { node, id } of this.readQueue.takeAll())
      if (node === this.id) this.readResults.push({ id, index: null });
    this.snapshots = [];
    this.reads = this.reads.filter((read) => read.target === null);
  }

  #countFastElection(): void {
    this.fastElections = this.fastElections < FAST_ELECTIONS_MAX ? this.fastElections + 1 : 0;
    this.#randomizeElectionTimeout();
  }

  #randomizeElectionTimeout(): void {
    const { electionTicks } = this.limits;
    const retries = this.fastElections;
    // At least two ticks, since the first may come immediately. The range widens with each retry to break split votes.
    if (retries > 0) this.electionTimeout = randomInteger(this.random, 2, 2 + retries);
    else this.electionTimeout = randomInteger(this.random, electionTicks, 2 * electionTicks - 1);
  }
}

const FAST_ELECTIONS_MAX = 5;
/** Election timeouts before a write counts as stalled. A disk under load can take seconds. */
const STALL_TIMEOUTS = 10;
/** Half the range of a u48, which leaves space to count up from the first ID. */
const READ_IDS = 2 ** 47;
