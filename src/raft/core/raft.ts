/**
 * Raft consensus: keeps one replicated log across servers. Commands are opaque bytes; nothing here knows about jobs.
 *
 *                    step(message)  tick()  propose()          core/       this class and the algorithm, without I/O
 *   transport, timer ────────────► Raft                        log/        the durable log
 *                                    │ ready()                 snapshot/   snapshot transfer between servers
 *               ┌────────────────────┼──────────────┐          actor/      the actor's parts: requests, timers, peers
 *         messages now        append: one write   committed    model/      shared types, configurations, encodings
 *               ▼                    ▼              ▼
 *           transport            LogStore       state machine  `raft-actor.ts` drives the core and carries out `ready`
 *                                    │ durable
 *                       persisted(receipt), then the responses are sent
 *
 * The core is deterministic: it has no clock (time is ticks), I/O, `await` or randomness of its own. Storage is
 * asynchronous, and messages are handled while writes are in flight. Three rules make that safe:
 *
 *  1. A response that counts towards a quorum (a vote or an acknowledgement, including a server's own) is sent only
 *     once the state it reports is durable.
 *  2. A receipt carries the term in which its write was issued. A receipt from an older term marks no entries as
 *     durable, because they may have been overwritten and put back since.
 *  3. Entries are delivered to the state machine only once they are durable on this server.
 *
 * Membership is stored in `configuration` entries, which take effect when appended and are delivered like any other
 * entry. A server without a configuration follows any leader.
 */
import { strict as assert } from 'node:assert';
import { type IndexedConfiguration, jointVoteResult } from '../model/configuration.ts';
import type { ConfigurationChange, ConfigureAnswer } from '../model/raft-protocol.ts';
import type { LogEntry, LogPoint, Message, Probe, ReadWork, Ready, ReadyCapacity, Receipt } from '../model/types.ts';
import { electionTimedOut, silentLeader, startElection, suspectLeader } from './election.ts';
import { accept, restore } from './follower.ts';
import { checkInvariants } from './invariants.ts';
import { dropTransferTarget, handOverToSuccessor, startTransfer, tickTransfer } from './leadership-transfer.ts';
import { checkRecovered, requestRecoveryIndex } from './log-recovery.ts';
import { confirmReads, openReadRound, type StartReadResult, startRead, startReadRound } from './reads.ts';
import { takeAppend, takeCommitted } from './ready.ts';
import { configure, tickReconfiguration } from './reconfiguration.ts';
import {
  appendEntries,
  broadcastAppend,
  broadcastCommit,
  broadcastHeartbeat,
  handleEntriesRead,
  handleSnapshotSent,
  handleUnreachable,
  recordIdle,
} from './replication.ts';
import { handleProbe, probeTo } from './rollback-detection.ts';
import { type RaftOptions, RaftState } from './state.ts';
import { receive } from './step.ts';

export type ProposeResult =
  /** `index` is that of the first appended entry. */
  | { readonly type: 'accepted'; readonly index: number; readonly term: number }
  | { readonly type: 'refused'; readonly code: 'no-leader' | 'not-leader'; readonly leader: string | null };

export class Raft {
  readonly state: RaftState;

  constructor(options: RaftOptions) {
    this.state = new RaftState(options);
  }

  /** Handles a message from a peer, or one of this server's own responses once it is durable. */
  step(message: Message): void {
    const { state } = this;
    assert(message.to === state.id, 'raft: a message for another node');
    if (message.type === 'probe') {
      handleProbe(state, message);
      recordIdle(state, message);
    } else receive(state, message);
    checkRecovered(state);
    checkInvariants(state);
  }

  tick(): void {
    const { state } = this;
    state.electionElapsed += 1;
    state.ticksSincePeerIndexWrite += 1;
    const isStalled = state.isWriting || state.log.stableIndex < state.log.lastIndex;
    state.stalledTicks = isStalled ? state.stalledTicks + 1 : 0;
    if (state.role === 'leader') tickLeader(state);
    else if (state.electionElapsed >= state.electionTimeout) electionTimedOut(state);
    requestRecoveryIndex(state);
    checkInvariants(state);
  }

