/**
 * A node's use of the built-in NATS servers: it learns their current addresses, checks its links to them, and keeps all
 * its connections on one from which the leader is reachable.
 */
import type { Clock, Timer } from '../../base/clock.ts';
import { type Log, noMetrics } from '../../base/telemetry.ts';
import type { LocalParticipant } from '../../cluster/discovery/discovery.ts';
import { type LinkReport, readLinkReport } from '../../cluster/discovery/link-report.ts';
import type { Presence } from '../../cluster/discovery/presence.ts';
import { AgentLinks } from '../../cluster/links/agent-links.ts';
import { LinkLog } from '../../cluster/links/link-log.ts';
import { identifyNats, type ScanOptions, scanNats } from '../../cluster/links/nats-scan.ts';
import { Rendezvous } from '../../cluster/links/rendezvous.ts';
import { type LinkPeer, ServerLinks } from '../../cluster/links/server-links.ts';
import { probeRoute } from '../../cluster/links/system-route-probe.ts';
import { type NatsConnection, openNatsConnection } from '../../cluster/nats/nats-connection.ts';
import type { NatsEndpoint, NatsSteering } from '../../cluster/nats/nats-endpoint.ts';
import { Subjects } from '../../cluster/nats/nats-transport.ts';
import { routeAddress } from './managed-nats-config.ts';
import { type NatsPeers, withPeerAddresses } from './nats-peers.ts';
import type { OwnAddress } from './own-address.ts';

export interface NatsMeshOptions {
  readonly door: NatsEndpoint;
  readonly peers: NatsPeers;
  /** Undefined on an agent. */
  readonly own: OwnAddress | undefined;
  readonly speaker: LocalParticipant;
  readonly clusterName: string;
  /** The main thread's connection. */
  readonly connection: NatsConnection;
  readonly clock: Clock;
  readonly log: Log;
}

const CHECK_MS = 1_000;
const MAINTAIN_MS = 5_000;
/** After following the leader, a server stays this long, in case the leader uses a NATS server of a non-member. */
const STAY_MS = 30_000;
/** A waiting server announces itself several times a second. */
const EMPTY_SEEN_MS = 3_000;

export class NatsMesh {
  /** Steers the consensus thread's connections. */
  steerOthers: (steering: NatsSteering) => void = () => {};
  /** Makes this server's `nats-server` dial a route port again. */
  repairRoute: (address: string) => void = () => {};
  /** Looks up a server in the replicated state, which also has those that were unreachable ever since this start. */
  storedName: (nodeId: string) => string | undefined = () => undefined;
  readonly #options: NatsMeshOptions;
  readonly #subjects: Subjects;
  readonly #rendezvous: Rendezvous;
  readonly #linkLog: LinkLog;
  readonly #closing = new AbortController();
  #beacons: NatsConnection | undefined;
  #serverLinks: ServerLinks | undefined;
  #timer: Timer | undefined;
  #movedMs = Number.NEGATIVE_INFINITY;
  #maintainedMs = 0;
  #isMaintaining = false;
  #hasLeader = false;

