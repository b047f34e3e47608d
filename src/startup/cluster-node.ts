/** Process set-up shared by `server` and `agent`: logging, signals, configuration reload and metrics. */
import { logHelperFailures } from '../base/dns/system-resolver.ts';
import { createPinoLog } from '../base/log/pino-log.ts';
import { createPromMetrics } from '../base/metrics/prom-metrics.ts';
import { logProxy } from '../base/net/system-proxy-settings.ts';
import type { Member } from './cluster-member.ts';
import { ConfigReloader, type LoadedConfig } from './config-reload.ts';
import { exposesKeys } from './job-users.ts';
import { nodeConfig, stopProcessWith } from './node-parts.ts';
import type { ServerSettings } from './settings/read-settings.ts';
import { StopSignals } from './stop-signals.ts';

export interface ClusterNode {
  readonly url: string;
  /** The advertised HTTP `host:port`; empty without HTTP. */
  readonly address: string;
  readonly directory: string;
  /** The NATS server (`host:port`) connected at start-up; undefined if disconnected at that moment. */
  readonly nats: string | undefined;
  /** Set if HTTPS uses a certificate from the cluster's CA. */
  readonly caPin?: string;
  /** Resolves when the node has stopped after a signal. */
  readonly ended: Promise<void>;
}

export function initProcess(
  kind: 'server' | 'agent',
  loaded: LoadedConfig,
  version: string,
  load: () => Promise<LoadedConfig>,
) {
  const { settings, secrets } = loaded;
  // `plainLog` lacks the node name, because `startNode` adds it.
  const plainLog = createPinoLog({ level: settings.logLevel });
  const log = plainLog.with({ node: settings.nodeName });
  log.info(`${kind} starts`, { version, cluster: settings.cluster, pid: process.pid });
  for (const warning of secrets.warnings) log.warn(warning);
  logProxy(log);
  logHelperFailures(log);
  const stop = new StopSignals(settings.drainMs, log);
  const renewal = new ConfigReloader(load, loaded, log);
  const metrics = createPromMetrics({ process: true });
  renewal.certificate?.watch(metrics);
  return { plainLog, log, stop, renewal, metrics, onStopProcess: stopProcessWith(log) };
}

export function clusterConfig(
  settings: Omit<ServerSettings, 'http'>,
  { identity, formation }: Pick<Member, 'identity' | 'formation'>,
  version: string,
) {
  const { leaseMs, leaseMarginMs: marginMs, removeGoneAfterMs } = settings;
  const timing = { leaseMs, marginMs, removeGoneAfterMs };
  return { ...nodeConfig(settings, version), timing, formation, identity, isExposed: exposesKeys(settings) };
}