  campaign(): boolean {
    return startElection(this.state);
  }

  /** The caller must limit uncommitted bytes. `isQuiet` means that no other server awaits the commit. */
  propose(data: readonly Uint8Array[], isQuiet = false): ProposeResult {
    const { state } = this;
    if (state.role !== 'leader') {
      return { type: 'refused', code: state.leader === null ? 'no-leader' : 'not-leader', leader: state.leader };
    }
    if (this.isTransferring) return { type: 'refused', code: 'no-leader', leader: null };
    const index = state.log.lastIndex + 1;
    appendEntries(state, 'command', data, isQuiet);
    broadcastAppend(state);
    checkInvariants(state);
    return { type: 'accepted', index, term: state.term };
  }

  /** Returns the pending work. Each item is returned once, so the caller must carry out all of it. */
  ready(capacity: ReadyCapacity): Ready {
    const { state } = this;
    startReadRound(state);
    // Notify followers only after applying locally: local clients are answered first, and the next append may carry the
    // commit index.
    if (state.log.applied === state.log.committed)
      broadcastCommit(state, Math.min(state.awaitedIndex, state.log.committed));
    const append = capacity.append ? takeAppend(state) : null;
    const committed = takeCommitted(state, capacity);
    const { messages, reads, snapshots, readResults, rollback, hasHealed } = state;
    if (messages.length > 0) state.messages = [];
    if (reads.length > 0) state.reads = [];
    if (snapshots.length > 0) state.snapshots = [];
    if (readResults.length > 0) state.readResults = [];
    state.rollback = null;
    state.hasHealed = false;
    return { messages, append, committed, reads, snapshots, readResults, rollback, hasHealed };
  }

  /** Reports how many ticks the incoming snapshot has been waiting for the disk. */
  snapshotStalled(ticks: number): void {
    this.state.snapshotStalledTicks = ticks;
  }

  /** Call once a write is durable and visible in `StableLog`, then send the responses that waited for it. */
  persisted(receipt: Receipt): void {
    const { log, term } = this.state;
    this.state.isWriting = false;
    this.state.stalledTicks = 0;
    // A snapshot is always committed, so its receipt is valid in any term.
    if (receipt.resetIndex > 0) log.unstable.stableSnapshotTo(receipt.resetIndex);
    if (receipt.term === term && receipt.last !== null) log.unstable.stableTo(receipt.last);
    checkRecovered(this.state);
    checkInvariants(this.state);
  }

  applied(index: number): void {
    this.state.log.appliedTo(index);
  }

  /** Takes back the entries delivered after `index`, which the state machine cannot apply, and delivers no more. */
  awaitSnapshot(index: number): void {
    const { state } = this;
    // A snapshot has been installed meanwhile.
    if (index < state.log.applied) return;
    state.needsState = true;
    state.log.delivered = index;
  }

  /** Completes a `ReadWork`. `entries` is empty if they were compacted meanwhile. */
  entriesRead(work: ReadWork, entries: readonly LogEntry[]): void {
    const { state } = this;
    if (work.target === null) {
      state.isReadingToDeliver = false;
      state.readEntries = entries;
    } else if (work.term === state.term && state.role === 'leader') {
      handleEntriesRead(state, work.target, entries);
    }
  }

  /** Leader only: starts a membership change, one at a time. The new configuration is in effect on return. */
  configure(change: ConfigurationChange): ConfigureAnswer {
    const result = configure(this.state, change);
    checkInvariants(this.state);
    return result;
  }

  /** Starts a linearizable read, or retries the one with `id`. Its result, if any, arrives in `readResults`. */
  read(id?: number): StartReadResult {
    return startRead(this.state, id);
  }

  /** True if the leader's next tick is a quorum check. Reads started before it need no frames of their own. */
  get isQuorumDue(): boolean {
    const { role, electionElapsed, limits } = this.state;
    return role === 'leader' && electionElapsed + 1 >= limits.electionTicks;
  }

  /** Call once the log's recovery is durable. */
  healed(): void {
    this.state.isWounded = false;
    this.state.wound = null;
  }

