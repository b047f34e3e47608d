import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { until } from '../helpers/dev-node.ts';

export interface DockerDaemon {
  readonly socket: string;
  /** Runs a program against this daemon, and returns its output. */
  run(program: string, args: readonly string[], options?: RunOptions): Promise<string>;
  /** Stops the daemon and its containers, and removes its images. */
  stop(): Promise<void>;
}

export interface RunOptions {
  readonly environment?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
  readonly cwd?: string;
}

/** Installs missing Debian packages. Returns the reason if Docker cannot run here. */
export async function prepareDocker(): Promise<string | undefined> {
  if (process.platform !== 'linux') return `needs Linux, this is ${process.platform}`;
  if (process.getuid?.() !== 0) return 'needs root, to start a private Docker daemon';
  const missing = PROGRAMS.filter((program) => !isInstalled(program));
  if (missing.length === 0) return undefined;
  try {
    await run('apt-get', ['-q', 'update'], APT);
    await run('apt-get', ['-q', '-y', 'install', '--no-install-recommends', ...PACKAGES], APT);
  } catch (error) {
    const reason = (error instanceof Error ? error.message : String(error)).trim().split('\n').at(-1);
    return `needs ${missing.join(', ')}, which apt-get could not install: ${reason}`;
  }
  const stillMissing = PROGRAMS.filter((program) => !isInstalled(program));
  return stillMissing.length === 0
    ? undefined
    : `needs ${stillMissing.join(', ')}, which Debian's packages do not provide`;
}

/**
 * Starts a private daemon, with its socket, images and containers in a temporary directory. It leaves the host's
 * network unchanged: bridges are temporary, no firewall rules are added, and ports use the userland proxy. Set
 * `CARILLON_DOCKER_CACHE` to a folder to keep images and layers between runs. A detached daemon does not get the
 * terminal's Ctrl-C, so the caller can still remove containers.
 */
export async function startDockerDaemon({ isDetached = false } = {}): Promise<DockerDaemon> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-docker-'));
  const path = (name: string) => join(directory, name);
  const environment = {
    ...process.env,
    PATH: PATH,
    DOCKER_HOST: `unix://${path('docker.sock')}`,
    DOCKER_BUILDKIT: '0',
  };
  const log = await open(path('log'), 'w');
  const daemon = spawn(
    'dockerd',
    [
      `--host=unix://${path('docker.sock')}`,
      `--data-root=${process.env['CARILLON_DOCKER_CACHE'] || path('data')}`,
      `--exec-root=${path('exec')}`,
      `--pidfile=${path('pid')}`,
      '--bridge=none',
      '--iptables=false',
      '--ip6tables=false',
      '--ip-forward=false',
    ],
    { env: environment, stdio: ['ignore', log.fd, log.fd], detached: isDetached },
  );
  await log.close();
  // When signalled, the daemon stops its containers first.
  const stopOnExit = (): void => {
    daemon.kill('SIGTERM');
  };
  process.once('exit', stopOnExit);
  const exited = once(daemon, 'close').then(() => process.off('exit', stopOnExit));
  const docker: DockerDaemon = {
    socket: path('docker.sock'),
    run: async (program, args, options = {}) => {
      const env = { ...environment, ...options.environment };
      const { stdout } = await run(program, args, {
        env,
        cwd: options.cwd,
        timeout: options.timeoutMs ?? RUN_MS,
        maxBuffer: OUTPUT_MAX,
      });
      return stdout;
    },
    stop: async () => {
      daemon.kill('SIGTERM');
      await exited;
      // The daemon leaves the namespace for network-less containers mounted.
      await run('umount', [path('exec/netns/default')]).catch(() => {});
      await rm(directory, { recursive: true, force: true, maxRetries: 5 });
    },
  };
  await until('the Docker daemon responds', async () => {
    if (daemon.exitCode !== null) {
      const lines = (await readFile(path('log'), 'utf8')).trim().split('\n').slice(-10);
      await docker.stop();
      throw new Error(`dockerd exited with ${daemon.exitCode}:\n${lines.join('\n')}`);
    }
    return docker.run('docker', ['version']).catch(() => undefined);
  });
  if (process.env['CARILLON_DOCKER_CACHE']) await removeLeftovers(docker);
  return docker;
}

/** An interrupted run leaves its containers in the cache, from where they would restart and take the ports. */
async function removeLeftovers(docker: DockerDaemon): Promise<void> {
  for (const [kind, ...flags] of [['container', '--all'], ['volume']] as const) {
    const ids = (await docker.run('docker', [kind, 'ls', '--quiet', ...flags])).match(/\S+/g);
    if (ids !== null) await docker.run('docker', [kind, 'rm', '--force', ...ids]);
  }
  await docker.run('docker', ['network', 'prune', '--force']);
}

const run = promisify(execFile);
const PROGRAMS = ['dockerd', 'docker', 'docker-compose', 'debootstrap', 'iptables'] as const;
/** Docker's embedded DNS server needs `iptables`. */
const PACKAGES = ['docker.io', 'docker-compose', 'debootstrap', 'iptables'] as const;
const FOLDERS = ['/usr/sbin', '/usr/bin', '/sbin', '/bin'] as const;
/** Prefer Debian's client, which matches its daemon. */
const PATH = [...FOLDERS, process.env['PATH'] ?? ''].join(':');
const APT = { env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }, timeout: 300_000 };
const RUN_MS = 120_000;
const OUTPUT_MAX = 16 * 1_024 * 1_024;

function isInstalled(program: string): boolean {
  return FOLDERS.some((folder) => existsSync(join(folder, program)));
}
