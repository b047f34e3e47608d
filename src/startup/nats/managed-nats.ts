/**
 * Managed NATS (`--join` or `--nats-peers`): each server runs a local `nats-server`, and these form a NATS cluster.
 * Agents connect to any of them. All credentials are derived from the cluster key, so it is the only secret to
 * distribute.
 *
 *   server s1 ── nats-server ══ routes ══ nats-server ── server s2
 *                     └── agents, clients
 */
import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { isDeepStrictEqual } from 'node:util';
import type { TokenLogin } from '../../api/access/token-logins.ts';
import { CodedError, messageOf } from '../../base/errors.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import { trustedCas } from '../../base/net/system-outgoing.ts';
import { pauseFor, SystemClock } from '../../base/system-clock.ts';
import type { Log } from '../../base/telemetry.ts';
import type { KnownAgents } from '../../cluster/agents/known-agents.ts';
import { acceptsRouteLogin, type RouteTls } from '../../cluster/links/system-route-login.ts';
import { lacksClientAuth } from '../../cluster/links/system-route-probe.ts';
import { account } from '../nats-logins.ts';
import type { NodeSettings } from '../settings/table.ts';
import {
  type ClusterKeys,
  type ClusterTls,
  natsConfig,
  type PeerSettings,
  routeAddress,
  splitHostPort,
} from './managed-nats-config.ts';
import { type NatsEncryption, replaceFile } from './nats-encryption.ts';
import type { NatsPeers } from './nats-peers.ts';
import { NatsRoutes } from './nats-routes.ts';
import { readServerLog } from './nats-server-log.ts';
import { readCertificate } from './own-address.ts';
import { findNatsServer, reloadNatsServer, startNatsServer } from './system-nats-server.ts';
import { readLogins, type TokenAccount, writeLogins } from './token-accounts.ts';

const RESTART_MS = 1_000;
const POLL_MS = 10_000;
const ERRORS_PER_MINUTE = 6;
/** How long to wait for the previous `nats-server` to release the port, which can take seconds under load. */
const PORT_MS = 15_000;
const PORT_RETRY_MS = 200;
const FILE = 'nats.conf';
const TRUSTED_CAS_FILE = 'nats-ca.pem';
const ROUTE_REFUSED = "Route Error 'Authorization Violation'";
const PLAIN_ROUTE = /TLS route handshake error: .*does not look like a TLS handshake/;
/** A server redials every second, unlike a port scanner. */
const PLAIN_ROUTES_MIN = 5;
const INSTANCE_ID = randomBytes(4).toString('hex');

interface ManagedNatsOptions {
  readonly peers: NatsPeers;
  readonly settings: PeerSettings & Pick<NodeSettings, 'dataDir' | 'join'>;
  readonly secrets: ClusterKeys;
  /** Returns the current API token. Null disables the client login. */
  readonly apiToken: (() => string) | null;
  /** Null if NATS does not use the cluster's CA. */
  readonly encryption: NatsEncryption | null;
  readonly agents: KnownAgents | undefined;
  readonly log: Log;
}

export interface ManagedNats {
  readonly port: number;
  /** Resolves once several routes have failed because the other server does not use TLS. */
  readonly plainRoutes: Promise<void>;
  /** Replaces the logins of tokens. */
  admit(logins: readonly TokenLogin[]): Promise<void>;
  /** Dials the route port at `address` again. */
  repairRoute(address: string): void;
}

/**
 * Starts the `nats-server`, which exits with this process. Restarts it if it exits, and reloads it when its peers, users
 * or certificate change. Throws `settings` if it is not installed.
 */
