/** Starts `carillon dev`, a single-node cluster. */
import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { ServerBackend } from '../../api/backend/server-backend.ts';
import type { ApiContext } from '../../api/call.ts';
import { createHttpDoor } from '../../api/doors/fastify-http.ts';
import { parseNatsAddress } from '../../api/doors/nats-address.ts';
import { CodedError, type ErrorCode } from '../../base/errors.ts';
import { createPinoLog } from '../../base/pino-log.ts';
import { createPromMetrics } from '../../base/prom-metrics.ts';
import { tellingSlow } from '../../base/slow-work.ts';
import { pauseFor, SystemClock } from '../../base/system-clock.ts';
import type { Log } from '../../base/telemetry.ts';
import type { NatsDoor } from '../../cluster/nats-door.ts';
import { moreExecutors } from '../../jobs/node-executors.ts';
import type { RunningNode } from '../../node/node.ts';
import type { NodeView } from '../../scheduler/state/views.ts';
import type { Disk } from '../../store/disk.ts';
import { openSystemDisk } from '../../store/system-disk.ts';
import type { ServerSettings } from '../settings/read-settings.ts';
import type { AskItself, DevNode } from './dev-banner.ts';
import { type DevNats, startDevNats, temporaryDirectory } from './dev-nats.ts';
import { StopSignals } from './dev-signals.ts';
import {
  advertisedAddress,
  nodeConfig,
  ownSecrets,
  stopProcessWith,
  type TakenAddress,
  takeAddress,
} from './node-parts.ts';
import { type Loaded, Renewal } from './renewal.ts';
import type { Secrets } from './secrets.ts';
import { startServing } from './serving-node.ts';

/** How long clients have to receive their responses after the drain. */
const GRACE_MS = 1_000;

/** `afterHttp` is called once the API is up, before waiting for NATS. */
export async function startDevNode(
  loaded: Loaded<ServerSettings>,
  version: string,
  load: () => Promise<Loaded>,
  afterHttp: (ask: AskItself) => Promise<void>,
): Promise<DevNode> {
  const sinceMs = performance.now();
  const { settings, secrets } = loaded;
  const log = createPinoLog({ level: settings.logLevel });
  for (const warning of secrets.warnings) log.warn(warning);
  const address = await takeAddress(settings.http);
  const stop = new StopSignals(settings.drainMs, log);
  const renewal = new Renewal(load, loaded, log);
  const temporary = settings.dataDir === '' ? temporaryDirectory('carillon-dev-') : null;
  const directory = temporary?.path ?? resolve(settings.dataDir);
  const disk = await openSystemDisk(directory);
  // Starts concurrently with the node.
  const startingNats = settings.natsUrl === '' ? startDevNats(log) : Promise.resolve(null);
  // Awaited below; avoid an unhandled rejection until then.
  startingNats.catch(() => {});
  const removeTemporary = async () => {
    if (temporary === null) return;
    await rm(directory, { recursive: true, force: true });
    temporary.forget();
  };
  try {
    const starting = { settings, version, log, stop, renewal, secrets, address, directory, afterHttp };
    const { close, ...urls } = await startOn(disk, startingNats, starting);
    const startMs = Math.round(performance.now() - sinceMs);
    const ended = stop.asked.then(close).then(removeTemporary);
    return { ...urls, directory, isTemporary: temporary !== null, version, startMs, ended };
  } catch (error) {
    await (await startingNats.catch(() => null))?.stop();
    await disk.close();
    await removeTemporary();
    throw error;
  }
}

interface Starting {
  readonly settings: ServerSettings;
  readonly version: string;
  readonly log: Log;
  readonly stop: StopSignals;
  readonly renewal: Renewal;
  readonly secrets: Secrets;
  readonly address: TakenAddress;
  readonly directory: string;
  readonly afterHttp: (ask: AskItself) => Promise<void>;
}

type Started = Pick<DevNode, 'url' | 'natsUrl'> & { readonly close: () => Promise<void> };

