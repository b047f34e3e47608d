/** The root `compose.yaml` in a fresh clone, with the real Compose plugin and `nats` CLI. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import type { ApiClient } from '../helpers/fires.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { assertPortsFree, buildStandIns, type Item } from './compose-cluster.ts';
import type { DockerDaemon } from './docker-daemon.ts';

const run = promisify(execFile);
const NATS_CLI_VERSION = 'v0.5.0';
const NATS_CLI = join(projectRoot(), '.build', `natscli-${NATS_CLI_VERSION}`);
const BUILD_MS = 1_500_000;
export const WAIT_MS = 120_000;

export class SecureCluster {
  readonly #daemon: DockerDaemon;
  /** The home directory of `shell`, and Docker's configuration directory. */
  readonly home: string;
  readonly clone: string;
  readonly caFile: string;
  /** The admin token, after `signIn`. */
  token = '';

  private constructor(daemon: DockerDaemon, directory: string) {
    this.#daemon = daemon;
    this.home = directory;
    this.clone = join(directory, 'carillon');
    this.caFile = join(directory, 'ca.pem');
  }

  /** Clones the repository without checking out a commit. Starts nothing. Uses the latest Compose by default. */
  static async clone(daemon: DockerDaemon, composeVersion?: string): Promise<SecureCluster> {
    await assertPortsFree();
    const compose = await installCompose(process.env['CARILLON_COMPOSE_VERSION'] || composeVersion);
    await buildStandIns(daemon, projectRoot(), 'Dockerfile');
    const directory = await temporaryDirectory();
    await mkdir(join(directory, 'cli-plugins'));
    await symlink(compose, join(directory, 'cli-plugins', 'docker-compose'));
    const cluster = new SecureCluster(daemon, directory);
    await run('git', ['clone', '--no-checkout', projectRoot(), cluster.clone]);
    await cluster.override({});
    // A cached daemon may have the image of an earlier commit.
    await daemon.run('docker', ['image', 'rm', '--force', '--no-prune', 'carillon:compose']);
    return cluster;
  }

  /** Checks out a commit, whose Dockerfile may need other base images. `tag` marks the commit under test. */
  async checkOut(commit: string, tag: string): Promise<void> {
    await this.shell(`git tag ${tag}; git checkout --force ${commit}`);
    await buildStandIns(this.#daemon, this.clone, 'Dockerfile');
  }

  /** Writes `compose.override.yaml`. */
  async override(services: object): Promise<void> {
    // The test's daemon has no default bridge.
    const file = { services: { secrets: { build: { network: 'host' } }, ...services } };
    await writeFile(join(this.clone, 'compose.override.yaml'), JSON.stringify(file));
  }

  /** Runs a script in the clone, and fails at its first failing command. */
  shell(script: string): Promise<string> {
    const environment = { DOCKER_CONFIG: this.home, HOME: this.home, NATS_CLI };
    const args = ['-O', 'expand_aliases', '-ec', `exec </dev/null; PATH=$PATH:$NATS_CLI\n${script}`];
    return this.#daemon.run('bash', args, { cwd: this.clone, environment, timeoutMs: BUILD_MS });
  }

  compose(...args: readonly string[]): Promise<string> {
    const environment = { DOCKER_CONFIG: this.home, HOME: this.home };
    return this.#daemon.run('docker', ['compose', ...args], { cwd: this.clone, environment, timeoutMs: BUILD_MS });
  }

  async up(): Promise<void> {
    await this.compose('up', '--detach');
    await this.signIn();
  }

  /** Reads the admin token and the CA, and waits for all nodes. */
  async signIn(): Promise<void> {
    this.token = await this.show('token');
    await writeFile(this.caFile, await this.show('ca'));
    await this.untilAllOnline();
  }

  show(name: string): Promise<string> {
    return this.compose('run', '--rm', '-T', 'secrets', 'show', name);
  }

  async cli(...args: readonly string[]): Promise<string> {
    return (await this.compose('run', '--rm', '-T', 'cli', ...args)).trim();
  }

  /** Sends a request from the host to any server, and returns the response. */
  async nats(user: string, password: string, subject: string, body: object): Promise<Item> {
    const NATS_URL = [4222, 4223, 4224].map((port) => `tls://127.0.0.1:${port}`).join();
    const env = { HOME: this.home, NATS_URL, NATS_CA: this.caFile, NATS_USER: user, NATS_PASSWORD: password };
    const args = ['request', '--raw', '--timeout=30s', subject, JSON.stringify(body)];
    const { stdout, stderr } = await run(join(NATS_CLI, 'nats'), args, { env });
    if (stdout.trim() === '') throw new Error(`no response on ${subject}: ${stderr}`);
    return JSON.parse(stdout) as Item;
  }

  /** Sends a GET request through the load balancer. */
  get(path: string, token = this.token): Promise<Response> {
    const headers = { Authorization: `Bearer ${token}` };
    return fetch(`http://127.0.0.1:8080${path}`, { headers, signal: AbortSignal.timeout(20_000) });
  }

  readonly call: ApiClient['call'] = async (_method, path) => {
    const response = await this.get(path);
    const text = await response.text();
    if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
    const body = JSON.parse(text);
    return { status: response.status, text, headers: {}, body, items: body.items ?? body };
  };

  async list(path: string): Promise<readonly Item[]> {
    return (await this.call('GET', path)).items;
  }

  async containers(service: string): Promise<readonly string[]> {
    return (await this.compose('ps', '--quiet', service)).split('\n').filter((id) => id !== '');
  }

  async untilAllOnline(): Promise<void> {
    const names = ['s1', 's2', 's3', ...(await this.containers('agent')).map((id) => id.slice(0, 12))];
    const isAllOnline = async () => {
      const alive = (await this.list('/v1/members')).filter((node) => node['is_alive']).map((node) => node['Name']);
      const probes = await Promise.all([8081, 8082, 8083].map((port) => fetch(`http://127.0.0.1:${port}/readyz`)));
      return (probes.every(({ ok }) => ok) && names.every((name) => alive.includes(name))) || undefined;
    };
    await until(`${names.join(', ')} are online`, () => isAllOnline().catch(() => undefined), WAIT_MS);
  }

  async remove(): Promise<void> {
    await this.compose('--profile', 'demo', 'down', '--volumes', '--timeout', '1', '--remove-orphans');
  }
}

