/** Handlers that show and change the Raft membership. A waiting server is running but has not been added yet. */

import { CodedError, type ErrorCode } from '../../base/errors.ts';
import type { MembershipRequest } from '../../calls/membership-requests.ts';
import type { Configuration, ConfigurationChange, PeerStatus, RaftStatus } from '../../raft/model/raft-protocol.ts';
import type { AuditNote } from '../../scheduler/state/model/audit-rows.ts';
import { KNOWN_LEVEL, neededBuild } from '../../scheduler/state/model/feature-level.ts';
import { shorten } from '../json.ts';
import { problem } from '../problem.ts';
import { readServerQuery } from '../query.ts';
import type { ApiContext, ApiRequest, ApiResponse } from '../request.ts';
import { writeAuditNote } from '../submit.ts';
import { levelIssues } from './level-issues.ts';
import { writeLinks } from './links.ts';
import type { KnownServer, KnownServers } from './reads.ts';
import type { Cluster } from './schemas.ts';
import { whyNoLeader } from './state-checks.ts';

export const MEMBERSHIP_HANDLERS = {
  cluster: getCluster,
  'server-add': addServer,
  'server-promote': promoteServer,
  'server-remove': removeServer,
  'server-replace': replaceServer,
  transfer: transferLeadership,
};

async function getCluster(context: ApiContext, _request: ApiRequest): Promise<ApiResponse> {
  return sendMembershipRequest(context, { type: 'status' });
}

/** Throws a `CodedError` if the leader does not respond. */
export async function clusterStatus(context: ApiContext): Promise<Cluster> {
  const { status, body } = await sendMembershipRequest(context, { type: 'status' });
  if (status !== 200) throw new CodedError('no-leader', 'the leader did not report the status of the servers');
  return body as Cluster;
}

/** The waiting server joins as a learner and becomes a voter once it has caught up. */
async function addServer(context: ApiContext, call: ApiRequest): Promise<ApiResponse> {
  const { name, isLearner } = readServerQuery(call);
  const servers = await context.backend.cluster.servers();
  const namesake = servers.known.find((server) => server.name === name);
  if (namesake !== undefined) throw nameTakenError(servers, namesake);
  const added = pickWaiting(servers, name);
  const wanted = { type: 'add', node: added.node, becomesVoter: !isLearner, replaces: null } as const;
  return change(context, call, added, { operation: 'server-add', change: wanted });
}

async function promoteServer(context: ApiContext, call: ApiRequest): Promise<ApiResponse> {
  const { name } = readServerQuery(call);
  const servers = await context.backend.cluster.servers();
  const learner = pickKnown(servers, name);
  return change(context, call, learner, {
    operation: 'server-promote',
    change: { type: 'promote', node: learner.node },
  });
}

async function removeServer(context: ApiContext, call: ApiRequest): Promise<ApiResponse> {
  const { name } = readServerQuery(call);
  const servers = await context.backend.cluster.servers();
  const removed = pickKnown(servers, name);
  return change(context, call, removed, { operation: 'server-remove', change: { type: 'remove', node: removed.node } });
}

/** The lost server is removed in the same configuration change that promotes the new one. */
async function replaceServer(context: ApiContext, call: ApiRequest): Promise<ApiResponse> {
  const { name, with: other } = readServerQuery(call);
  const servers = await context.backend.cluster.servers();
  const replaces = pickKnown(servers, name).node;
  const added = pickWaiting(servers, other ?? name);
  const wanted = { type: 'add', node: added.node, becomesVoter: true, replaces } as const;
  return change(context, call, added, { operation: 'server-replace', change: wanted });
}

async function transferLeadership(context: ApiContext, call: ApiRequest): Promise<ApiResponse> {
  const { to } = readServerQuery(call, { needsName: false });
  const servers = to === null ? null : await context.backend.cluster.servers();
  const node = servers === null || to === null ? null : pickKnown(servers, to).node;
  const refusal = await auditFirst(context, call, { operation: 'transfer', about: to ?? '' });
  return refusal ?? sendMembershipRequest(context, { type: 'transfer', to: node });
}

