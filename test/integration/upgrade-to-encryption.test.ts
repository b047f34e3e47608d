/** The manual's migration to a secure cluster, starting from a cluster of the latest release without encryption. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { caPinOf } from '../../src/cluster/tls/cluster-ca.ts';
import { fetchPinnedCa } from '../../src/cluster/tls/system-pinned-ca.ts';
import { KNOWN_LEVEL } from '../../src/scheduler/state/model/feature-level.ts';
import { credentialsOf } from '../helpers/agent-identities.ts';
import { Cluster, SERVERS, secretFile } from '../helpers/cluster.ts';
import { until } from '../helpers/dev-node.ts';
import { assertNoGaps, describeFires, firstSecondMs } from '../helpers/fires.ts';
import { releasedMain } from '../helpers/released-build.ts';
import { stopSchedule } from '../helpers/stop-schedule.ts';

test('a running --join cluster moves to encryption, agent identities and a new key, and a job due every second misses nothing', async (t) => {
  const token = randomBytes(32).toString('hex');
  const cluster = await Cluster.create({ join: SERVERS, token, serverArgs: [], checksSchemas: false });
  const [oldKey, newKey] = [cluster.keyFile, await secretFile()];
  t.after(() => cluster.close());
  const releasedCommand = [process.execPath, await releasedMain()] as const;
  const restartAll = async (names: readonly string[], key: string, ...extra: readonly string[]): Promise<void> => {
    for (const name of names) {
      await cluster.restart(name, ['--cluster-key-file', key, ...extra]);
      await cluster.untilHealthy();
    }
    await until('all links work', async () => (await cluster.linkStatus()) === 'ok' || undefined, 60_000);
  };
  const all = [...SERVERS, 'a1'];
  await Promise.all([
    ...SERVERS.map((name) => cluster.startServer(name, [], releasedCommand)),
    cluster.startAgent('a1', ['--cluster-key-file', oldKey], releasedCommand),
  ]);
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
      async () => cluster.node(name).log().includes('new routes use TLS') || undefined,
    );
  const required = ['--encryption', 'required'];
  await until('the cluster is at the newest feature level', async () => {
    return (await cluster.call('GET', '/v1/cluster')).body['feature_level'] === KNOWN_LEVEL || undefined;
  });
  await cluster.restart('a1', ['--cluster-key-file', oldKey, '--join-token', await cluster.createJoinToken()]);
  const agent = await cluster.restart('a1', []);
  await cluster.untilHealthy();
  await restartAll(SERVERS, oldKey, ...required);
  await restartAll(SERVERS, oldKey, ...required, '--other-cluster-key-file', newKey);
  const trustsBoth = async () => (await credentialsOf(agent)).authorities.length === 2 || undefined;
  await until('the agent trusts both CAs', trustsBoth, 60_000);
  await restartAll(SERVERS, newKey, ...required, '--other-cluster-key-file', oldKey);
  await restartAll(SERVERS, newKey, ...required);

  const { fires, untilMs } = await stopSchedule(cluster, 'tick');
  t.diagnostic(describeFires(fires));
  assertNoGaps(fires, firstSecondMs(job), untilMs - 1_000);
  assert.deepEqual(
    fires.filter(({ outcome }) => outcome !== 'ran'),
    [],
  );
  const pin = caPinOf(await readFile(newKey));
  for (const address of cluster.addresses.values()) await fetchPinnedCa(address, pin, 'nats');
});
