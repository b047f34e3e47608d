/** `keep_failures` limits a queue's kept failures, which must not come as a surprise. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BOTH_RECEIVERS, MINUTE_MS, Scene } from './scene.ts';

for (const [fields, counts] of [
  [{ keep_failures: 4 }, { 'unretried-failures': 4, 'dropped-failures': 6 }],
  [{}, { 'unretried-failures': 10 }],
] as const)
  test(`the report of expired runs says whether any were dropped, with ${JSON.stringify(fields)}`, async () => {
    const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
    await scene.queue({ keep_runs: 2, start_within: '10s', ...fields });
    await scene.enqueue(10);
    await scene.pass(2);
    assert.deepEqual(Object.fromEntries(scene.open().map(({ kind, count }) => [kind, count])), counts);
    assert.equal(scene.reports().length, 1);
  });

async function queueAtItsLimit() {
  const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
  await scene.queue({ command: 'true', retries: 0, keep_failures: 4 });
  scene.errors.set('work', 'no database');
  await scene.enqueue(4);
  await scene.pass(1);
  return scene;
}

test('drops that start during an incident are reported once, also across a failover, and counted at the end', async () => {
  const scene = await queueAtItsLimit();
  await scene.skip(30 * MINUTE_MS);

  await scene.enqueue(3);
  await scene.pass(0.5);
  assert.match(scene.texts()[1] ?? '', /work has been dropping failed runs.*3 dropped so far.*raise keep_failures/s);
  scene.cluster.crash(scene.cluster.server);
  await scene.cluster.start();
  for (let round = 0; round < 3; round += 1) {
    await scene.pass(2);
    await scene.enqueue(2);
  }
  await scene.pass(0.1);
  assert.equal(scene.reports().length, 2, scene.transcript());
  scene.errors.clear();
  await scene.enqueue(10);
  await scene.pass(6);
  await scene.skip(60 * MINUTE_MS);
  await scene.pass(0.2);

  assert.deepEqual(scene.open(), []);
  assert.equal(scene.reports().length, 4, scene.transcript());
  for (const text of scene.texts().slice(2)) assert.match(text, /4 failed runs left to retry.*9 failed runs dropped/);
  assert.match(scene.texts()[2] ?? '', /^Resolved: work has recovered/);
  assert.match(scene.texts()[3] ?? '', /^Closed for work, but the dropped runs cannot be retried/);
});

test('drops during a maintenance period are reported after it', async () => {
  const scene = await queueAtItsLimit();
  await scene.ok('POST /v1/jobs/work/take?until=7m&maintenance=true');

  await scene.enqueue(3);
  await scene.pass(6.5);
  assert.equal(scene.reports().length, 1);
  await scene.pass(1.5);

  assert.match(scene.texts().join(), /3 dropped so far/);
});

/** Each further failure of these queues drops an older one. */
async function fullQueues(names: readonly string[]) {
  const scene = await Scene.start({ receivers: { team: { on: 'incident' } } });
  const run = (name: string) => scene.ok(`POST /v1/jobs/${name}/run?wait=true`, { payload: 1 });
  const failOnce = async (name: string) => {
    scene.errors.set(name, 'bad payload');
    await run(name);
    scene.errors.clear();
    for (let count = 0; count < 5; count += 1) await run(name);
  };
  const wait = async (minutes: number) => {
    await scene.pass(0.15);
    for (let passed = 0; passed < minutes; passed += 3) await scene.skip(3 * MINUTE_MS);
  };
  for (const name of names) {
    await scene.ok(`PUT /v1/queues/${name}`, { command: 'true', retries: 0, keep_failures: 1 });
    await failOnce(name);
  }
  await scene.skip(25 * 60 * MINUTE_MS);
  for (const name of names) await failOnce(name);
  return { scene, failOnce, wait };
}

for (const names of [['work'], ['work', 'mail']])
  test(`stray failures at the limit of ${names.join(' and ')} do not make the incident flap`, async () => {
    const { scene, failOnce, wait } = await fullQueues(names);

    for (const minutes of [30, 6, 60, 18])
      for (const name of names) {
        await wait(minutes / names.length);
        await failOnce(name);
      }
    await wait(90);

    // The first failure, its end, and each queue's first stray failure.
    assert.ok(scene.reports().length <= 2 + names.length, scene.transcript());
    assert.equal(scene.open().find(({ kind }) => kind === 'dropped-failures')?.jobs, names.length);
  });

test('an acknowledgement of stray failures covers their drops, even after a success', async () => {
  const { scene, failOnce, wait } = await fullQueues(['work']);
  await wait(6);
  await failOnce('work');
  await wait(75);
  const sent = scene.reports().length;

  await scene.ok('POST /v1/jobs/work/take?until=8h');
  await wait(3);
  await failOnce('work');
  await wait(3);

  assert.equal(scene.reports().length, sent, scene.transcript());
});
