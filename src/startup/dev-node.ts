/** Starts `carillon dev`: a single-node cluster for development, with NATS if it is available. */

import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { ApiContext } from '../api/request.ts';
import type { ServerBackend } from '../api/server-backend.ts';
import { createHttpTransport } from '../api/transports/fastify-http.ts';
import { parseNatsAddress } from '../api/transports/nats-address.ts';
import { logHelperFailures } from '../base/dns/system-resolver.ts';
import { CodedError, type ErrorCode } from '../base/errors.ts';
import { createPinoLog } from '../base/log/pino-log.ts';
import { createPromMetrics } from '../base/metrics/prom-metrics.ts';
import { logProxy } from '../base/net/system-proxy-settings.ts';
import { pauseFor } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import type { NatsEndpoint } from '../cluster/nats/nats-endpoint.ts';
import { extraExecutors } from '../jobs/placement/node-executors.ts';
import type { RunningNode } from '../node/node.ts';
import type { NodeView } from '../scheduler/state/model/views.ts';
import type { Disk } from '../store/disk.ts';
import { openSystemDisk } from '../store/system-disk.ts';
import { ConfigReloader, type LoadedConfig } from './config-reload.ts';
import type { DevNode } from './dev-banner.ts';
import { type DevNats, startDevNats, temporaryDirectory } from './nats/dev-nats.ts';
import { advertisedAddress, devSecretKey, nodeConfig, reserveAddress, stopProcessWith } from './node-parts.ts';
import { phases } from './phases.ts';
import type { LocalRequest } from './sample-jobs.ts';
import type { Secrets } from './secrets.ts';
import { startServing } from './serving-node.ts';
import type { ServerSettings } from './settings/read-settings.ts';
import type { HttpAddress } from './settings/table.ts';
import type { StartupServer } from './startup-server.ts';
import { StopSignals } from './stop-signals.ts';

/** During shutdown, how long clients have to receive their responses after the running jobs have finished. */
const GRACE_MS = 1_000;

/** `afterHttp` is called once the API is up, before waiting for NATS. */
export async function startDevNode(
  loaded: LoadedConfig<ServerSettings>,
  version: string,
  load: () => Promise<LoadedConfig>,
  afterHttp: (ask: LocalRequest) => Promise<void>,
): Promise<DevNode> {
  const sinceMs = performance.now();
  const { settings, secrets } = loaded;
  const log = createPinoLog({ level: settings.logLevel });
  for (const warning of secrets.warnings) log.warn(warning);
  logProxy(log);
  logHelperFailures(log);
  phases.starting('its HTTP port');
  const socket = await reserveSocket(settings.http);
  const stop = new StopSignals(settings.drainMs, log);
  const renewal = new ConfigReloader(load, loaded, log);
  phases.starting('its data directory');
  const temporary = settings.dataDir === '' ? temporaryDirectory('carillon-dev-') : null;
  const directory = temporary?.path ?? resolve(settings.dataDir);
  const disk = await openSystemDisk(directory, { log });
  const startingNats = settings.natsUrl === '' ? startDevNats(log) : Promise.resolve(null);
  // Awaited below; avoid an unhandled rejection until then.
  startingNats.catch(() => {});
  const removeTemporary = async () => {
    if (temporary === null) return;
    phases.stopping('its temporary directory to be removed');
    await rm(directory, { recursive: true, force: true });
    temporary.forget();
  };
  try {
    const options = { settings, version, log, stop, renewal, secrets, socket, directory, afterHttp };
    const { close, ...urls } = await startOn(disk, startingNats, options);
    const startMs = Math.round(performance.now() - sinceMs);
    phases.end();
    const ended = stop.asked.then(close).then(removeTemporary);
    return { ...urls, directory, isTemporary: temporary !== null, version, startMs, ended };
  } catch (error) {
    await (await startingNats.catch(() => null))?.stop();
    await disk.close();
    await removeTemporary();
    throw error;
  }
}

type Socket = Pick<StartupServer, 'address' | 'handOver'>;

async function reserveSocket(wanted: HttpAddress): Promise<Socket> {
  const address = await reserveAddress(wanted);
  return {
    address,
    handOver(http) {
      address.release();
      return http.listen(address);
    },
  };
}

interface StartOptions {
  readonly settings: ServerSettings;
  readonly version: string;
  readonly log: Log;
  readonly stop: StopSignals;
  readonly renewal: ConfigReloader;
  readonly secrets: Secrets;
  readonly socket: Socket;
  readonly directory: string;
  readonly afterHttp: (ask: LocalRequest) => Promise<void>;
}

type Started = Pick<DevNode, 'url' | 'natsUrl'> & { readonly close: () => Promise<void> };

