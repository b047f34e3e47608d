/**
 * A rolling upgrade from the latest release under load, a rollback after SIGKILL, and the upgrade again. The token, jobs and
 * clients keep working, no waiting run is lost or duplicated, and half-finished joins complete.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { connect } from '../../src/client/connect.ts';
import { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { HalfFinishedJoins } from '../helpers/half-finished-joins.ts';
import { QueuedRuns } from '../helpers/queued-runs.ts';
import { LATEST_RELEASE_LEVEL, releasedMain } from '../helpers/released-build.ts';
import { stopSchedule } from '../helpers/stop-schedule.ts';

const run = promisify(execFile);
const SERVERS = ['s1', 's2', 's3'] as const;
const PHASES = ['held upgrade', 'rollback', 'upgrade'] as const;

test('a rolling upgrade from a release, with a rollback after SIGKILL, keeps the API token, jobs, clients, waiting runs and pending workflow joins working', async (t) => {
  const main = await releasedMain(process.env['CARILLON_UPGRADE_FROM']);
  const token = randomBytes(32).toString('hex');
  const tokenFile = join(await temporaryDirectory(), 'token');
  await writeFile(tokenFile, token, { mode: 0o600 });
  const withToken = { Authorization: `Bearer ${token}` };
  const cluster = await Cluster.create({ command: [process.execPath, main], headers: withToken });
  const queuedRuns = new QueuedRuns(cluster);
  t.after(() => queuedRuns.close().finally(() => cluster.close()));
  await Promise.all(SERVERS.map((name) => cluster.startServer(name, ['--api-token-file', tokenFile])));
  await cluster.startAgent('a1');
  const body = {
    name: 'tick',
    schedule: '@every 1s',
    targets: 1,
    command: 'true',
    keep_runs: 1_000,
    start_within: '10s',
  };
  await cluster.call('POST', '/v1/jobs', { status: 201, body });
  await cluster.call('POST', '/v1/jobs', {
    status: 201,
    body: { name: 'by-hand', schedule: '@manually', command: 'echo done' },
  });
  const releasedCli = async (...args: readonly string[]) => {
    const environment = {
      ...process.env,
      CARILLON_URL: cluster.nats.url,
      CARILLON_CLUSTER: cluster.name,
      CARILLON_TOKEN: token,
    };
    return (await run(process.execPath, [main, ...args], { env: environment })).stdout;
  };
  const releasedClient: { readonly connect: typeof connect } = await import(
    pathToFileURL(join(dirname(main), 'client', 'connect.js')).href
  );
  await cluster.untilAllServeNats();
  await queuedRuns.start(await releasedClient.connect(cluster.nats.url, { cluster: cluster.name, token }));
  await queuedRuns.enqueueRound();
  const joins = new HalfFinishedJoins(cluster);
  await joins.start();
  const held = ['--hold-feature-level', String(LATEST_RELEASE_LEVEL)];
  const replace = async (name: string, phase: (typeof PHASES)[number]): Promise<void> => {
    // The agent's running attempts would rightly be lost with it.
    await cluster.stop(name, phase === 'rollback' && name !== 'a1' ? 'SIGKILL' : 'SIGTERM');
    cluster.command = phase === 'rollback' ? [process.execPath, main] : undefined;
    if (name === 'a1') await cluster.startAgent(name);
    else await cluster.startServer(name, ['--api-token-file', tokenFile, ...(phase === 'upgrade' ? [] : held)]);
  };

  for (const [phase, name] of PHASES.flatMap((phase) => [...SERVERS, 'a1'].map((name) => [phase, name] as const))) {
    await Promise.all([replace(name, phase), name === 'a1' || queuedRuns.enqueueRound()]);
    // A manual run is rejected while no node accepts work.
    await until('the agent takes work', async () => {
      const { items } = await cluster.call('GET', '/v1/members');
      return items.some((member) => member['Name'] === 'a1' && member['statusText'] === 'alive') || undefined;
    });
    // A client of the earlier build, over NATS, which any server answers.
    assert.match(await releasedCli('job', 'run', 'by-hand'), /done/);
  }

  await cluster.untilNewestLevel();
  await cluster.call('POST', '/v1/tokens/ann', { status: 201, body: { role: 'viewer' } });
  for (const server of cluster.servers.values()) {
    assert.equal((await server.call('GET', '/v1/jobs', { headers: withToken })).status, 200);
    assert.equal((await server.call('GET', '/v1/jobs')).status, 401);
  }
  const { fires } = await stopSchedule(cluster, 'tick');
  await joins.finish();
  await queuedRuns.enqueueRound();
  const newWorkers = await connect(cluster.nats.url, { cluster: cluster.name, token });
  await queuedRuns.finish(newWorkers);
  assert.ok(fires.length > 0);
  assert.deepEqual(
    fires.filter(({ outcome }) => outcome !== 'ran'),
    [],
  );
});
