/**
 * Pure rules that resolve conflicts between nodes: duplicate IDs, duplicate names, and two clusters with one name. An
 * incarnation is one process of a node; it has a random ID (`life`) and a boot number, which counts the node's starts.
 * A starting incarnation yields (exits) to an established one. A running one yields only to a newer running one.
 */
import type { ErrorCode } from '../../base/errors.ts';
import { offeredLevel, oldClusterRemedy } from '../../base/offered-level.ts';
import type { Identity } from '../identity.ts';
import { isSuccessor, type Stage } from './announcement.ts';
import type { Peer } from './peers.ts';

export interface LocalIncarnation {
  readonly identity: Identity;
  readonly isServer: boolean;
  readonly life: string;
  readonly stage: Stage;
  /** The highest boot of this node that any peer has seen past the starting stage; 0 if none. */
  readonly knownBoot: number;
  /** Its cluster has never had a job. */
  readonly isEmpty?: boolean;
}

export interface StartRejection {
  readonly code: ErrorCode;
  readonly message: string;
}

/** Returns the reason why this incarnation must not start, if any. */
export function checkStart(self: LocalIncarnation, incarnations: readonly Peer[]): StartRejection | undefined {
  const { identity } = self;
  const duplicate = incarnations.find((peer) => isDuplicate(self, peer) && yieldsTo(self, peer));
  if (duplicate !== undefined) {
    return {
      code: 'foreign-directory',
      message:
        `${describeSelf(identity)} is alive in another process (boot ${duplicate.boot}, this one is boot ` +
        `${identity.boot}): stop that process, or start this one with a directory of its own and another name`,
    };
  }
  if (isRolledBack(self)) {
    return {
      code: 'directory-unusable',
      message:
        `${describeSelf(identity)} was seen in boot ${self.knownBoot}, but its directory is at boot ${identity.boot}: ` +
        'it is a copy or was rolled back, and must not vote. Start with the newest directory, or with an empty one',
    };
  }
  const foreignPeer = incarnations.find(
    (peer) => peer.isProven && isOfAnotherCluster(self, peer) && peer.here.hadJobs !== false,
  );
  if (foreignPeer !== undefined) return { code: 'foreign-directory', message: twoClusters(self, foreignPeer) };
  const sameName = incarnations.find((peer) => peer.isProven && hasSameName(self, peer) && yieldsTo(self, peer));
  if (sameName !== undefined) {
    return {
      code: 'foreign-directory',
      message: `${nameTaken(self, sameName)}; stop that node, or start this one under another name`,
    };
  }
  return undefined;
}

/**
 * Rejects a start among servers that keep the cluster below the previous release's level. A server with a log goes by its
 * own state instead.
 */
export function checkLevels(
  { hasLog }: Pick<Identity, 'hasLog'>,
  knownLevel: number,
  incarnations: readonly Peer[],
): StartRejection | undefined {
  const servers = incarnations.filter(({ isProven, here }) => isProven && here.isServer);
  const members = servers.filter(({ here }) => here.clusterUuid !== null);
  // A member of this release has passed the same check, so a stray old server must not keep other nodes out.
  if (hasLog || members.some(({ here }) => here.stage === 'running' && here.knownLevel >= knownLevel)) return undefined;
  const oldestLevel = knownLevel - 1;
  const old = (members.length > 0 ? members : servers).find(({ here }) => offeredLevel(here) < oldestLevel);
  if (old === undefined) return undefined;
  return {
    code: 'foreign-directory',
    message:
      `server ${describeNode(old.here.name, old.nodeId)} keeps the cluster at feature level ${offeredLevel(old.here)} or lower, ` +
      `and this build needs level ${oldestLevel} or higher: ${oldClusterRemedy(oldestLevel)}`,
  };
}

export type Collision =
  /** This incarnation must stop. */
  | { readonly type: 'replaced'; readonly message: string }
  /** Both keep running until an operator acts. */
  | { readonly type: 'conflict'; readonly message: string };

/** Checks a running incarnation for a conflict with a peer. */
export function checkRunning(self: LocalIncarnation, peer: Peer): Collision | undefined {
  const { identity } = self;
  // A peer that is not running yet will hear this node and yield.
  if (peer.here.stage !== 'running') return undefined;
  if (peer.nodeId === identity.nodeId) {
    // An older incarnation will hear this one and stop.
    if (peer.here.life === self.life || peer.boot < identity.boot) return undefined;
    const message =
      peer.boot === identity.boot
        ? `${describeSelf(identity)} is running twice in boot ${identity.boot}, from copies of one directory: stopping both`
        : `${describeSelf(identity)} is now running as boot ${peer.boot}: stopping this process (boot ${identity.boot})`;
    return { type: 'replaced', message };
  }
  if (self.isServer && self.isEmpty === true && peer.here.hadJobs === true && isOfAnotherCluster(self, peer))
    return { type: 'replaced', message: emptyCluster(self, peer) };
  if (isOfAnotherCluster(self, peer)) return { type: 'conflict', message: twoClusters(self, peer) };
  if (peer.here.name === identity.nodeName) {
    return { type: 'conflict', message: `${nameTaken(self, peer)}; stop one of them` };
  }
  if (peer.laterBoot !== undefined && peer.here.isServer) {
    return { type: 'conflict', message: wasRestored(self, peer, peer.laterBoot) };
  }
  return undefined;
}

