import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { createInbox, type NatsConnection } from 'nats';
import { fileOfDebianPackage, findOnPath, isExecutable } from './debian-package.ts';
import { freePort } from './free-port.ts';
import { projectRoot } from './project-root.ts';

export interface NatsServer {
  /** Includes the token. */
  readonly url: string;
  readonly port: number;
  readonly token: string;
  readonly pid: number;
  /** Stops it from keeping the test process alive, in case a test fails before stopping it. */
  unref(): void;
  /** Resolves once the process has exited. `SIGKILL` simulates a crash. */
  stop(signal?: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  /** Reloads with this configuration, keeping its connections. */
  reload(config: string): Promise<void>;
}

export interface NatsServerOptions {
  /** Default: 127.0.0.1. */
  readonly host?: string;
  /** Default: a free port. Set it to restart a server at the same address. */
  readonly port?: number;
  readonly token?: string;
  /** Additional lines for the configuration file. */
  readonly config?: string;
  /** Default: what `findNatsServer` finds. */
  readonly binary?: string;
}

/** Starts a real nats-server on loopback with a token. It is killed when this process exits. */
export async function startNatsServer(options: NatsServerOptions = {}): Promise<NatsServer> {
  const { host = '127.0.0.1', token = randomBytes(16).toString('hex'), config = '' } = options;
  const port = options.port ?? (await freePort(host));
  const binary = options.binary ?? (await findNatsServer());
  const directory = await mkdtemp(join(tmpdir(), 'carillon-nats-'));
  const file = join(directory, 'nats.conf');
  const write = (lines: string) =>
    writeFile(file, `host: ${host}\nport: ${port}\nauthorization { token: "${token}" }\n${lines}\n`);
  await write(config);
  const child = spawn(binary, ['--config', file], { stdio: ['ignore', 'ignore', 'pipe'] });
  const killOnExit = (): void => {
    child.kill('SIGKILL');
  };
  process.once('exit', killOnExit);
  const exited = new Promise<void>((resolve) => {
    child.once('close', () => resolve());
  }).then(() => {
    process.off('exit', killOnExit);
    return rm(directory, { recursive: true, force: true });
  });
  const logLines = createInterface({ input: child.stderr });
  await new Promise<void>((resolve, reject) => {
    const lines: string[] = [];
    child.once('error', reject);
    child.once('close', () => reject(new Error(`nats-server ended before it was ready:\n${lines.join('\n')}`)));
    logLines.on('line', (line) => {
      if (lines.length < LOG_LINES_MAX) lines.push(line);
      // The route port opens after the server has reported that it is ready.
      const isClustered = lines.some((one) => one.includes('Cluster:'));
      if (line.includes(isClustered ? 'Listening for route connections' : 'Server is ready')) resolve();
    });
  });
  return {
    url: `nats://${token}@${host}:${port}`,
    port,
    token,
    pid: child.pid ?? 0,
    unref: () => setKeepAlive(child, false),
    stop: (signal = 'SIGTERM') => {
      setKeepAlive(child, true);
      child.kill(signal);
      return exited;
    },
    async reload(lines) {
      await write(lines);
      const reloaded = new Promise<void>((resolve, reject) => {
        const onOutput = (line: string): void => {
          if (!/Reloaded server configuration|Failed to reload/.test(line)) return;
          logLines.off('line', onOutput);
          if (line.includes('Failed')) reject(new Error(line));
          else resolve();
        };
        logLines.on('line', onOutput);
      });
      child.kill('SIGHUP');
      await reloaded;
    },
  };
}

/**
 * Looks for nats-server in `NATS_SERVER`, on the PATH, and in Debian's package, which is unpacked once under
 * `node_modules/.cache` and needs no root. Throws if there is none, so that tests fail instead of being skipped.
 */
export async function findNatsServer(): Promise<string> {
  const configured = process.env['NATS_SERVER'];
  if (configured !== undefined && configured !== '') {
    if (await isExecutable(configured)) return configured;
    throw new Error(`NATS_SERVER is set to ${configured}, which cannot be executed`);
  }
  const onPath = await findOnPath('nats-server');
  if (onPath !== undefined) return onPath;
  try {
    return await fileOfDebianPackage('nats-server', 'usr/sbin/nats-server');
  } catch (error) {
    const reason = (error instanceof Error ? error.message : String(error)).trim().split('\n').at(-1);
    throw new Error(`this test needs a nats-server: put one on the PATH (Debian's package is unavailable: ${reason})`);
  }
}

/** The version that the packages contain. Unless it is installed, it is built once, which needs Go. */
export async function bundledNatsServer(): Promise<string> {
  const script = join(projectRoot(), 'scripts/prerequisites.mjs');
  return (await promisify(execFile)(process.execPath, [script, 'nats'])).stdout.trim();
}

const LOG_LINES_MAX = 200;

function setKeepAlive(child: ChildProcess, keepAlive: boolean): void {
  for (const part of [child, child.stderr as Socket | null]) {
    if (keepAlive) part?.ref();
    else part?.unref();
  }
}

/** Publishes an empty request. Without a subscriber, NATS sends "no responders" before the flush completes. */
export async function hasSubscriber(client: NatsConnection, subject: string): Promise<boolean> {
  const reply = createInbox();
  let hasListener = true;
  const subscription = client.subscribe(reply, {
    callback: (_error, { headers }) => {
      if (headers?.status === '503') hasListener = false;
    },
  });
  client.publish(subject, '', { reply });
  await client.flush();
  subscription.unsubscribe();
  return hasListener;
}