async function startOn(disk: Disk, startingNats: Promise<DevNats | null>, starting: Starting): Promise<Started> {
  const { settings, version, log, renewal, address } = starting;
  const metrics = createPromMetrics({ process: true });
  const slow = { clock: new SystemClock({ unref: true }), log };
  const { apiToken, certificate } = renewal;
  certificate?.watch(metrics);
  const { node, backend, context, keepFresh } = await startServing({
    ...starting,
    metrics,
    onStopProcess: stopProcessWith(log),
    disk,
    secretKey: await ownSecrets(disk),
    nats: null,
    findNats: async () => natsDoor(starting, (await startingNats)?.url),
    config: { ...nodeConfig(settings, version), formation: null, address: advertisedAddress(settings, address) },
    platform: { connect: null },
  });
  const http = createHttpDoor({ context, nodeName: settings.nodeName, version, apiToken, certificate });
  let url: string;
  try {
    address.release();
    url = await http.listen(address);
    await tellingSlow(slow, 'the leadership of its cluster of one', untilItCanRun(backend, node));
  } catch (error) {
    await http.close(1_000);
    await node.stop();
    throw error;
  }
  await backend.refreshFacts();
  const endRefreshing = keepFresh(log);
  const sample = starting.afterHttp((request) => http.instance.inject(request));
  await tellingSlow(slow, 'an answer of its own API', sample);
  const nats = await tellingSlow(slow, 'nats-server', startingNats);
  const natsUrl = nats?.url ?? (settings.natsUrl === '' ? null : settings.natsUrl);
  const door = natsDoor(starting, nats?.url);
  const service = door === null ? null : await openNatsDoor(starting, context, door);
  if (service === null) metrics.gauge('carillon_nats_connected', 0, { connection: 'api' });
  const close = async () => {
    service?.setReady(false);
    await starting.stop.drain(node);
    // Close after the drain, so that clients waiting for a run get its result.
    await Promise.all([service?.stop(GRACE_MS), http.close(GRACE_MS)]);
    await endRefreshing();
    await node.stop();
    await nats?.stop();
  };
  return { url, natsUrl, close };
}

/** Returns the configured NATS, or else the one at `url` that `dev` started, or null. */
function natsDoor({ secrets }: Starting, url: string | undefined): NatsDoor | null {
  if (secrets.nats.servers.length > 0) return secrets.nats;
  return url === undefined ? null : parseNatsAddress(url);
}

async function openNatsDoor({ settings, version }: Starting, context: ApiContext, door: NatsDoor) {
  // Loaded late, so that it does not delay HTTP or the first run.
  const { startNatsService } = await import('../../api/doors/nats-service.ts');
  const { cluster, nodeName } = settings;
  const service = startNatsService({ context, cluster, nodeName, version, door });
  // Start even if NATS is unreachable; the service connects when it can.
  service.connected.catch(() => {});
  return service;
}

const LOOK_MS = 10;
/** Polling backs off, to leave a busy machine time for the start-up itself. */
const LOOK_MS_MAX = 250;

/** Transient errors from a slow server. */
const PASSING: ReadonlySet<ErrorCode> = new Set(['deadline', 'overloaded', 'mailbox-full', 'no-leader', 'not-leader']);

/** About 2 s. On a nearly full disk the feature level is not raised, so the executors would never be recorded. */
const EXECUTOR_LOOKS_MAX = 32;

/**
 * Waits until the node can run jobs: it has elected itself and registered this incarnation. A new cluster records the
 * node's executors slightly later, after raising its feature level.
 */
export async function untilItCanRun(
  backend: Pick<ServerBackend, 'health' | 'members'>,
  { self }: { readonly self: Pick<RunningNode['self'], 'node' | 'boot'> },
): Promise<void> {
  let looksLeft = EXECUTOR_LOOKS_MAX;
  for (let pauseMs = LOOK_MS; ; pauseMs = Math.min(1.1 * pauseMs, LOOK_MS_MAX)) {
    const own = await ownRow(backend, self).catch((error: unknown) => {
      if (error instanceof CodedError && PASSING.has(error.code)) return undefined;
      throw error;
    });
    if (own !== undefined) looksLeft -= 1;
    if (looksLeft === 0 || moreExecutors(own?.executors ?? []).length > 0) return;
    await pauseFor(pauseMs);
  }
}

async function ownRow(
  backend: Pick<ServerBackend, 'health' | 'members'>,
  self: Pick<RunningNode['self'], 'node' | 'boot'>,
): Promise<NodeView | undefined> {
  if (!(await backend.health()).isLeader) return undefined;
  const { items } = await backend.members();
  return items.find(({ node, boot, isAlive }) => isAlive && node === self.node && boot === self.boot);
}
