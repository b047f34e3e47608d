/** Starts and stops `carillon server`, a node that takes part in Raft consensus, serves clients and can run jobs. */

import type { HealthView } from '../api/backend.ts';
import { API } from '../api/dispatch.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import { DiskReader } from '../api/state/disk-reader.ts';
import { createHttpTransport } from '../api/transports/fastify-http.ts';
import type { HttpTransport } from '../api/transports/fastify-server.ts';
import { NOT_SUBSCRIBED, QueueGroupMembership } from '../api/transports/nats-queue-group.ts';
import { type NatsService, startNatsService, startWaitingNatsService } from '../api/transports/nats-service.ts';
import type { Clock } from '../base/clock.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import { KnownAgents } from '../cluster/agents/known-agents.ts';
import { watchJobs } from '../cluster/discovery/had-jobs.ts';
import { watchRemoval } from '../cluster/discovery/removal-watch.ts';
import { LeaderlessFailover } from '../cluster/nats/leaderless-failover.ts';
import { caPinOf } from '../cluster/tls/cluster-ca.ts';
import { openWorkTransport } from '../node/nats-connections.ts';
import type { RunningNode } from '../node/node.ts';
import { serversOf } from '../raft/model/membership.ts';
import { readMeta } from '../scheduler/state/core/state.ts';
import { keys } from '../scheduler/state/model/row-keys.ts';
import { JobStreams } from '../streams/nats-streams.ts';
import { AgentGateway } from './agents/agent-gateway.ts';
import { startClusterCertificate } from './cluster-certificate.ts';
import {
  exposedNodes,
  heardName,
  heardNodes,
  joinAsMember,
  type Member,
  newAddressOf,
  presenceCheck,
  waitingServers,
} from './cluster-member.ts';
import { type ClusterNode, clusterConfig, initProcess } from './cluster-node.ts';
import type { LoadedConfig } from './config-reload.ts';
import { NODE_EXIT_CODES } from './exit-codes.ts';
import { exposesKeys } from './job-users.ts';
import { admitsIdentities, joinTermsOf } from './join-terms.ts';
import { LinkHealth } from './link-health.ts';
import { startManagedNats } from './nats/managed-nats.ts';
import { announcedModes, openNatsEncryption } from './nats/nats-encryption.ts';
import { openPeers, withPeerAddresses } from './nats/nats-peers.ts';
import { OwnAddress } from './nats/own-address.ts';
import { account } from './nats-logins.ts';
import { advertisedAddress, clusterSecretKey } from './node-parts.ts';
import { phases } from './phases.ts';
import { startServing } from './serving-node.ts';
import type { ServerSettings } from './settings/read-settings.ts';
import { openStartupServer, type Waiting } from './startup-server.ts';
import type { StopSignals } from './stop-signals.ts';

/** During shutdown, how long clients have to receive their responses after the running jobs have finished. */
const GRACE_MS = 1_000;
/** Timeout for the leadership transfer, longer than an election. After it, the others elect a leader themselves. */
const TRANSFER_MS = 2_000;

