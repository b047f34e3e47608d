/** The leader's side of replication: sends entries, tracks followers and advances the commit index (§5.3, §5.4.2). */
import { strict as assert } from 'node:assert';
import { jointCommittedIndex, jointVoteResult } from '../model/configuration.ts';
import { chainEntry } from '../model/log-record.ts';
import type { EntryKind } from '../model/raft-protocol.ts';
import { type AppendAnswer, entryBytes, type HeartbeatAnswer, type LogEntry, type Probe } from '../model/types.ts';
import { recordRecoveryState } from './log-recovery.ts';
import type { Progress } from './progress.ts';
import { recordPeerIndex } from './rollback-detection.ts';
import type { RaftState } from './state.ts';

/** Starts the term with a no-op entry, because earlier entries commit only through one of this term (§5.4.2). */
export function becomeLeader(state: RaftState): void {
  state.becomeLeader();
  // An earlier leader's uncommitted entries do not count against the quota; that leader's quota already bounded them.
  appendEntries(state, 'no-op', [EMPTY]);
  broadcastAppend(state);
}

/** Appends to the leader's own log. As on a follower, the acknowledgement counts only once the write is durable. */
export function appendEntries(state: RaftState, kind: EntryKind, data: readonly Uint8Array[], isQuiet = false): void {
  assert(state.role === 'leader');
  const entries: LogEntry[] = [];
  let { index, chain } = state.log.point(state.log.lastIndex);
  let bytes = 0;
  for (const content of data) {
    index += 1;
    const entry = chainEntry(chain, index, state.term, kind, content);
    chain = entry.chain;
    bytes += entryBytes(entry);
    entries.push(entry);
  }
  state.log.append(entries);
  if (!isQuiet) state.awaitedIndex = index;
  state.uncommitted.push({ index, bytes });
  state.uncommittedBytes += bytes;
  state.appendedBytes += bytes;
  const { id, term } = state;
  state.progressOf(id).next = index + 1;
  state.sendAfterAppend({ type: 'append-answer', from: id, to: id, term, index, isRejected: false, hint: NO_HINT });
}

export function broadcastAppend(state: RaftState): void {
  for (const peer of state.progress.keys()) {
    if (peer !== state.id) sendAppend(state, peer, true);
  }
}

/**
 * Sends the commit index to followers that do not yet know that `index` is committed. An up-to-date follower does not
 * respond, which halves the frames when commits come one at a time.
 */
export function broadcastCommit(state: RaftState, index: number): void {
  const { id, log } = state;
  for (const [peer, progress] of state.progress) {
    const isListening = progress.state === 'replicate' && !progress.isBlocked && progress.next - 1 >= log.base.index;
    const isWaiting = peer !== id && !progress.isIdle;
    if (isWaiting && isListening && progress.canRaiseCommit(index)) sendCommit(state, peer, progress);
  }
}

/** Records whether a follower is idle. Once it has clients again, the next `ready` sends it the commit index. */
export function recordIdle(state: RaftState, { from, isIdle }: Probe): void {
  const progress = state.progress.get(from);
  if (progress !== undefined) progress.isIdle = isIdle === true;
}

/**
 * Sends the periodic heartbeat, whose response also restarts stalled replication. A follower that is up to date and has
 * responded since the last quorum check gets only the commit index, which needs no response.
 */
export function broadcastHeartbeat(state: RaftState): void {
  for (const [peer, progress] of state.progress) {
    if (peer === state.id) continue;
    if (progress.isRecentlyActive && isUpToDate(state, progress)) {
      sendCommit(state, peer, progress);
      continue;
    }
    progress.isHeartbeatDue = true;
    sendHeartbeat(state, peer, progress);
  }
}

/** True if a heartbeat response would tell the leader nothing new, and no read or transfer is waiting for one. */
function isUpToDate({ log, readQueue, transfer }: RaftState, progress: Progress): boolean {
  const hasAll = progress.state === 'replicate' && !progress.isBlocked && progress.match === log.lastIndex;
  return hasAll && !progress.isWounded && progress.readPosition === readQueue.position && transfer === null;
}

