/**
 * The pure rules for bootstrapping a cluster: they decide the next step of a server without a cluster from the
 * announcements it has received. Announcements are repeated and carry the sender's whole state, so loss, delay and
 * duplication are harmless. A promise is a server's durable commitment to found one particular cluster.
 *
 *     lowest ID of exactly `expect` servers   persists its own promise, which proposes {uuid, voters}
 *     the other voters                        persist the same promise and announce it
 *     the proposer, once all have promised    persists its join: the cluster now exists
 *     the other voters                        learn that it exists, and join
 *
 * No two clusters can share a server. A cluster exists only if all its voters have promised, and only its proposer can
 * found it. A voter switches only to a proposer with a lower ID, and only after its current proposer has itself
 * promised to a lower one. A server that has abandoned its proposal never proposes again, so that evidence stays valid
 * however late it arrives. A proposer may propose again under a new uuid (if a voter lost its disk); promises for the
 * old uuid do not count.
 */

import { describeNode, type StartRejection } from '../discovery/conflict-rules.ts';
import { isQuorumLost, quorumCaveat, RECOVER_ADVICE } from '../discovery/lost-quorum.ts';
import type { Peer } from '../discovery/peers.ts';
import type { GenesisPromise, Identity } from '../identity.ts';

/** The result of contacting the configured join addresses. */
export interface JoinProbe {
  /** The configured addresses, as `host:port`. */
  readonly addresses: readonly string[];
  /** The servers that answered there, including this one if its own address is listed. */
  readonly names: ReadonlySet<string>;
  /** Human-readable reason why the other addresses did not answer; '' if all did. */
  readonly trouble: string;
}

export interface FormationView {
  readonly nodeId: string;
  readonly name: string;
  readonly clusterName: string;
  readonly promise: GenesisPromise | null;
  /** Null if this server does not bootstrap a cluster, and waits to be added to one. */
  readonly expect: number | null;
  /** Absent if no join addresses are configured. */
  readonly meeting?: JoinProbe;
  readonly directory: string;
  /** Peers heard within `RECENT_PEER_MS`. */
  readonly peers: readonly Peer[];
  /** Returns a node's latest announcement, however old. */
  readonly lastOf: (nodeId: string) => Peer | undefined;
  /** How long the set of bootstrapping servers has been unchanged. */
  readonly settledMs: number;
  readonly nowMs: number;
  /** When this node started looking for its cluster. */
  readonly sinceMs: number;
}

export type Decision =
  | { readonly type: 'propose'; readonly voters: readonly string[] }
  | { readonly type: 'promise'; readonly promise: GenesisPromise }
  /** Joins an existing cluster or, on the proposer, founds it. */
  | { readonly type: 'join'; readonly clusterUuid: string; readonly voters: readonly string[] }
  | { readonly type: 'refuse'; readonly refusal: StartRejection }
  | { readonly type: 'wait'; readonly message: string; readonly needsHelp: boolean };

/** A peer counts as present for this long after it was heard: four announcement intervals during bootstrap. */
export const RECENT_PEER_MS = 1_000;
const SETTLE_MS = 500;
/** A lone server waits this long, so that servers that know it from an earlier cluster can find it. */
const ALONE_MS = 3_000;
/** A proposer that is silent this long is reported as missing. */
const MISSING_MS = 10_000;

export function decideServer(view: FormationView): Decision {
  const { promise, nodeId } = view;
  const existing = joinExistingCluster(view) ?? awaitMember(view);
  if (existing !== undefined) return existing;
  const offered = bestOffer(view);
  if (offered !== undefined) return { type: 'promise', promise: offered };
  if (promise === null) return considerProposing(view);
  return promise.proposer === nodeId ? leadProposal(view, promise) : awaitProposer(view, promise);
}

/** An agent joins whichever cluster has the configured name, or only `clusterUuid` if that is set. */
export function decideAgent(
  peers: readonly Peer[],
  clusterName: string,
  clusterUuid: string | null,
): Exclude<Decision, { readonly type: 'propose' | 'promise' | 'refuse' }> {
  // Trust only peers that have answered us (`isProven`): other announcements may be from a cluster that is gone.
  const clusters = new Map(
    clustersAmong(peers)
      .filter(({ peer, ...cluster }) => peer.isProven && (clusterUuid ?? cluster.clusterUuid) === cluster.clusterUuid)
      .map((cluster) => [cluster.clusterUuid, cluster]),
  );
  const [first, second] = [...clusters.values()];
  if (first === undefined) {
    const heard = listOf(peers.filter(isServer));
    const advice = heard === 'none' ? `. ${NO_SERVERS}` : '';
    return wait(`waiting for the servers of cluster ${clusterName}; found so far: ${heard}${advice}`);
  }
  if (second === undefined) return { type: 'join', clusterUuid: first.clusterUuid, voters: first.voters };
  return waitForOperator(
    `two clusters are called ${clusterName}: server ${describePeer(first.peer)} belongs to one, server ` +
      `${describePeer(second.peer)} to the other; stop one of them`,
  );
}

