/**
 * Linearizable reads without a log entry (ReadIndex, thesis §6.4). A follower asks its leader, and the leader confirms
 * with a quorum that it is still the leader.
 *
 *   requests queue up ──► round { position, index } ──► a quorum has answered a heartbeat that carried the position
 *                         one at a time                 ──► all of them may read at `index`
 *
 * A round's index is the commit index when the round starts, which is after all its requests arrived. Heartbeats carry
 * the latest round's number and responses echo it, so a delayed or duplicated response cannot confirm a later round.
 */
import { jointCommittedIndex } from '../model/configuration.ts';
import type { ReadRequest } from '../model/types.ts';
import { restartPeerRecovery } from './log-recovery.ts';
import type { QueuedRead } from './read-queue.ts';
import { sendHeartbeat } from './replication.ts';
import type { RaftState } from './state.ts';

/** If `isForwarded`, the request or its response may be lost, so the caller must retry. */
export type StartReadResult =
  | { readonly type: 'asked'; readonly id: number; readonly isForwarded: boolean }
  | { readonly type: 'refused'; readonly code: 'no-leader' | 'overloaded' };

/** Starts a read on this server. Pass `id` to retry one that may have been lost. */
export function startRead(state: RaftState, id: number = state.nextReadId): StartReadResult {
  const { role, leader, id: from, term } = state;
  if (leader === null) return { type: 'refused', code: 'no-leader' };
  const isLeader = role === 'leader';
  if (isLeader && !state.readQueue.add({ node: from, id })) return { type: 'refused', code: 'overloaded' };
  // Do not flag client reads `isWounded` (log entries lost): the recovery sends its own request to tell the leader.
  if (!isLeader) state.send({ type: 'read-request', from, to: leader, term, id });
  state.nextReadId = Math.max(state.nextReadId, id + 1);
  return { type: 'asked', id, isForwarded: !isLeader };
}

/** Leader only. If the queue is full, the request is dropped; the follower retries and eventually times out. */
export function handleReadRequest(state: RaftState, message: ReadRequest): void {
  const progress = state.progress.get(message.from);
  // If the sender lost entries, discard its acknowledgements first, or they could commit entries above the read index.
  if (progress !== undefined && message.isWounded === true) restartPeerRecovery(progress);
  state.readQueue.add({ node: message.from, id: message.id });
}

/**
 * Leader only: starts the next round. Reads wait until the leader has committed an entry in its own term, because until
 * then its commit index may be below acknowledged writes.
 */
export function startReadRound(state: RaftState): void {
  if (!openReadRound(state)) return;
  // Send heartbeats now rather than on the next tick, and only to voters.
  for (const voter of state.voters) if (voter !== state.id) sendHeartbeat(state, voter, state.progressOf(voter));
  confirmReads(state);
}

/** Starts a round without sending anything; the next heartbeats carry it. */
export function openReadRound(state: RaftState): boolean {
  if (!state.readQueue.isDue || !state.hasCommittedInTerm) return false;
  state.readQueue.begin(state.log.committed);
  return true;
}

/** Completes the round once a quorum has acknowledged its position, which is computed like a commit index. */
export function confirmReads(state: RaftState): void {
  const { readQueue } = state;
  if (readQueue.round === null) return;
  const position = jointCommittedIndex(state.electorate, (voter) => {
    if (voter === state.id) return readQueue.position;
    const progress = state.progressOf(voter);
    return progress.isWounded ? 0 : progress.readPosition;
  });
  const round = readQueue.confirm(position);
  if (round === null) return;
  for (const ask of round.asks) answer(state, ask, round.index);
}

function answer(state: RaftState, { node, id }: QueuedRead, index: number): void {
  if (node === state.id) state.readResults.push({ id, index });
  else state.send({ type: 'read-answer', from: state.id, to: node, term: state.term, id, index });
}
