/** Real servers report their own problems. The waiting times are the product's, so the tests run side by side. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, rename, rm, writeFile } from 'node:fs/promises';
import { machine } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { CLUSTER_EVENT_NAMES } from '../../src/jobs/problems/cluster-events.ts';
import { detectMachine } from '../chaos/cluster/machine.ts';
import { Cluster } from '../helpers/cluster.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { SmallDisks } from '../helpers/small-disks.ts';
import { startForLogins } from '../helpers/token-logins.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

const NAMES = ['s1', 's2', 's3'];
const WAIT_MS = 180_000;
const installed = `/usr/lib/${machine()}-linux-gnu/faketime/libfaketimeMT.so.1`;
const faketime = existsSync(installed) ? installed : (await detectMachine()).faketime;
const skip = (faketime === undefined || process.getuid?.() !== 0) && 'needs libfaketime and root';

describe('cluster problems', { concurrency: true }, () => {
  test(
    'on a new cluster with one receiver and no Prometheus, each problem arrives once, and so does its recovery',
    { skip },
    everyProblem,
  );
  test('with the built-in NATS, they reach unscoped tokens only', overNats);
});

/** Returns a function that waits for further events, and checks that no others have come. `-` marks a recovery. */
function expecter(bodies: () => readonly string[]): (...more: string[]) => Promise<void> {
  const expected: string[] = [];
  const events = (): string[] =>
    bodies().flatMap((body) => {
      const { happening, kind, problem } = JSON.parse(body);
      return problem ? `${happening === 'cluster-problem' ? '+' : '-'}${kind} ${problem.subject}`.trim() : [];
    });
  return async (...more) => {
    expected.push(...more);
    // The assertion shows what is missing.
    await until('the events arrive', async () => events().length >= expected.length || undefined, WAIT_MS).catch(
      () => {},
    );
    assert.deepEqual(events().sort(), expected.sort());
  };
}

async function everyProblem(context: TestContext): Promise<void> {
  const { cluster, disks, backups, setClocks } = await startCluster(context);
  const receiver = await startWebReceiver();
  context.after(receiver.close);
  const arrive = expecter(() => receiver.requests.map(({ body }) => body));
  const isSettled = async (): Promise<true | undefined> =>
    (await cluster.call('GET', '/v1/messages?consistent=true')).body['waiting'] === 0 || undefined;
  // A new leader repeats a delivery that the log has not recorded yet.
  const expect = async (...events: string[]): Promise<void> => {
    await arrive(...events);
    await until('the deliveries are recorded', isSettled);
  };
  const job = { name: 'report', schedule: '@manually', command: 'true' };
  await cluster.call('PUT', '/v1/receivers/ops', { body: { type: 'webhook', url: receiver.url } });

  await writeFile(backups, 'not a directory');
  await cluster.call('POST', '/v1/jobs', { body: job, status: 201 });
  const { body } = await cluster.call('POST', '/v1/tokens/ci', {
    body: { role: 'viewer', expires: '1h' },
    status: 201,
  });
  await cluster.call('GET', '/v1/jobs', { headers: { Authorization: `Bearer ${body['token']}` }, status: 200 });
  await disks.leaveFree(80);
  await expect('+failed-backup', '+token-expiry ci', '+storage-low');
  await cluster.call('POST', '/v1/jobs', { body: { ...job, name: 'refused' }, status: 507 });

  await disks.leaveFree(1_000);
  for (const name of NAMES) {
    await cluster.stop(name);
    if (name === 's2') await damageState(disks.pathOf(await cluster.directoryOf(name)));
    await cluster.startServer(name);
  }
  await expect('-storage-low', '+damage s2', '-damage s2');

  await rm(backups);
  await cluster.call('DELETE', '/v1/tokens/ci');
  const dead = await cluster.leader();
  await setClocks(-110);
  await cluster.stop(dead, 'SIGKILL');
  await expect('-failed-backup', '-token-expiry ci', `+server-down ${dead}`, '+stalled-clock', '-stalled-clock');

  const [second = '', survivor = ''] = cluster.servers.keys();
  await cluster.stop(second, 'SIGKILL');
  await arrive('+no-quorum');
  await cluster.stop(survivor);
  await Promise.all(NAMES.map((name) => cluster.startServer(name)));
  await expect('-no-quorum', `-server-down ${dead}`);
}

async function damageState(directory: string): Promise<void> {
  const name = (await readdir(directory)).find((one) => /^state($|-\d)/.test(one)) ?? assert.fail('no state');
  await writeFile(join(directory, name, 'CURRENT'), 'damaged');
}

async function startCluster(context: TestContext) {
  const directory = await temporaryDirectory();
  const [clock, tokenFile, backups] = [join(directory, 'clock'), join(directory, 'token'), join(directory, 'backups')];
  const setClocks = async (seconds: number): Promise<void> => {
    await writeFile(`${clock}.next`, `${seconds < 0 ? '' : '+'}${seconds}\n`);
    await rename(`${clock}.next`, clock);
  };
  await setClocks(0);
  const token = randomBytes(24).toString('hex');
  await writeFile(tokenFile, token, { mode: 0o600 });
  const disks = await SmallDisks.open();
  const flags = ['FAKETIME_CACHE_DURATION', 'FAKETIME_DONT_FAKE_MONOTONIC', 'FAKETIME_DISABLE_SHM', 'NO_FAKE_STAT'];
  const variables = [`LD_PRELOAD=${faketime}`, `FAKETIME_TIMESTAMP_FILE=${clock}`, ...flags.map((name) => `${name}=1`)];
  const cluster = await Cluster.create({
    command: ['env', ...variables, ...disks.command],
    headers: { Authorization: `Bearer ${token}` },
  });
  context.after(() => cluster.close().finally(() => disks.close()));
  for (const name of NAMES) await disks.mount(await cluster.directoryOf(name), 1_000);
  await Promise.all(
    NAMES.map((name) => cluster.startServer(name, ['--api-token-file', tokenFile, '--backup-dir', backups])),
  );
  await cluster.untilNewestLevel();
  await rm(backups, { recursive: true, force: true });
  return { cluster, disks, backups, setClocks };
}

async function overNats(context: TestContext): Promise<void> {
  const { cluster, servers, createToken, logIn, start, close } = await startForLogins(
    NAMES,
    'off',
    CLUSTER_EVENT_NAMES,
  );
  context.after(close);
  const listen = async (name: string, scope: object): Promise<readonly string[]> => {
    const bodies: string[] = [];
    const login = await createToken(name, { role: 'viewer', ...scope });
    const connection = await logIn({
      ...login,
      servers: servers.slice(0, 1),
      reconnect: true,
      ignoreClusterUpdates: true,
    });
    connection.subscribe('carillon.demo.events.>', { callback: (_error, event) => void bodies.push(event.string()) });
    return bodies;
  };
  const [scoped, unscoped] = [await listen('team', { jobs: ['cluster-*'] }), await listen('ops', {})];
  const expect = expecter(() => unscoped);

  for (const name of ['s2', 's3']) await cluster.stop(name);
  await expect('+no-quorum');
  await start('s2');
  await expect('-no-quorum', '+server-down s3');

  assert.deepEqual(scoped, []);
}
