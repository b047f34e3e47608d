import { randomUUID } from 'node:crypto';
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import type { DockerDaemon } from './docker-daemon.ts';
import { makeSecrets } from './secrets.ts';

export const SERVERS = ['s1', 's2', 's3'] as const;
export type Server = (typeof SERVERS)[number];
type ApiClient = Server | 'balancer';

export type Item = Readonly<Record<string, unknown>>;

/** Runs the shipped Compose cluster from a temporary copy of `deploy/`, where its secrets are generated. */
export interface ComposeCluster {
  /** The copy of `deploy/`. */
  readonly directory: string;
  compose(...args: readonly string[]): Promise<string>;
  /** Sends a request, by default with the generated API token. */
  call(server: ApiClient, path: string, options?: CallOptions): Promise<ApiResponse>;
  /** Returns the IDs of a service's running containers. */
  containers(service: string): Promise<readonly string[]>;
  remove(): Promise<void>;
}

export interface CallOptions {
  /** If set, the request is a POST. */
  readonly body?: unknown;
  /** Null sends no token. */
  readonly token?: string | null;
}

export interface ApiResponse {
  readonly status: number;
  readonly text: string;
  readonly headers: Headers;
}

/** Builds local substitutes for the third-party images that a checkout uses. */
export async function buildStandIns(
  daemon: DockerDaemon,
  root: string,
  dockerfile = 'deploy/Dockerfile',
): Promise<void> {
  const cache = join(projectRoot(), 'node_modules', '.cache', 'carillon-images');
  const script = join(projectRoot(), 'test', 'deploy', 'stand-in-images.sh');
  await daemon.run('bash', [script, cache, root, dockerfile], { timeoutMs: BUILD_MS });
}

/** Builds all images that `deploy/` uses. Carillon's image is built from a package of this checkout. */
export async function buildImages(daemon: DockerDaemon): Promise<void> {
  const root = projectRoot();
  await buildStandIns(daemon, root);
  // Use fast compression, because the size does not matter here.
  const environment = { XZ_OPT: '-0', DPKG_DEB_COMPRESSOR_LEVEL: '0' };
  await daemon.run(process.execPath, [join(root, 'scripts', 'package.mjs')], { environment, timeoutMs: BUILD_MS });
  const dockerfile = join(root, 'deploy', 'Dockerfile');
  const args = ['build', '--network', 'none', '--file', dockerfile, '--tag', 'carillon:local', root];
  await daemon.run('docker', args, { timeoutMs: BUILD_MS });
  // Otherwise the cluster's first writes would wait for a gigabyte of images to be flushed.
  await daemon.run('sync', []);
}

/** Prepares a cluster from the `deploy/` folder in `root`, without starting it. */
export async function createComposeCluster(daemon: DockerDaemon, root = projectRoot()): Promise<ComposeCluster> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-compose-'));
  const deploy = join(directory, 'deploy');
  await copyDeploy(root, deploy);
  await makeSecrets(join(deploy, 'secrets'));
  const apiToken = await readFile(join(deploy, 'secrets', 'api-token'), 'utf8');
  await assertPortsFree();
  const compose = (...args: readonly string[]) =>
    daemon.run('docker-compose', ['--file', join(deploy, 'compose.yaml'), ...args]);
  return {
    directory: deploy,
    compose,
    call: async (server, path, { body, token = apiToken } = {}) => {
      const response = await fetch(`http://127.0.0.1:${PORTS[server]}${path}`, {
        signal: AbortSignal.timeout(CALL_MS),
        headers: {
          ...(token === null ? {} : { Authorization: `Bearer ${token}` }),
          ...(body === undefined ? {} : { 'Content-Type': 'application/json', 'Idempotency-Key': randomUUID() }),
        },
        ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
      });
      return { status: response.status, text: await response.text(), headers: response.headers };
    },
    containers: async (service) => {
      const label = `label=com.docker.compose.service=${service}`;
      const ids = await daemon.run('docker', ['ps', '--quiet', '--no-trunc', '--filter', label]);
      return ids.split('\n').filter((id) => id !== '');
    },
    remove: async () => {
      await compose('down', '--volumes', '--timeout', '5', '--remove-orphans');
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Overwrites the files like a new checkout, keeping the secrets. */
export async function copyDeploy(root: string, target: string): Promise<void> {
  await cp(join(root, 'deploy'), target, { recursive: true, filter: (path) => !path.endsWith('/secrets') });
}

/** Returns the items of a successful response. */
export function itemsOf(response: ApiResponse): readonly Item[] {
  if (response.status !== 200) throw new Error(`${response.status}: ${response.text}`);
  return JSON.parse(response.text) as readonly Item[];
}

export async function untilReady(cluster: ComposeCluster, timeoutMs: number): Promise<void> {
  const isReady = async (server: Server) => (await cluster.call(server, '/readyz', { token: null })).status === 200;
  await until(
    'three servers are ready',
    async () => {
      const ready = await Promise.all(SERVERS.map((server) => isReady(server).catch(() => false)));
      return ready.every(Boolean) || undefined;
    },
    timeoutMs,
  );
}

/** Returns the nodes that the leader considers alive. */
export async function aliveMembers(cluster: ComposeCluster): Promise<readonly Item[]> {
  const members = itemsOf(await cluster.call('balancer', '/v1/members'));
  return members.filter(({ is_alive: isAlive }) => isAlive === true);
}

export async function leaderOf(cluster: ComposeCluster): Promise<Server> {
  const leader = await until('there is a leader', async () =>
    (await aliveMembers(cluster)).find(({ is_leader: isLeader }) => isLeader === true),
  );
  return String(leader['Name']) as Server;
}

const PORTS: Readonly<Record<ApiClient, number>> = { balancer: 8080, s1: 8081, s2: 8082, s3: 8083 };
const CALL_MS = 10_000;
const BUILD_MS = 600_000;

/** Fails early: Docker would report a port conflict only after starting most of the cluster. */
export async function assertPortsFree(): Promise<void> {
  for (const port of [...Object.values(PORTS), 3_000, 4_222, 9_090]) {
    const isTaken = await new Promise<boolean>((resolve) => {
      const socket = createConnection({ host: '127.0.0.1', port });
      socket.once('error', () => resolve(false));
      socket.once('connect', () => {
        socket.destroy();
        resolve(true);
      });
    });
    if (isTaken) throw new Error(`compose.yaml needs 127.0.0.1:${port}, which is in use`);
  }
}