function sendCommit(state: RaftState, to: string, progress: Progress): void {
  const { id: from, term, log } = state;
  const { committed: commit } = log;
  const previous = log.point(progress.next - 1);
  state.send({ type: 'append', from, to, term, previous, entries: [], commit, isCommitOnly: true });
  progress.sentCommit = commit;
}

export function sendHeartbeat(state: RaftState, to: string, progress: Progress): void {
  const { id: from, term } = state;
  // Never above the follower's match index, or it might commit entries that differ from the leader's.
  const commit = Math.min(progress.match, state.log.committed);
  progress.sentCommit = Math.max(progress.sentCommit, commit);
  state.send({ type: 'heartbeat', from, to, term, commit, position: state.readQueue.position });
}

export function handleHeartbeatAnswer(state: RaftState, message: HeartbeatAnswer): void {
  const peer = message.from;
  const progress = state.progressOf(peer);
  progress.isRecentlyActive = true;
  progress.readPosition = Math.max(progress.readPosition, message.position);
  recordRecoveryState(progress, message);
  if (!progress.isHeartbeatDue) return;
  progress.isHeartbeatDue = false;
  // The follower is reachable, so resend what may have been lost. With a full window, an empty append detects the loss.
  progress.isPaused = false;
  // A follower that lost entries learns the commit index only from appends, and may need just that to recover.
  const isBehind = progress.match < state.log.lastIndex || progress.state === 'probe';
  if (isBehind || progress.isWounded) sendAppend(state, peer, true);
}

export function handleAppendAnswer(state: RaftState, message: AppendAnswer): void {
  const peer = message.from;
  const progress = state.progressOf(peer);
  progress.isRecentlyActive = true;
  recordRecoveryState(progress, message);
  if (message.isRejected) {
    handleRejection(state, peer, progress, message);
    return;
  }
  assert(message.index <= state.log.lastIndex, `raft: ${peer} acknowledged ${message.index}, which does not exist`);
  const hasAdvanced = progress.advance(message.index);
  if (!hasAdvanced && !(progress.match === message.index && progress.state === 'probe')) return;

  if (progress.state === 'replicate') progress.inflights.freeUpTo(message.index);
  else if (progress.state === 'probe') progress.becomeReplicate();
  else if (progress.match + 1 >= state.log.firstIndex) progress.becomeReplicate();

  advanceCommit(state);
  if (peer === state.id) return;
  recordPeerIndex(state, peer, Math.min(progress.match, state.log.committed));
  // The window may now have space for several messages.
  while (sendAppend(state, peer, false));
}

/** Stops optimistic replication to an unreachable follower. */
export function handleUnreachable(state: RaftState, peer: string): void {
  const progress = state.progress.get(peer);
  if (progress?.state === 'replicate') progress.becomeProbe();
}

export function handleSnapshotSent(state: RaftState, peer: string, index: number, isDone: boolean): void {
  const progress = state.progress.get(peer);
  if (progress !== undefined && isDone) progress.needsState = false;
  if (progress?.state !== 'snapshot') return;
  progress.becomeProbe(isDone ? index : 0);
  // Wait for the follower's acknowledgement or its next heartbeat response.
  progress.isPaused = true;
}

/** Sends entries that were read from disk for a follower. `entries` is empty if they were compacted meanwhile. */
export function handleEntriesRead(state: RaftState, peer: string, entries: readonly LogEntry[]): void {
  const progress = state.progress.get(peer);
  if (progress === undefined || !progress.isReading) return;
  progress.isReading = false;
  const first = entries[0];
  if (
    first !== undefined &&
    !progress.isBlocked &&
    progress.next === first.index &&
    first.index >= state.log.firstIndex
  ) {
    sendEntries(state, peer, progress, entries);
  }
  while (sendAppend(state, peer, false));
}