/** Formats a node as `s1 (0123abcd)`. Eight characters of the ID are enough to identify it. */
export function describeNode(name: string, nodeId: string): string {
  return `${name} (${nodeId.slice(0, 8)})`;
}

function describeSelf({ nodeName, nodeId }: Identity): string {
  return `node ${describeNode(nodeName, nodeId)}`;
}

/** A peer with the same boot number must be a copy, even if it is not proven to be alive: no number is reused. */
function isDuplicate({ identity, life }: LocalIncarnation, peer: Peer): boolean {
  if (peer.nodeId !== identity.nodeId || peer.here.life === life) return false;
  return peer.isProven || peer.boot === identity.boot;
}

/** After the starting stage, peers know the current boot, so only a higher one indicates a rollback. */
function isRolledBack({ identity, stage, knownBoot }: LocalIncarnation): boolean {
  return stage === 'starting' ? knownBoot >= identity.boot : knownBoot > identity.boot;
}

/** Only servers count: a leftover agent must not prevent a cluster from starting. */
function isOfAnotherCluster({ identity }: LocalIncarnation, { here }: Peer): boolean {
  if (identity.clusterUuid === null || here.clusterUuid === null) return false;
  return here.isServer && here.clusterUuid !== identity.clusterUuid;
}

function hasSameName({ identity }: LocalIncarnation, { nodeId, here }: Peer): boolean {
  return here.name === identity.nodeName && nodeId !== identity.nodeId;
}

const STAGES: readonly Stage[] = ['starting', 'forming', 'running'];

/** Of two conflicting incarnations exactly one yields, because both compute the same order. */
function yieldsTo(self: LocalIncarnation, { nodeId, boot, here }: Peer): boolean {
  const { identity } = self;
  const isMember = identity.clusterUuid !== null;
  // An empty directory never displaces one with data.
  if (isMember !== (here.clusterUuid !== null)) return !isMember;
  if (here.hadJobs === false && here.clusterUuid !== identity.clusterUuid) return false;
  const own = STAGES.indexOf(self.stage);
  const other = STAGES.indexOf(here.stage);
  if (own !== other) return own < other;
  if (nodeId !== identity.nodeId) return identity.nodeId > nodeId;
  return boot === identity.boot ? self.life > here.life : identity.boot < boot;
}

/** Describes a server that runs with an outdated boot number. This node rejects its frames for that reason. */
function wasRestored({ isServer }: LocalIncarnation, { nodeId, boot, here }: Peer, laterBoot: number): string {
  const remedy = isServer
    ? 'it must not vote: stop it, and start it with its newest directory or with an empty one'
    : 'this agent accepts no work from it until the agent is restarted';
  return (
    `server ${describeNode(here.name, nodeId)} is running as boot ${boot} but was seen in boot ${laterBoot} before, so its ` +
    `directory was restored from a copy; ${remedy}`
  );
}

function nameTaken({ identity }: LocalIncarnation, { nodeId, boot }: Peer): string {
  const { nodeName, clusterName } = identity;
  return (
    `the name ${nodeName} is taken in cluster ${clusterName}: node ${describeNode(nodeName, nodeId)} is alive in boot ` +
    `${boot}, this is node ${describeNode(nodeName, identity.nodeId)}`
  );
}

function emptyCluster({ identity }: LocalIncarnation, { nodeId, here }: Peer): string {
  return (
    `server ${describeNode(here.name, nodeId)} belongs to another cluster named ${identity.clusterName}, which has jobs. ` +
    `This server's cluster never had any, so it stops: start it with an empty directory and another --cluster, or add it ` +
    'to the other cluster with: carillon cluster add'
  );
}

function twoClusters({ identity, isServer }: LocalIncarnation, { nodeId, here }: Peer): string {
  const { clusterName, clusterUuid, nodeName } = identity;
  if (isSuccessor(identity, here)) {
    const nextStep = isServer
      ? `start this server with an empty directory, and run: carillon cluster add ${nodeName}`
      : 'restart this agent to join the recovered cluster';
    return `cluster ${clusterName} was recovered without this node, according to server ${describeNode(here.name, nodeId)}: ${nextStep}`;
  }
  const remedy = isServer
    ? 'stop the servers of one, or give it another name'
    : 'an agent with an identity follows a restore by itself; otherwise stop one, or start this agent with an empty directory to join the other';
  return (
    `two clusters are called ${clusterName}: this node belongs to ${clusterUuid?.slice(0, 8)}, server ` +
    `${describeNode(here.name, nodeId)} to ${here.clusterUuid?.slice(0, 8)}; ${remedy}`
  );
}