async function startOn(disk: Disk, startingNats: Promise<DevNats | null>, options: StartOptions): Promise<Started> {
  const { settings, version, log, renewal, socket } = options;
  const metrics = createPromMetrics({ process: true });
  const { apiToken, certificate } = renewal;
  certificate?.watch(metrics);
  const { node, backend, context, keepFresh } = await startServing({
    ...options,
    metrics,
    onStopProcess: stopProcessWith(log),
    disk,
    secretKey: await devSecretKey(disk),
    nats: null,
    findNats: async () => natsEndpointOf(options, (await startingNats)?.url),
    config: { ...nodeConfig(settings, version), formation: null, address: advertisedAddress(settings, socket.address) },
    platform: { connect: null },
  });
  const http = createHttpTransport({ context, nodeName: settings.nodeName, version, apiToken, certificate });
  let url: string;
  try {
    phases.starting('its HTTP port');
    url = await socket.handOver(http);
    phases.starting('its election as leader');
    await waitUntilRunnable(backend, node);
  } catch (error) {
    await http.close(1_000);
    await node.stop();
    throw error;
  }
  phases.starting('a response from its own API');
  await backend.refreshFacts();
  const endRefreshing = keepFresh(log);
  await options.afterHttp((request) => http.instance.inject(request));
  phases.starting('nats-server');
  const nats = await startingNats;
  const natsUrl = nats?.url ?? (settings.natsUrl === '' ? null : settings.natsUrl);
  const door = natsEndpointOf(options, nats?.url);
  phases.starting('its code to load');
  const service = door === null ? null : await startNatsApi(options, context, door);
  if (service === null) metrics.gauge('carillon_nats_connected', 0, { connection: 'api' });
  const { JobStreams } = await import('../streams/nats-streams.ts');
  const { cluster, nodeName } = settings;
  const streams = new JobStreams({
    context,
    cluster,
    nodeName,
    shared: () => service?.connection,
    endpoint: options.secrets.jetstream,
    domain: settings.jetstreamDomain,
    series: metrics,
    seriesMax: settings.queueMetrics,
  });
  const close = async () => {
    streams.stop();
    service?.setReady(false);
    await options.stop.drain(node);
    phases.stopping('its client connections to close');
    // Close after the drain, so that clients waiting for a run get its result.
    await Promise.all([service?.stop(GRACE_MS), http.close(GRACE_MS)]);
    phases.stopping('its background tasks to end');
    await endRefreshing();
    await node.stop();
    phases.stopping('nats-server to exit');
    await nats?.stop();
  };
  return { url, natsUrl, close };
}

/** Returns the configured NATS, or else the one at `url` that `dev` started, or null. */
function natsEndpointOf({ secrets }: StartOptions, url: string | undefined): NatsEndpoint | null {
  if (secrets.nats.servers.length > 0) return secrets.nats;
  return url === undefined ? null : parseNatsAddress(url);
}

async function startNatsApi({ settings, version }: StartOptions, context: ApiContext, door: NatsEndpoint) {
  // Loaded late, so that it does not delay HTTP or the first run.
  const { startNatsService } = await import('../api/transports/nats-service.ts');
  const { cluster, nodeName } = settings;
  const service = startNatsService({ context, cluster, nodeName, version, door });
  // Start even if NATS is unreachable; the service connects when it can.
  service.connected.catch(() => {});
  return service;
}

const POLL_MS = 10;
/** Polling backs off, to leave a busy machine time for the start-up itself. */
const POLL_MS_MAX = 250;

const TRANSIENT_CODES: ReadonlySet<ErrorCode> = new Set([
  'deadline',
  'overloaded',
  'mailbox-full',
  'no-leader',
  'not-leader',
]);

/** Wait only about 2 s for the node's executors to be recorded: on a nearly full disk they never are. */
const EXECUTOR_POLLS_MAX = 32;

/**
 * Waits until the node can run jobs: it has elected itself leader and is listed as alive since this start. In a new
 * cluster, its executors are recorded slightly later, once the cluster has enabled all features.
 */
export async function waitUntilRunnable(
  backend: Pick<ServerBackend, 'health'> & { readonly cluster: Pick<ServerBackend['cluster'], 'members'> },
  { self }: { readonly self: Pick<RunningNode['self'], 'node' | 'boot'> },
): Promise<void> {
  let pollsLeft = EXECUTOR_POLLS_MAX;
  for (let pauseMs = POLL_MS; ; pauseMs = Math.min(1.1 * pauseMs, POLL_MS_MAX)) {
    const own = await ownRow(backend, self).catch((error: unknown) => {
      if (error instanceof CodedError && TRANSIENT_CODES.has(error.code)) return undefined;
      throw error;
    });
    if (own !== undefined) pollsLeft -= 1;
    if (pollsLeft === 0 || extraExecutors(own?.executors ?? []).length > 0) return;
    await pauseFor(pauseMs);
  }
}

async function ownRow(
  backend: Pick<ServerBackend, 'health'> & { readonly cluster: Pick<ServerBackend['cluster'], 'members'> },
  self: Pick<RunningNode['self'], 'node' | 'boot'>,
): Promise<NodeView | undefined> {
  if (!(await backend.health()).isLeader) return undefined;
  const { items } = await backend.cluster.members();
  return items.find(({ node, boot, isAlive }) => isAlive && node === self.node && boot === self.boot);
}