interface Change {
  readonly operation: keyof typeof MEMBERSHIP_HANDLERS;
  readonly change: ConfigurationChange;
}

async function change(
  context: ApiContext,
  call: ApiRequest,
  { name }: KnownServer,
  { operation, change: wanted }: Change,
): Promise<ApiResponse> {
  const { by } = call;
  const refusal = await auditFirst(context, call, { operation, about: call.name });
  if (refusal !== undefined) return refusal;
  const whose = { ...(name === '' ? {} : { name }), ...(by === undefined ? {} : { by }) };
  return sendMembershipRequest(context, { type: 'configure', change: wanted, ...whose });
}

/** Writes the audit entry before the change, since a server that removes itself could not write it afterwards. */
async function auditFirst(context: ApiContext, call: ApiRequest, about: AuditNote): Promise<ApiResponse | undefined> {
  const failed = await writeAuditNote(context, call, about);
  return failed && failure(context.backend, failed);
}

async function sendMembershipRequest(context: ApiContext, request: MembershipRequest): Promise<ApiResponse> {
  const { backend } = context;
  const answer = await backend.membership(request);
  if (answer.type === 'failed') return failure(backend, answer);
  const why = answer.leader === null ? await explainNoLeader(backend) : undefined;
  const servers = await backend.cluster.servers();
  const issues =
    servers.level.featureLevel < KNOWN_LEVEL ? levelIssues(backend.cluster.serverLevels(), KNOWN_LEVEL) : [];
  const problems = context.clusterProblems?.() ?? [];
  const refusal = await context.restoreGate?.refusal();
  const view = {
    ...writeCluster(answer.status, answer.leader, servers),
    ...writeLinks(context),
    ...(problems.length > 0 && { problems }),
    ...(context.archiveLocation !== undefined && { archive: context.archiveLocation, uuid: context.clusterUuid ?? '' }),
    ...((await context.hadJobs?.()) === true && { had_jobs: true }),
    ...(context.wasRestored?.() === true && { restored: true }),
    ...(refusal !== undefined && { awaits_restore: true, write_refusal: refusal }),
    ...(issues.length > 0 && { level_issues: issues }),
  };
  return { status: 200, headers: {}, body: why === undefined ? view : { ...view, issues: [why] } };
}

async function failure(
  backend: ApiContext['backend'],
  { code, message }: { readonly code: ErrorCode; readonly message: string },
): Promise<ApiResponse> {
  const why = code === 'no-leader' ? await explainNoLeader(backend) : undefined;
  return problem(code, why === undefined ? message : `nothing was changed: ${why}`);
}

async function explainNoLeader(backend: ApiContext['backend']): Promise<string | undefined> {
  const { checks } = await backend.health();
  const removed = checks.find(({ name, isOk }) => name === 'member' && !isOk);
  return removed === undefined ? whyNoLeader(checks) : `${removed.detail}: ask another server`;
}

function pickKnown({ known }: KnownServers, name: string): KnownServer {
  return pick(known, name, 'is no server of this cluster', 'the cluster has');
}

function pickWaiting({ waiting, level }: KnownServers, name: string): KnownServer {
  const start = `start it first, like any server but with an empty data directory (--node-name ${shown(name)})`;
  const found = pick(waiting, name, `does not wait for this cluster: ${start}`, 'waiting now');
  const { knownLevel } = found;
  if (level.featureLevel > knownLevel) {
    const needed = neededBuild(level, knownLevel);
    throw new CodedError('conflict', `${shown(name)} runs a build of carillon that is too old: ${needed}`);
  }
  return found;
}

