/**
 * Damages one file of a stopped server at a time, in one cluster of three. Each kind of file gets each harm before any pair is
 * repeated. `CARILLON_DAMAGES` sets the count, `CARILLON_DAMAGE_KINDS` a pattern for the kinds, and `TEST_SEED` the choices.
 */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { test } from 'node:test';
import { SERVERS } from '../helpers/cluster.ts';
import { damageFile, filesByKind, HARMS } from '../helpers/damage/files.ts';
import { SupervisedCluster } from '../helpers/damage/supervised-cluster.ts';
import { pick, SEED, testRandom } from '../helpers/seed.ts';

const COUNT = Number(process.env['CARILLON_DAMAGES'] ?? 100);
const KINDS = new RegExp(process.env['CARILLON_DAMAGE_KINDS'] ?? '');
const REACTIONS =
  /from the local log|from the leader, |has been set aside|the Raft log was damaged|now refers to|cluster replace/g;

test(`a server recovers from each of ${COUNT} damages, and runs nothing altered (seed ${SEED})`, async (t) => {
  assert(COUNT > 0, 'CARILLON_DAMAGES must be a positive number');
  const random = testRandom();
  const cluster = await SupervisedCluster.start();
  t.after(() => cluster.close());
  await cluster.callOn('s1', 'POST', '/v1/tokens/reader', { body: { role: 'viewer' }, status: 201 });
  for (const name of SERVERS) {
    // A restart moves the rows into tables.
    await cluster.leadAndRun(name);
    await cluster.stop(name);
    await cluster.recover(name);
  }
  const tries = new Map<string, number>();

  for (let trial = 1, hasPassed = true; trial <= COUNT && hasPassed; trial += 1) {
    if (trial === Math.ceil(COUNT / 3)) await outgrowLog(cluster);
    const name = pick(random, SERVERS);
    await cluster.stop(name);
    const cases = [...filesByKind(await cluster.directoryOf(name))].flatMap(([kind, paths]) => {
      const harms = paths.some((path) => statSync(path).size > 0) ? HARMS : (['remove'] as const);
      return KINDS.test(kind) ? harms.map((harm) => ({ title: `${harm} ${kind}`, harm, paths })) : [];
    });
    const fewest = Math.min(...cases.map(({ title }) => tries.get(title) ?? 0));
    const { title, harm, paths } = pick(
      random,
      cases.filter((one) => (tries.get(one.title) ?? 0) === fewest),
    );
    tries.set(title, fewest + 1);
    const offset = damageFile(pick(random, paths), harm, random);
    hasPassed = false;

    await t.test(`${trial}: ${title} at ${offset} on ${name}`, async (step) => {
      const logs = await cluster.recover(name);

      for (const server of SERVERS) assert.equal(cluster.exits.get(server), undefined);
      step.diagnostic(`${logs.length - 1} exits; ${[...new Set(logs.join().match(REACTIONS))].join('; ')}`);
      hasPassed = true;
    });
  }
});

/** Writes more than the log keeps, so that later rebuilds need a snapshot. */
async function outgrowLog(cluster: SupervisedCluster): Promise<void> {
  for (let version = 0; version < 300; version += 1) {
    const body = { name: 'filler', schedule: '@manually', command: `true ${version} ${'x'.repeat(30_000)}` };
    await cluster.callOn('s1', 'POST', '/v1/jobs', { body, status: 201 });
  }
  await cluster.callOn('s1', 'DELETE', '/v1/jobs/filler');
}
