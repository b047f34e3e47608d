/** Start-up shared by `server` and `agent`: opens the data directory, connects to NATS, and joins the cluster. */
import { resolve } from 'node:path';
import type { WaitingServer } from '../api/cluster/reads.ts';
import type { Check } from '../api/health-checks.ts';
import { CodedError } from '../base/errors.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { KnownAgents } from '../cluster/agents/known-agents.ts';
import { watchClockSkew } from '../cluster/discovery/clock-skew.ts';
import type { Presence } from '../cluster/discovery/presence.ts';
import { type Formation, formOrJoin } from '../cluster/formation/formation.ts';
import { type Identity, openIdentity } from '../cluster/identity.ts';
import { LeaderlessFailover } from '../cluster/nats/leaderless-failover.ts';
import type { NatsConnection } from '../cluster/nats/nats-connection.ts';
import { openNatsDiscovery } from '../cluster/nats/nats-discovery.ts';
import type { NatsEndpoint } from '../cluster/nats/nats-endpoint.ts';
import { PeerBoots } from '../cluster/transport/replay-guard.ts';
import { authenticationOf, type NatsAccess, openWorkConnection } from '../node/nats-connections.ts';
import { WORK_STORAGE } from '../node/work.ts';
import { KNOWN_LEVEL } from '../scheduler/state/model/feature-level.ts';
import type { Disk } from '../store/disk.ts';
import { openSystemDisk } from '../store/system-disk.ts';
import type { CredentialStore } from './agents/agent-credentials.ts';
import { obtainCredentials } from './agents/join-agent.ts';
import { watchAdmission } from './agents/readmission.ts';
import { storeEncryption } from './encryption-mode.ts';
import { exposesKeys } from './job-users.ts';
import { rereadJoinToken } from './join-settings.ts';
import { type MismatchWatch, watchMismatch } from './nats/encryption-mismatch.ts';
import { JoinedServers, withJoinAdvice } from './nats/join-servers.ts';
import { NatsMesh } from './nats/nats-mesh.ts';
import type { NatsPeers } from './nats/nats-peers.ts';
import type { OwnAddress } from './nats/own-address.ts';
import { mint, type StopProcess } from './node-parts.ts';
import { phases } from './phases.ts';
import type { Secrets } from './secrets.ts';
import type { NodeSettings } from './settings/table.ts';

export interface Member {
  readonly directory: string;
  readonly disk: Disk;
  readonly identity: Identity;
  readonly formation: Formation;
  readonly presence: Presence;
  readonly natsAccess: NatsAccess;
  readonly connection: NatsConnection;
  readonly natsHealth: NatsHealth;
  readonly boots: PeerBoots;
  /** Null with an external NATS. */
  readonly mesh: NatsMesh | null;
  /** Only on an agent that has an identity. */
  readonly credentials: CredentialStore | undefined;
  /** Stops announcing this node and disconnects from NATS. Call it after the node has stopped. */
  close(): Promise<void>;
}

export interface JoinOptions {
  readonly settings: NodeSettings;
  readonly secrets: Secrets;
  /** The NATS addresses and credentials. */
  readonly door: NatsEndpoint;
  /** Null with an external NATS. */
  readonly peers: NatsPeers | null;
  /** The address of this server's `nats-server`, announced to other nodes. */
  readonly own?: OwnAddress | undefined;
  /** Only on a server whose built-in NATS offers TLS. */
  readonly agents?: KnownAgents | undefined;
  /** See `ManagedNats`. */
  readonly plainRoutes?: Promise<void> | undefined;
  /** Called with the data directory if the node has no cluster yet. */
  readonly onFresh?: (directory: string) => void;
  readonly isServer: boolean;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly onStopProcess: StopProcess;
  readonly stopAsked: Promise<void>;
  /** Called with what the node is waiting for. `isAlone` means that no other server could answer clients. */
  readonly onWaiting: (reason: string, isAlone: boolean) => void;
}