/**
 * For an agent with an identity: returns a server of the cluster that has replaced its own. Such an agent hears only servers
 * whose CA it trusts and that know its key. It ignores a cluster that is still empty, or that it has left.
 */
export function serverOfReplacement(
  { clusterUuid, formerUuids = [] }: Identity,
  peers: readonly Peer[],
): Peer | undefined {
  if (clusterUuid === null || peers.some(({ here }) => here.isServer && here.clusterUuid === clusterUuid))
    return undefined;
  return clustersAmong(peers).find(
    (cluster) => cluster.peer.here.hadJobs !== false && !formerUuids.includes(cluster.clusterUuid),
  )?.peer;
}

/** Servers with another cluster name and `carillon dev` nodes are invisible, so the hint lists all causes. */
const NO_SERVERS =
  'Check that they are running with the same --cluster and --nats-url. A `carillon dev` node accepts no agents: start a `carillon server`';

/**
 * Returns the other servers that want to found a cluster, by ascending ID, including those that may still be rejected.
 * A server that has promised is included whatever its current settings are.
 */
export function bootstrappingServers(peers: readonly Peer[]): Peer[] {
  return peers
    .filter(({ here }) => here.isServer && here.clusterUuid === null && (here.expect !== null || here.promise !== null))
    .sort((left, right) => (left.nodeId < right.nodeId ? -1 : 1));
}

interface Cluster {
  readonly clusterUuid: string;
  readonly voters: readonly string[];
  /** The server that announced this cluster. */
  readonly peer: Peer;
}

function clustersAmong(peers: readonly Peer[]): Cluster[] {
  return peers.flatMap((peer) => {
    const { clusterUuid, voters, isServer, stage } = peer.here;
    // A starting server may still be rejected.
    if (!isServer || stage !== 'running' || clusterUuid === null || voters === null) return [];
    return [{ clusterUuid, voters, peer }];
  });
}

function joinExistingCluster(view: FormationView): Decision | undefined {
  const { nodeId, promise, peers } = view;
  const clusters = clustersAmong(peers);
  const own = clusters.find(({ voters, peer }) => voters.includes(nodeId) || peer.here.learners.includes(nodeId));
  if (own !== undefined) {
    const { clusterUuid, voters } = own;
    // The first log entry lists the founding voters, which may differ from the current ones.
    if (promise?.clusterUuid === clusterUuid) return { type: 'join', clusterUuid, voters: promise.voters };
    // A server added later receives that entry from the others. It recognises this case by its absence from `voters`.
    return { type: 'join', clusterUuid, voters: voters.filter((voter) => voter !== nodeId) };
  }
  // Prefer the newest membership: a starting server announces the founding voters until it has opened its log.
  clusters.sort((left, right) => right.peer.here.membershipIndex - left.peer.here.membershipIndex);
  const foreign = clusters.find(({ peer }) => peer.isProven) ?? clusters[0];
  if (foreign === undefined) return undefined;
  if (foreign.peer.isProven && promise !== null) return { type: 'refuse', refusal: promisedElsewhere(view, foreign) };
  if (foreign.peer.isProven) return waitForOperator(waitsToBeAdded(view, foreign));
  return wait(`found server ${describePeer(foreign.peer)} of cluster ${view.clusterName}; waiting for its reply`);
}

/** A starting member may be about to announce its cluster, so do not found another one until it runs or is rejected. */
function awaitMember({ peers, clusterName }: FormationView): Decision | undefined {
  const member = peers.find(({ here }) => here.isServer && here.clusterUuid !== null);
  return member && wait(`waiting for server ${describePeer(member)} of cluster ${clusterName} to start`);
}

