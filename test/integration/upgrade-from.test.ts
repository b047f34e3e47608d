/**
 * An upgrade under load, server by server, from an earlier build: `npm run test:upgrade`, which builds that commit first. Its token, jobs
 * and clients go on working, no waiting run is lost or duplicated, and half-finished joins complete.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { connect } from '../../src/client/connect.ts';
import { caPinOf } from '../../src/cluster/tls/cluster-ca.ts';
import { fetchPinnedCa } from '../../src/cluster/tls/system-pinned-ca.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { endFires } from '../helpers/end-fires.ts';
import { assertNoHole, describeFires, firstSecondMs } from '../helpers/fires.ts';
import { HalfFinishedJoins } from '../helpers/half-finished-joins.ts';
import { JoinedCluster } from '../helpers/joined-cluster.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { QueuedRuns } from '../helpers/queued-runs.ts';

const run = promisify(execFile);
const COMMIT = process.env['CARILLON_UPGRADE_FROM'];
const SERVERS = ['s1', 's2', 's3'] as const;
let building: Promise<string> | undefined;

test('servers are upgraded one by one, and keep token, jobs, clients, waiting runs and joins', {
  skip: COMMIT === undefined && 'npm run test:upgrade',
}, async (t) => {
  const main = await earlierMain();
  const token = randomBytes(32).toString('hex');
  const tokenFile = join(await temporaryDirectory(), 'token');
  await writeFile(tokenFile, token, { mode: 0o600 });
  const withToken = { Authorization: `Bearer ${token}` };
  const cluster = await Cluster.create({ command: [process.execPath, main], headers: withToken });
  const queued = new QueuedRuns(cluster);
  t.after(() => queued.close().finally(() => cluster.close()));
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
  const client = async (...words: readonly string[]) => {
    const environment = { ...process.env, CARILLON_URL: cluster.nats.url, CARILLON_CLUSTER: cluster.name };
    return (await run(process.execPath, [main, ...words], { env: environment })).stdout;
  };
  const earlier: { readonly connect: typeof connect } = await import(
    pathToFileURL(join(dirname(main), 'client', 'connect.js')).href
  );
  await cluster.untilAllAnswerByNats();
  const earlierWorkers = await earlier.connect(cluster.nats.url, { cluster: cluster.name });
  await queued.start(earlierWorkers);
  await queued.enqueueRound();
  const joins = new HalfFinishedJoins(cluster);
  await joins.start();
  const upgrade = async (name: string): Promise<void> => {
    await cluster.stop(name);
    cluster.command = undefined;
    await (name === 'a1' ? cluster.startAgent(name) : cluster.startServer(name));
  };

  for (const name of [...SERVERS, 'a1']) {
    await Promise.all([upgrade(name), name === 'a1' || queued.enqueueRound()]);
    // Without a node that takes work a run by hand is refused.
    await until('the agent takes work', async () => {
      const { items } = await cluster.call('GET', '/v1/members');
      return items.some((member) => member['Name'] === 'a1' && member['statusText'] === 'alive') || undefined;
    });
    // A client of the earlier build, over NATS, which any server answers.
    assert.match(await client('job', 'run', 'by-hand'), /done/);
  }

  await cluster.untilNewestLevel();
  await cluster.call('POST', '/v1/tokens/ann', { status: 201, body: { role: 'viewer' } });
  for (const server of cluster.servers.values()) {
    assert.equal((await server.call('GET', '/v1/jobs', { headers: withToken })).status, 200);
    assert.equal((await server.call('GET', '/v1/jobs')).status, 401);
  }
  const { fires } = await endFires(cluster, 'tick');
  await joins.finish();
  await queued.enqueueRound();
  const newWorkers = await connect(cluster.nats.url, { cluster: cluster.name });
  await queued.finish(newWorkers);
  assert.ok(fires.length > 0);
  assert.deepEqual(
    fires.filter(({ outcome }) => outcome !== 'ran'),
    [],
  );
});

test('a running --join cluster moves to encryption, agent identities and a new key, and a job due every second misses nothing', {
  skip: COMMIT === undefined && 'npm run test:upgrade',
}, async (t) => {
  const folder = await temporaryDirectory();
  const [oldKey = '', newKey = '', tokenFile = ''] = ['old', 'new', 'token'].map((name) => join(folder, name));
  for (const file of [oldKey, newKey, tokenFile])
    await writeFile(file, randomBytes(32).toString('hex'), { mode: 0o600 });
  const cluster = await JoinedCluster.create(SERVERS, await readFile(tokenFile, 'utf8'));
  t.after(() => cluster.close());
  const earlier = [process.execPath, await earlierMain()] as const;
  const flagsOf = (name: string, key: string, ...more: readonly string[]): string[] => [
    ...['--cluster-key-file', key, ...more],
    ...(name === 'a1' ? [] : ['--api-token-file', tokenFile]),
  ];
  const restartAll = async (names: readonly string[], key: string, ...more: readonly string[]): Promise<void> => {
    for (const name of names) {
      await cluster.start(name, flagsOf(name, key, ...more));
      await cluster.untilHealthy();
    }
    await until('all links work', async () => (await cluster.linkStatus()) === 'ok' || undefined, 60_000);
  };
  const all = [...SERVERS, 'a1'];
  await Promise.all(all.map((name) => cluster.start(name, flagsOf(name, oldKey), earlier)));
  await cluster.untilHealthy();
  const body = {
    name: 'tick',
    schedule: '@every 1s',
    targets: 1,
    command: 'true',
    keep_runs: 5_000,
    start_within: '10s',
  };
  const { body: job } = await cluster.call('POST', '/v1/jobs', { status: 201, body });

  await restartAll(all, oldKey, '--encryption', 'optional');
  for (const name of SERVERS)
    await until(
      `${name} encrypts routes`,
      async () => cluster.nodes.get(name)?.log().includes('new routes use TLS') || undefined,
    );
  const required = ['--encryption', 'required'];
  await until('the cluster works at the newest feature level', async () => {
    return (await cluster.call('GET', '/v1/cluster')).body['feature_level'] === KNOWN_LEVEL || undefined;
  });
  const { body: created } = await cluster.call('POST', '/v1/join-tokens', { status: 201, body: {} });
  await cluster.start('a1', flagsOf('a1', oldKey, '--join-token', String(created['token'])));
  await cluster.start('a1', []);
  await cluster.untilHealthy();
  await restartAll(SERVERS, oldKey, ...required);
  await restartAll(SERVERS, oldKey, ...required, '--other-cluster-key-file', newKey);
  const credentials = join(cluster.nodes.get('a1')?.directory ?? '', 'agent-credentials.json');
  const trustsBoth = async () => JSON.parse(await readFile(credentials, 'utf8')).authorities.length === 2 || undefined;
  await until('the agent trusts both CAs', trustsBoth, 60_000);
  await restartAll(SERVERS, newKey, ...required, '--other-cluster-key-file', oldKey);
  await restartAll(SERVERS, newKey, ...required);

  const { fires, untilMs } = await endFires(cluster, 'tick');
  t.diagnostic(describeFires(fires));
  assertNoHole(fires, firstSecondMs(job), untilMs - 1_000);
  assert.deepEqual(
    fires.filter(({ outcome }) => outcome !== 'ran'),
    [],
  );
  const pin = caPinOf(await readFile(newKey));
  for (const address of cluster.addresses.values()) await fetchPinnedCa(address, pin, 'nats');
});

function earlierMain(): Promise<string> {
  building ??= build(COMMIT ?? '');
  return building;
}

/** Gives the executable of a commit, built in a folder of its own. A path to a built checkout is used as it is. */
async function build(commit: string): Promise<string> {
  const built = resolve(commit, 'dist', 'src', 'main.js');
  if (commit.includes('/') && existsSync(built)) return built;
  const folder = await temporaryDirectory();
  const archive = join(folder, 'source.tar');
  await run('git', ['archive', '--output', archive, commit], { cwd: projectRoot() });
  await run('tar', ['-xf', archive], { cwd: folder });
  await run('npm', ['ci', '--no-audit', '--no-fund'], { cwd: folder, maxBuffer: 2 ** 26 });
  await run('npm', ['run', 'build'], { cwd: folder, maxBuffer: 2 ** 26 });
  return join(folder, 'dist', 'src', 'main.js');
}