/** Returns null if a signal arrives while waiting for other nodes. */
export async function joinAsMember(options: JoinOptions): Promise<Member | null> {
  const { settings, secrets, door, peers, isServer, log, stopAsked } = options;
  const directory = resolve(settings.dataDir);
  phases.starting('its data directory');
  const disk = await openSystemDisk(directory, { log });
  const stopping = new AbortController();
  void stopAsked.then(() => stopping.abort(STOPPED));
  const { signal } = stopping;
  try {
    await storeEncryption(disk, settings);
    const identity = await openIdentity(disk, { clusterName: settings.cluster, nodeName: settings.nodeName, mint });
    const onWaiting = (reason: string): void => options.onWaiting(reason, true);
    if (!isServer) phases.starting('a server to admit this agent');
    const { clusterKey } = secrets;
    const token = isServer ? undefined : await currentJoinToken(options);
    const joining = { files: disk, identity, token, clusterKey, door, log, signal, onWaiting };
    const credentials = isServer || peers === null ? undefined : await obtainCredentials(joining);
    return await findCluster(options, { directory, disk, identity, credentials }, signal);
  } catch (error) {
    await disk.close();
    if (error === STOPPED) return null;
    throw error;
  }
}

async function currentJoinToken({ settings, secrets }: JoinOptions): Promise<Secrets['joinToken']> {
  return (await rereadJoinToken(settings)) ?? secrets.joinToken;
}

function natsAccessOf({ settings, secrets, door, agents }: JoinOptions, credentials?: CredentialStore): NatsAccess {
  const { nodeName } = settings;
  if (credentials !== undefined)
    return { door: credentials.endpoint(door), key: new Uint8Array(0), hasIdentity: true, nodeName };
  const { clusterKey: key, otherClusterKey: otherKey } = secrets;
  return { door, key, ...(otherKey && { otherKey }), ...(agents && { hearsAgents: true }), nodeName };
}

