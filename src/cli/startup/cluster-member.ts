/** Start-up shared by `server` and `agent`: opens the data directory, connects to NATS, and joins the cluster. */
import { resolve } from 'node:path';
import type { KnownServer } from '../../api/backend/backend.ts';
import type { Check } from '../../api/health-checks.ts';
import { CodedError } from '../../base/errors.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { watchClockSkew } from '../../cluster/discovery/clock-skew.ts';
import type { Presence } from '../../cluster/discovery/presence.ts';
import { type Formation, formOrJoin } from '../../cluster/formation/formation.ts';
import { type Identity, openIdentity } from '../../cluster/identity.ts';
import { LeaderlessFailover } from '../../cluster/nats/leaderless-failover.ts';
import type { NatsConnection } from '../../cluster/nats/nats-connection.ts';
import { openNatsDiscovery } from '../../cluster/nats/nats-discovery.ts';
import type { NatsEndpoint } from '../../cluster/nats/nats-endpoint.ts';
import { PeerBoots } from '../../cluster/transport/replay-guard.ts';
import { type NatsAccess, openWorkConnection } from '../../node/nats-connections.ts';
import { KNOWN_LEVEL } from '../../scheduler/state/model/feature-level.ts';
import type { Disk } from '../../store/disk.ts';
import { openSystemDisk } from '../../store/system-disk.ts';
import type { NodeSettings } from '../settings/table.ts';
import { JoinedServers, withJoinAdvice } from './nats/join-servers.ts';
import type { NatsPeers } from './nats/nats-peers.ts';
import { mint, type StopProcess } from './node-parts.ts';
import type { Secrets } from './secrets.ts';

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
  readonly natsPeer?: string;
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
  const { settings, secrets, door, peers, natsPeer, log, isServer, metrics, stopAsked, onStopProcess } = options;
  const { onWaiting, onFresh = () => {} } = options;
  const clock = new SystemClock();
  const natsHealth = new NatsHealth();
  const surroundings = {
    ...{ clock, log, metrics },
    onNatsProblem: (purpose: string, problem: string | null) => natsHealth.onProblem(purpose, problem),
    onRefused: (why: string) => natsHealth.onRefused(why, clock.monotonic()),
  };
  const directory = resolve(settings.dataDir);
  const disk = await openSystemDisk(directory);
  const { clusterKey: key, otherClusterKey: otherKey } = secrets;
  const keys = { key, ...(otherKey === undefined ? {} : { otherKey }) };
  const natsAccess: NatsAccess = { door, ...keys, nodeName: settings.nodeName };
  const connection = openWorkConnection(natsAccess, surroundings);
  const boots = new PeerBoots();
  const endMoving = rotateNatsWhileIsolated(connection, clock);
  const stopping = new AbortController();
  void stopAsked.then(() => stopping.abort(STOPPED));
  let joined: JoinedServers | undefined;
  try {
    const opened = await openIdentity(disk, { clusterName: settings.cluster, nodeName: settings.nodeName, mint });
    if (opened.clusterUuid === null) {
      onFresh(directory);
      if (isServer && settings.join.length > 0) joined = new JoinedServers(settings, secrets.nats);
    }
    const discovery = openNatsDiscovery({
      ...surroundings,
      speaker: { nodeId: opened.nodeId, boot: opened.boot, name: opened.nodeName, isServer, ...keys },
      clusterName: settings.cluster,
      connection,
    });
    const { identity, formation, presence } = await formOrJoin({
      discovery,
      identity: opened,
      files: disk,
      isServer,
      knownLevel: KNOWN_LEVEL,
      natsAddress: addressOf(natsAccess),
      natsProblem: () => {
        const problem = natsHealth.problemOf('exec');
        // A server connects to its own `nats-server`, and gets the advice from `JoinedServers`.
        return problem === undefined || isServer ? problem : withJoinAdvice(problem, settings.join);
      },
      expect: settings.bootstrapExpect,
      ...(natsPeer === undefined ? {} : { natsPeer }),
      ...(joined === undefined ? {} : { meeting: joined.meeting }),
      clock,
      log,
      mint,
      signal: stopping.signal,
      onWaiting,
      onMustStop: (error) => onStopProcess(error, 'presence'),
      // Records a peer's boot number (its start count), after which messages from its earlier processes are dropped. It
      // is called only once the peer is past start-up, so a rejected duplicate cannot lock out the running node.
      onPeerBoot: (nodeId, boot) => void boots.record(nodeId, boot),
    });
    endMoving();
    joined?.close();
    const endLearning = peers === null ? () => {} : learnPeers(peers, presence, clock);
    const endClockWatch = watchClockSkew({ servers: () => presence.peerServers, clock, log });
    const close = async () => {
      endLearning();
      endClockWatch();
      presence.close();
      await discovery.close();
      await connection.close();
    };
    return { directory, disk, identity, formation, presence, natsAccess, connection, natsHealth, boots, close };
  } catch (error) {
    endMoving();
    joined?.close();
    await connection.close();
    await disk.close();
    if (error === STOPPED) return null;
    throw error;
  }
}

/** Periodically records the `nats-server` addresses of all servers, including those missing from the settings. */
function learnPeers(peers: NatsPeers, presence: Presence, clock: SystemClock): () => void {
  const poll = (): void => {
    const fellows = presence.peerServers;
    // Use the newest membership that any server reports.
    const [newest] = [...fellows].sort((left, right) => right.here.membershipIndex - left.here.membershipIndex);
    const { voters = null, learners = [] } = newest?.here ?? {};
    peers.update(fellows, [...(voters ?? []), ...learners]);
    timer = clock.after(LEARN_MS, poll, LEARN_MS / 10);
  };
  let timer = clock.after(LEARN_MS, poll);
  return () => timer.cancel();
}

const LEARN_MS = 5_000;

/** Rotates through the NATS servers until the cluster is found, in case the first one is partitioned from it. */
function rotateNatsWhileIsolated(connection: NatsConnection, clock: SystemClock): () => void {
  const lonely = new LeaderlessFailover();
  const poll = (): void => {
    if (lonely.shouldMove(false, clock.monotonic())) connection.tryOther();
    timer = clock.after(ISOLATION_POLL_MS, poll, ISOLATION_POLL_MS / 10);
  };
  let timer = clock.after(0, poll);
  return () => timer.cancel();
}

const ISOLATION_POLL_MS = 1_000;

export function waitingServers({ presence }: Pick<Member, 'presence'>, nowMs: number): readonly KnownServer[] {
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

export function addressOf({ door }: Pick<NatsAccess, 'door'>): string {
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
  /** The current error of each failed connection, keyed by the connection's purpose, such as `exec`. */
  readonly #problems = new Map<string, string>();
  #refused: { readonly why: string; readonly atMs: number } | null = null;

  /** A null `problem` means reconnected. */
  onProblem(purpose: string, problem: string | null): void {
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