export async function untilScraped(nodes = 5): Promise<void> {
  const isScraped = async () => {
    const response = await fetch('http://127.0.0.1:9090/api/v1/targets');
    const { data } = (await response.json()) as { data: { activeTargets: { health: string; labels: Item }[] } };
    const up = data.activeTargets.filter(({ health, labels }) => health === 'up' && labels['job'] === 'carillon');
    return up.length === nodes || undefined;
  };
  await until(`${nodes} nodes are scraped`, () => isScraped().catch(() => undefined), WAIT_MS);
}

/** Returns the path of Compose. Debian's version 1.29 is too old. */
async function installCompose(version?: string): Promise<string> {
  const prefix = join(projectRoot(), '.build', 'conda', version ? `docker-compose-${version}` : 'docker-compose');
  const compose = join(prefix, 'bin', 'docker-compose');
  const wanted = version ? `docker-compose=${version}` : 'docker-compose>=2';
  if (!existsSync(compose))
    await run('micromamba', ['create', '--yes', '--prefix', prefix, '--channel', 'conda-forge', wanted]);
  return compose;
}

export async function installNatsCli(): Promise<void> {
  const env = { ...process.env, GOBIN: NATS_CLI };
  if (!existsSync(join(NATS_CLI, 'nats')))
    await run('go', ['install', `github.com/nats-io/natscli/nats@${NATS_CLI_VERSION}`], { env });
}