async function findCluster(
  options: JoinOptions,
  { directory, disk, identity: opened, credentials }: Pick<Member, 'directory' | 'disk' | 'identity' | 'credentials'>,
  signal: AbortSignal,
): Promise<Member> {
  const { settings, secrets, peers, own, agents, log, isServer, metrics, onStopProcess } = options;
  const { onFresh = () => {} } = options;
  const enterPhase = (): void => phases.starting('NATS and the other nodes');
  enterPhase();
  const onWaiting: JoinOptions['onWaiting'] = (reason, isAlone) => {
    // Postpones the slow-start warning while a more precise reason is being logged.
    enterPhase();
    options.onWaiting(reason, isAlone);
  };
  const clock = new SystemClock();
  const natsHealth = new NatsHealth();
  const surroundings = {
    ...{ clock, log, metrics },
    onNatsProblem: (purpose: string, problem: string | null) => natsHealth.onProblem(purpose, problem),
    onRefused: (why: string) => natsHealth.onRefused(why, clock.monotonic()),
  };
  const natsAccess = natsAccessOf(options, credentials);
  const { door } = natsAccess;
  // New servers meet at the `--join` address, which works even if no route does.
  const first = peers?.hasAnnounced === false && isServer ? settings.join[0] : undefined;
  const meeting = first === undefined ? door : { ...door, first };
  const connection = openWorkConnection({ ...natsAccess, door: meeting }, surroundings);
  const boots = new PeerBoots();
  let mesh: NatsMesh | null = null;
  const lonely = new LeaderlessFailover();
  const endMoving = whileIsolated(clock, () => {
    if (peers !== null) mesh?.observe(false);
    else if (lonely.shouldMove(false, clock.monotonic())) connection.tryOther();
  });
  const readmission = {
    identity: opened,
    door: options.door,
    connection,
    log,
    readToken: () => currentJoinToken(options),
  };
  const endReadmission =
    credentials && watchAdmission({ ...readmission, store: credentials, wasRejected: () => natsHealth.wasRejected });
  let joined: JoinedServers | undefined;
  let mismatch: MismatchWatch | undefined;
  try {
    if (opened.clusterUuid === null) {
      onFresh(directory);
      if (isServer && settings.join.length > 0) joined = new JoinedServers(settings, secrets.nats);
      if (credentials === undefined)
        mismatch = watchMismatch({ settings, endpoint: secrets.nats, isServer, plainRoutes: options.plainRoutes });
    }
    const keys = authenticationOf(natsAccess);
    const speaker = { nodeId: opened.nodeId, boot: opened.boot, name: opened.nodeName, isServer, ...keys };
    const shared = { ...surroundings, speaker, clusterName: settings.cluster, connection };
    if (peers !== null) mesh = new NatsMesh({ ...shared, door, peers, own });
    const discovery = openNatsDiscovery({
      ...shared,
      ...(agents && { nameOfAgent: (node: string) => agents.identityOf(node)?.name }),
    });
    const { identity, formation, presence } = await formOrJoin({
      discovery,
      identity: opened,
      files: disk,
      isServer,
      knownLevel: KNOWN_LEVEL,
      heldLevel: settings.heldLevel ?? undefined,
      natsAddress: addressOf(natsAccess),
      natsProblem: () => {
        const problem = natsHealth.problemOf('exec');
        // A server connects to its own `nats-server`, and gets the advice from `JoinedServers`.
        return problem === undefined || isServer ? problem : withJoinAdvice(problem, settings.join);
      },
      ...(credentials && { discardWork: () => disk.removeStorage(WORK_STORAGE) }),
      expect: settings.bootstrapExpect,
      ...(own === undefined ? {} : { natsPeer: own.announced, encryption: settings.encryption }),
      isExposed: exposesKeys(settings),
      ...(joined === undefined ? {} : { meeting: joined.meeting }),
      clock,
      log,
      mint,
      signal: mismatch === undefined ? signal : AbortSignal.any([signal, mismatch.signal]),
      onWaiting,
      onMustStop: (error) => onStopProcess(error, 'presence'),
      // Records a peer's boot number (its start count), after which messages from its earlier processes are dropped. It
      // is called only once the peer is past start-up, so a rejected duplicate cannot lock out the running node.
      onPeerBoot: (nodeId, boot) => void boots.record(nodeId, boot),
    });
    endMoving();
    joined?.close();
    mesh?.begin(presence);
    const endClockWatch = watchClockSkew({ servers: () => presence.peerServers, clock, log });
    const close = async () => {
      endClockWatch();
      presence.close();
      await endReadmission?.();
      await mesh?.close();
      await discovery.close();
      await connection.close();
    };
    const network = { natsAccess, connection, natsHealth, boots, mesh };
    return { directory, disk, identity, credentials, formation, presence, ...network, close };
  } catch (error) {
    endMoving();
    joined?.close();
    await endReadmission?.();
    await mesh?.close();
    await connection.close();
    throw error;
  } finally {
    mismatch?.close();
  }
}

/** Calls `search` until the cluster is found, in case the first NATS server is partitioned from it. */
function whileIsolated(clock: SystemClock, search: () => void): () => void {
  const poll = (): void => {
    search();
    timer = clock.after(ISOLATION_POLL_MS, poll, ISOLATION_POLL_MS / 10);
  };
  let timer = clock.after(0, poll);
  return () => timer.cancel();
}

const ISOLATION_POLL_MS = 1_000;

export function waitingServers({ presence }: Pick<Member, 'presence'>, nowMs: number): readonly WaitingServer[] {
  return presence.peers
    .heardWithin(WAITING_SEEN_MS, nowMs)
    .filter(({ here }) => here.isServer && here.stage === 'forming' && here.clusterUuid === null)
    .map(({ nodeId, here }) => ({ node: nodeId, name: here.name, knownLevel: here.knownLevel }))
    .sort((left, right) => (left.name < right.name ? -1 : 1));
}

export function heardName({ presence }: Pick<Member, 'presence'>, node: string): string | undefined {
  const { nodeId, nodeName } = presence.identity;
  return node === nodeId ? nodeName : presence.peers.get(node)?.here.name;
}

