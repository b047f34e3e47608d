/** Starts `carillon agent`, a node that only executes jobs. With an HTTP address, it also serves probes and metrics. */
import { gunzip } from 'node:zlib';
import { askPromise } from '../actors/ask.ts';
import { systemTurns } from '../actors/system-turns.ts';
import { diskSpaceCheck } from '../api/cluster/state-checks.ts';
import { rateLimited } from '../base/log/rate-limited.ts';
import { SystemClock } from '../base/system-clock.ts';
import { serverOfReplacement } from '../cluster/formation/formation-rules.ts';
import { LeaderlessFailover } from '../cluster/nats/leaderless-failover.ts';
import { openZones } from '../jobs/schedule/time/system-zones.ts';
import { openWorkTransport } from '../node/nats-connections.ts';
import { type RunningNode, startNode } from '../node/node.ts';
import { CredentialRenewal } from './agents/credential-renewal.ts';
import { joinAsMember, presenceCheck } from './cluster-member.ts';
import { type ClusterNode, clusterConfig, initProcess } from './cluster-node.ts';
import type { LoadedConfig } from './config-reload.ts';
import { MainMetrics } from './main-metrics.ts';
import { openPeers, withPeerAddresses } from './nats/nats-peers.ts';
import { ownHost } from './nats/own-address.ts';
import { createExecutors } from './node-executors.ts';
import { advertisedAddress, clusterSecretKey, mint } from './node-parts.ts';
import { basicReport, joinSurveys } from './node-survey.ts';
import { openOutlook } from './outlook/node-outlook.ts';
import { phases } from './phases.ts';

const GRACE_MS = 1_000;
const INSPECT_MS = 2_000;
const POLL_MS = 2_000;
/** Covers two announcements of each server. */
const HEARD_MS = 5_000;
const OUTAGE_LINES_PER_MINUTE = 2;

/** Returns null if a signal arrives before the node has joined a cluster. */
export async function startAgentNode(
  loaded: LoadedConfig,
  version: string,
  load: () => Promise<LoadedConfig>,
): Promise<ClusterNode | null> {
  return runAgent(loaded, version, initProcess('agent', loaded, version, load));
}