/** A promise is binding: its proposer may still found that cluster and rely on this server. */
function promisedElsewhere({ directory, clusterName, promise }: FormationView, cluster: Cluster): StartRejection {
  const what =
    promise?.clusterUuid === cluster.clusterUuid
      ? `${directory} belongs to a founding server that was removed before it joined`
      : `${directory} is committed to forming a different cluster`;
  return {
    code: 'foreign-directory',
    message:
      `cluster ${clusterName} exists (${describeServers(cluster, namesOf(cluster))}), and ${what}: empty the directory, ` +
      'then start again and add this server with `carillon cluster add`',
  };
}

function waitsToBeAdded(view: FormationView, cluster: Cluster): string {
  const { name, clusterName, directory } = view;
  const names = namesOf(cluster, view.peers);
  const exists = `cluster ${clusterName} exists (${describeServers(cluster, names)})`;
  if (names.includes(name)) {
    const found = `${exists}. Its server ${name} used a different data directory than ${directory}: start with that directory`;
    const waiting = view.peers.filter(
      ({ nodeId, here }) => here.isServer && here.clusterUuid === null && !cluster.voters.includes(nodeId),
    );
    const empty = names.filter((voter) => voter === name || waiting.some(({ here }) => here.name === voter));
    const missing = cluster.voters.filter(
      (voter, at) => empty.includes(names[at]) || !view.peers.some(({ nodeId }) => nodeId === voter),
    );
    return isQuorumLost(names.length, empty.length)
      ? `${found}. ${RECOVER_ADVICE}`
      : `${found} or, if it is lost, run: carillon cluster replace ${name}${quorumCaveat(names.length, missing.length)}`;
  }
  const lost = names.includes(undefined)
    ? '. If this is the unreachable server, start it with its original data directory and name. Otherwise'
    : ':';
  return `${exists} and does not know this server${lost} ask one of its servers to add it: carillon cluster add ${name}`;
}

/** Takes the voters' names from any member, since a server that has just started has not heard all the others. */
function namesOf({ clusterUuid, voters, peer }: Cluster, peers: readonly Peer[] = [peer]): (string | undefined)[] {
  const members = peers.filter(({ here }) => here.clusterUuid === clusterUuid);
  return voters.map((nodeId) => {
    const heard = peers.find((other) => other.nodeId === nodeId);
    const announced = members.map(({ here }) => here.voterNames[here.voters?.indexOf(nodeId) ?? -1] ?? '');
    return heard?.here.name ?? announced.find((name) => name !== '');
  });
}

function describeServers({ voters }: Cluster, names: readonly (string | undefined)[]): string {
  const known = names.filter((name) => name !== undefined).sort();
  const unknown = voters.filter((_, at) => names[at] === undefined);
  const shown = [...known, ...unknown.map((nodeId) => `an unreachable server (${nodeId.slice(0, 8)})`)];
  return `${countOf(voters.length)}: ${shown.join(', ')}`;
}

/** Returns the proposal that this server must now promise to, if any. */
function bestOffer({ nodeId, expect, promise, peers, lastOf }: FormationView): GenesisPromise | undefined {
  const offers = bootstrappingServers(peers).flatMap(({ nodeId: proposer, here }) => {
    const offer = here.promise;
    if (here.stage !== 'forming' || offer === null || offer.proposer !== proposer) return [];
    return offer.voters.length === expect && offer.voters.includes(nodeId) ? [offer] : [];
  });
  // Offers are sorted by proposer, so the first match is the lowest.
  return offers.find((offer) => {
    if (promise === null) return true;
    if (offer.proposer === promise.proposer) return offer.clusterUuid !== promise.clusterUuid;
    return offer.proposer < promise.proposer && hasGivenUp(promise.proposer);
  });

  function hasGivenUp(proposer: string): boolean {
    if (proposer === nodeId) return true;
    const theirPromise = lastOf(proposer)?.here.promise ?? null;
    return theirPromise !== null && theirPromise.proposer !== proposer;
  }
}

function leadProposal(view: FormationView, promise: GenesisPromise): Decision {
  const { clusterUuid, voters } = promise;
  const fresh = bootstrappingServers(view.peers);
  const missing = voters.filter((voter) => {
    if (voter === view.nodeId) return false;
    return fresh.find(({ nodeId }) => nodeId === voter)?.here.promise?.clusterUuid !== clusterUuid;
  });
  if (missing.length === 0) return { type: 'join', clusterUuid, voters };
  const again = considerProposing(view);
  if (again.type === 'wait')
    return again.needsHelp ? again : wait(`proposed a cluster; waiting for ${describeAll(missing)}`);
  // If the voters are unchanged, keep the proposal and wait.
  const isSame = again.type === 'propose' && again.voters.join() === voters.join();
  return isSame ? wait(`proposed a cluster; waiting for ${describeAll(missing)} to accept`) : again;

  function describeAll(nodeIds: readonly string[]): string {
    return nodeIds.map((nodeId) => describeId(view, nodeId)).join(', ');
  }
}

