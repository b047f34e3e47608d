/** Starts Redis and PostgreSQL on loopback with new data directories. Both sync a write before acknowledging it. */
import { execFile } from 'node:child_process';
import { chmod, chown, mkdir } from 'node:fs/promises';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '../../test/helpers/free-port.ts';
import { ChildGroup } from '../child-group.ts';
import type { Program } from '../debian-programs.ts';
import { pause, type SystemUnderTest, waitFor } from '../harness.ts';

export type Database = SystemUnderTest & { readonly children: ChildGroup };

export const REPLICAS = ['replica-1', 'replica-2'] as const;
/** A new replica's writes are durable only once it has rewritten its append-only file. */
const SYNCING_REPLICA = [
  'master_link_status:up',
  'aof_enabled:1',
  'aof_rewrite_in_progress:0',
  'aof_rewrite_scheduled:0',
];
const START_MS_MAX = 60_000;
const POLL_MS = 5;
/** Debian's `nobody` and `nogroup`, because PostgreSQL refuses to run as root. */
const NOBODY = 65_534;

export async function startRedis(program: Program): Promise<Database> {
  return addRedis(await ChildGroup.open(), program, 'redis');
}

/** The first URL is the primary's, and the others are those of its two replicas. */
export async function startReplicatedRedis(program: Program): Promise<Database> {
  const group = await ChildGroup.open();
  const primary = await addRedis(group, program, 'redis', ['--repl-diskless-sync-delay', '0']);
  const { hostname, port } = new URL(primary.urls[0] ?? '');
  const all = [primary];
  for (const name of REPLICAS) all.push(await addRedis(group, program, name, ['--replicaof', hostname, port]));
  const urls = all.flatMap((server) => server.urls);
  const isReplicating = async (): Promise<boolean> => {
    const [, ...replicas] = await Promise.all(urls.map((url) => probe(new URL(url), 'INFO\r\n')));
    return replicas.every((info) => SYNCING_REPLICA.every((line) => info.includes(line)));
  };
  if (!(await waitFor(isReplicating, START_MS_MAX))) {
    await group.close();
    throw new Error('the Redis replicas did not catch up');
  }
  return { ...primary, urls, processes: all.flatMap(({ processes }) => processes) };
}

async function addRedis(
  group: ChildGroup,
  { path, environment }: Program,
  name: string,
  flags: readonly string[] = [],
): Promise<Database> {
  const [port, data] = [await freePort(), join(group.directory, name)];
  await mkdir(data);
  const address = ['--bind', '127.0.0.1', '--port', String(port), '--dir', data];
  const durabilityFlags = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
  group.start(name, [path, ...address, ...durabilityFlags, '--maxclients', '19000', ...flags], { env: environment });
  return awaitStartup(group, name, `redis://127.0.0.1:${port}`);
}

export async function startPostgres({ path, environment }: Program): Promise<Database> {
  const group = await ChildGroup.open();
  const port = await freePort();
  const data = join(group.directory, 'postgres');
  const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};
  const options = { ...user, env: { PATH: '/usr/bin:/bin', ...environment }, cwd: '/' };
  await mkdir(data);
  await chmod(group.directory, 0o711);
  if (user.uid !== undefined) await chown(data, user.uid, user.gid);
  const database = ['--username', 'bench', '--auth', 'trust', '--encoding', 'UTF8', '--locale', 'C'];
  await promisify(execFile)(join(dirname(path), 'initdb'), ['--pgdata', data, ...database], options);
  const settings = [
    `port=${port}`,
    ...['listen_addresses=127.0.0.1', 'unix_socket_directories=', 'fsync=on', 'synchronous_commit=on'],
    // Each of the separate producers has its own connection pool.
    'max_connections=200',
  ];
  const stdio = ['ignore', 'ignore', 'pipe'] as const;
  group.start('postgres', [path, '-D', data, ...settings.flatMap((setting) => ['-c', setting])], {
    ...options,
    stdio: [...stdio],
  });
  return awaitStartup(group, 'postgres', `postgres://bench@127.0.0.1:${port}/postgres`);
}

async function awaitStartup(group: ChildGroup, name: string, url: string): Promise<Database> {
  try {
    await untilReady(group, url);
  } catch (error) {
    const stderrTail = group.stderrTail();
    await group.close();
    throw new Error(`${name} did not start: ${error instanceof Error ? error.message : error}\n${stderrTail}`);
  }
  return { urls: [url], processes: [group.measured(name)], children: group, close: () => group.close() };
}

/** Waits until the database has loaded its data and accepts requests. */
export async function untilReady(group: ChildGroup, url: string): Promise<void> {
  const endMs = performance.now() + START_MS_MAX;
  while (!(await isReady(new URL(url)))) {
    if (group.exitedChild !== undefined) throw new Error(`${group.exitedChild} exited`);
    if (performance.now() > endMs) throw new Error(`not ready within ${START_MS_MAX / 1_000} s`);
    await pause(POLL_MS);
  }
}

/** Probes in the database's own protocol, with `PING` or a startup message. */
async function isReady(url: URL): Promise<boolean> {
  const [request, expected] = url.protocol === 'redis:' ? ['PING\r\n', '+PONG'] : [startupMessage('bench'), 'R'];
  return (await probe(url, request)).startsWith(expected);
}

/** Returns the first chunk of the response, or an empty string. */
function probe({ hostname, port }: URL, request: string | Buffer): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(Number(port), hostname, () => socket.write(request));
    socket.once('data', (response) => {
      resolve(response.toString('latin1'));
      socket.destroy();
    });
    socket.once('error', () => resolve(''));
    socket.once('close', () => resolve(''));
  });
}

/** Version 3.0 of PostgreSQL's protocol. */
function startupMessage(user: string): Buffer {
  const text = Buffer.from(`user\0${user}\0database\0postgres\0\0`);
  const head = Buffer.alloc(8);
  head.writeInt32BE(head.length + text.length, 0);
  head.writeInt32BE(3 << 16, 4);
  return Buffer.concat([head, text]);
}