  unreachable(peer: string): void {
    const { state } = this;
    handleUnreachable(state, peer);
    dropTransferTarget(state, peer);
    suspectLeader(state, peer);
    checkInvariants(state);
  }

  /** The leader, if it has been silent for two heartbeats. The actor then probes it on every tick. */
  get silentLeader(): string | null {
    return silentLeader(this.state);
  }

  /** Builds a probe; the actor decides when to send it. */
  probe(to: string): Probe {
    return probeTo(this.state, to);
  }

  /** Starts a leadership transfer to `target` or the most up-to-date follower. Returns false if it cannot. */
  transfer(target: string | null = null): boolean {
    const hasStarted = startTransfer(this.state, target);
    checkInvariants(this.state);
    return hasStarted;
  }

  /** True during a transfer, or while a removed leader finishes its log. Proposals are rejected meanwhile. */
  get isTransferring(): boolean {
    return this.state.transfer !== null || this.state.isLeaving;
  }

  /** Records that a follower has lost its state. Returns false unless this server is the leader of `term`. */
  snapshotRequested(peer: string, term: number): boolean {
    const { role, term: present, progress } = this.state;
    if (role !== 'leader' || term !== present) return false;
    const follower = progress.get(peer);
    if (follower !== undefined) follower.needsState = true;
    return true;
  }

  snapshotSent(peer: string, index: number, isDone: boolean): void {
    handleSnapshotSent(this.state, peer, index, isDone);
  }

  wants(point: LogPoint): boolean {
    const { log, needsState } = this.state;
    return point.index > (needsState ? log.base.index : log.committed);
  }

  /**
   * Suspends the delivery of entries until `restored` or `installFailed`. Returns false if the snapshot is no longer
   * needed; the caller then discards it.
   */
  beginInstall(point: LogPoint): boolean {
    const { state } = this;
    if (state.role === 'leader' || !this.wants(point)) return false;
    state.isInstalling = true;
    return true;
  }

  /** `configuration` is the one in effect at `point`. */
  restored(point: LogPoint, configuration: IndexedConfiguration): void {
    assert(this.state.isInstalling);
    this.state.isInstalling = false;
    this.state.needsState = false;
    restore(this.state, point, configuration);
    checkRecovered(this.state);
    checkInvariants(this.state);
  }

  /** Answers an unneeded snapshot by acknowledging this server's commit index to the leader. */
  answerUnneededSnapshot(): void {
    const { leader, log, role } = this.state;
    if (role === 'follower' && leader !== null) accept(this.state, leader, log.committed);
  }

  installFailed(): void {
    this.state.isInstalling = false;
  }
}

function tickLeader(state: RaftState): void {
  const { electionTicks, heartbeatTicks } = state.limits;
  // A sole voter has no successor, so it waits for its disk.
  if (state.stalledTicks > electionTicks && !state.isAlone) {
    // An up-to-date follower can take over without waiting for its election timeout.
    handOverToSuccessor(state);
    state.becomeFollower(state.term, null);
    return;
  }
  if (state.electionElapsed >= electionTicks) {
    state.electionElapsed = 0;
    if (!hasActiveQuorum(state)) {
      state.becomeFollower(state.term, null);
      return;
    }
  }
  // This leader has lost its state machine's data and has only its log. Hand over to a server that has both.
  if (state.needsState) startTransfer(state, null);
  tickTransfer(state);
  tickReconfiguration(state);
  if (state.role !== 'leader') return;
  state.heartbeatElapsed += 1;
  if (state.heartbeatElapsed < heartbeatTicks) return;
  state.heartbeatElapsed = 0;
  const isAsking = openReadRound(state);
  broadcastHeartbeat(state);
  if (isAsking) confirmReads(state);
}

/** CheckQuorum: returns whether a quorum has responded since the last call. */
function hasActiveQuorum({ progress, electorate, id }: RaftState): boolean {
  const result = jointVoteResult(electorate, (voter) => {
    const one = progress.get(voter);
    return one?.isRecentlyActive && !one.isWounded ? true : undefined;
  });
  for (const [peer, one] of progress) {
    one.wasRecentlyActive = one.isRecentlyActive;
    one.isRecentlyActive = peer === id;
  }
  return result === 'won';
}