/** Returns null if a signal arrives before the node has joined a cluster. */
export async function startServerNode(
  loaded: LoadedConfig<ServerSettings>,
  version: string,
  load: () => Promise<LoadedConfig>,
  onFresh: (directory: string) => void,
): Promise<ClusterNode | null> {
  const { settings, secrets } = loaded;
  const { nodeName } = settings;
  const { plainLog, log, stop, renewal, metrics, onStopProcess } = initProcess('server', loaded, version, load);
  const { cluster } = settings;
  const { apiToken } = renewal;
  const peers = openPeers(settings);
  const publicUrl = (): string => renewal.post.publicUrl;
  phases.starting('its certificate');
  const issued = await startClusterCertificate(settings, secrets.clusterKey, publicUrl, { log, metrics });
  const certificate = renewal.certificate ?? issued;
  const encryption = openNatsEncryption(settings, issued, secrets.authorities, log);
  const managed = { settings, secrets, apiToken, encryption, log };
  const agents = admitsIdentities(settings) ? new KnownAgents() : undefined;
  phases.starting('the built-in nats-server and its port');
  const nats = peers === null ? undefined : await startManagedNats({ ...managed, peers, agents });
  phases.starting('the lookup of its own address');
  const own = nats === undefined ? undefined : await OwnAddress.find(settings, nats.port, peers?.addresses ?? []);
  const door = withPeerAddresses(secrets.nats, peers, own);
  const startNats = ({ context, ...rest }: Waiting) =>
    startWaitingNatsService({ door, cluster, version, ...rest, context: { ...context, operations: API } });
  const startup = { hasSso: loaded.sso !== undefined, nodeName, apiToken, certificate, log, metrics, startNats };
  phases.starting('its HTTP port');
  const waiting = await openStartupServer(settings.http, startup);
  const member = await joinAsMember({
    settings,
    secrets,
    door,
    peers,
    isServer: true,
    log,
    metrics,
    onStopProcess,
    stopAsked: stop.asked,
    onWaiting: waiting.setReason,
    onFresh,
    own,
    agents,
    plainRoutes: nats?.plainRoutes,
  });
  if (member === null) {
    phases.stopping('its client connections to close');
    await waiting.close();
    return null;
  }
  waiting.setReason('it has found its cluster, and is opening its log and state');
  const { directory, disk, natsAccess, natsHealth, presence, mesh } = member;
  if (mesh !== null && nats !== undefined) mesh.repairRoute = nats.repairRoute;
  const clock = new SystemClock();
  const addressNow = () => advertisedAddress(settings, waiting.address, own?.host);
  const address = addressNow();
  presence.newAddress = () => (addressNow() === address ? undefined : addressNow());
  const links = new LinkHealth(member, clock);
  let isMember = () => true;
  let isSubscribed = false;
  const { node, backend, context, keepFresh, moveNats } = await startServing({
    settings,
    version,
    log: plainLog,
    metrics,
    renewal,
    onStopProcess,
    disk,
    directory,
    secretKey: clusterSecretKey(secrets),
    nats: natsAccess,
    member,
    findNats: () => Promise.resolve(natsAccess.door),
    discovered: { links: () => links.summary(), newAddress: (id, boot) => newAddressOf(member, id, boot) },
    exposedNodes: () => exposedNodes(member, exposesKeys(settings), clock.monotonic()),
    issued,
    joinTerms: () => joinTermsOf(settings, secrets),
    refreshMetrics: () => links.report(metrics),
    config: { ...clusterConfig(settings, member, version), address },
    platform: {
      clock,
      connect: (self) =>
        openWorkTransport(natsAccess, self, { clock, log, metrics }, { ...member, hearsAll: settings.threads === 1 }),
      checks: () => [
        natsHealth.check(clock.monotonic()),
        presenceCheck(member),
        memberCheck(isMember()),
        links.check(),
        ...(isSubscribed ? [] : [NOT_SUBSCRIBED]),
      ],
      onNatsProblem: (purpose, problem) => natsHealth.onProblem(purpose, problem),
      waitingServers: () => waitingServers(member, clock.monotonic()),
      heardName: (id) => heardName(member, id),
      heardHold: (id) => presence.peers.get(id)?.here.heldLevel,
      heardNodes: () => heardNodes(member, clock.monotonic()),
      isMember: () => isMember(),
      onConfiguration: ({ configuration, index }) => {
        const learners = configuration.learners.map(({ node: learner }) => learner);
        member.presence.setServers({ voters: configuration.voters, learners, index });
      },
    },
  });
  const endJobsWatch = watchJobs({ presence: member.presence, files: disk, log, look: () => hadJobs(node) });
  const removed = Promise.withResolvers<void>();
  isMember = watchRemoval({
    presence: member.presence,
    clock,
    ownIndex: () => node.configuration()?.index ?? 0,
    isNamed: () => {
      const heard = node.configuration();
      return heard !== null && serversOf(heard.configuration).includes(node.self.node);
    },
    onRemoved: (error) => {
      log.error(error.message, { code: error.code });
      process.exitCode = NODE_EXIT_CODES[error.code] ?? 1;
      removed.resolve();
    },
  });
  const http = createHttpTransport({ context, nodeName, version, apiToken, certificate });
  phases.starting('its HTTP port');
  const url = await waiting.handOver(http);
  const endRefreshing = keepFresh(log);
  const service = startNatsService({
    context,
    cluster,
    nodeName,
    version,
    door: natsAccess.door,
    logins: nats &&
      own && {
        inbound: { ...door, ...account('inbound', secrets.clusterKey), only: own.loopback },
        outbound: { ...door, ...account('outbound', secrets.clusterKey), only: own.loopback },
        admit: nats.admit,
      },
  });
  void service.subscribed.then(() => {
    isSubscribed = true;
  });
  // Start even if NATS is unreachable; the service connects when it can.
  service.connected.catch(() => {});
  const streams = new JobStreams({
    context,
    cluster,
    nodeName,
    shared: () => service.connection,
    endpoint: secrets.jetstream,
    domain: settings.jetstreamDomain,
    series: metrics,
    seriesMax: settings.queueMetrics,
  });
  if (mesh !== null) mesh.steerOthers = moveNats;
  if (mesh !== null && node.consensus !== null) {
    const reader = new DiskReader(node.consensus.reader);
    mesh.storedName = (id) => reader.get(keys.node(id))?.name;
    // The state is closed before the mesh.
    void Promise.race([stop.asked, removed.promise]).then(() => {
      mesh.storedName = () => undefined;
    });
  }
  const lonely = new LeaderlessFailover();
  const onLeader = (hasLeader: boolean) => {
    // A restarted server replays old memberships, which count only once it has a leader or hears its peers.
    if (hasLeader || presence.peerServers.length > 0) encryption?.observe(announcedModes(presence));
    if (mesh !== null) return mesh.observe(hasLeader);
    if (!lonely.shouldMove(hasLeader, clock.monotonic())) return;
    member.connection.tryOther();
    moveNats();
  };
  const endWatching = watchHealth({ service, backend, clock, log, onLeader });
  const { connection } = member;
  const gateway =
    agents &&
    new AgentGateway({
      registry: backend.agents,
      known: agents,
      hasPinnedTokens: settings.natsTlsCert === '',
      connection,
      clusterName: cluster,
      secrets,
      clock,
      log,
    });
  const parts = { http, service, streams, node, member, gateway, endRefreshing, endWatching, endJobsWatch, stop, log };
  phases.end();
  const ended = Promise.race([stop.asked, removed.promise]).then(() => close(parts));
  const pin = issued !== null && certificate === issued ? { caPin: caPinOf(secrets.clusterKey) } : {};
  return { url, address, directory, nats: member.connection.server, ...pin, ended };
}