function awaitProposer(view: FormationView, { proposer }: GenesisPromise): Decision {
  const { lastOf, nowMs, sinceMs, directory } = view;
  const last = lastOf(proposer);
  const silentMs = nowMs - Math.max(sinceMs, last?.heardMs ?? 0);
  const who = `server ${describeId(view, proposer)}`;
  if (silentMs >= MISSING_MS) {
    return waitForOperator(
      `${who}, whose cluster proposal this server accepted, has been unreachable for ${Math.round(silentMs / 1_000)} s: ` +
        `start it. If its disk is lost, empty ${directory} (no cluster has used it) and restart this server`,
    );
  }
  return wait(`accepted the cluster proposal of ${who}; waiting for it`);
}

function considerProposing(view: FormationView): Decision {
  const { nodeId, name, clusterName, expect, peers, settledMs, meeting } = view;
  if (expect === null)
    return wait(`waiting to be added to cluster ${clusterName}; to form a new cluster, start with --bootstrap-expect`);
  const others = bootstrappingServers(peers);
  const count = others.length + 1;
  const names = [name, ...others.map(({ here }) => here.name)].sort().join(', ');
  const differing = others.filter(({ here }) => here.expect !== expect);
  if (differing.length > 0) {
    const theirs = differing.map(({ here }) => `${here.name} has ${here.expect ?? 'none'}`).join(', ');
    return waitForOperator(
      `--bootstrap-expect differs: ${name} has ${expect}, ${theirs}; start all servers with the same value`,
    );
  }
  if (count > expect) {
    const wants = `but --bootstrap-expect is ${expect}: stop ${count - expect} of them or start all with ${count}`;
    return waitForOperator(`found ${countOf(count)} (${names}), ${wants}`);
  }
  const trouble = meeting?.trouble ?? '';
  if (count < expect) {
    const message = `waiting to form cluster ${clusterName}: found ${count} of ${expect} servers (${names})`;
    return trouble === '' ? wait(message) : waitForOperator(`${message}; ${trouble}`);
  }
  if (meeting !== undefined && ![name, ...others.map(({ here }) => here.name)].some((one) => meeting.names.has(one))) {
    const where = `a server at ${meeting.addresses.join(' or ')}, which is required to form the cluster`;
    return waitForOperator(`waiting for ${where}${trouble === '' ? '' : `; ${trouble}`}`);
  }
  const voters = [nodeId, ...others.map((peer) => peer.nodeId)].sort();
  const bound = others.find(({ here }) => here.promise !== null && !voters.includes(here.promise.proposer));
  if (bound?.here.promise) {
    const to = describeId(view, bound.here.promise.proposer);
    return waitForOperator(
      `server ${describePeer(bound)} accepted the cluster proposal of ${to}, which is unreachable: ` +
        `start that server or, if its disk is lost, empty the directory of ${bound.here.name}`,
    );
  }
  const isSettled = settledMs >= (expect > 1 ? SETTLE_MS : meeting === undefined ? 0 : ALONE_MS);
  const areAllForming = others.every(({ here }) => here.stage === 'forming');
  if (voters[0] !== nodeId || !isSettled || !areAllForming) {
    return wait(`found ${countOf(count)} (${names}): forming the cluster`);
  }
  return { type: 'propose', voters };
}

function isServer({ here }: Peer): boolean {
  return here.isServer;
}

function wait(message: string): Decision & { readonly type: 'wait' } {
  return { type: 'wait', message, needsHelp: false };
}

function waitForOperator(message: string): Decision & { readonly type: 'wait' } {
  return { type: 'wait', message, needsHelp: true };
}

function describePeer({ nodeId, here }: Peer): string {
  return describeNode(here.name, nodeId);
}

function describeId({ lastOf }: FormationView, nodeId: string): string {
  const last = lastOf(nodeId);
  return last === undefined ? nodeId.slice(0, 8) : describePeer(last);
}

function listOf(peers: readonly Peer[]): string {
  return peers.length === 0 ? 'none' : peers.map(({ here }) => here.name).join(', ');
}

function countOf(servers: number): string {
  return servers === 1 ? '1 server' : `${servers} servers`;
}
