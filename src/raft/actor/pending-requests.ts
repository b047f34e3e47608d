/** Tracks requests to the raft actor that are answered later: proposals, reads and leadership transfers. */
import type { Reply } from '../../actors/actor.ts';
import type { Metrics } from '../../base/telemetry.ts';
import type { Raft } from '../core/raft.ts';
import { ENTRY_HEADROOM_BYTES, type RaftLimits } from '../core/state.ts';
import type { ProposeAnswer, RaftRequest, ReadAnswer, TransferAnswer } from '../model/raft-protocol.ts';
import { entryBytes, type ReadResult } from '../model/types.ts';
import type { RaftDriver } from './driver.ts';

type RefusalCode = Extract<ProposeAnswer, { readonly type: 'refused' }>['code'];
type Outcome = RefusalCode | 'accepted';
const OUTCOMES: readonly Outcome[] = ['accepted', 'no-leader', 'not-leader', 'too-large', 'overloaded'];

type Proposal = Extract<RaftRequest, { readonly type: 'propose' }>;

interface QueuedProposal extends Pick<Proposal, 'data' | 'isQuiet'> {
  readonly reply: Reply<ProposeAnswer>;
}

/** The clients' share of the uncommitted-bytes quota. The rest is reserved for internal commands. */
const CLIENT_SHARE = 0.75;
const WAITING_MAX = 100_000;

/** Rejects a proposal immediately, or queues it to be appended with the next write. */
export class PendingProposals {
  readonly #raft: Raft;
  readonly #limits: RaftLimits;
  readonly #metrics: Metrics;
  /** These proposals count against the same quota as uncommitted entries. */
  #waiting: QueuedProposal[] = [];
  #waitingBytes = 0;

  constructor(raft: Raft, limits: RaftLimits, metrics: Metrics) {
    this.#raft = raft;
    this.#limits = limits;
    this.#metrics = metrics;
    // Initialise to 0 so that `increase()` sees the first rejection.
    for (const outcome of OUTCOMES) metrics.count('carillon_raft_proposals_total', { outcome }, 0);
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Returns true if the proposal was queued for `append`. */
  take(proposal: Proposal, reply: Reply<ProposeAnswer>): boolean {
    const { data, term } = proposal;
    const { state, isTransferring } = this.#raft;
    const { role, leader } = state;
    const bytesMax = this.#limits.entryBytesMax + (proposal.usesHeadroom === true ? ENTRY_HEADROOM_BYTES : 0);
    if (role !== 'leader' || (term ?? state.term) !== state.term)
      this.#refuse(reply, leader === null ? 'no-leader' : 'not-leader', leader);
    else if (isTransferring) this.#refuse(reply, 'no-leader', null);
    else if (data.length > bytesMax) this.#refuse(reply, 'too-large', leader);
    else if (!this.#hasCapacity(proposal)) this.#refuse(reply, 'overloaded', leader);
    else {
      this.#waiting.push({ ...proposal, reply });
      this.#waitingBytes += entryBytes(proposal);
      return true;
    }
    return false;
  }

  append(): void {
    const proposals = this.#takeAll();
    if (proposals.length === 0) return;
    const result = this.#raft.propose(
      proposals.map(({ data }) => data),
      proposals.every(({ isQuiet }) => isQuiet),
    );
    if (result.type === 'refused') {
      for (const { reply } of proposals) this.#refuse(reply, result.code, result.leader);
      return;
    }
    const { index, term } = result;
    for (const [position, { reply }] of proposals.entries()) reply({ type: 'accepted', index: index + position, term });
    this.#metrics.count('carillon_raft_proposals_total', { outcome: 'accepted' }, proposals.length);
  }

  end(): void {
    for (const { reply } of this.#takeAll()) reply({ type: 'refused', code: 'no-leader', leader: null });
  }

  #hasCapacity(proposal: Proposal): boolean {
    const { uncommittedBytesMax } = this.#limits;
    const bytesMax = proposal.class === 'internal' ? uncommittedBytesMax : uncommittedBytesMax * CLIENT_SHARE;
    const bytes = this.#waitingBytes + this.#raft.state.uncommittedBytes + entryBytes(proposal);
    return bytes <= bytesMax && this.#waiting.length < WAITING_MAX;
  }

  #takeAll(): readonly QueuedProposal[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    return waiting;
  }

  #refuse(reply: Reply<ProposeAnswer>, code: RefusalCode, leader: string | null): void {
    this.#metrics.count('carillon_raft_proposals_total', { outcome: code });
    reply({ type: 'refused', code, leader });
  }
}

interface Batch {
  readonly replies: readonly Reply<ReadAnswer>[];
  readonly untilMs: number;
  /** Sent to another server, so the request or its response may be lost. */
  isForwarded: boolean;
}

