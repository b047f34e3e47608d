/** Servers of this build and the previous release agree on the state, wherever the cluster's log began. */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { KNOWN_LEVEL, OLDEST_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { distrustState } from '../../src/scheduler/storage/open-state.ts';
import { readStateNames } from '../../src/scheduler/storage/state-names.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { Cluster, SERVERS } from '../helpers/cluster.ts';
import { carillon, MAIN_COMMAND, metricOf, until } from '../helpers/dev-node.ts';
import { releasedMain } from '../helpers/released-build.ts';
import { untilMigrated } from '../released/migration.ts';

const RELEASE = [process.execPath, await releasedMain()] as const;
const OLD_LOG_LEVEL = 13;
const hold = (level: number) => ['--hold-feature-level', String(level)];
const SNAPSHOT = /the log begins at an older feature level.*installed a snapshot/s;
/** Servers compare their states every ten seconds. */
const COMPARISON_TIMEOUT_MS = 90_000;

function untilLevel(cluster: Cluster, level: number): Promise<true> {
  return until(`level ${level}`, async () => (await cluster.status())['feature_level'] === level || undefined);
}

/** Today's rules would store other rows for these runs: they count statistics, and group the error by its message. */
async function startWithOldLog(names: readonly string[]): Promise<Cluster> {
  const cluster = await Cluster.create({ command: RELEASE, expect: names.length, serverArgs: ['--slots', '2'] });
  await cluster.startServers(names, hold(OLD_LOG_LEVEL));
  await cluster.untilMembers(names.length);
  const body = { name: 'old', schedule: '@manually', targets: 1, command: `echo '{"error":"no disk"}'; exit 3` };
  await cluster.call('POST', '/v1/jobs', { body, status: 201 });
  for (let run = 0; run < 3; run += 1) await cluster.call('POST', '/v1/jobs/old/run?wait=true');
  assert.equal((await cluster.status())['feature_level'], OLD_LOG_LEVEL);
  for (const name of names) await cluster.restart(name, hold(OLDEST_LEVEL));
  await untilLevel(cluster, OLDEST_LEVEL);
  // An entry after the raise stores the commit index.
  await tick(cluster);
  return cluster;
}

function tick(cluster: Cluster): Promise<unknown> {
  return cluster.call('POST', '/v1/jobs', {
    body: { name: 'tick', schedule: '@manually', command: 'true' },
    status: 201,
  });
}

/** Keeps writing, because the time in the log advances only with new entries. */
async function assertSameHashes(cluster: Cluster): Promise<void> {
  const servers = [...cluster.servers.values()];
  const counts = (outcome: string) =>
    Promise.all(servers.map((server) => metricOf(server, `carillon_state_comparisons_total{outcome="${outcome}"}`)));
  const before = await counts('equal');
  const haveCompared = async () => {
    await tick(cluster);
    assert.deepEqual(new Set(await counts('different')), new Set([0]));
    return (await counts('equal')).every((count, at) => count >= (before[at] ?? 0) + servers.length - 1) || undefined;
  };
  await until('all servers have compared their states', haveCompared, COMPARISON_TIMEOUT_MS);
}

async function addEmpty(cluster: Cluster, name: string, command = MAIN_COMMAND): Promise<string> {
  const spawned = await cluster.spawn('server', name, hold(OLDEST_LEVEL), command);
  await until(`${name} is added`, async () => (await cluster.cli('cluster', 'add', name)).code === 0 || undefined);
  cluster.servers.set(name, await spawned.up);
  await cluster.call('GET', '/v1/jobs/tick?consistent=true', { server: name, status: 200 });
  return spawned.log();
}

async function spoilState(cluster: Cluster, name: string, how: 'missing' | 'damaged'): Promise<void> {
  await cluster.stop(name);
  const directory = await cluster.directoryOf(name);
  const disk = await openSystemDisk(directory);
  const state = (await readStateNames(disk)).name;
  if (how === 'damaged') await distrustState(disk, state, 'it is wrong');
  await disk.close();
  if (how === 'missing') await rm(join(directory, state), { recursive: true });
}

test('an empty server reaches the same hash under a leader of either release, and can be rolled back', async (t) => {
  const cluster = await startWithOldLog(['s1']);
  t.after(() => cluster.close());

  assert.match(await addEmpty(cluster, 's2'), SNAPSHOT);
  await assertSameHashes(cluster);
  await cluster.restart('s1', undefined, MAIN_COMMAND);
  assert.match(await addEmpty(cluster, 's3'), SNAPSHOT);
  await assertSameHashes(cluster);

  await cluster.stop('s3', 'SIGKILL');
  await cluster.startServer('s3');
  await assertSameHashes(cluster);
});

test('servers rebuild a missing or damaged state to the same hash, and can be rolled back', async (t) => {
  const cluster = await startWithOldLog(SERVERS);
  t.after(() => cluster.close());

  for (const [name, how] of [
    ['s2', 'missing'],
    ['s3', 'damaged'],
  ] as const) {
    await spoilState(cluster, name, how);
    await cluster.startServer(name, undefined, MAIN_COMMAND);
  }
  await assertSameHashes(cluster);

  await cluster.restart('s3');
  await assertSameHashes(cluster);
});

test('a single server rebuilds its state from a log that began at an older level, also after the upgrade', async (t) => {
  const cluster = await startWithOldLog(['s1']);
  t.after(() => cluster.close());
  const read = () =>
    Promise.all(
      ['/v1/jobs/old', '/v1/jobs/old/executions'].map(
        async (path) => (await cluster.call('GET', `${path}?consistent=true`, { status: 200 })).text,
      ),
    );
  cluster.command = undefined;
  await cluster.restart('s1', []);
  await untilLevel(cluster, KNOWN_LEVEL);
  await untilMigrated([cluster.node('s1')]);
  const before = await read();

  for (const how of ['missing', 'damaged'] as const) {
    await spoilState(cluster, 's1', how);
    await cluster.startServer('s1');

    assert.deepEqual(await read(), before, how);
  }
  await spoilState(cluster, 's1', 'damaged');
  const recovered = await carillon(['cluster', 'recover', '--data-dir', await cluster.directoryOf('s1')]);
  assert.equal(recovered.code, 0, recovered.error);
  await cluster.startServer('s1');
  assert.equal((await read())[1], before[1]);
});

test('a new cluster that holds the previous level agrees with an empty server of that release', async (t) => {
  const cluster = await Cluster.create({ expect: 1 });
  t.after(() => cluster.close());
  await cluster.startServer('s1', hold(OLDEST_LEVEL));
  await tick(cluster);

  await addEmpty(cluster, 's2', RELEASE);

  await assertSameHashes(cluster);
});

test('servers of both releases form a cluster at the previous level, and agree', async (t) => {
  const cluster = await Cluster.create();
  t.after(() => cluster.close());

  await Promise.all(SERVERS.map((name) => cluster.startServer(name, [], name === 's1' ? RELEASE : MAIN_COMMAND)));

  await assertSameHashes(cluster);
  assert.equal((await cluster.status())['feature_level'], OLDEST_LEVEL);
});

test('a server refuses a cluster that holds an older level, and the previous release starts on its directory', async (t) => {
  const cluster = await Cluster.create({ command: RELEASE });
  t.after(() => cluster.close());
  await cluster.startServers(SERVERS, hold(OLDEST_LEVEL - 1));
  await tick(cluster);
  await cluster.stop('s3');

  for (const name of ['s3', 'empty']) {
    const { code, error } = await (await cluster.spawn('server', name, [], MAIN_COMMAND)).ended;

    assert.notEqual(code, 0);
    assert.match(error, /0\.17.*hold-feature-level/s, name);
  }
  await cluster.startServer('s3');
  await assertSameHashes(cluster);
});
