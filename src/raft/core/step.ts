/** Routes a message by its term (thesis §3.3): a later term is adopted, and a stale message is rejected or ignored. */
import { strict as assert } from 'node:assert';
import type { Message, Probe } from '../model/types.ts';
import { answerVote, handleVoteAnswer, handleVoteRequest, isWithinLease, startTransferElection } from './election.ts';
import { handleAppend, handleHeartbeat, reject } from './follower.ts';
import { continueTransfer } from './leadership-transfer.ts';
import { acceptRecoveryIndex } from './log-recovery.ts';
import { confirmReads, handleReadRequest } from './reads.ts';
import { continueReconfiguration } from './reconfiguration.ts';
import { handleAppendAnswer, handleHeartbeatAnswer, NO_HINT } from './replication.ts';
import type { RaftState } from './state.ts';

export function receive(state: RaftState, message: Exclude<Message, Probe>): void {
  if (message.term > state.term && !adoptTerm(state, message)) return;
  if (message.term < state.term) rejectStale(state, message);
  else handle(state, message);
}

/** Handles a later term. Returns false if the message must be ignored. */
function adoptTerm(state: RaftState, message: Message): boolean {
  // A candidate that campaigns against a healthy leader was partitioned from it, and must not end its term (thesis
  // §4.2.3).
  if (message.type === 'vote-request' && !message.isTransfer && isWithinLease(state)) return false;
  if (message.type === 'vote-request' && message.isPreVote) return true;
  // A granted pre-vote carries the requested term, which has not started yet.
  if (message.type === 'vote-answer' && message.isPreVote && message.isGranted) return true;
  state.becomeFollower(message.term, FROM_LEADER.has(message.type) ? message.from : null);
  return true;
}

function rejectStale(state: RaftState, message: Message): void {
  if (message.type === 'append' || message.type === 'heartbeat') {
    // The sender is a deposed leader. With pre-vote, this rejection may be its only way to learn our term.
    reject(state, message.from, 0, NO_HINT);
  } else if (message.type === 'vote-request' && message.isPreVote) {
    answerVote(state, message, false);
  }
}

/** Handles a message of the current term, or a pre-vote for a later one. */
function handle(state: RaftState, message: Exclude<Message, Probe>): void {
  switch (message.type) {
    case 'vote-request':
      handleVoteRequest(state, message);
      return;
    case 'vote-answer':
      if (state.role === 'candidate' || state.role === 'pre-candidate') handleVoteAnswer(state, message);
      return;
    case 'append':
      followLeader(state, message.from);
      handleAppend(state, message);
      return;
    case 'heartbeat':
      followLeader(state, message.from);
      handleHeartbeat(state, message);
      return;
    case 'append-answer':
      // Ignore a sender that the leader does not track, such as a removed server.
      if (!state.progress.has(message.from)) return;
      handleAppendAnswer(state, message);
      continueTransfer(state, message.from);
      continueReconfiguration(state);
      return;
    case 'heartbeat-answer':
      if (!state.progress.has(message.from)) return;
      handleHeartbeatAnswer(state, message);
      confirmReads(state);
      continueTransfer(state, message.from);
      continueReconfiguration(state);
      return;
    case 'read-request':
      if (state.role === 'leader') handleReadRequest(state, message);
      return;
    case 'read-answer':
      if (acceptRecoveryIndex(state, message.id, message.index)) return;
      state.readResults.push({ id: message.id, index: message.index });
      return;
    case 'timeout-now':
      followLeader(state, message.from);
      startTransferElection(state);
      return;
  }
}

function followLeader(state: RaftState, leader: string): void {
  assert(state.role !== 'leader', `raft: ${leader} and ${state.id} both lead term ${state.term}`);
  if (state.role === 'follower') {
    assert(state.leader === null || state.leader === leader, `raft: two leaders in term ${state.term}`);
    state.heardLeader(leader);
  } else {
    state.becomeFollower(state.term, leader);
  }
}

const FROM_LEADER: ReadonlySet<Message['type']> = new Set(['append', 'heartbeat', 'timeout-now', 'read-answer']);
