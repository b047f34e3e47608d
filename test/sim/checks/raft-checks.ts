/**
 * Checks Raft messages against the servers' disks. Votes and acknowledgements are durable before they are sent (I10).
 * No server votes twice in a term, and the stored term, commit index and compaction point never decrease, even across
 * restarts (I9). Log matching (I3), leader append-only (I2) and the commit rule (I6) are checked from append messages.
 * The numbers refer to the invariants in `../README.md`. A log head's `wound` is set while the server recovers lost
 * entries.
 */

import { decodeMessage } from '../../../src/raft/actor/wire.ts';
import { EMPTY_HEAD, HEAD_KEY, type LogHead, readHead } from '../../../src/raft/log/log-head.ts';
import { recordKey } from '../../../src/raft/log/stable-entries.ts';
import { BlockEncoder, clusterHash, decodeBlock } from '../../../src/raft/model/log-record.ts';
import { type Append, type EntryId, type LogPoint, UNKNOWN_CHAIN } from '../../../src/raft/model/types.ts';
import type { MemoryStorage } from '../../store/memory-storage.ts';
import { nameOf } from '../runtime/members.ts';
import type { SimNode } from '../runtime/sim-node.ts';
import { check } from './violation.ts';
import type { Voters } from './voters.ts';

/** The last observed log head on a server's disk. */
interface ObservedHead {
  readonly bytes: Uint8Array | undefined;
  readonly head: LogHead;
}

/** What the leader of a term has revealed in its append messages. */
interface LeaderLog {
  /** By index: the term of the entry. */
  readonly terms: Map<number, number>;
  commit: number;
}

/** The number of terms tracked, since leaders of older terms may still send messages. */
const TERMS_MAX = 32;

export class RaftChecks {
  /** By server ID: how many heartbeats of read rounds it has answered. */
  readonly readConfirmations = new Map<string, number>();
  readonly #allVoters: Voters;
  readonly #cluster: number;
  /** The candidate voted for, by server ID and term. */
  readonly #votes = new Map<string, string>();
  readonly #observed = new Map<string, ObservedHead>();
  /** Servers whose log was corrupted since it was last opened. */
  readonly #corrupted = new Set<string>();
  /** By name of a rolled-back server: its last index before the rollback. */
  readonly #rolledBack = new Map<string, number>();
  /** By server, then index: the entry's term before the corruption. */
  readonly #previousTerms = new Map<string, Map<number, number>>();
  readonly #logs = new Map<string, { readonly crashes: number; readonly storage: MemoryStorage }>();
  /** By index, then term: the hash of the log up to there. */
  readonly #chains = new Map<number, Map<number, number>>();
  /** By term. */
  readonly #leaderLogs = new Map<number, LeaderLog>();

  /** Caches the entry terms of each record. Stored buffers are immutable. */
  readonly #terms = new WeakMap<Uint8Array, readonly number[]>();

  constructor(voters: Voters, clusterUuid: string) {
    this.#allVoters = voters;
    this.#cluster = clusterHash(clusterUuid);
  }

