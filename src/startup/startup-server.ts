/**
 * A temporary server for a node that has not joined its cluster yet, which can take indefinitely. It serves probes and
 * metrics over HTTP, and reports what the node is waiting for over HTTP and NATS. The real HTTP server later takes over
 * its address.
 */

import type { ServerCertificate } from '../api/transports/fastify-https.ts';
import { createNotReadyServer } from '../api/transports/fastify-probes.ts';
import type { HttpTransport } from '../api/transports/fastify-server.ts';
import type { ProbeContext } from '../api/transports/http-status-routes.ts';
import type { NatsService } from '../api/transports/nats-service.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import type { HttpAddress } from './settings/table.ts';

export interface StartupServer {
  /** Has the actual port if port 0 was requested. */
  readonly address: HttpAddress;
  /** Sets what the node is waiting for. NATS requests are answered only if no other server could (`isAlone`). */
  readonly setReason: (reason: string, isAlone?: boolean) => void;
  handOver(transport: HttpTransport): Promise<string>;
  close(): Promise<void>;
}

export interface StartupServerOptions {
  readonly nodeName: string;
  readonly apiToken: (() => string) | null;
  readonly certificate: ServerCertificate | null;
  /** People who cannot be authenticated yet must be told to wait, not to sign in. */
  readonly hasSso?: boolean;
  readonly log: Log;
  readonly metrics: Metrics & { text(): Promise<string> };
  /** Set for servers, whose clients also send requests over NATS. */
  readonly startNats?: (waiting: Waiting) => NatsService;
}

export interface Waiting {
  readonly context: ProbeContext;
  readonly nodeName: string;
  readonly reason: () => string;
}

const GRACE_MS = 200;

/** Call this before joining the cluster, so that a node does not form a cluster and only then fail to listen. */
export async function openStartupServer(wanted: HttpAddress, options: StartupServerOptions): Promise<StartupServer> {
  const { nodeName, apiToken, certificate, log, metrics, startNats } = options;
  let reason = 'it listens for the other nodes';
  const backend = {
    health: () => Promise.resolve({ checks: [{ name: 'cluster', isOk: false, detail: reason }] }),
    metrics: () => metrics.text(),
  };
  const context = { backend, clock: new SystemClock(), log, metrics };
  const openRoutes = new Set(options.hasSso === true ? ['/v1/*'] : []);
  const transport = createNotReadyServer({
    openRoutes,
    context,
    nodeName,
    apiToken,
    certificate,
    reason: () => reason,
  });
  const listening = await transport.listen(wanted);
  const url = certificate?.plainFrom === 'anywhere' ? listening.replace('https:', 'http:') : listening;
  let service: NatsService | undefined;
  return {
    address: { host: wanted.host, port: Number(new URL(listening).port) },
    setReason(newReason, isAlone = false) {
      reason = newReason;
      if (isAlone) service ??= startNats?.({ context, nodeName, reason: () => reason });
      service?.setReady(isAlone);
    },
    async handOver(next) {
      await Promise.all([service?.stop(0), next.takeOver(transport.instance.server, wanted.host)]);
      return url;
    },
    close: async () => void (await Promise.all([service?.stop(0), transport.close(GRACE_MS)])),
  };
}
