/** What servers and agents of a cluster have in common. */
import { createPinoLog } from '../../base/pino-log.ts';
import { createPromMetrics } from '../../base/prom-metrics.ts';
import type { ServerSettings } from '../settings/read-settings.ts';
import type { Member } from './cluster-member.ts';
import { StopSignals } from './dev-signals.ts';
import { nodeConfig, stopProcessWith } from './node-parts.ts';
import { type Loaded, Renewal } from './renewal.ts';

export interface ClusterNode {
  /** '' without HTTP. */
  readonly url: string;
  /** `host:port` where others reach its HTTP; '' without. */
  readonly address: string;
  readonly directory: string;
  /** `host:port` of the NATS server that it had reached when it was up; undefined: NATS was away just then. */
  readonly nats: string | undefined;
  /** Resolves when the node has stopped after a signal. */
  readonly ended: Promise<void>;
}

/** What the start of either begins with: a line in the log, and ears for signals. */
export function beginNode(kind: 'server' | 'agent', loaded: Loaded, version: string, load: () => Promise<Loaded>) {
  const { settings, secrets } = loaded;
  // The node puts its name to its lines by itself.
  const plainLog = createPinoLog({ level: settings.logLevel });
  const log = plainLog.with({ node: settings.nodeName });
  log.info(`${kind} starts`, { version, cluster: settings.cluster, pid: process.pid });
  for (const warning of secrets.warnings) log.warn(warning);
  const stop = new StopSignals(settings.drainMs, log);
  const renewal = new Renewal(load, loaded, log);
  const metrics = createPromMetrics({ process: true });
  renewal.certificate?.watch(metrics);
  return { plainLog, log, stop, renewal, metrics, onStopProcess: stopProcessWith(log) };
}

/** What servers and agents start with alike. */
export function clusterConfig(
  settings: Omit<ServerSettings, 'http'>,
  { identity, formation }: Pick<Member, 'identity' | 'formation'>,
  version: string,
) {
  const { leaseMs, leaseMarginMs: marginMs, removeGoneAfterMs } = settings;
  const timing = { leaseMs, marginMs, removeGoneAfterMs };
  return { ...nodeConfig(settings, version), timing, formation, identity };
}