/** Whether the cluster has ever had a job or is being restored. Undefined until its first log entry is applied. */
function hadJobs({ consensus }: RunningNode): boolean | undefined {
  if (consensus === null) return undefined;
  const { cluster, namesIndex, restoring } = readMeta(consensus.reader());
  return cluster === '' ? undefined : namesIndex > 0 || restoring !== undefined;
}

/** A health check that fails once this server has been removed from the cluster. It then serves no reads, and stops. */
function memberCheck(isOk: boolean): HealthView['checks'][number] {
  return { name: 'member', isOk, detail: isOk ? '' : 'the other servers do not list this one as a member' };
}

const POLL_MS = 250;
const READY_POLL_MS = 1_000;

/**
 * Polls this server's health, so that it takes NATS API requests (joins the queue group) only while it is ready. Also
 * logs leader changes, and tells `onLeader` whether a leader is reachable.
 */
function watchHealth(parts: {
  readonly service: NatsService;
  readonly backend: ServerBackend;
  readonly clock: Clock;
  readonly log: Log;
  readonly onLeader: (hasLeader: boolean) => void;
}): () => void {
  const { service, backend, clock, log, onLeader } = parts;
  const group = new QueueGroupMembership(clock.monotonic());
  const leadership = new LeadershipLog(log);
  let isReady = false;
  const schedulePoll = () => {
    const pauseMs = isReady ? READY_POLL_MS : POLL_MS;
    return clock.after(pauseMs, () => void poll(), pauseMs / 10);
  };
  const poll = async () => {
    timer = schedulePoll();
    const health = await backend.health();
    isReady = group.belongs(health.checks, clock.monotonic());
    service.setReady(isReady, group.takesMessages(health.checks, clock.monotonic()));
    leadership.observe(health, clock.monotonic());
    onLeader(health.leader !== null);
  };
  service.setReady(false);
  let timer = schedulePoll();
  return () => timer.cancel();
}