/** Rejects adding a name twice: if the old server is lost, it still counts as a voter, so the quorum would grow. */
function nameTakenError({ waiting }: KnownServers, { name, node }: KnownServer): CodedError {
  const isLost = waiting.some((server) => server.name === name);
  const remedy = isLost
    ? `to replace it with the waiting server, run: carillon cluster replace ${name}`
    : `see carillon cluster status; to promote a learner, run: carillon cluster promote ${name}`;
  return new CodedError(
    'conflict',
    `${shown(name)} is a server of this cluster already (${node.slice(0, 8)}): ${remedy}`,
  );
}

/** Finds a server by name, or by an ID prefix as shown in logs. */
function pick<Server extends KnownServer>(
  servers: readonly Server[],
  name: string,
  what: string,
  listed: string,
): Server {
  const named = servers.filter((server) => server.name === name);
  const found = named.length > 0 ? named : name.length >= 8 ? servers.filter(({ node }) => node.startsWith(name)) : [];
  const [first, second] = found;
  if (first !== undefined && second === undefined) return first;
  const all = servers.length === 0 ? 'none' : servers.map(describe).join(', ');
  if (first === undefined) throw new CodedError('not-found', `server ${shown(name)} ${what} (${listed}: ${all})`);
  throw new CodedError('conflict', `${found.length} servers are called ${shown(name)}: use the id of one (${all})`);
}

function describe({ name, node }: KnownServer): string {
  return `${name === '' ? 'unnamed' : name} ${node.slice(0, 8)}`;
}

function shown(name: string): string {
  return `'${shorten(JSON.stringify(name).slice(1, -1), 64)}'`;
}

type Role = 'voter' | 'joining' | 'leaving' | 'learner';

function writeCluster(status: RaftStatus, leader: string | null, { known, waiting, level }: KnownServers) {
  const { configuration, isConfigurationCommitted, term, commitIndex, lastIndex, firstIndex } = status;
  const nameOf = (node: string) => [...known, ...waiting].find((server) => server.node === node)?.name ?? '';
  const members = rolesOf(configuration);
  return {
    leader: leader === null ? null : nameOf(leader),
    term,
    commit_index: commitIndex,
    last_index: lastIndex,
    first_index: firstIndex,
    feature_level: level.featureLevel,
    settled: isConfigurationCommitted && [...members.values()].every((role) => role === 'voter' || role === 'learner'),
    servers: [...members]
      .map(([node, role]) => {
        const replaces = configuration.learners.find((learner) => learner.node === node)?.replaces ?? null;
        const peer = node === leader ? null : status.peers.find((other) => other.node === node);
        return {
          name: nameOf(node),
          node,
          role,
          replaces: replaces === null ? null : nameOf(replaces),
          is_leader: node === leader,
          ...writePeer(peer, status),
        };
      })
      .sort((left, right) => (left.name + left.node < right.name + right.node ? -1 : 1)),
    waiting: waiting.filter(({ node }) => !members.has(node)).map(({ name, node }) => ({ name, node })),
  };
}

/** `peer` is null for the leader itself, and undefined if nothing is known about the server yet. */
function writePeer(peer: PeerStatus | null | undefined, status: RaftStatus) {
  if (peer === null) return { alive: true, match_index: status.lastIndex, replication: 'leader', wounded: false };
  if (peer === undefined) {
    // Only the leader tracks liveness.
    const alive = status.role === 'leader' ? false : null;
    return { alive, match_index: 0, replication: 'none', wounded: false };
  }
  const { isActive: alive, matchIndex: match_index, state: replication, isWounded: wounded } = peer;
  return { alive, match_index, replication, wounded };
}

function rolesOf({ voters, outgoing, learners }: Configuration): Map<string, Role> {
  const roles = new Map<string, Role>();
  for (const node of outgoing) roles.set(node, 'leaving');
  for (const node of voters) roles.set(node, 'voter');
  for (const { node, becomesVoter } of learners) roles.set(node, becomesVoter ? 'joining' : 'learner');
  return roles;
}