export async function startManagedNats(options: ManagedNatsOptions): Promise<ManagedNats> {
  const { settings, log } = options;
  const binary = findNatsServer();
  if (binary === undefined) {
    const message = `${nameOf(settings)}: there is no nats-server on the PATH; install it (Debian: nats-server), or give --nats-url`;
    throw new CodedError('settings', message);
  }
  const directory = resolve(settings.dataDir);
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const file = join(directory, FILE);
  let tls = await writeTlsFiles(options);
  const routes = openRoutes(options, () => tls);
  const updateRoutes = (): Promise<void> => routes.update(options.peers.addresses.map(routeAddress));
  await updateRoutes();
  const port = await ownPort(settings);
  let logins: readonly TokenAccount[] = await readLogins(directory);
  let written = await readDesired(options, { port, logins, tls, routes });
  await writeFile(file, written.config, { mode: 0o600 });
  // Rate-limit the logged errors, because rejected clients retry every second.
  const faults = rateLimited(log, new SystemClock(), ERRORS_PER_MINUTE);
  const plainRoutes = Promise.withResolvers<void>();
  let plainCount = 0;
  const onError = (error: string): void => {
    faults.warn(`nats-server: ${error}`);
    if (error.includes(ROUTE_REFUSED)) void routes.checkLogins();
    if (PLAIN_ROUTE.test(error)) plainCount += 1;
    if (plainCount === PLAIN_ROUTES_MIN) plainRoutes.resolve();
  };
  const start = (): ChildProcess => {
    const started = startNatsServer(binary, ['--config', file]);
    if (started.stderr !== null) createInterface(started.stderr).on('line', readServerLog(onError));
    started.once('exit', (code) => {
      log.warn(`nats-server exited: restarting it in ${RESTART_MS / 1_000} s`, { code });
      setTimeout(() => {
        child = start();
      }, RESTART_MS).unref();
    });
    return started;
  };
  let child = start();
  const reloadIfChanged = async (): Promise<void> => {
    tls = await writeTlsFiles(options);
    const wanted = await readDesired(options, { port, logins, tls, routes });
    if (wanted.config === written.config && wanted.certificate === written.certificate) return;
    await replaceFile(file, wanted.config);
    written = wanted;
    log.info('reloading nats-server: its peers, users or certificate have changed');
    await reloadNatsServer(child);
  };
  // Neither the child nor this timer keeps the process alive.
  const clock = new SystemClock({ unref: true });
  let reloading = Promise.resolve();
  const reload = (): Promise<void> => {
    reloading = reloading
      .then(reloadIfChanged)
      .catch((error: unknown) => log.warn(`nats-server keeps its old configuration: ${messageOf(error)}`));
    return reloading;
  };
  const scheduleReload = (): void => void clock.after(POLL_MS, () => void reload().then(scheduleReload), POLL_MS / 10);
  scheduleReload();
  if (options.agents !== undefined) options.agents.onChange = reload;
  options.peers.onChange = () => void updateRoutes();
  routes.onChange = () => void reload();
  options.encryption?.onChange(() => void reload());
  await warnOfCertificate(settings, log);
  log.info('starting the local nats-server', { port, peers: options.peers.addresses.join(',') });
  return {
    port,
    plainRoutes: plainRoutes.promise,
    async admit(wanted) {
      if (isDeepStrictEqual(wanted, logins)) return;
      const known = new Set(logins.map(({ id }) => id));
      logins = wanted.map((login) => ({ ...login, isPending: !known.has(login.id) }));
      await reload();
      logins = wanted;
      await reload();
      await writeLogins(directory, wanted);
    },
    repairRoute(address) {
      log.info('a route is missing although its port is open: dialling it again', { address });
      void routes.repair(address);
    },
  };
}

function openRoutes({ settings, secrets, peers }: ManagedNatsOptions, files: () => TlsFiles): NatsRoutes {
  const { clusterKey, otherClusterKey } = secrets;
  const { cluster } = settings;
  return new NatsRoutes({
    logins: [account('route', clusterKey), ...(otherClusterKey ? [account('route', otherClusterKey)] : [])],
    accepts: (address, login) =>
      acceptsRouteLogin({ ...login, address, cluster, tls: routeTls(settings, files()), servers: peers.addresses }),
    clock: new SystemClock(),
  });
}

interface TlsFiles {
  readonly natsTlsCa: string;
  readonly clusterTls: ClusterTls | undefined;
}

async function writeTlsFiles({ settings, encryption }: ManagedNatsOptions): Promise<TlsFiles> {
  const { natsTlsCa, natsTlsCert } = settings;
  return {
    natsTlsCa: natsTlsCa === '' && natsTlsCert !== '' ? await exportCas(settings) : natsTlsCa,
    clusterTls: await encryption?.writeFiles(),
  };
}