/** Starts over, in the same process, if the agent's cluster is replaced by a restored or recovered one. */
async function runAgent(
  loaded: LoadedConfig,
  version: string,
  shared: ReturnType<typeof initProcess>,
): Promise<ClusterNode | null> {
  const { settings, secrets } = loaded;
  const { nodeName } = settings;
  const { plainLog, log, stop, renewal, metrics, onStopProcess } = shared;
  const { apiToken, certificate } = renewal;
  const probing = { nodeName, apiToken, certificate, log, metrics };
  phases.starting('its HTTP port');
  const waiting =
    settings.http === null
      ? null
      : await (await import('./startup-server.ts')).openStartupServer(settings.http, probing);
  const onWaiting = (reason: string) => waiting?.setReason(reason);
  const hooks = { onStopProcess, stopAsked: stop.asked, onWaiting };
  const peers = openPeers(settings);
  const door = withPeerAddresses(secrets.nats, peers);
  const member = await joinAsMember({ settings, secrets, door, peers, isServer: false, log, metrics, ...hooks });
  if (member === null) {
    phases.stopping('its client connections to close');
    await waiting?.close();
    return null;
  }
  waiting?.setReason('it has found its cluster, and is opening its store');
  const { directory, disk, natsAccess, natsHealth } = member;
  const clock = new SystemClock();
  phases.starting('the lookup of its own address');
  const host = waiting !== null && settings.join.length > 0 ? await ownHost(settings, door.servers) : undefined;
  const address = waiting === null ? '' : advertisedAddress(settings, waiting.address, host);
  const secretKey = clusterSecretKey(secrets);
  const { credentials: store, identity, connection } = member;
  const keyRenewal =
    store &&
    new CredentialRenewal({ store, identity, tags: settings.tags, connection, clock, random: Math.random, log });
  if (store !== undefined && secretKey !== undefined)
    log.warn(
      'this agent has an identity: delete the cluster key from this machine, and cluster-key-file from its settings',
    );
  const node = await startNode(
    {
      ...clusterConfig(settings, member, version),
      isServer: false,
      address,
    },
    {
      clock,
      random: Math.random,
      turns: systemTurns,
      log: plainLog,
      metrics,
      disk,
      zones: openZones(),
      ...createExecutors(settings, version, log, directory),
      gunzip,
      ...(secretKey === undefined ? {} : { secretBox: secretKey.box }),
      mint,
      phases,
      connect: (self) => openWorkTransport(natsAccess, self, { clock, log, metrics }, { ...member, hearsAll: false }),
      servers: () => member.presence.identity.voters ?? member.formation.voters,
      onStopProcess,
    },
  );
  const mainMetrics = new MainMetrics(metrics, { version, directory, cluster: settings.cluster, kind: 'agent' }, log);
  const certificates = { http: certificate, cluster: null };
  const outlook = openOutlook({ settings, node, disk, directory, certificates, metrics, log });
  const endOutlook = outlook.watch();
  mainMetrics.begin(node, [outlook.report]);
  joinSurveys(member, false, async () => ({ ...basicReport(settings), ...(await outlook.report()) }));
  const endPushing = mainMetrics.push(settings, () => mainMetrics.text(), log);
  const lonely = new LeaderlessFailover();
  const outageLog = rateLimited(log, clock, OUTAGE_LINES_PER_MINUTE);
  const replaced = Promise.withResolvers<'replaced'>();
  const poll = async () => {
    // Schedule before awaiting, so that a shutdown in the meantime can cancel the timer and the process can exit.
    pollTimer = clock.after(POLL_MS, () => void poll(), POLL_MS / 10);
    const { isOk: hasLeader } = await leaderCheck(node);
    const heard =
      hasLeader || store === undefined ? [] : member.presence.peers.heardWithin(HEARD_MS, clock.monotonic());
    if (serverOfReplacement(member.presence.identity, heard) !== undefined) replaced.resolve('replaced');
    const problem = hasLeader ? undefined : natsHealth.problemOf('exec');
    if (problem !== undefined) outageLog.warn(`this agent cannot connect to NATS: ${problem}`);
    if (member.mesh !== null) member.mesh.observe(hasLeader);
    else if (lonely.shouldMove(hasLeader, clock.monotonic())) member.connection.tryOther();
  };
  let pollTimer = clock.after(POLL_MS, () => void poll());
  let isDraining = false;
  const checks = async () => [
    natsHealth.check(clock.monotonic()),
    await leaderCheck(node),
    { name: 'not-draining', isOk: !isDraining, detail: isDraining ? 'the node is about to stop' : '' },
    diskSpaceCheck(null, node.shortage()),
    presenceCheck(member),
    { name: 'links', isOk: true, detail: member.presence.links?.problems[0]?.detail ?? '' },
  ];
  phases.starting('its HTTP port');
  const http =
    waiting === null
      ? null
      : (await import('../api/transports/fastify-probes.ts')).createProbeServer({
          context: {
            backend: { health: async () => ({ checks: await checks() }), metrics: () => mainMetrics.text() },
            clock,
            log,
            metrics,
          },
          nodeName,
          apiToken,
          certificate,
        });
  const url = http === null || waiting === null ? '' : await waiting.handOver(http);
  const close = async (isReplaced: boolean): Promise<void> => {
    if (isReplaced) log.warn('the cluster was restored or recovered: this agent restarts to join it');
    isDraining = true;
    pollTimer.cancel();
    endOutlook();
    if (isReplaced) phases.stopping('running jobs');
    await (isReplaced ? node.drain(settings.drainMs, undefined, true) : stop.drain(node));
    phases.stopping('its client connections to close');
    await http?.close(GRACE_MS);
    phases.stopping('its background tasks to end');
    await endPushing();
    await keyRenewal?.close();
    await node.stop();
    phases.stopping('its NATS connections to close');
    await member.close();
    if (isReplaced) await (await runAgent(loaded, version, shared))?.ended;
    else log.info('agent has stopped');
  };
  phases.end();
  const ended = Promise.race([stop.asked, replaced.promise]).then((cause) => close(cause === 'replaced'));
  return { url, address, directory, nats: member.connection.server, ended };
}

/** The leader health check: this node starts no jobs unless a leader has responded within the lease time. */
async function leaderCheck({ work }: RunningNode) {
  const outcome = await askPromise(work.executor, { type: 'inspect' }, INSPECT_MS);
  const state = outcome.type === 'answer' && outcome.answer.type === 'state' ? outcome.answer : undefined;
  const isOk = state?.mayStart === true;
  return {
    name: 'leader',
    isOk,
    detail: isOk ? '' : 'no leader has responded within the lease: this node starts no jobs',
  };
}
