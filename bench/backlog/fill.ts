/** Creates the data directories of three servers on which one job has a backlog. Nothing here is timed. */
import { existsSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster } from '../../src/api/cluster/schemas.ts';
import { type Connection, connect } from '../../src/client/connect.ts';
import { startCluster } from '../cluster.ts';
import { pause } from '../harness.ts';
import type { Progress } from '../progress.ts';

export const BACKLOG_JOB = 'backlog';
export const SERVERS = 3;

const RUNS_PER_REQUEST = 5_000;
const PRODUCERS = 2;
const JOIN_MS_MAX = 3_600_000;
const POLL_MS = 500;

/** Returns the directory that holds `s1` to `s3`. Fills it unless an earlier call has. */
export async function filledCluster(parent: string, size: number, progress: Progress): Promise<string> {
  const filledDirectory = join(parent, String(size));
  if (existsSync(filledDirectory)) return filledDirectory;
  const dataDirectory = `${filledDirectory}.partial`;
  await rm(dataDirectory, { recursive: true, force: true });
  await mkdir(dataDirectory, { recursive: true });
  // Sending the state to two servers is cheaper than having them apply every entry.
  const singleServer = await startCluster({ servers: 1, agents: 0, dataDirectory });
  await fill(singleServer.urls[0] ?? '', size, progress).finally(() => singleServer.close());
  progress.step(`backlog: two servers join, with ${size} runs waiting`);
  await (await startCluster({ servers: SERVERS, agents: 0, dataDirectory }, addServers)).close();
  await rename(dataDirectory, filledDirectory);
  return filledDirectory;
}

/** Enqueues runs with one request, and throws if any is rejected. */
export async function enqueue(
  carillon: Connection,
  name: string,
  count: number,
  firstCustomer = 0,
  tenants = 0,
): Promise<void> {
  const runs = Array.from({ length: count }, (_none, index) => ({
    payload: { customer: firstCustomer + index, template: 'order-confirmation' },
    ...(tenants > 0 && { headers: { tenant: String((firstCustomer + index) % tenants) } }),
  }));
  const response = await carillon.call('run-many', { name, body: { runs } });
  const rejected = response.runs.find(({ problem }) => problem !== undefined);
  if (rejected !== undefined) throw new Error(`a run was rejected: ${JSON.stringify(rejected)}`);
}

/** With `tenants`, the runs take turns at that many values of the header `tenant`. */
export async function fill(url: string, size: number, progress: Progress, tenants = 0): Promise<void> {
  const carillon = await connect(url, { note: () => {} });
  await carillon.put({ name: BACKLOG_JOB, schedule: '@manually', executor: 'worker', max_backlog: 10_000_000 });
  let sent = 0;
  const produce = async (): Promise<void> => {
    while (sent < size) {
      const first = sent;
      sent = Math.min(size, sent + RUNS_PER_REQUEST);
      if (first % 100_000 === 0) progress.step(`backlog: enqueued ${first} of ${size}`);
      await enqueue(carillon, BACKLOG_JOB, sent - first, first, tenants);
    }
  };
  await Promise.all(Array.from({ length: PRODUCERS }, produce));
  await carillon.close();
}

/** Adds the empty servers to the first server's cluster, and waits until they have caught up and vote. */
async function addServers([url]: readonly string[]): Promise<void> {
  for (const endMs = performance.now() + JOIN_MS_MAX; performance.now() < endMs; await pause(POLL_MS)) {
    // The server may not be listening yet.
    const response = await fetch(`${url}/v1/cluster`).catch(() => undefined);
    if (response?.ok !== true) continue;
    const { servers, waiting, settled } = (await response.json()) as Cluster;
    if (!settled) continue;
    if (servers.filter(({ role }) => role === 'voter').length === SERVERS) return;
    // The next poll shows whether this request had an effect.
    if (waiting[0] !== undefined) await fetch(`${url}/v1/cluster/servers/${waiting[0].name}`, { method: 'POST' });
  }
  throw new Error('the new servers did not become voters');
}
