/**
 * Agreement. This folder makes several servers keep one log; it knows nothing of jobs: bytes in, bytes out.
 *
 *                    step(message)  tick()  propose()          files of the core, all of them rules:
 *   transport, timer ────────────► Raft                        `receiving` by term, `election` who leads,
 *                                    │ ready()                 `replication` the leader's side,
 *               ┌────────────────────┼──────────────┐          `follower` the other, `log` the one view of the log,
 *         messages now        append: one write   committed    `progress` what a leader knows of a follower,
 *               ▼                    ▼              ▼          `configuration`, `membership`, `reads`, `work` …
 *           transport            LogStore       state machine
 *                                    │ durable                 `raft-actor` is the shell: it obeys `ready`
 *                       persisted(receipt), then the answers leave
 *
 * The core is a deterministic function of what it is given: no clock (time is ticks), no I/O, no randomness of its
 * own, no await. Storage is asynchronous: any number of writes may be under way while messages are handled. Three
 * rules make that safe. Answers that count as votes (to appends, to votes, the leader's own and a candidate's own)
 * leave only when what they say is durable. A receipt carries the term in which its write was handed out, and one of
 * an older term marks nothing as durable, for its entries may have been replaced and put back since. Entries are
 * handed on only once they are durable here.
 *
 * Who agrees stands in the log, in `configuration` entries, and is in force as soon as one is there; a server that has
 * none yet follows whoever leads. Entries of this kind are handed on like all others.
 */
import { strict as assert } from 'node:assert';
import { jointVoteResult, type PlacedConfiguration } from './configuration.ts';
import { electionTimedOut, silentLeader, startElection, suspectLeader } from './election.ts';
import { accept, restore } from './follower.ts';
import { hearProbe, probeTo } from './heard-logs.ts';
import { checkInvariants } from './invariants.ts';
import type { ConfigurationChange, ConfigureAnswer } from './raft-protocol.ts';
import { type AskReadResult, askRead, beginReadRound, confirmReads, openReadRound } from './reads.ts';
import { receive } from './receiving.ts';
import { configure, tickReconfiguration } from './reconfiguration.ts';
import {
  appendEntries,
  broadcastAppend,
  broadcastHeartbeat,
  handleEntriesRead,
  handleSnapshotSent,
  handleUnreachable,
  noteCalm,
  tellCommit,
} from './replication.ts';
import { type RaftOptions, RaftState } from './state.ts';
import { beginTransfer, leaveTarget, nameSuccessor, tickTransfer } from './transfer.ts';
import type { LogEntry, LogPoint, Message, Probe, ReadWork, Ready, Receipt, Room } from './types.ts';
import { takeAppend, takeCommitted } from './work.ts';
import { askHowFar, checkHealed } from './wounds.ts';

export type ProposeResult =
  /** They stand in the log from `index` on. */
  | { readonly type: 'accepted'; readonly index: number; readonly term: number }
  | { readonly type: 'refused'; readonly code: 'no-leader' | 'not-leader'; readonly leader: string | null };

export class Raft {
  /** Read by tests, invariants and status; changed only by the core. */
  readonly state: RaftState;

  constructor(options: RaftOptions) {
    this.state = new RaftState(options);
  }

  /** A message from a peer, or one of this node's own answers once it is durable. */
  step(message: Message): void {
    const { state } = this;
    assert(message.to === state.id, 'raft: a message for another node');
    if (message.type === 'probe') {
      hearProbe(state, message);
      noteCalm(state, message);
    } else receive(state, message);
    checkHealed(state);
    checkInvariants(state);
  }

  /** One unit of time has passed. */
  tick(): void {
    const { state } = this;
    state.electionElapsed += 1;
    state.ticksSinceNote += 1;
    const isStalled = state.isWriting || state.log.stableIndex < state.log.lastIndex;
    state.stalledTicks = isStalled ? state.stalledTicks + 1 : 0;
    if (state.role === 'leader') tickLeader(state);
    else if (state.electionElapsed >= state.electionTimeout) electionTimedOut(state);
    askHowFar(state);
    checkInvariants(state);
  }

  /** Begins an election now, with the pre-vote. */
  campaign(): boolean {
    return startElection(this.state);
  }

  /** The caller bounds what is uncommitted. `isQuiet`: nobody waits for their commit. */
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

  /** What is to be done now. Everything in it is handed out once; the shell must do all of it. */
  ready(room: Room): Ready {
    const { state } = this;
    beginReadRound(state);
    // Not before it is applied here: whoever asked this server is answered first, and the next append may tell it too.
    if (state.log.applied === state.log.committed) tellCommit(state, Math.min(state.awaitedIndex, state.log.committed));
    const append = room.append ? takeAppend(state) : null;
    const committed = takeCommitted(state, room);
    const { messages, reads, snapshots, readResults, rollback, hasHealed } = state;
    if (messages.length > 0) state.messages = [];
    if (reads.length > 0) state.reads = [];
    if (snapshots.length > 0) state.snapshots = [];
    if (readResults.length > 0) state.readResults = [];
    state.rollback = null;
    state.hasHealed = false;
    return { messages, append, committed, reads, snapshots, readResults, rollback, hasHealed };
  }

