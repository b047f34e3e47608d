/**
 * The temporary node of `carillon drill`. It reads no settings, and is built without the parts that could affect anything
 * else: executors, NATS, the notifier, the cluster key and background tasks. Its API accepts only reads and the restore.
 */
import type { Operation } from '../api/request.ts';
import { createHttpTransport } from '../api/transports/fastify-http.ts';
import { CodedError } from '../base/errors.ts';
import { createPinoLog } from '../base/log/pino-log.ts';
import { createPromMetrics } from '../base/metrics/prom-metrics.ts';
import { openZones } from '../jobs/schedule/time/system-zones.ts';
import { buildNotificationConfig } from '../messages/config.ts';
import { NOOP_NOTIFIER } from '../messages/notifier-actor.ts';
import { openSystemDisk } from '../store/system-disk.ts';
import { ConfigReloader } from './config-reload.ts';
import { waitUntilRunnable } from './dev-node.ts';
import { temporaryDirectory } from './nats/dev-nats.ts';
import {
  advertisedAddress,
  devSecretKey,
  keepFactsFresh,
  mint,
  nodeConfig,
  reserveAddress,
  stopProcessWith,
} from './node-parts.ts';
import { phases } from './phases.ts';
import { checkSecrets } from './secrets.ts';
import { startServing } from './serving-node.ts';
import { readSettings } from './settings/read-settings.ts';

export interface DrillNode {
  readonly url: string;
  /** Keeps the machine's other users from reading the backup. */
  readonly token: string;
  stop(): Promise<void>;
}

const FLAGS = { cluster: 'drill', 'node-name': 'drill', 'http-addr': '127.0.0.1:0', slots: '0', threads: '1' };

/** Its directory is removed when the process exits. */
export async function startDrillNode(version: string): Promise<DrillNode> {
  const settings = readSettings('dev', { flags: FLAGS, environment: {}, file: undefined }, openZones());
  const token = mint();
  const secrets = { ...(await checkSecrets({})).secrets, apiToken: token };
  const post = buildNotificationConfig({ ...settings, webhookSecret: '' }, null, []);
  const loaded = { settings, secrets, post };
  const log = createPinoLog({ level: 'error' });
  phases.log = log;
  const renewal = new ConfigReloader(async () => loaded, loaded, log);
  renewal.close();
  const directory = temporaryDirectory('carillon-drill-').path;
  const disk = await openSystemDisk(directory, { log });
  const address = await reserveAddress(settings.http);
  const onStopProcess = stopProcessWith(log);
  const { node, backend, context } = await startServing({
    ...{ settings, version, log, renewal, onStopProcess, disk, directory },
    executors: { executors: new Map(), executorsHere: () => [], programs: new Map() },
    metrics: createPromMetrics({ process: false }),
    secretKey: await devSecretKey(disk),
    nats: null,
    findNats: async () => null,
    config: { ...nodeConfig(settings, version), formation: null, address: advertisedAddress(settings, address) },
    platform: { connect: null, messenger: () => NOOP_NOTIFIER },
  });
  const http = createHttpTransport({
    context: { ...context, operations: context.operations.map(readOnly) },
    ...{ nodeName: settings.nodeName, version, apiToken: renewal.apiToken, certificate: null },
  });
  address.release();
  const url = await http.listen(address);
  await waitUntilRunnable(backend, node);
  await backend.refreshFacts();
  const endFacts = keepFactsFresh(backend, onStopProcess);
  phases.end();
  return {
    url,
    token,
    async stop() {
      await http.close(0);
      await endFacts();
      await node.stop();
      phases.end();
    },
  };
}

function readOnly(operation: Operation): Operation {
  const { name, http, isRead, isSocket } = operation;
  if (name === 'restore' || isRead || (!isSocket && http.every((route) => route.startsWith('GET ')))) return operation;
  return { ...operation, run: () => Promise.reject(new CodedError('forbidden', 'this node is a read-only drill')) };
}
