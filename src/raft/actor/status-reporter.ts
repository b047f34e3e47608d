/** Reports Raft state: each role and configuration change to the listener, and the status on request. */

import type { RaftState } from '../core/state.ts';
import type { IndexedConfiguration } from '../model/configuration.ts';
import type { Configuration, PeerStatus, RaftStatus, Role, RoleStatus } from '../model/raft-protocol.ts';
import type { RaftDriver } from './driver.ts';

export class StatusReporter {
  readonly #driver: RaftDriver;
  readonly #onRole: (role: Role) => void;
  #roleStatus: RoleStatus | null = null;
  #reportedConfiguration: IndexedConfiguration | null = null;
  #isCommitted = false;

  constructor(driver: RaftDriver, onRole: (role: Role) => void) {
    this.#driver = driver;
    this.#onRole = onRole;
  }

  announce(): void {
    this.#announceConfiguration();
    this.#announceRole();
  }

  #announceRole(): void {
    const { listener, metrics, log, nameOf } = this.#driver.options;
    const roleStatus = roleStatusOf(this.#driver);
    const last = this.#roleStatus;
    if (last !== null && isSame(last, roleStatus)) return;
    const { role, term, leader, isDiskHanging } = roleStatus;
    if (last?.role !== role || last.term !== term) {
      this.#onRole(role);
      log.info(`raft: ${role}`, { term, leader: leader === null ? null : nameOf(leader) });
    }
    if (last?.isDiskHanging !== isDiskHanging)
      log.warn(
        `raft: ${isDiskHanging ? 'the disk has not written the log for seconds; this server cannot acknowledge entries' : 'log writes have resumed'}`,
      );
    this.#roleStatus = roleStatus;
    metrics.gauge('carillon_raft_leader', role === 'leader' ? 1 : 0);
    metrics.gauge('carillon_raft_term', term);
    listener.send({ type: 'role', ...roleStatus });
  }

  #announceConfiguration(): void {
    const { state } = this.#driver.raft;
    const { listener, log, nameOf } = this.#driver.options;
    const placed = state.log.configurations.latest;
    const isCommitted = state.isConfigurationCommitted;
    if (placed === this.#reportedConfiguration && isCommitted === this.#isCommitted) return;
    const { configuration, index } = placed;
    if (placed !== this.#reportedConfiguration)
      log.info('raft: configuration', { index, ...namesOf(configuration, nameOf) });
    this.#reportedConfiguration = placed;
    this.#isCommitted = isCommitted;
    listener.send({ type: 'configuration', configuration, index, isCommitted });
  }
}

function roleStatusOf({ raft: { state }, lag }: RaftDriver): RoleStatus {
  const { term, leader, termStart, log, isWounded, isDiskHanging, silentVoters } = state;
  const role = roleOf(state);
  return {
    role,
    term,
    leader,
    isReady: role === 'leader' && log.delivered >= termStart,
    ...(isWounded ? { isWounded } : {}),
    ...(isDiskHanging ? { isDiskHanging } : {}),
    ...(role === 'follower' && leader !== null && lag.isLagging ? { isLagging: true } : {}),
    ...(leader === null && silentVoters.length > 0 ? { silentVoters } : {}),
  };
}

/** Runs after every message, so it avoids building arrays. */
function isSame(left: RoleStatus, right: RoleStatus): boolean {
  return (
    left.role === right.role &&
    left.term === right.term &&
    left.leader === right.leader &&
    left.isReady === right.isReady &&
    left.isWounded === right.isWounded &&
    left.isDiskHanging === right.isDiskHanging &&
    left.isLagging === right.isLagging &&
    String(left.silentVoters) === String(right.silentVoters)
  );
}

export function statusOf(state: RaftState): RaftStatus {
  const { term, leader, log, isConfigurationCommitted, isWounded } = state;
  return {
    type: 'status',
    role: roleOf(state),
    term,
    leader,
    configuration: log.configurations.latest.configuration,
    isConfigurationCommitted,
    lastIndex: log.lastIndex,
    commitIndex: log.committed,
    appliedIndex: log.applied,
    firstIndex: log.firstIndex,
    isWounded,
    peers: peersOf(state),
  };
}

function peersOf({ id, progress, log }: RaftState): PeerStatus[] {
  const peers: PeerStatus[] = [];
  for (const node of log.configurations.members) {
    const peer = progress.get(node);
    if (node === id || peer === undefined) continue;
    const { match: matchIndex, state, isRecentlyActive, wasRecentlyActive, isWounded } = peer;
    peers.push({ node, matchIndex, state, isActive: isRecentlyActive || wasRecentlyActive, isWounded });
  }
  return peers;
}

function roleOf({ role }: RaftState): Role {
  return role === 'pre-candidate' ? 'candidate' : role;
}

function namesOf(
  { voters, outgoing, learners }: Configuration,
  nameOf: (node: string) => string,
): Record<string, string> {
  return {
    voters: voters.map(nameOf).join(' '),
    outgoing: outgoing.map(nameOf).join(' '),
    learners: learners.map(({ node }) => nameOf(node)).join(' '),
  };
}
