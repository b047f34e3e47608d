/** Small disks that large results, or another program, fill faster than a server measures them. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Cluster } from '../helpers/cluster.ts';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { SmallDisks } from '../helpers/small-disks.ts';

const OPTIONS = { skip: process.getuid?.() === 0 ? false : 'only root may mount a small file system' };
const WAIT_MS = 180_000;
const RUNS = 200;
const BACKLOG = { runs: Array.from({ length: RUNS }, (_, payload) => ({ payload })) };

async function largeResultCommand(): Promise<string> {
  const file = join(await temporaryDirectory(), 'result');
  await writeFile(file, `result="${randomBytes(600_000).toString('base64')}"\n`);
  return `cat ${file} >$CARILLON_REPORT`;
}

async function openDisks(context: TestContext): Promise<SmallDisks> {
  const disks = await SmallDisks.open();
  context.after(() => disks.close());
  return disks;
}

test(
  'a server outlasts large results, and restarts and deletes them after another program has filled its disk',
  OPTIONS,
  async (context) => {
    const [disks, directory] = [await openDisks(context), await temporaryDirectory()];
    await disks.mount(directory, 280);
    const start = () => startDevNode({ directory, command: disks.command, args: ['--slots', '32'] });
    const untilReserved = () =>
      until('the reserve is complete', async () => (await disks.reserveMib(directory)) === 48 || undefined, WAIT_MS);
    const first = await start();
    await untilReserved();
    await first.call('PUT', '/v1/queues/big', { body: { command: await largeResultCommand() } });
    await first.call('POST', '/v1/jobs/big/runs', { body: BACKLOG });
    await until(
      'no more work starts',
      async () => (await first.call('GET', '/readyz?verbose')).text.includes('no work starts here') || undefined,
      WAIT_MS,
    );
    await first.stop('SIGKILL');
    const filler = await disks.fill(directory);

    const second = await start();
    const deletion = await second.call('DELETE', '/v1/jobs/big');

    assert.equal(deletion.status, 200);
    assert.match(second.log(), /released the disk reserve of 48 MiB to start/);
    await until(
      'jobs are accepted again',
      async () => (await second.call('PUT', '/v1/queues/mail', { body: {} })).status < 300 || undefined,
      WAIT_MS,
    );
    await rm(filler);
    await untilReserved();
    await second.stop();
  },
);

test(
  "an agent's large results wait for the servers' disks, and all arrive once these are enlarged",
  OPTIONS,
  async (context) => {
    const [disks, cluster] = [await openDisks(context), await Cluster.create()];
    context.after(() => cluster.close());
    cluster.command = disks.command;
    const servers = ['s1', 's2', 's3'];
    for (const name of servers) await disks.mount(await cluster.directoryOf(name), 140);
    await Promise.all(servers.map((name) => cluster.startServer(name)));
    await cluster.untilNewestLevel();
    await cluster.startAgent('a1', ['--slots', '32']);
    const body = { command: await largeResultCommand(), tags: { server: 'false' } };
    await cluster.call('PUT', '/v1/queues/big', { body });
    await cluster.call('POST', '/v1/jobs/big/runs', { body: BACKLOG, status: 202 });
    await until(
      'no more work starts',
      async () => (await cluster.anyServer.call('GET', '/readyz?verbose')).text.includes('no work starts') || undefined,
      WAIT_MS,
    );

    await disks.leaveFree(2_000);

    for (const server of cluster.servers.values())
      await until(
        'all runs have succeeded',
        async () => (await server.call('GET', '/v1/jobs/big')).body['success_count'] === RUNS || undefined,
        WAIT_MS,
      );
  },
);
