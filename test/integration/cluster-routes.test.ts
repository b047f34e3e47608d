/** The routes between real servers' built-in NATS: during a key rotation, and after one is lost. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createConnection, createServer } from 'node:net';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { portOf } from '../../src/cluster/links/system-route-probe.ts';
import { routeAddress } from '../../src/startup/nats/managed-nats-config.ts';
import { Cluster } from '../helpers/cluster.ts';
import { carillon, MAIN_COMMAND, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { findNatsServer } from '../helpers/nats-server.ts';
import { releasedMain } from '../helpers/released-build.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

type Command = readonly [string, ...string[]];

const NAMES = ['s1', 's2', 's3'];
const TOKEN = 'the-token-of-the-route-tests';
const WAIT_MS = 180_000;

describe('routes', { concurrency: 2 }, () => {
  test('a broken link is shown without a subscriber, and is sent once, as is its end', brokenLink);
  test('a server dials again after its nats-server has given up a route', lostRoute);
  test('every step of a key rotation keeps all links, with one login per peer', (context) =>
    rotate(context, 'required'));
  test('a key rotation keeps all links to a server of the latest release', async (context) =>
    rotate(context, 'off', [process.execPath, await releasedMain(process.env['CARILLON_UPGRADE_FROM'])]));
});

async function lostRoute(context: TestContext): Promise<void> {
  const { cluster, flags } = await setup(context, ['s1', 's2']);
  const [port1 = 0, port2 = 0] = cluster.peers.map((address) => portOf(routeAddress(address)));
  // A dial that reaches its own server is dropped for good, like one that finds the route pool full.
  let dropped = 0;
  const mirror = createServer((socket) => {
    const back = createConnection(port1, '127.0.0.1').on('error', () => socket.destroy());
    socket.on('error', () => back.destroy()).on('close', () => (dropped += 1));
    socket.pipe(back).pipe(socket);
  }).unref();
  await once(mirror.listen(port2, '127.0.0.1'), 'listening');
  const starting = cluster.startServer('s1', flags('old'));
  await until('s1 has dropped its dial', async () => dropped > 0 || undefined, WAIT_MS);
  await once(mirror.close(), 'close');

  await Promise.all([starting, cluster.startServer('s2', flags('old'), await withoutDials())]);

  await untilLinked(cluster);
  assert.match(cluster.node('s1').log(), /a route is missing although its port is open/);
}

async function brokenLink(context: TestContext): Promise<void> {
  const { cluster, flags } = await setup(context, NAMES);
  const receiver = await startWebReceiver();
  context.after(receiver.close);
  const command = await withoutDials();
  const shown = async (name: string, token: unknown = TOKEN): Promise<unknown> => {
    const headers = { Authorization: `Bearer ${token}` };
    return (await cluster.node(name).call('GET', '/v1/cluster', { headers })).body['problems'];
  };

  await Promise.all(NAMES.map((name) => cluster.startServer(name, flags('old'), command)));
  for (const name of NAMES)
    assert.match(JSON.stringify(await until(`${name} shows it`, () => shown(name), WAIT_MS)), /broken-link/);
  const scoped = await cluster.call('POST', '/v1/tokens/team', { body: { role: 'viewer', jobs: ['a'] }, status: 201 });
  await cluster.call('PUT', '/v1/receivers/ops', { body: { type: 'webhook', url: receiver.url } });
  await until('the problem arrives', async () => receiver.requests[0], WAIT_MS);
  assert.equal(await shown('s1', scoped.body['token']), undefined);
  // A new leader would repeat a delivery that the log has not recorded.
  await until(
    'it is recorded',
    async () => (await cluster.call('GET', '/v1/messages?consistent=true')).body['waiting'] === 0 || undefined,
  );
  for (const name of NAMES) await cluster.restart(name);
  await until('the recovery arrives', async () => receiver.requests[1], WAIT_MS);

  assert.deepEqual(
    receiver.requests.map(({ body }) => JSON.parse(body)).map(({ happening, kind }) => `${happening} ${kind}`),
    ['cluster-problem broken-link', 'cluster-recovered broken-link'],
  );
  for (const name of NAMES) assert.equal(await shown(name), undefined);
}

/** With `release`, s2 runs that build throughout. */
async function rotate(context: TestContext, encryption: string, release?: Command): Promise<void> {
  const { cluster, flags } = await setup(context, NAMES);
  const start = (name: string, key: string, otherKey?: string): Promise<unknown> =>
    cluster.startServer(
      name,
      [...flags(key, otherKey), '--encryption', encryption],
      name === 's2' ? release : undefined,
    );
  await Promise.all(NAMES.map((name) => start(name, 'old')));

  for (const [key, otherKey] of [['old', 'new'], ['new', 'old'], ['new']] as const)
    for (const name of NAMES) {
      await cluster.stop(name);
      await start(name, key, otherKey);

      await untilLinked(cluster);
      if (release !== undefined) continue;
      for (const { directory, log } of cluster.servers.values()) {
        const routes: string[] = JSON.parse(await readFile(join(directory, 'nats.conf'), 'utf8')).cluster.routes;
        assert.equal(routes.filter((url) => !url.includes('?repair')).length, NAMES.length);
        if (key === 'old') assert.doesNotMatch(log(), /Authorization Violation|authentication error/);
      }
    }
}

async function setup(context: TestContext, names: readonly string[]) {
  const folder = await temporaryDirectory();
  for (const key of ['old', 'new']) await carillon(['cluster', 'key', join(folder, key)]);
  const cluster = await Cluster.create({ join: names, expect: names.length, token: TOKEN });
  context.after(() => cluster.close());
  const flags = (key: string, otherKey?: string): string[] => [
    ...['--cluster-key-file', join(folder, key)],
    ...(otherKey === undefined ? [] : ['--other-cluster-key-file', join(folder, otherKey)]),
  ];
  return { cluster, flags };
}

/** Runs a server whose `nats-server` accepts routes, but dials none. */
async function withoutDials(): Promise<Command> {
  const folder = await temporaryDirectory();
  const script = `#!/bin/sh
sed 's/"routes":[^]]*]/"routes":[]/' "$2" >"$2.copy"
exec '${await findNatsServer()}' --config "$2.copy"`;
  await writeFile(join(folder, 'nats-server'), script, { mode: 0o700 });
  return ['env', `PATH=${folder}:/usr/bin:/bin`, ...MAIN_COMMAND];
}

/** Queries every server, because the others may still have a restarted server's earlier report. */
async function untilLinked(cluster: Cluster): Promise<void> {
  for (const [name, { url }] of cluster.servers) {
    const isLinked = async (): Promise<true | undefined> => {
      const response = await fetch(`${url}/v1/cluster`, { headers: { Authorization: `Bearer ${TOKEN}` } });
      return (await response.text()).includes('"links":{"status":"ok"') || undefined;
    };
    await until(`${name} has all its links`, isLinked, 60_000);
  }
}
