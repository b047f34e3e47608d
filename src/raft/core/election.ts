/**
 * Leader election (§5.2, §5.4.1, thesis §9.6). A server that hears no leader runs a pre-vote first, and raises its term
 * only if it could win. A server that returns from a partition, or whose log is behind, therefore disrupts nobody.
 *
 * A follower ignores vote requests for one election timeout after hearing from its leader (the lease). If the transport
 * hints that the leader is unreachable, the lease shrinks to two heartbeats. A healthy leader sends one within that
 * time, so a false hint cannot depose it, even if all followers receive it.
 *
 *   heard ──── silent for two ticks: probed each tick ──── silent for an election timeout: election
 *     ▲                                  └─ hint: election now or one tick later, retried quickly if it fails
 *     └───────── any message from the leader: the hint was false
 */
import { randomInteger } from '../../base/random.ts';
import { jointVoteResult } from '../model/configuration.ts';
import type { Message, VoteAnswer, VoteRequest } from '../model/types.ts';
import { becomeLeader } from './replication.ts';
import { probeTo } from './rollback-detection.ts';
import type { RaftState } from './state.ts';

/** Starts a pre-vote. Returns false if this server may not campaign. */
export function startElection(state: RaftState): boolean {
  if (!canCampaign(state)) return false;
  campaign(state, 'pre-vote');
  return true;
}

/** A server that may not campaign still forgets its leader, so that it can vote for another. */
export function electionTimedOut(state: RaftState): void {
  state.electionElapsed = 0;
  if (state.leader !== null) state.silentVoters = [];
  else if (state.role !== 'follower')
    state.silentVoters = state.voters.filter((voter) => voter !== state.id && !state.votes.has(voter));
  if (!startElection(state)) state.becomeFollower(state.term, null);
}

/** The leader is handing over to this server, so the pre-vote is skipped (thesis §3.10). */
export function startTransferElection(state: RaftState): void {
  if (canCampaign(state) && !state.needsState) campaign(state, 'transfer');
}

/**
 * Does not check whether this server is a voter: the candidate may have a newer configuration in which it is, and may
 * need its vote to win. The candidate counts only the voters of its own configuration.
 */
export function handleVoteRequest(state: RaftState, message: VoteRequest): void {
  // A pre-vote for a later term is independent of the vote in the current term.
  const canVote =
    state.vote === message.from ||
    (state.vote === null && state.leader === null) ||
    (message.isPreVote && message.term > state.term);
  const isRolledBack = message.last.index < (state.peerIndexes.get(message.from) ?? 0);
  if (isRolledBack) state.send(probeTo(state, message.from));
  // A server that has lost entries (`isWounded`) cannot tell whether the candidate's log is up to date.
  const isGranted = canVote && !state.isWounded && !isRolledBack && state.log.isUpToDate(message.last);
  if (isGranted && !message.isPreVote) {
    state.electionElapsed = 0;
    state.vote = message.from;
  }
  // On a slow network pre-votes overlap, and both servers would win theirs and then split the vote. The one with the
  // higher ID withdraws its own pre-vote for this round. Outside the few fast retries, only once in a term: a rival that
  // hears no responses, or whose disk is stalled, never wins, and may ask in step with every round.
  const isRival = isGranted && message.isPreVote && state.role === 'pre-candidate' && message.from < state.id;
  if (isRival && (state.fastElections > 0 || state.withdrawnTerm !== state.term)) {
    state.withdrawnTerm = state.term;
    // An immediate next round would win with the responses to this one.
    state.electionElapsed = 0;
    state.votes.set(state.id, false);
  }
  answerVote(state, message, isGranted);
}

export function handleVoteAnswer(state: RaftState, message: VoteAnswer): void {
  if (message.isPreVote !== (state.role === 'pre-candidate')) return;
  if (message.from !== state.id && !state.voters.includes(message.from)) return;
  if (!state.votes.has(message.from)) state.votes.set(message.from, message.isGranted);
  const result = jointVoteResult(state.electorate, (voter) => state.votes.get(voter));
  if (result === 'lost') state.becomeFollower(state.term, null);
  // Wait for this server's own vote even if the others form a quorum; it arrives only after pending writes are durable.
  // So a server with a stalled disk never gets past the pre-vote, where it would block other candidates. And a leader
  // whose vote was not durable could crash, win the same term again and reuse indexes for different entries.
  if (result !== 'won' || state.votes.get(state.id) !== true) return;
  if (message.isPreVote) campaign(state, 'vote');
  else becomeLeader(state);
}

function canCampaign(state: RaftState): boolean {
  if (state.role === 'leader' || !isOrWasVoter(state) || state.isWounded || state.isInstalling) return false;
  return state.log.unstable.snapshot === null;
}

/**
 * True if this server is a voter, or was one in the last configuration it knows to be committed. A server being removed
 * may have the newest log and be the only one that can win (thesis §4.2.2). Its own vote then does not count.
 */
function isOrWasVoter(state: RaftState): boolean {
  if (state.isVoter) return true;
  const { configuration } = state.log.configurations.at(state.log.committed);
  return !state.isConfigurationCommitted && [...configuration.voters, ...configuration.outgoing].includes(state.id);
}

function campaign(state: RaftState, kind: 'pre-vote' | 'vote' | 'transfer'): void {
  const isPreVote = kind === 'pre-vote';
  if (isPreVote) state.becomePreCandidate();
  else state.becomeCandidate();
  const { id: from, log } = state;
  // A pre-vote asks for the term that the candidate would move to.
  const term = isPreVote ? state.term + 1 : state.term;
  state.sendAfterAppend({ type: 'vote-answer', from, to: from, term, isPreVote, isGranted: true });
  for (const to of state.voters) {
    if (to === from) continue;
    // Probe first, so that a server whose log was rolled back finds out before it votes.
    if (state.peerIndexes.has(to)) state.send(probeTo(state, to));
    const request = { type: 'vote-request', from, to, term, isPreVote, last: log.last } as const;
    state.send(kind === 'transfer' ? { ...request, isTransfer: true } : request);
  }
}

/** A grant carries the requested term, so that a pre-candidate can detect stale ones. A rejection carries ours. */
export function answerVote(state: RaftState, message: VoteRequest, isGranted: boolean): void {
  const reply: Message = {
    type: 'vote-answer',
    from: state.id,
    to: message.from,
    term: isGranted ? message.term : state.term,
    isPreVote: message.isPreVote,
    isGranted,
  };
  state.sendAfterAppend(reply);
}

/** True if the leader was heard so recently that vote requests should be ignored (thesis §4.2.3). */
export function isWithinLease(state: RaftState): boolean {
  const leaseTicks = state.isLeaderGone ? SILENT_TICKS : state.limits.electionTicks;
  return state.leader !== null && state.electionElapsed < leaseTicks;
}

/** Returns this follower's leader if it has been silent for two heartbeats, otherwise null. */
export function silentLeader(state: RaftState): string | null {
  return state.role === 'follower' && state.electionElapsed >= SILENT_TICKS ? state.leader : null;
}

/** Handles a hint that `node` is unreachable. It only brings the pre-vote forward, which still needs a quorum. */
export function suspectLeader(state: RaftState, node: string): void {
  if (state.role !== 'follower' || state.leader !== node || state.isLeaderGone) return;
  state.isLeaderGone = true;
  state.fastElections = 1;
  state.electionTimeout = Math.max(state.electionElapsed, SILENT_TICKS) + randomInteger(state.random, 0, 1);
  if (state.electionElapsed >= state.electionTimeout) electionTimedOut(state);
}

const SILENT_TICKS = 2;