function routeTls(
  { natsTlsCert, natsTlsKey }: PeerSettings,
  { natsTlsCa, clusterTls }: TlsFiles,
): RouteTls | undefined {
  if (natsTlsCert !== '') return { certFile: natsTlsCert, keyFile: natsTlsKey, caFile: natsTlsCa };
  if (clusterTls?.encryptsRoutes !== true) return undefined;
  return { certFile: clusterTls.pairFile, keyFile: clusterTls.pairFile, caFile: clusterTls.caFile };
}

async function warnOfCertificate({ natsTlsCert }: PeerSettings, log: Log): Promise<void> {
  const certificate = natsTlsCert === '' ? undefined : await readCertificate(natsTlsCert);
  if (certificate === undefined || !lacksClientAuth(certificate)) return;
  log.warn(
    `--nats-tls-cert ${natsTlsCert} lacks the extended key usage clientAuth, so this server cannot open routes to other servers: issue it for both serverAuth and clientAuth`,
  );
}

interface DesiredConfig {
  readonly config: string;
  /** The contents of the TLS files, to detect changes. */
  readonly certificate: string;
}

interface ConfigParts {
  readonly port: number;
  readonly logins: readonly TokenAccount[];
  readonly tls: TlsFiles;
  readonly routes: NatsRoutes;
}

async function readDesired(
  { settings, peers, secrets, apiToken, agents }: ManagedNatsOptions,
  { port, logins, tls: { natsTlsCa, clusterTls }, routes }: ConfigParts,
): Promise<DesiredConfig> {
  const { natsTlsCert, natsTlsKey } = settings;
  const paths = [natsTlsCa, natsTlsCert, natsTlsKey, clusterTls?.pairFile ?? ''].filter((path) => path !== '');
  const files = await Promise.all(paths.map((path) => readFile(path, 'latin1')));
  return {
    config: natsConfig(
      { ...settings, natsTlsCa, natsPeers: peers.addresses, routes: routes.urls },
      secrets,
      apiToken?.() ?? null,
      port,
      INSTANCE_ID,
      clusterTls,
      agents?.directory,
      logins,
    ),
    certificate: files.join('\n'),
  };
}

/**
 * Writes the CAs that this node trusts to a file, and returns its path. By itself, `nats-server` reads the system's CAs
 * only once, and ignores Node's bundled CAs and `NODE_EXTRA_CA_CERTS`.
 */
async function exportCas({ dataDir }: Pick<NodeSettings, 'dataDir'>): Promise<string> {
  const file = resolve(dataDir, TRUSTED_CAS_FILE);
  const text = `${trustedCas().certificates.join('\n')}\n`;
  if (text !== (await readFile(file, 'latin1').catch(() => ''))) await writeFile(file, text, { mode: 0o600 });
  return file;
}

/** Peers on one machine have different ports; this server takes the first free one. */
async function ownPort({ natsPeers, join: joined }: ManagedNatsOptions['settings']): Promise<number> {
  const ports = [...new Set(natsPeers.map((peer) => splitHostPort(peer)[1]))];
  const isJoining = joined.length > 0;
  const endMs = performance.now() + (isJoining ? PORT_MS : 0);
  do {
    for (const port of ports) if ((ports.length === 1 && !isJoining) || (await isFree(port))) return port;
    await pauseFor(PORT_RETRY_MS);
  } while (performance.now() < endMs);
  const taken = ports.length === 1 ? `port ${ports[0]} is` : `all of the ports ${ports.join(', ')} are`;
  const why = `${taken} taken on this machine: does another server run here?`;
  throw new CodedError('address-in-use', `${nameOf({ join: joined })}: ${why}`);
}

function nameOf({ join: joined }: Pick<NodeSettings, 'join'>): string {
  return joined.length > 0 ? 'join' : 'nats-peers';
}

function isFree(port: number): Promise<boolean> {
  return new Promise((done) => {
    const server = createServer();
    server.once('error', () => done(false));
    server.listen(port, () => server.close(() => done(true)));
  });
}
