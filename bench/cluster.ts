/** Starts a nats-server, servers and agents as separate processes. Servers run jobs only if there are no agents. */
import { join } from 'node:path';
import { freePort } from '../test/helpers/free-port.ts';
import { findNatsServer } from '../test/helpers/nats-server.ts';
import { ChildGroup, childEnvironment } from './child-group.ts';
import { type ClusterConfig, DEFAULT_CLUSTER, nodeNames } from './cluster-config.ts';
import { pause, type SystemUnderTest } from './harness.ts';
import { HttpConnection } from './http-client.ts';
import { LimitGroups } from './limits.ts';
import { carillon, FUNCTIONS } from './node.ts';
import type { MeasuredProcess } from './processes.ts';

const START_MS_MAX = 60_000;
const POLL_MS = 20;

export interface Cluster extends SystemUnderTest {
  readonly children: ChildGroup;
  readonly natsPort: number;
}

/** `addServers` is for servers that do not form the cluster by themselves, because one of them already has data. */
export async function startCluster(
  config: ClusterConfig = DEFAULT_CLUSTER,
  addServers?: (urls: readonly string[]) => Promise<void>,
): Promise<Cluster> {
  const group = await ChildGroup.open();
  const limits = new LimitGroups(config.limits ?? {});
  const processes: MeasuredProcess[] = [];
  const close = async () => {
    limits.freeCpus();
    await group.close();
    await limits.remove();
  };
  const natsPort = await freePort();
  const monitorPort = await freePort();
  const natsArgs = ['-a', '127.0.0.1', '-p', String(natsPort), '-m', String(monitorPort)];
  const { pid } = group.start('nats', [await findNatsServer(), ...natsArgs]);
  processes.push({ name: 'nats', pid, monitorUrl: `http://127.0.0.1:${monitorPort}` });
  const commonFlags = ['--cluster', 'bench', '--nats-url', `nats://127.0.0.1:${natsPort}`, '--log-level', 'warn'];
  const workerFlags = ['--tag', 'my_role=web', '--functions-dir', FUNCTIONS];
  const program = config.program ?? carillon(config.runtimeFlags);
  const env = childEnvironment();
  const start = (kind: 'server' | 'agent', name: string, nodeFlags: readonly string[]) => {
    const directory = join(config.dataDirectory ?? group.directory, name);
    const args = [kind, '--node-name', name, '--data-dir', directory, ...nodeFlags, ...commonFlags];
    group.start(name, limits.command(name, [...program, ...args]), { env });
  };
  const serverSettings = config.serverSettings ?? (config.agents > 0 ? ['--slots', '0'] : workerFlags);
  const { servers, agents } = nodeNames(config);
  const urls: string[] = [];
  for (const name of servers) {
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    const serverFlags = ['--http-addr', `127.0.0.1:${port}`, '--bootstrap-expect', String(config.servers)];
    start('server', name, [...serverFlags, ...serverSettings]);
    processes.push(group.measured(name, url));
    urls.push(url);
  }
  for (const name of agents) {
    start('agent', name, [...workerFlags, ...(config.agentSettings ?? [])]);
    processes.push(group.measured(name));
  }
  try {
    await addServers?.(urls);
    await untilClusterReady(urls, config.servers + config.agents, () => group.exitedChild, config.startMsMax);
    limits.limitCpus();
  } catch (error) {
    const stderrTail = group.stderrTail();
    await close();
    throw new Error(`the cluster did not start: ${error instanceof Error ? error.message : error}\n${stderrTail}`);
  }
  return { urls, processes, children: group, natsPort, close };
}

/** Waits until every server sees a leader and all nodes. */
export async function untilClusterReady(
  urls: readonly string[],
  nodes: number,
  findExitedChild: () => string | undefined,
  startMsMax: number = START_MS_MAX,
): Promise<void> {
  const endMs = performance.now() + startMsMax;
  const pendingUrls = new Set(urls);
  while (pendingUrls.size > 0) {
    const exited = findExitedChild();
    if (exited !== undefined) throw new Error(`${exited} exited`);
    if (performance.now() > endMs) throw new Error(`not all nodes joined within ${startMsMax / 1_000} s`);
    for (const url of [...pendingUrls]) if (await seesAllNodes(url, nodes)) pendingUrls.delete(url);
    await pause(POLL_MS);
  }
}

async function seesAllNodes(url: string, nodes: number): Promise<boolean> {
  const connection = new HttpConnection(url);
  try {
    const { status, body } = await connection.call('GET', '/v1/members');
    if (status !== 200) return false;
    const members = JSON.parse(body.toString('utf8')) as readonly { is_alive: boolean; is_leader: boolean }[];
    const alive = members.filter(({ is_alive }) => is_alive).length;
    return alive === nodes && members.some(({ is_leader }) => is_leader);
  } catch {
    // Not listening yet.
    return false;
  } finally {
    connection.close();
  }
}
