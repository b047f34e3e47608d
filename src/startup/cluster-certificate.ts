/** A server's certificate from the cluster's CA, for HTTPS and the built-in NATS. It renews itself. */
import { isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import type { CertificatePair, ServerCertificate } from '../api/transports/fastify-https.ts';
import type { Clock } from '../base/clock.ts';
import { messageOf } from '../base/errors.ts';
import { SystemClock } from '../base/system-clock.ts';
import type { Log, Metrics } from '../base/telemetry.ts';
import { DAY_MS } from '../base/time-units.ts';
import { hostOf } from '../cluster/nats/nats-endpoint.ts';
import { issueServerCertificate } from '../cluster/tls/worker-issuer.ts';
import { readTlsNames } from './settings/parsers.ts';
import type { NodeSettings } from './settings/table.ts';

const VALID_MS = 90 * DAY_MS;
const POLL_MS = 5_000;
const RETRY_MS = 60_000;
/** Limit on interface addresses in a certificate. A container host can have thousands. */
const ADDRESSES_MAX = 64;

export interface ClusterCertificateOptions {
  readonly issue: (hosts: readonly string[], untilMs: number) => Promise<CertificatePair>;
  /** Returns the names and addresses that the certificate must cover now. */
  readonly hosts: () => readonly string[];
  readonly plainFrom: 'anywhere' | 'loopback';
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

interface Current {
  readonly pair: CertificatePair;
  readonly hosts: readonly string[];
  readonly issuedMs: number;
}

export class ClusterCertificate implements ServerCertificate {
  readonly #options: ClusterCertificateOptions;
  readonly #listeners: ((pair: CertificatePair) => void)[] = [];
  #current: Current;

  private constructor(options: ClusterCertificateOptions, current: Current) {
    this.#options = options;
    this.#current = current;
    this.#schedule(POLL_MS);
  }

  static async start(options: ClusterCertificateOptions): Promise<ClusterCertificate> {
    return new ClusterCertificate(options, await issueNow(options));
  }

  get pair(): CertificatePair {
    return this.#current.pair;
  }

  get plainFrom(): 'anywhere' | 'loopback' {
    return this.#options.plainFrom;
  }

  onRenewed(use: (pair: CertificatePair) => void): void {
    this.#listeners.push(use);
  }

  #schedule(delayMs: number): void {
    const { clock, metrics } = this.#options;
    metrics.gauge('carillon_cluster_certificate_days', (this.#current.issuedMs + VALID_MS - clock.now()) / DAY_MS);
    clock.after(delayMs, () => void this.#renewIfDue(), delayMs / 10);
  }

  async #renewIfDue(): Promise<void> {
    const { clock, log, hosts } = this.#options;
    try {
      const { issuedMs, hosts: covered } = this.#current;
      // The age is in wall time, so a clock that jumps in either direction causes a renewal too.
      if (Math.abs(clock.now() - issuedMs) >= DAY_MS || hosts().some((host) => !covered.includes(host))) {
        this.#current = await issueNow(this.#options);
        for (const use of this.#listeners) use(this.#current.pair);
        log.info('this server has renewed its certificate', { until: this.#until });
      }
      this.#schedule(POLL_MS);
    } catch (error) {
      log.warn(`this server keeps its old certificate: ${messageOf(error)}`, { until: this.#until });
      this.#schedule(RETRY_MS);
    }
  }

  get #until(): string {
    return new Date(this.#current.issuedMs + VALID_MS).toISOString();
  }
}

async function issueNow({ issue, hosts: hostsNow, clock }: ClusterCertificateOptions): Promise<Current> {
  const [hosts, issuedMs] = [hostsNow(), clock.now()];
  return { pair: await issue(hosts, issuedMs + VALID_MS), hosts, issuedMs };
}

/** Returns null if the server needs no such certificate. `publicUrl` returns the current value, which SIGHUP can change. */
export async function startClusterCertificate(
  settings: NodeSettings,
  clusterKey: Uint8Array,
  publicUrl: () => string,
  telemetry: Pick<ClusterCertificateOptions, 'log' | 'metrics'>,
): Promise<ClusterCertificate | null> {
  if (settings.join.length === 0 && settings.encryption === 'off') {
    if (settings.tlsNames.length > 0) telemetry.log.warn('--tls-names has no effect without --join or --encryption');
    return null;
  }
  return await ClusterCertificate.start({
    issue: (hosts, untilMs) => issueServerCertificate(clusterKey, { name: settings.nodeName, hosts, untilMs }),
    hosts: () => [...new Set([...ownHosts(settings), ...settings.tlsNames, ...publicHosts(publicUrl())])],
    plainFrom: settings.encryption === 'required' ? 'loopback' : 'anywhere',
    clock: new SystemClock({ unref: true }),
    ...telemetry,
  });
}

/** Includes all `--join` hosts, because one of them may be an alias or a load balancer for this server. */
function ownHosts({ nodeName, natsPeers, advertise, http }: NodeSettings): readonly string[] {
  const names = ['localhost', hostname(), hostname().replace(/\..*/, ''), nodeName, ...natsPeers.map(hostOf)];
  const given = [advertise?.host ?? '', http?.host ?? ''].map((host) => host.replace(/^\[|\]$/g, ''));
  const hosts = [...names, ...given, '127.0.0.1', '::1', ...interfaceAddresses()].map((host) => host.toLowerCase());
  const isValid = (host: string): boolean =>
    isIP(host) === 0 ? /^[\w-]+(\.[\w-]+)*$/.test(host) : !/^(0\.0\.0\.0|::)$|%/.test(host);
  return hosts.filter(isValid);
}

function publicHosts(publicUrl: string): readonly string[] {
  return publicUrl === '' ? [] : (readTlsNames(new URL(publicUrl).hostname) ?? []);
}

/** Leaves out link-local addresses, which come and go with containers. */
function interfaceAddresses(): readonly string[] {
  try {
    const addresses = Object.values(networkInterfaces()).flatMap((found) => found?.map(({ address }) => address) ?? []);
    return addresses.filter((address) => !address.startsWith('fe80:')).slice(0, ADDRESSES_MAX);
  } catch {
    // A sandbox may deny access to the interfaces.
    return [];
  }
}
