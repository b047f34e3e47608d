/** The manual's remedies for low disk space, on three servers whose small disks a backlog has filled. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { Cluster } from '../helpers/cluster.ts';
import { until } from '../helpers/dev-node.ts';
import { SmallDisks } from '../helpers/small-disks.ts';

const OPTIONS = {
  skip: process.getuid?.() === 0 ? false : 'only root may mount a small file system',
};
const SERVERS = ['s1', 's2', 's3'];
const BACKLOG_MIB = 100;
const RUNS_PER_MIB = 50;
/** Below half of the default `min-free-mib`, so that no work starts, and too little for a copy of the backlog. */
const FREE_MIB = 45;
/** What may stay in use: the end of the log, and LevelDB's write buffer. */
const USED_MIB_MAX = 40;
const RECOVERY_MS = 120_000;

async function setup(context: TestContext) {
  const cluster = await Cluster.create();
  const disks = await SmallDisks.open();
  context.after(() => cluster.close().finally(() => disks.close()));
  cluster.command = disks.command;
  for (const name of SERVERS) await disks.mount(await cluster.directoryOf(name), 600);
  await Promise.all(SERVERS.map((name) => cluster.startServer(name)));
  await cluster.untilNewestLevel();
  for (const name of ['flood', 'mail']) await cluster.call('PUT', `/v1/queues/${name}`, { body: {} });
  for (let mib = 0; mib < BACKLOG_MIB; mib += 1) {
    const runs = Array.from({ length: RUNS_PER_MIB }, () => ({ payload: randomBytes(15_000).toString('base64') }));
    await cluster.call('POST', '/v1/jobs/flood/runs', { body: { runs }, status: 202 });
  }
  const untilEnqueueGets = (status: number) =>
    until(
      `enqueueing gets ${status}`,
      async () => (await cluster.anyServer.call('POST', '/v1/jobs/mail/run?wait=false')).status === status || undefined,
      RECOVERY_MS,
    );
  const untilUsed = (mib: number) =>
    until(
      `at most ${mib} MiB are in use`,
      async () => Math.max(...(await disks.usedMib())) <= mib || undefined,
      RECOVERY_MS,
    ).catch(async (error) => {
      const logs = [...cluster.servers.values()].map((server) => server.log());
      assert.fail([error.message, await disks.usageText().catch(String), ...logs].join('\n'));
    });
  return {
    cluster,
    async fillDisks() {
      // Otherwise the log's space alone would end the shortage.
      await untilUsed(BACKLOG_MIB + USED_MIB_MAX);
      await disks.leaveFree(FREE_MIB);
      await untilEnqueueGets(507);
    },
    async assertRecovers() {
      await untilUsed(USED_MIB_MAX);
      await untilEnqueueGets(202);
      for (const server of cluster.servers.values())
        assert.equal((await server.call('GET', '/v1/jobs/mail')).status, 200);
    },
  };
}

test('deleting a queue frees full disks, even if all servers are killed right afterwards', OPTIONS, async (context) => {
  const { cluster, fillDisks, assertRecovers } = await setup(context);
  await fillDisks();

  await cluster.call('DELETE', '/v1/jobs/flood');
  await Promise.all(SERVERS.map((name) => cluster.stop(name, 'SIGKILL')));
  await Promise.all(SERVERS.map((name) => cluster.startServer(name)));

  await assertRecovers();
});

test('purging a queue frees full disks', OPTIONS, async (context) => {
  const { cluster, fillDisks, assertRecovers } = await setup(context);
  await fillDisks();

  await cluster.call('POST', '/v1/queues/flood/purge?delete_payloads=true', { body: {}, status: 202 });

  await assertRecovers();
});

test('a shorter retention frees full disks', OPTIONS, async (context) => {
  const { cluster, fillDisks, assertRecovers } = await setup(context);
  await cluster.call('POST', '/v1/queues/flood/purge', { body: {}, status: 202 });
  await until(
    'all runs have ended',
    async () => (await cluster.call('GET', '/v1/queues/flood/purge')).body['done'] === true || undefined,
    RECOVERY_MS,
  );
  await fillDisks();

  await cluster.call('PUT', '/v1/queues/flood', { body: { keep_runs: 5, keep_results_for: '0s' } });

  await assertRecovers();
});