async function close(parts: {
  readonly stop: StopSignals;
  readonly log: Log;
  readonly http: HttpTransport;
  readonly service: NatsService;
  readonly streams: JobStreams;
  readonly node: RunningNode;
  readonly member: Member;
  readonly gateway: AgentGateway | undefined;
  readonly endRefreshing: () => Promise<void>;
  readonly endWatching: () => void;
  readonly endJobsWatch: () => Promise<void>;
}): Promise<void> {
  const { node, service, http, member, log } = parts;
  parts.stop.startDeadline();
  phases.stopping('the leadership transfer');
  parts.endWatching();
  parts.streams.stop();
  service.setReady(false);
  const isLeading = node.progress()?.leader === node.self.node;
  const next = await node.transfer(TRANSFER_MS);
  if (isLeading && next !== null && next !== node.self.node) {
    const known = (await node.backend?.cluster.servers())?.known ?? [];
    const name = known.find((server) => server.node === next)?.name || next;
    log.info('leadership transferred', { leader: name });
  }
  await parts.stop.drain(node);
  phases.stopping('its client connections to close');
  // Close after the drain, so that clients waiting for a run get its result.
  await Promise.all([service.stop(GRACE_MS), http.close(GRACE_MS)]);
  phases.stopping('its background tasks to end');
  await parts.endRefreshing();
  await parts.gateway?.close();
  // The watcher reads the state, so stop it before the node closes the store.
  await parts.endJobsWatch();
  await node.stop();
  phases.stopping('its NATS connections to close');
  await member.close();
  log.info('server has stopped');
}

/** Warn after this long without a leader, which is longer than any successful election. */
const FIRST_WARNING_MS = 5_000;
const REPEAT_WARNING_MS = 60_000;

export class LeadershipLog {
  readonly #log: Log;
  #lastLogged = '';
  /** When the leader was lost, and when to warn next. */
  #gap: { readonly sinceMs: number; warnAtMs: number } | null = null;

  constructor(log: Log) {
    this.#log = log;
  }

  /** `nowMs` is monotonic. */
  observe({ leader, term, checks }: Pick<HealthView, 'leader' | 'term' | 'checks'>, nowMs: number): void {
    if (leader === null) return this.#onNoLeader(checks, nowMs);
    this.#gap = null;
    const leads = `${leader.node} ${term}`;
    // Wait until the leader's name is known; in a new cluster it briefly equals the node ID.
    if (leads === this.#lastLogged || leader.name === leader.node) return;
    this.#lastLogged = leads;
    this.#log.info(`${leader.name} leads`, { term });
  }

  #onNoLeader(checks: HealthView['checks'], nowMs: number): void {
    this.#gap ??= { sinceMs: nowMs, warnAtMs: nowMs + FIRST_WARNING_MS };
    if (nowMs < this.#gap.warnAtMs) return;
    this.#gap.warnAtMs = nowMs + REPEAT_WARNING_MS;
    const seconds = Math.round((nowMs - this.#gap.sinceMs) / 1_000);
    const reason = checks.find(({ name, isOk }) => name === 'leader' && !isOk)?.cause ?? 'no leader is reachable';
    this.#log.warn(`this server knows no leader: ${reason}`, { seconds });
  }
}
