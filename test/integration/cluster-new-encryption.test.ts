/** The encryption of nodes that do not set `encryption`: in a new cluster, and in one that exists without it. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'nats';
import { caCertificateOf } from '../../src/cluster/tls/worker-issuer.ts';
import { refusedAgent, untilWorking } from '../helpers/agent-identities.ts';
import { Cluster, secretFile } from '../helpers/cluster.ts';

const [KEY, TOKEN] = ['cluster-key-of-this-test', 'admin-token-of-this-test'];
const OFF = ['--encryption', 'off'];
const REMEDY = /does not use encryption.*--encryption off/;

async function createCluster(...servers: readonly string[]): Promise<Cluster> {
  const options = { join: servers, expect: servers.length, token: TOKEN, keyFile: await secretFile(KEY) };
  return Cluster.create({ ...options, hasSecureDefaults: true });
}

async function requiresTls({ peers: [address = ''] }: Cluster): Promise<boolean> {
  const socket = createConnection(Number(address.split(':')[1]), '127.0.0.1');
  const [greeting] = await once(socket, 'data');
  socket.destroy();
  return String(greeting).includes('"tls_required":true');
}

/** Makes the directory look like that of a release that did not record the mode. */
async function stopAsEarlierRelease(cluster: Cluster, name: string): Promise<void> {
  await cluster.stop(name);
  await rm(join(await cluster.directoryOf(name), 'encryption'), { force: true });
}

test('a new cluster is encrypted, admits both kinds of agent, and stays encrypted', async (t) => {
  const cluster = await createCluster('s1');
  t.after(() => cluster.close());

  await cluster.startServer('s1');

  assert.equal(await requiresTls(cluster), true);
  await cluster.startAgent('a1', ['--join-token', await cluster.createJoinToken()]);
  await cluster.startAgent('a2', ['--cluster-key-file', cluster.keyFile]);
  await untilWorking(cluster, 'a1', 'a2');
  const tls = { ca: await caCertificateOf(Buffer.from(KEY)) };
  const client = await connect({ servers: cluster.peers, user: 'client', pass: TOKEN, tls });
  const reply = await client.request('carillon.carillon.api.job.list', '{}', { timeout: 20_000 });
  await client.close();
  assert.match(reply.string(), /"probe"/);
  await cluster.restart('s1');
  assert.equal(await requiresTls(cluster), true);
  await stopAsEarlierRelease(cluster, 's1');
  await cluster.startServer('s1');
  assert.equal(await requiresTls(cluster), true);
});

test('an unencrypted cluster keeps its mode after an upgrade, and new nodes join it only when told to', async (t) => {
  const cluster = await createCluster('s1', 's2');
  t.after(() => cluster.close());
  const key = ['--cluster-key-file', cluster.keyFile];
  await cluster.startServers(['s1', 's2'], OFF);

  await stopAsEarlierRelease(cluster, 's1');
  await cluster.startServer('s1', []);

  assert.equal(await requiresTls(cluster), false);
  assert.match((await refusedAgent(cluster, 'a1', ...key)).error, REMEDY);
  await cluster.startAgent('a1', [...key, ...OFF]);
  await cluster.restart('a1', key);
  await untilWorking(cluster, 'a1');

  await cluster.stop('s1');
  // With only its own address, the empty server learns of the others when they connect to it.
  for (const args of [[], ['--join', cluster.peers[0] ?? '']]) {
    cluster.wipe('s1');
    assert.match((await (await cluster.spawn('server', 's1', args)).ended).error, REMEDY);
  }
});

test('the backup of an unencrypted cluster restores into an encrypted one, which agents with the old settings can join', async (t) => {
  const cluster = await createCluster('s1');
  t.after(() => cluster.close());
  const key = ['--cluster-key-file', cluster.keyFile];
  await cluster.startServer('s1', OFF);
  await cluster.call('POST', '/v1/jobs', {
    body: { name: 'kept', schedule: '@manually', command: 'true' },
    status: 201,
  });
  assert.equal((await cluster.cli('backup', cluster.path('backup'))).code, 0);
  await cluster.stop('s1');
  cluster.wipe('s1');

  await cluster.startServer('s1', []);
  const restored = await cluster.cli('restore', cluster.path('backup'));

  assert.equal(restored.code, 0, restored.error);
  assert.equal(await requiresTls(cluster), true);
  await cluster.startAgent('a1', [...key, ...OFF]);
  await untilWorking(cluster, 'a1');
  assert.equal((await cluster.call('GET', '/v1/jobs/kept')).status, 200);
});
