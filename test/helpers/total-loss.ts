/** Destroys a cluster under load, after failovers and an outage of its backup store, and restores it from the archive. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { openBackup } from '../../src/backup/backup-file.ts';
import { connect } from '../../src/client/connect.ts';
import { Cluster } from './cluster.ts';
import { carillon, type DevNode, MAIN_COMMAND, metricOf, startDevNode, temporaryDirectory, until } from './dev-node.ts';

export interface TestStore {
  readonly location: string;
  readonly variables: Readonly<Record<string, string>>;
  setAvailable(isAvailable: boolean): Promise<unknown>;
}

const LOSS_MS_MAX = 10_000;
const WAIT_MS_MAX = 600_000;
const WRITE_EVERY_MS = 20;
const RUNS_PER_REQUEST = 1_000;

export async function checkTotalLoss(t: TestContext, store: TestStore, backlog: number): Promise<void> {
  const cluster = await startCluster(t, store);
  const cli = async (node: DevNode, ...words: string[]): Promise<string> => {
    const { code, error } = await carillon(words, { ...store.variables, CARILLON_URL: node.url });
    assert.equal(code, 0, error);
    return error;
  };
  const untilLag = (what: string, matches: (seconds: number) => boolean): Promise<true> =>
    until(what, async () => matches(await lagOf(cluster)) || undefined, WAIT_MS_MAX);
  const load = new Load(cluster);
  t.after(() => load.stop());
  await fill(cluster, backlog);
  for (let failover = 0; failover < 3; failover += 1) {
    const leader = await cluster.leader();
    await cluster.stop(leader, 'SIGKILL');
    await cluster.startServer(leader);
    await load.continueFor(1_000);
  }
  await store.setAvailable(false);
  await untilLag('the outage shows', (seconds) => seconds > 6);
  await load.continueFor(500);
  const folder = await temporaryDirectory();
  const [taken, replayed] = [join(folder, 'taken'), join(folder, 'replayed')];
  await cli(cluster.anyServer, 'backup', taken);
  await store.setAvailable(true);
  await untilLag('shipping has caught up', (seconds) => seconds < 5);
  const [target] = await Promise.all([startDevNode(), load.continueFor(LOSS_MS_MAX + 1_000)]);
  t.after(() => target.stop('SIGKILL'));

  const lostMs = performance.now();
  const directories = [...cluster.servers.values()].map(({ directory }) => directory);
  await Promise.all([cluster.close(), load.stop()]);
  for (const directory of directories) await rm(directory, { recursive: true });
  const messages = await cli(target, 'restore', store.location, '--keep-waiting');

  assert.match(messages, /some may have run after .* carillon job resume --all/);
  await cli(target, 'job', 'resume', '--all');
  const [restoredBacklog, written] = await Promise.all([drain(target, 'backlog'), drain(target, 'load')]);
  assert.deepEqual(restoredBacklog, [...Array(backlog).keys()]);
  const kept = new Set(written);
  assert.equal(kept.size, written.length);
  const lostAgesMs = [...load.acknowledgedMs].flatMap(([number, atMs]) => (kept.has(number) ? [] : lostMs - atMs));
  const lossMs = Math.round(Math.max(0, ...lostAgesMs));
  t.diagnostic(`restored ${kept.size} writes, and lost the last ${lossMs} ms`);
  assert.ok(lossMs <= LOSS_MS_MAX, `a write from ${lossMs} ms before the loss is missing`);
  const { head, end } = await openBackup(taken);
  await cli(target, 'backup', replayed, '--archive', store.location, '--as-of', `entry:${head.index}`);
  const copy = await openBackup(replayed);
  assert.deepEqual([copy.head, copy.end], [head, end]);
}

async function startCluster(t: TestContext, { location, variables }: TestStore): Promise<Cluster> {
  const settings = { ...variables, CARILLON_BACKUP_DIR: location, CARILLON_BACKUP_CONTINUOUS: 'true' };
  const cluster = await Cluster.start({
    command: ['env', ...Object.entries(settings).map((pair) => pair.join('=')), ...MAIN_COMMAND],
  });
  t.after(() => cluster.close());
  await cluster.untilNewestLevel();
  for (const name of ['backlog', 'load'])
    await cluster.call('POST', '/v1/jobs', {
      body: { name, schedule: '@manually', executor: 'worker', max_backlog: 1e6 },
      status: 201,
    });
  await until(
    'the archive has started',
    async () => {
      const { code } = await carillon(['backup', 'show', location], variables);
      return code === 0 || undefined;
    },
    WAIT_MS_MAX,
  );
  return cluster;
}

async function lagOf(cluster: Cluster): Promise<number> {
  const leader = cluster.servers.get(await cluster.leader()) as DevNode;
  return metricOf(leader, 'carillon_backup_lag_seconds').catch(() => Number.NaN);
}

async function fill(cluster: Cluster, count: number): Promise<void> {
  const client = await connect(
    [...cluster.servers.values()].map(({ url }) => url),
    { note: () => {} },
  );
  for (let first = 0; first < count; first += RUNS_PER_REQUEST) {
    const length = Math.min(RUNS_PER_REQUEST, count - first);
    await client.getQueue('backlog').enqueueMany(Array.from({ length }, (_none, at) => ({ payload: first + at })));
  }
  await client.close();
}

/** Returns the payloads in the order in which their runs start. */
async function drain(node: DevNode, name: string): Promise<readonly number[]> {
  const client = await connect(node.url, { note: () => {} });
  try {
    const queue = client.getQueue<number, void>(name);
    const { waiting } = await queue.counts();
    const payloads: number[] = [];
    queue.work(async (payload) => void payloads.push(payload), { slots: 100 });
    await until(`${name} is drained`, async () => payloads.length >= waiting || undefined, WAIT_MS_MAX);
    return payloads;
  } finally {
    await client.close();
  }
}

/** Enqueues consecutive numbers, without retries. */
class Load {
  readonly acknowledgedMs = new Map<number, number>();
  readonly #running: Promise<void>;
  #latestMs = 0;
  #isStopped = false;

  constructor(cluster: Cluster) {
    this.#running = this.#write(cluster);
  }

  async continueFor(ms: number): Promise<void> {
    const untilMs = performance.now() + ms;
    await until('writes succeed', async () => this.#latestMs > untilMs || undefined, ms + 60_000);
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async #write(cluster: Cluster): Promise<void> {
    for (let payload = 0; !this.#isStopped; payload += 1) {
      const [server] = cluster.servers.values();
      const reply = await server
        ?.call('POST', '/v1/jobs/load/run?wait=false', { body: { payload } })
        .catch(() => undefined);
      if (reply?.status === 202) {
        this.#latestMs = performance.now();
        this.acknowledgedMs.set(payload, this.#latestMs);
      }
      await pause(WRITE_EVERY_MS);
    }
  }
}