  constructor(options: NatsMeshOptions) {
    const { speaker, connection, clock, log } = options;
    this.#options = options;
    this.#linkLog = new LinkLog(log);
    this.#subjects = new Subjects(options.clusterName);
    this.#rendezvous = new Rendezvous({
      serverId: speaker.isServer ? speaker.nodeId : null,
      current: () => connection.server,
      scan: (current) => scanNats([...new Set([current, ...this.#endpoint.servers])], this.#scanOptions),
      moveTo: (server) => {
        log.info('moving to another NATS server: the other nodes are reachable only there', { server });
        this.#movedMs = clock.monotonic();
        this.#steer(server);
      },
      onUnanswered: (other) => {
        // Before `begin`, the agent is still joining and has not asked for a lease.
        if (this.#timer === undefined) return;
        log.warn('this agent hears the leader but gets no answer, so it starts no jobs', { server: connection.server });
        this.#steer(other);
      },
      clock,
      random: Math.random,
    });
  }

  /** Call at least every two seconds. */
  observe(hasLeader: boolean): void {
    this.#hasLeader = hasLeader;
    this.#rendezvous.observe(hasLeader);
  }

  /** Starts the checks, once the node has a cluster. */
  begin(presence: Presence): void {
    const { own, peers, clock } = this.#options;
    const check = own === undefined ? this.#watchAgent() : this.#watchServer(own, presence);
    const round = (): void => {
      this.#timer = clock.after(CHECK_MS, round, CHECK_MS / 5);
      const { peerServers, members } = presence;
      // A restarted server replays old memberships. Alone, it may forget addresses only once it has a leader.
      const isCurrent = peerServers.length > 0 || this.#hasLeader;
      if (isCurrent && members !== undefined && peers.update(peerServers, members)) this.#steer();
      this.#announce(presence, check(members ?? presence.identity.voters ?? []));
      if (own !== undefined) void this.#maintain(own, presence);
    };
    this.#maintainedMs = clock.monotonic() - MAINTAIN_MS / 2;
    round();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#timer?.cancel();
    this.#rendezvous.observe(true);
    await this.#beacons?.close();
  }

  get #endpoint(): NatsEndpoint {
    const { door, peers, own } = this.#options;
    return withPeerAddresses(door, peers, own);
  }

  get #scanOptions(): ScanOptions {
    const { speaker } = this.#options;
    return { endpoint: this.#endpoint, speaker, subjects: this.#subjects, signal: this.#closing.signal };
  }

  #watchAgent(): (members: readonly string[]) => LinkReport {
    const { speaker, connection, peers, clock } = this.#options;
    const links = new AgentLinks({
      name: speaker.name,
      current: () => {
        const { server: address, serverName: name } = connection;
        return address === undefined || name === undefined ? undefined : { name, address };
      },
      identify: (address) => identifyNats(address, this.#scanOptions),
      clock,
    });
    return (members) => links.check(peers.addresses, members.length);
  }

  #watchServer(own: OwnAddress, presence: Presence): (members: readonly string[]) => LinkReport {
    const { speaker, peers, clock, log } = this.#options;
    let ownProblem: string | null = null;
    this.#beacons = openNatsConnection({
      ...{ door: { ...this.#endpoint, only: own.loopback }, nodeName: speaker.name, purpose: 'link' },
      // Alerts on `carillon_nats_connected` mean that jobs cannot be scheduled, which does not depend on this connection.
      ...{ clock, log, metrics: noMetrics },
      onProblem: (problem) => {
        ownProblem = problem;
      },
    });
    const links = new ServerLinks({
      ...{ nodeId: speaker.nodeId, name: speaker.name, subject: this.#subjects.link, connection: this.#beacons, clock },
      ownProblem: () => ownProblem,
      probe: (address) => probeRoute(address, this.#endpoint, this.#closing.signal),
      repair: (address) => this.repairRoute(address),
    });
    this.#serverLinks = links;
    let names = new Map<string, string | undefined>();
    return (members) => {
      const silent = presence.peerServers.filter(({ here }) => here.links === undefined);
      const empty = presence.peers
        .heardWithin(EMPTY_SEEN_MS, clock.monotonic())
        .filter(({ here }) => here.isServer && here.stage === 'forming' && here.clusterUuid === null);
      const nameOf = (id: string) => presence.peers.get(id)?.here.name ?? names.get(id) ?? this.storedName(id);
      names = new Map(members.map((id) => [id, nameOf(id)]));
      const describe = (nodeId: string): LinkPeer => {
        const address = peers.addressOf(nodeId);
        const name = names.get(nodeId) ?? `server ${nodeId.slice(0, 8)}`;
        return {
          nodeId,
          name,
          address: address === undefined ? undefined : routeAddress(address),
          isExempt: silent.some((peer) => peer.nodeId === nodeId),
          hasReplacement: empty.some((peer) => peer.here.name === name && peer.nodeId !== nodeId),
        };
      };
      return links.check(members.filter((nodeId) => nodeId !== speaker.nodeId).map(describe), presence.learners);
    };
  }

  #announce(presence: Presence, report: LinkReport): void {
    presence.links = readLinkReport(report);
    this.#linkLog.update(presence.links?.problems ?? [], this.#options.clock.monotonic());
  }

  /**
   * Updates this server's announced address. Then returns to its own `nats-server` if that has all routes, so that the
   * loss of another machine breaks none of its connections. Otherwise keeps the connections together.
   */
  async #maintain(own: OwnAddress, presence: Presence): Promise<void> {
    const { peers, connection, clock, log } = this.#options;
    if (this.#isMaintaining || clock.monotonic() - this.#maintainedMs < MAINTAIN_MS) return;
    this.#isMaintaining = true;
    try {
      await own.refresh(peers.addresses, (presence.links?.problems.length ?? 0) > 0);
      if (own.announced !== presence.natsPeer) log.info('this server has a new address', { address: own.announced });
      presence.natsPeer = own.announced;
      const isSettled = this.#hasLeader && clock.monotonic() - this.#movedMs >= STAY_MS;
      if (isSettled && this.#serverLinks?.isComplete === true) return this.#steer(own.loopback);
      // Do not send the other connections to a NATS server that has just died.
      await connection.flush();
      this.#steer(connection.server);
    } catch {
      // Disconnected, or the network interfaces cannot be read. The next round tries again.
    } finally {
      this.#maintainedMs = clock.monotonic();
      this.#isMaintaining = false;
    }
  }

  #steer(first?: string): void {
    if (this.#closing.signal.aborted) return;
    const { servers } = this.#endpoint;
    const steering = { servers, ...(first === undefined ? {} : { first }) };
    this.#beacons?.steer({ servers });
    this.#options.connection.steer(steering);
    this.steerOthers(steering);
  }
}
