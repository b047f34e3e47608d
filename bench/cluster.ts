/** A cluster to measure: a nats-server, servers and agents, each a process of its own. Servers only serve if there are agents. */
import { join } from 'node:path';
import { freePort } from '../test/helpers/free-port.ts';
import { findNatsServer } from '../test/helpers/nats-server.ts';
import { ChildGroup, childEnvironment } from './child-group.ts';
import { type MeasuredProcess, pause, type Target } from './harness.ts';
import { HttpConnection } from './http-client.ts';
import { LimitGroups } from './limits.ts';
import { carillon, FUNCTIONS } from './node.ts';
import { nodeNames, type Shape, USUAL_SHAPE } from './shape.ts';

const START_MS_MAX = 60_000;
const POLL_MS = 20;

export interface Cluster extends Target {
  readonly children: ChildGroup;
  readonly natsPort: number;
}

/** `addServers` is for servers that do not form the cluster by themselves, because one of them already has data. */
export async function startCluster(
  shape: Shape = USUAL_SHAPE,
  addServers?: (urls: readonly string[]) => Promise<void>,
): Promise<Cluster> {
  const group = await ChildGroup.open();
  const limits = new LimitGroups(shape.limits ?? {});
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
  const common = ['--cluster', 'bench', '--nats-url', `nats://127.0.0.1:${natsPort}`, '--log-level', 'warn'];
  const worker = ['--tag', 'my_role=web', '--functions-dir', FUNCTIONS];
  const program = shape.program ?? carillon(shape.runtimeFlags);
  const env = childEnvironment(shape.isFormat2);
  const start = (kind: 'server' | 'agent', name: string, own: readonly string[]) => {
    const directory = join(shape.dataDirectory ?? group.directory, name);
    const args = [kind, '--node-name', name, '--data-dir', directory, ...own, ...common];
    group.start(name, limits.command(name, [...program, ...args]), { env });
  };
  const serverSettings = shape.serverSettings ?? (shape.agents > 0 ? ['--slots', '0'] : worker);
  const { servers, agents } = nodeNames(shape);
  const urls: string[] = [];
  for (const name of servers) {
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    const doors = ['--http-addr', `127.0.0.1:${port}`, '--bootstrap-expect', String(shape.servers)];
    start('server', name, [...doors, ...serverSettings]);
    processes.push(group.measured(name, url));
    urls.push(url);
  }
  for (const name of agents) {
    start('agent', name, [...worker, ...(shape.agentSettings ?? [])]);
    processes.push(group.measured(name));
  }
  try {
    await addServers?.(urls);
    await untilComplete(urls, shape.servers + shape.agents, () => group.endedEarly, shape.startMsMax);
    limits.limitCpus();
  } catch (error) {
    const words = group.words();
    await close();
    throw new Error(`the cluster did not start: ${error instanceof Error ? error.message : error}\n${words}`);
  }
  return { urls, processes, children: group, natsPort, close };
}

/** Every server sees a leader and all nodes. */
export async function untilComplete(
  urls: readonly string[],
  nodes: number,
  ended: () => string | undefined,
  startMsMax: number = START_MS_MAX,
): Promise<void> {
  const endMs = performance.now() + startMsMax;
  const missing = new Set(urls);
  while (missing.size > 0) {
    const gone = ended();
    if (gone !== undefined) throw new Error(`${gone} ended`);
    if (performance.now() > endMs) throw new Error(`not complete within ${startMsMax / 1_000} s`);
    for (const url of [...missing]) if (await isComplete(url, nodes)) missing.delete(url);
    await pause(POLL_MS);
  }
}

async function isComplete(url: string, nodes: number): Promise<boolean> {
  const connection = new HttpConnection(url);
  try {
    const { status, body } = await connection.call('GET', '/v1/members');
    if (status !== 200) return false;
    const members = JSON.parse(body.toString('utf8')) as readonly { is_alive: boolean; is_leader: boolean }[];
    const alive = members.filter(({ is_alive }) => is_alive).length;
    return alive === nodes && members.some(({ is_leader }) => is_leader);
  } catch {
    // It does not listen yet.
    return false;
  } finally {
    connection.close();
  }
}