/** Sends a follower its next entries if flow control allows. An empty append carries the commit index. */
export function sendAppend(state: RaftState, peer: string, sendIfEmpty: boolean): boolean {
  const progress = state.progressOf(peer);
  if (progress.isBlocked) return false;
  const { log, limits } = state;
  if (progress.next - 1 < log.base.index) return requestSnapshot(state, peer, progress);

  let entries: readonly LogEntry[] = [];
  if (!isWindowFull(state, progress)) {
    const end = Math.min(log.lastIndex + 1, progress.next + limits.appendEntriesMax);
    const found = log.slice(progress.next, end, limits.appendBytesMax);
    if (found === undefined) {
      progress.isReading = true;
      const [low, high] = [progress.next, Math.min(log.stableIndex + 1, end)];
      state.reads.push({ target: peer, term: state.term, low, high, bytesMax: limits.appendBytesMax });
      return false;
    }
    entries = found;
  }
  if (entries.length === 0 && !sendIfEmpty) return false;
  sendEntries(state, peer, progress, entries);
  return true;
}

/**
 * All followers share the leader's link, so old entries for one of them delay heartbeats and commits. They get a small
 * window, unless the quorum depends on them. It grows by the current write load, so that the follower always gains.
 */
function isWindowFull(state: RaftState, { state: phase, inflights, next }: Progress): boolean {
  if (phase !== 'replicate') return false;
  if (inflights.isFull) return true;
  const { log, limits, appendedBytes, electorate } = state;
  if (next > log.committed || inflights.backlogBytes(appendedBytes) < limits.catchUpBytesMax) return false;
  const keepsUp = (voter: string): boolean => {
    const { match, isRecentlyActive, wasRecentlyActive } = state.progressOf(voter);
    return voter === state.id || (match >= log.committed && (isRecentlyActive || wasRecentlyActive));
  };
  return jointVoteResult(electorate, keepsUp) === 'won';
}

function sendEntries(state: RaftState, to: string, progress: Progress, entries: readonly LogEntry[]): void {
  const { id: from, term, log } = state;
  const commit = log.committed;
  const previous = log.point(progress.next - 1);
  state.send({ type: 'append', from, to, term, previous, entries, commit });
  progress.sent(
    entries.length,
    entries.reduce((sum, entry) => sum + entryBytes(entry), 0),
    state.appendedBytes,
  );
  progress.isPaused ||= isWindowFull(state, progress);
  progress.sentCommit = Math.max(progress.sentCommit, commit);
}

function requestSnapshot(state: RaftState, peer: string, progress: Progress): boolean {
  // Do not hold a snapshot open for an unresponsive follower.
  if (!progress.isRecentlyActive) return false;
  progress.becomeSnapshot();
  state.snapshots.push(peer);
  return false;
}

/**
 * Both sides skip whole terms: the follower hints at its last entry that may match, and the leader searches back from
 * there in its own log. This takes at most one probe per term.
 */
function handleRejection(state: RaftState, peer: string, progress: Progress, message: AppendAnswer): void {
  let hint = message.hint.index;
  if (message.hint.term > 0)
    hint = state.log.findConflictByTerm(Math.min(hint, state.log.lastIndex), message.hint.term).index;
  // A recovering follower has lost entries again, including some it acknowledged since the first loss.
  if (progress.isWounded && message.hint.index < progress.match) progress.restart(message.index + 1);
  if (!progress.retreat(message.index, hint)) return;
  if (progress.state === 'replicate') progress.becomeProbe();
  sendAppend(state, peer, true);
}

/** Only an entry of the current term commits by counting replicas; earlier entries commit with it (§5.4.2). */
function advanceCommit(state: RaftState): void {
  const index = jointCommittedIndex(state.electorate, (voter) => {
    const progress = state.progressOf(voter);
    return progress.isWounded ? 0 : progress.match;
  });
  const { log } = state;
  if (index <= log.committed || log.term(index) !== state.term) return;
  while (state.uncommitted[0] !== undefined && state.uncommitted[0].index <= index) {
    state.uncommittedBytes -= state.uncommitted.shift()?.bytes ?? 0;
  }
  log.commitTo(index);
}

const EMPTY = new Uint8Array(0);
export const NO_HINT = { index: 0, term: 0 } as const;