  /** The snapshot that is being received has waited for the disk for so many ticks. */
  snapshotStalled(ticks: number): void {
    this.state.snapshotStalledTicks = ticks;
  }

  /** A write is durable; `StableLog` shows it already. The shell then delivers the answers that waited for it. */
  persisted(receipt: Receipt): void {
    const { log, term } = this.state;
    this.state.isWriting = false;
    this.state.stalledTicks = 0;
    // Snapshots are committed, so a late receipt of one is as good as a timely one.
    if (receipt.resetIndex > 0) log.unstable.stableSnapshotTo(receipt.resetIndex);
    if (receipt.term === term && receipt.last !== null) log.unstable.stableTo(receipt.last);
    checkHealed(this.state);
    checkInvariants(this.state);
  }

  /** The state machine has applied everything up to `index`. */
  applied(index: number): void {
    this.state.log.appliedTo(index);
  }

  /** Answers a `ReadWork`. Empty if the entries were compacted meanwhile. */
  entriesRead(work: ReadWork, entries: readonly LogEntry[]): void {
    const { state } = this;
    if (work.target === null) {
      state.isReadingToHandOn = false;
      state.readEntries = entries;
    } else if (work.term === state.term && state.role === 'leader') {
      handleEntriesRead(state, work.target, entries);
    }
  }

  /** Leader: a change of membership, one at a time. In force when it stands in the log, which is when this returns. */
  configure(change: ConfigurationChange): ConfigureAnswer {
    const result = configure(this.state, change);
    checkInvariants(this.state);
    return result;
  }

  /** A linearizable read begins. Its answer comes in `readResults`, if it comes; with `id` it is asked once more. */
  read(id?: number): AskReadResult {
    return askRead(this.state, id);
  }

  /** Leader: the next tick asks the followers for an answer anyway. What is asked before it costs no frame of its own. */
  get isQuorumDue(): boolean {
    const { role, electionElapsed, limits } = this.state;
    return role === 'leader' && electionElapsed + 1 >= limits.electionTicks;
  }

  /** That the log is whole again is durable. */
  healed(): void {
    this.state.isWounded = false;
    this.state.wound = null;
  }

  /** Nobody listens for this server any more, or a frame to it was lost: a hint. */
  unreachable(peer: string): void {
    const { state } = this;
    handleUnreachable(state, peer);
    leaveTarget(state, peer);
    suspectLeader(state, peer);
    checkInvariants(state);
  }

  /** A leader that has not been heard for two heartbeats. The shell sends it a `probe` each tick. */
  get silentLeader(): string | null {
    return silentLeader(this.state);
  }

  /** For the shell, which sends it when there is a reason. */
  probe(to: string): Probe {
    return probeTo(this.state, to);
  }

  /** Hands leadership to `target`, or to the follower that is furthest. False if it cannot even begin. */
  transfer(target: string | null = null): boolean {
    const hasBegun = beginTransfer(this.state, target);
    checkInvariants(this.state);
    return hasBegun;
  }

  /** Until another leads or an election timeout is over; or it leads for the last time. Proposals are refused meanwhile. */
  get isTransferring(): boolean {
    return this.state.transfer !== null || this.state.isLeaving;
  }

  /** Leader: a follower has lost its state. False to one that does not lead in this term. */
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

  /** Would a snapshot of this place bring anything new? */
  wants(point: LogPoint): boolean {
    const { log, needsState } = this.state;
    return point.index > (needsState ? log.base.index : log.committed);
  }

  /**
   * The state is about to be replaced by a snapshot: until `restored` or `installFailed` nothing is handed on.
   * False if this node has got there on its own; the caller then drops the snapshot.
   */
  beginInstall(point: LogPoint): boolean {
    const { state } = this;
    if (state.role === 'leader' || !this.wants(point)) return false;
    state.isInstalling = true;
    return true;
  }

  /** `configuration` was in force at `point`. */
  restored(point: LogPoint, configuration: PlacedConfiguration): void {
    assert(this.state.isInstalling);
    this.state.isInstalling = false;
    this.state.needsState = false;
    restore(this.state, point, configuration);
    checkHealed(this.state);
    checkInvariants(this.state);
  }

  /** For a snapshot that is of no use: tells the leader where this node stands. */
  answerUselessSnapshot(): void {
    const { leader, log, role } = this.state;
    if (role === 'follower' && leader !== null) accept(this.state, leader, log.committed);
  }

  installFailed(): void {
    this.state.isInstalling = false;
  }
}

/** What a tick means to a leader: heartbeats, and the moments at which it has to make room for another. */
function tickLeader(state: RaftState): void {
  const { electionTicks, heartbeatTicks } = state.limits;
  // A lone voter has nobody to make room for: it waits for its disk.
  if (state.stalledTicks > electionTicks && !state.isAlone) {
    // The others have gone on, and one that is level need not wait for its timeout.
    nameSuccessor(state);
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
  // It had the newest log. With that the others can go on, one that has a state as well.
  if (state.needsState) beginTransfer(state, null);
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

/** Check-quorum: whether a majority was heard since the last time this was asked. */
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