/** Returns a server's API address if it has changed since the start with this boot number. */
export function newAddressOf({ presence }: Pick<Member, 'presence'>, node: string, boot: number): string | undefined {
  if (node === presence.identity.nodeId) return presence.newAddress();
  const peer = presence.peers.get(node);
  return peer?.boot === boot ? peer.here.newAddress : undefined;
}

/**
 * Returns the IDs of recently seen nodes. If even this node's own announcements do not come back, NATS is at fault, and
 * its address is returned instead.
 */
export function heardNodes(
  { presence, natsAccess }: Pick<Member, 'presence' | 'natsAccess'>,
  nowMs: number,
): ReadonlySet<string> | string {
  if (nowMs - presence.echoMs > SERVER_SEEN_MS) return addressOf(natsAccess);
  const others = presence.peers.heardWithin(SERVER_SEEN_MS, nowMs).map(({ nodeId }) => nodeId);
  return new Set([presence.identity.nodeId, ...others]);
}

/** A node that has just stopped still counts, because it would refuse the job after its restart. */
const EXPOSED_SEEN_MS = 600_000;

/** Returns the IDs of the nodes whose jobs can read the cluster key or the admin token. */
export function exposedNodes(
  { presence }: Pick<Member, 'presence'>,
  isExposed: boolean,
  nowMs: number,
): ReadonlySet<string> {
  const others = presence.peers.heardWithin(EXPOSED_SEEN_MS, nowMs).filter(({ here }) => here.isExposed === true);
  return new Set([...(isExposed ? [presence.identity] : []), ...others].map(({ nodeId }) => nodeId));
}

function addressOf({ door }: Pick<NatsAccess, 'door'>): string {
  return door.servers.join(', ');
}

/** Servers announce themselves every two seconds. */
const SERVER_SEEN_MS = 3_500;
/** Waiting servers announce themselves four times a second. */
const WAITING_SEEN_MS = 3_000;

/** A health check that fails on conflicts that need an operator, such as a duplicate node name or second cluster. */
export function presenceCheck({ presence }: Pick<Member, 'presence'>) {
  const conflicts = presence.conflicts();
  return { name: 'presence', isOk: conflicts.length === 0, detail: conflicts.join('; ') };
}

const STOPPED = new CodedError('stopped', 'a signal came before the cluster was found');

/** How long a rejected message is reported. Nodes send every few seconds, so an ongoing problem stays visible. */
const REFUSED_MS = 15_000;

/** The NATS health check: reports failed connections and recently rejected messages from other nodes. */
class NatsHealth {
  /** A dial has failed for its login or the server's certificate since the last connection. */
  wasRejected = false;
  /** The current error of each failed connection, keyed by the connection's purpose, such as `exec`. */
  readonly #problems = new Map<string, string>();
  #refused: { readonly why: string; readonly atMs: number } | null = null;

  /** A null `problem` means reconnected. */
  onProblem(purpose: string, problem: string | null): void {
    this.wasRejected = problem !== null && (this.wasRejected || /authorization|certificate/i.test(problem));
    if (problem === null) this.#problems.delete(purpose);
    else this.#problems.set(purpose, problem);
  }

  problemOf(purpose: string): string | undefined {
    return this.#problems.get(purpose);
  }

  /** `nowMs` is monotonic. */
  onRefused(why: string, nowMs: number): void {
    this.#refused = { why, atMs: nowMs };
  }

  check(nowMs: number): Check {
    const problems = [...this.#problems].map(([purpose, problem]) => `${purpose}: ${problem}`);
    if (problems.length > 0) return { name: 'nats', isOk: false, detail: problems.join('; ') };
    const isRefusing = this.#refused !== null && nowMs - this.#refused.atMs < REFUSED_MS;
    return { name: 'nats', isOk: true, detail: isRefusing ? `frames are refused: ${this.#refused?.why}` : '' };
  }
}