export class PendingReads {
  readonly #raft: Raft;
  readonly #timeoutMs: number;
  #queued: Reply<ReadAnswer>[] = [];
  /** Reads deferred to the next tick that polls the followers anyway. */
  #deferred: Reply<ReadAnswer>[] = [];
  readonly #batches = new Map<number, Batch>();
  #count = 0;

  /** A read that is still unanswered after `timeoutMs` is rejected. */
  constructor(raft: Raft, timeoutMs: number) {
    this.#raft = raft;
    this.#timeoutMs = timeoutMs;
  }

  /** Rejects the read immediately if there is no leader or too many reads are pending. */
  add(reply: Reply<ReadAnswer>, isPatient = false): void {
    const { leader } = this.#raft.state;
    if (leader === null) this.#refuse([reply], 'no-leader');
    else if (this.#count >= READS_MAX) this.#refuse([reply], 'overloaded');
    else {
      (isPatient ? this.#deferred : this.#queued).push(reply);
      this.#count += 1;
    }
  }

  beforeTick(nowMs: number): void {
    if (this.#deferred.length === 0 || (this.#raft.state.role === 'leader' && !this.#raft.isQuorumDue)) return;
    this.#queued.push(...this.#deferred);
    this.#deferred = [];
    this.begin(nowMs);
  }

  begin(nowMs: number): void {
    if (this.#queued.length === 0) return;
    const replies = this.#queued;
    this.#queued = [];
    const result = this.#raft.read();
    if (result.type === 'asked') {
      const { id, isForwarded } = result;
      this.#batches.set(id, { replies, untilMs: nowMs + this.#timeoutMs, isForwarded });
    } else {
      this.#count -= replies.length;
      this.#refuse(replies, result.code);
    }
  }

  answer({ id, index }: ReadResult): void {
    const replies = this.#take(id);
    const { leader } = this.#raft.state;
    if (index === null) this.#refuse(replies, 'no-leader');
    else for (const reply of replies) reply({ type: 'read', index, leader });
  }

  tick(nowMs: number): void {
    for (const [id, batch] of this.#batches) {
      if (nowMs >= batch.untilMs) this.#refuse(this.#take(id), 'no-leader');
      else if (batch.isForwarded) {
        const result = this.#raft.read(id);
        if (result.type === 'asked') batch.isForwarded = result.isForwarded;
      }
    }
  }

  end(): void {
    this.#refuse([...this.#queued, ...this.#deferred], 'no-leader');
    for (const id of [...this.#batches.keys()]) this.#refuse(this.#take(id), 'no-leader');
    this.#queued = [];
    this.#deferred = [];
    this.#count = 0;
  }

  #take(id: number): readonly Reply<ReadAnswer>[] {
    const replies = this.#batches.get(id)?.replies ?? [];
    this.#batches.delete(id);
    this.#count -= replies.length;
    return replies;
  }

  #refuse(replies: readonly Reply<ReadAnswer>[], code: 'no-leader' | 'overloaded'): void {
    for (const reply of replies) reply({ type: 'read-refused', code });
  }
}

const READS_MAX = 50_000;

export class PendingTransfers {
  readonly #driver: RaftDriver;
  #replies: Reply<TransferAnswer>[] = [];
  #untilMs = 0;

  constructor(driver: RaftDriver) {
    this.#driver = driver;
  }

  /** All callers wait for the same transfer and share the first caller's deadline. */
  begin(to: string | null, untilMs: number, reply: Reply<TransferAnswer>): void {
    const { raft, options } = this.#driver;
    const isPending = raft.transfer(to);
    const { leader, role, transfer } = raft.state;
    if (!isPending) return reply({ type: 'transferred', leader: role === 'leader' ? null : leader });
    const target = transfer?.target ?? null;
    options.log.info('raft: transferring leadership', { to: target === null ? null : options.nameOf(target) });
    if (this.#replies.length >= TRANSFER_WAITERS_MAX) return reply({ type: 'transferred', leader: null });
    if (this.#replies.length === 0) this.#untilMs = untilMs;
    this.#replies.push(reply);
  }

  /** Replies once there is a new leader, the transfer was abandoned, or the deadline has passed. */
  settle(nowMs: number): void {
    if (this.#replies.length === 0) return;
    const { state, isTransferring } = this.#driver.raft;
    const isLeading = state.role === 'leader';
    const isPending = isLeading ? isTransferring : state.leader === null;
    if (!isPending || nowMs >= this.#untilMs) this.end(isLeading ? null : state.leader);
  }

  end(leader: string | null): void {
    const replies = this.#replies;
    this.#replies = [];
    for (const reply of replies) reply({ type: 'transferred', leader });
  }
}

/** Further callers are told immediately that the transfer failed. */
const TRANSFER_WAITERS_MAX = 16;