  /** Call when a server sends a frame on the Raft channel. */
  sent(node: SimNode, to: string, body: Uint8Array): void {
    const kind = body[KIND_OFFSET];
    if (kind === ROUND_HEARTBEAT_ANSWER)
      this.readConfirmations.set(node.id, (this.readConfirmations.get(node.id) ?? 0) + 1);
    if (kind !== APPEND && kind !== APPEND_ANSWER && kind !== VOTE_ANSWER) return;
    const message = decodeMessage(body, node.id, to, new BlockEncoder(this.#cluster));
    check(message !== undefined, () => `${node.name} sent an undecodable Raft frame`);
    if (message.type === 'append') this.#checkAppend(node, message);
    else if (message.type === 'append-answer' && !message.isRejected) {
      this.#checkAcknowledgement(node, message.term, message.index);
    } else if (message.type === 'vote-answer' && message.isGranted && !message.isPreVote) {
      this.#checkGrantedVote(node, to, message.term);
    }
  }

  /** The log head on the server's disk, even if the server is down. */
  durableHead(node: SimNode): LogHead {
    const { name, isDiskDead, isFormed } = node;
    if (!isFormed) return EMPTY_HEAD;
    const observed = this.#observed.get(name);
    // A failed disk can be neither read nor written, so its head is unchanged.
    if (isDiskDead) return observed?.head ?? EMPTY_HEAD;
    const bytes = this.logOf(node).get(HEAD_KEY);
    if (observed !== undefined && observed.bytes === bytes) return observed.head;
    const head = bytes === undefined ? EMPTY_HEAD : readHead(this.#cluster, bytes);
    check(head !== null, () => `${name}: the log head is corrupt`);
    if (this.#corrupted.delete(name)) checkRecoveryFlag(name, observed?.head ?? EMPTY_HEAD, head);
    else if (observed !== undefined) checkMonotonic(name, observed.head, head);
    if (head.vote !== null) this.#recordVote(node, head.term, head.vote);
    this.#checkChainHash(name, head.durable);
    this.#observed.set(name, { bytes, head });
    return head;
  }

  /** Records a stopped server's log, then calls `corruptLog` to corrupt it. */
  corrupt(node: SimNode, corruptLog: () => void): void {
    const { name } = node;
    const head = this.#recordEntries(node);
    corruptLog();
    this.#corrupted.add(name);
    // Keep the old head until the log is reopened.
    this.#observed.set(name, { bytes: this.logOf(node).get(HEAD_KEY), head });
  }

  /** Records a stopped server's log, then calls `restoreCopy` to silently restore an old copy. */
  rollBack(node: SimNode, restoreCopy: () => void): void {
    const { name } = node;
    const { durable } = this.#recordEntries(node);
    restoreCopy();
    for (const known of [this.#observed, this.#logs]) known.delete(name);
    this.#rolledBack.set(name, durable.index);
  }

  /** Records the entries that are now in the server's log. */
  #recordEntries(node: SimNode): LogHead {
    const { name } = node;
    const head = this.durableHead(node);
    const previousTerms = this.#previousTerms.get(name) ?? new Map<number, number>();
    this.#previousTerms.set(name, previousTerms);
    for (let first = head.base.index + 1; first <= head.durable.index; first += 1) {
      const bytes = this.logOf(node).get(recordKey(first));
      const entries = bytes === undefined ? [] : (decodeBlock(this.#cluster, bytes)?.entries ?? []);
      for (const { index, term } of entries) if (index <= head.durable.index) previousTerms.set(index, term);
    }
    return head;
  }

  /** Call when a server loses its disk, and with it its identity. */
  forget({ name }: SimNode): void {
    for (const known of [this.#observed, this.#previousTerms, this.#logs, this.#corrupted, this.#rolledBack])
      known.delete(name);
  }

  /** Whether the server has lost acknowledged entries, even if it has not detected that yet. */
  hasLostLog(node: SimNode): boolean {
    const { name } = node;
    const { wound, durable } = this.durableHead(node);
    // A rollback is tracked until the server detects it or has caught up.
    if (wound !== null || durable.index >= (this.#rolledBack.get(name) ?? 0)) this.#rolledBack.delete(name);
    return wound !== null || this.#corrupted.has(name) || this.#rolledBack.has(name);
  }

  /** Like `holds`, but includes entries lost to corruption, whose acknowledgements may still count. */
  hasHeld(node: SimNode, entry: EntryId): boolean {
    return this.holds(node, entry) || this.#previousTerms.get(node.name)?.get(entry.index) === entry.term;
  }

  /** Whether the entry is on the server's disk or has been compacted. */
  holds(node: SimNode, { index, term }: EntryId): boolean {
    const { base, durable } = this.durableHead(node);
    if (index <= base.index) return true;
    if (index > durable.index) return false;
    if (node.isDiskDead) return durable.term >= term;
    const log = this.logOf(node);
    // A block is keyed by its first index, so the nearest key at or below the index has the entry.
    for (let first = index; first > base.index; first -= 1) {
      const bytes = log.get(recordKey(first));
      if (bytes === undefined) continue;
      return this.#termsIn(bytes)[index - first] === term;
    }
    return false;
  }

  /** Empty for a corrupt record. */
  #termsIn(bytes: Uint8Array): readonly number[] {
    let terms = this.#terms.get(bytes);
    if (terms === undefined) {
      terms = (decodeBlock(this.#cluster, bytes)?.entries ?? []).map((entry) => entry.term);
      this.#terms.set(bytes, terms);
    }
    return terms;
  }

  #checkAppend(node: SimNode, { term, previous, entries, commit }: Append): void {
    let log = this.#leaderLogs.get(term);
    if (log === undefined) {
      this.#checkGrantedVote(node, node.id, term);
      log = { terms: new Map(), commit };
      this.#leaderLogs.set(term, log);
      if (this.#leaderLogs.size > TERMS_MAX) this.#leaderLogs.delete(Math.min(...this.#leaderLogs.keys()));
    }
    if (previous.index > 0) this.#checkAppendOnly(node, term, log.terms, previous);
    for (const entry of entries) {
      this.#checkAppendOnly(node, term, log.terms, entry);
      this.#allVoters.sent(term, entry, commit);
    }
    if (commit <= log.commit) return;
    // A leader may inherit its commit index, but advances it only to entries of its own term (§5.4.2).
    const entryTerm = log.terms.get(commit) ?? term;
    check(
      entryTerm === term,
      () => `${node.name}, leader of term ${term}, commits entry ${commit} of term ${entryTerm}`,
    );
    log.commit = commit;
  }

  #checkAppendOnly({ name }: SimNode, term: number, log: Map<number, number>, point: LogPoint): void {
    const before = log.get(point.index);
    if (before === undefined) log.set(point.index, point.term);
    check(
      before === undefined || before === point.term,
      () => `${name}, leader of term ${term}, changed entry ${point.index} from term ${before} to term ${point.term}`,
    );
    this.#checkChainHash(name, point);
  }

  #checkChainHash(name: string, { index, term, chain }: LogPoint): void {
    if (chain === UNKNOWN_CHAIN) return;
    let chains = this.#chains.get(index);
    if (chains === undefined) {
      chains = new Map();
      this.#chains.set(index, chains);
    }
    const before = chains.get(term);
    if (before === undefined) chains.set(term, chain);
    else check(before === chain, () => `${name}: entry ${index} of term ${term} differs from other servers`);
  }

  #checkAcknowledgement(node: SimNode, term: number, index: number): void {
    const head = this.durableHead(node);
    check(
      head.durable.index >= index,
      () => `${node.name} acknowledges entries up to ${index}, its disk has ${head.durable.index}`,
    );
    check(head.term >= term, () => `${node.name} acknowledges entries of term ${term}, its disk has term ${head.term}`);
    // A later leader may have replaced the entry, and a recovering log does not count.
    const entryTerm =
      head.term === term && head.wound === null ? this.#leaderLogs.get(term)?.terms.get(index) : undefined;
    if (entryTerm === undefined) return;
    const { durable } = head;
    const isPresent =
      durable.index === index ? durable.term === entryTerm : this.holds(node, { index, term: entryTerm });
    check(
      isPresent,
      () =>
        `${node.name} acknowledged entry ${index} of term ${entryTerm} in term ${term}, but stores a different entry`,
    );
  }

  #checkGrantedVote(node: SimNode, to: string, term: number): void {
    const head = this.durableHead(node);
    check(
      head.term > term || (head.term === term && head.vote === to),
      () => `${node.name} votes in term ${term}, its disk has term ${head.term}`,
    );
    this.#recordVote(node, term, to);
  }

  #recordVote({ id, name }: SimNode, term: number, candidate: string): void {
    const key = `${id}/${term}`;
    const before = this.#votes.get(key);
    check(
      before === undefined || before === candidate,
      () => `${name} votes in term ${term} for ${nameOf(candidate)} and for ${nameOf(before ?? '')}`,
    );
    if (before === undefined) this.#votes.set(key, candidate);
  }

  /** The server's log storage. It is reopened after a crash, which invalidates all handles. */
  logOf({ name, crashes, drive }: SimNode): MemoryStorage {
    const known = this.#logs.get(name);
    if (known?.crashes === crashes) return known.storage;
    const storage = drive.database('log').open();
    this.#logs.set(name, { crashes, storage });
    return storage;
  }
}

/** After corruption, the log must keep its vote and be flagged as recovering, unless a snapshot covers the loss. */
function checkRecoveryFlag(name: string, before: LogHead, current: LogHead): void {
  checkVote(name, before, current);
  check(
    current.wound !== null || current.base.index > before.durable.index,
    () => `${name}: the log lost entries but is not flagged as recovering`,
  );
}

function checkVote(name: string, before: LogHead, current: LogHead): void {
  check(current.term >= before.term, () => `${name}: its disk had term ${before.term}, now ${current.term}`);
  check(
    current.term > before.term || before.vote === null || current.vote === before.vote,
    () =>
      `${name}: its vote of term ${current.term} was ${nameOf(before.vote ?? '')}, now ${nameOf(current.vote ?? 'nobody')}`,
  );
}

function checkMonotonic(name: string, before: LogHead, current: LogHead): void {
  checkVote(name, before, current);
  check(
    current.commit >= before.commit,
    () => `${name}: its disk had commit index ${before.commit}, now ${current.commit}`,
  );
  check(
    current.base.index >= before.base.index,
    () => `${name}: was compacted up to ${before.base.index}, now to ${current.base.index}`,
  );
  check(
    current.base.index <= current.durable.index,
    () => `${name}: compacted up to ${current.base.index}, durable up to ${current.durable.index}`,
  );
  check(
    current.durable.index >= current.commit || current.commit <= before.commit,
    () => `${name}: commit index ${current.commit}, durable up to ${current.durable.index}`,
  );
}

/** The offset of the message type in a frame, and the types checked here; see `wire.ts`. */
const KIND_OFFSET = 3;
const APPEND = 1;
const APPEND_ANSWER = 2;
const VOTE_ANSWER = 4;
const ROUND_HEARTBEAT_ANSWER = 14;
