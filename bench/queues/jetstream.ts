/** Three NATS servers with JetStream on loopback, which sync every write. */
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { freePort } from '../../test/helpers/free-port.ts';
import { findNatsServer } from '../../test/helpers/nats-server.ts';
import { ChildGroup } from '../child-group.ts';
import { type SystemUnderTest, waitFor } from '../harness.ts';
import { importLibraries } from './peers.ts';

const NAMES = ['n1', 'n2', 'n3'];
const START_MS_MAX = 30_000;

/** Returns undefined for a server older than 2.`minorVersion`. */
export async function findJetStream(minorVersion: number): Promise<string | undefined> {
  const program = await findNatsServer();
  const { stdout } = await promisify(execFile)(program, ['--version']);
  return Number(/v2\.(\d+)\./.exec(stdout)?.[1]) < minorVersion ? undefined : program;
}

export async function startJetStream(program: string): Promise<SystemUnderTest> {
  const group = await ChildGroup.open();
  const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  const servers: Record<'name' | 'listen' | 'route' | 'http', string>[] = [];
  for (const name of NAMES)
    servers.push({ name, listen: await address(), route: await address(), http: await address() });
  const routes = servers.map(({ route }) => `nats://${route}`);
  for (const { name, listen, route, http } of servers) {
    const file = join(group.directory, `${name}.conf`);
    const jetstream = { store_dir: join(group.directory, name), sync_interval: 'always' };
    const cluster = { name: 'bench', listen: route, routes };
    await writeFile(file, JSON.stringify({ server_name: name, listen, http, jetstream, cluster }, null, 2));
    group.start(name, [program, '--config', file]);
  }
  const urls = servers.map(({ listen }) => `nats://${listen}`);
  const isReady = async (): Promise<boolean> =>
    (await Promise.all(servers.map(({ http }) => isLeaderOfFullCluster(http)))).includes(true) &&
    (await Promise.all(urls.map(canCreateStream))).every(Boolean);
  if (!(await waitFor(isReady, START_MS_MAX))) {
    const stderrTail = group.stderrTail();
    await group.close();
    throw new Error(`JetStream did not start:\n${stderrTail}`);
  }
  return { urls, processes: NAMES.map((name) => group.measured(name)), children: group, close: () => group.close() };
}

interface Status {
  readonly config: { readonly sync_always?: boolean };
  /** Only the leader lists the replicas. */
  readonly meta_cluster?: { readonly replicas?: readonly { readonly current: boolean }[] };
}

async function isLeaderOfFullCluster(monitor: string): Promise<boolean> {
  try {
    const { config, meta_cluster } = (await (await fetch(`http://${monitor}/jsz`)).json()) as Status;
    const followers = meta_cluster?.replicas?.filter(({ current }) => current);
    return config.sync_always === true && followers?.length === NAMES.length - 1;
  } catch {
    // It is not listening yet.
    return false;
  }
}

/** For a moment after the election, a request for a replicated stream can be refused or go unanswered. */
async function canCreateStream(url: string, index: number): Promise<boolean> {
  const { connect, jetstreamManager } = await importLibraries();
  const connection = await connect({ servers: [url] });
  try {
    const { streams } = await jetstreamManager(connection, { checkAPI: false });
    const name = `probe-${index}`;
    await streams.add({ name, storage: 'file', num_replicas: NAMES.length });
    return await streams.delete(name);
  } catch {
    return false;
  } finally {
    await connection.close();
  }
}
