/**
 * The leader's side of membership changes (thesis §4, joint consensus). It accepts one change at a time, promotes
 * learners that have caught up, and leaves a joint configuration once it is committed, even one that an earlier leader
 * started.
 */
import { strict as assert } from 'node:assert';
import { encodeConfiguration, jointVoteResult } from '../model/configuration.ts';
import { changeMembership, leaveJoint, promoteLearners } from '../model/membership.ts';
import type { Configuration, ConfigurationChange, ConfigureAnswer } from '../model/raft-protocol.ts';
import { handOverToSuccessor, reviewTransfer } from './leadership-transfer.ts';
import { appendEntries, broadcastAppend, broadcastCommit } from './replication.ts';
import type { RaftState } from './state.ts';

export function configure(state: RaftState, change: ConfigurationChange): ConfigureAnswer {
  const { leader, role, log } = state;
  if (role !== 'leader') {
    return refuse(leader === null ? 'no-leader' : 'not-leader', leader, 'only the leader can change the membership');
  }
  // Wait for a commit in this term, or two leaders could each start a change that the other does not know about.
  if (!state.hasCommittedInTerm || state.transfer !== null || state.isLeaving) {
    return refuse('no-leader', null, 'leadership is changing: try again');
  }
  const { configuration, index } = log.configurations.latest;
  if (configuration.outgoing.length > 0 || !state.isConfigurationCommitted) {
    return refuse('conflict', leader, `a change is under way (entry ${index}): try again when it has finished`);
  }
  const result = changeMembership(configuration, change);
  if (result.type === 'invalid') return refuse('invalid', leader, result.message);
  if (result.type === 'unchanged') return { type: 'configured', index, term: log.term(index) ?? state.term };
  if (!hasActiveMajority(state, result.configuration.voters)) {
    return refuse('conflict', leader, 'too few of the remaining voters are reachable to form a quorum');
  }
  appendConfiguration(state, result.configuration);
  return { type: 'configured', index: log.lastIndex, term: state.term };
}

/** Call after each commit. */
export function continueReconfiguration(state: RaftState): void {
  if (state.role !== 'leader' || !state.hasCommittedInTerm || !state.isConfigurationCommitted) return;
  const { configuration } = state.log.configurations.latest;
  if (configuration.outgoing.length > 0) {
    // Append nothing during a transfer: the successor's log must stay up to date.
    if (state.transfer === null) appendConfiguration(state, leaveJoint(configuration));
  } else if (state.isLeaving && state.log.committed === state.log.lastIndex) {
    // A removed leader steps down now. Send the commit index first, so that other servers can answer their clients.
    broadcastCommit(state, state.log.committed);
    handOverToSuccessor(state);
    state.becomeFollower(state.term, null);
  }
}

export function tickReconfiguration(state: RaftState): void {
  dropRemovedPeers(state);
  continueReconfiguration(state);
  if (state.role !== 'leader') return;
  promoteCaughtUp(state);
  state.lastIndexAtTick = state.log.lastIndex;
}

/**
 * A learner has caught up if it is responsive and has everything that the log held one tick ago. It then lags by less
 * than a heartbeat and will not delay commits as a voter (thesis §4.2.1).
 */
function promoteCaughtUp(state: RaftState): void {
  const { configuration } = state.log.configurations.latest;
  if (configuration.learners.length === 0 || configuration.outgoing.length > 0) return;
  if (!state.hasCommittedInTerm || !state.isConfigurationCommitted || state.transfer !== null) return;
  const ready = configuration.learners.filter(({ node, becomesVoter }) => {
    const progress = state.progressOf(node);
    const isHealthy = progress.isRecentlyActive && !progress.isWounded && progress.state === 'replicate';
    return becomesVoter && isHealthy && progress.match >= state.lastIndexAtTick;
  });
  if (ready.length === 0) return;
  const promoted = ready.map(({ node }) => node);
  const next = promoteLearners(configuration, promoted);
  if (hasActiveMajority(state, next.voters)) appendConfiguration(state, next);
}

/** Without a responsive quorum of the new voters, the change would never commit, or nothing after it would. */
function hasActiveMajority(state: RaftState, voters: readonly string[]): boolean {
  const electorate = { voters, outgoing: [] };
  return jointVoteResult(electorate, (voter) => voter === state.id || isActive(state, voter) || undefined) === 'won';
}

function isActive(state: RaftState, peer: string): boolean {
  const progress = state.progress.get(peer);
  if (progress === undefined || progress.isWounded) return false;
  return progress.isRecentlyActive || progress.wasRecentlyActive;
}

function appendConfiguration(state: RaftState, configuration: Configuration): void {
  assert(state.role === 'leader' && state.isConfigurationCommitted, 'raft: two changes of membership at once');
  appendEntries(state, 'configuration', [encodeConfiguration(configuration)]);
  const { members } = state.log.configurations;
  for (const member of members) {
    const progress = state.progress.get(member);
    if (progress === undefined) state.track(member, state.log.lastIndex);
    else progress.ticksToLeave = null;
  }
  for (const [peer, progress] of state.progress) {
    if (peer !== state.id && !members.includes(peer))
      progress.ticksToLeave = TIMEOUTS_TO_LEAVE * state.limits.electionTicks;
  }
  reviewTransfer(state);
  broadcastAppend(state);
}

/** Stops replicating to removed servers, after a delay that lets them learn of their removal. */
function dropRemovedPeers(state: RaftState): void {
  if (!state.isConfigurationCommitted) return;
  for (const [peer, progress] of state.progress) {
    if (progress.ticksToLeave === null) continue;
    progress.ticksToLeave -= 1;
    if (progress.ticksToLeave <= 0) state.progress.delete(peer);
  }
}

type Refusal = Extract<ConfigureAnswer, { readonly type: 'configure-refused' }>;

function refuse(code: Refusal['code'], leader: string | null, message: string): Refusal {
  return { type: 'configure-refused', code, leader, message };
}

const TIMEOUTS_TO_LEAVE = 2;
