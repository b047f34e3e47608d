/** `keep_runs` also limits a queue's kept failures, which must not come as a surprise. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BOTH_RECEIVERS, Scene } from './scene.ts';

test('a save warns only if keep_runs newly lowers the number of failures that a queue keeps', async () => {
  const scene = await Scene.start();
  await scene.queue();
  const warns = async (fields: object) =>
    JSON.stringify((await scene.call('PUT /v1/queues/work', fields)).headers).includes('also limits');
  assert.equal(await warns({ keep_runs: 20 }), true);
  assert.equal(await warns({ retries: 1 }), false);
  assert.equal(await warns({ keep_runs: 30 }), false);
  assert.equal(await warns({ keep_runs: 5, keep_failures_for: '336h' }), false);
  assert.equal(await warns({ keep_failures_for: null }), true);
});

for (const [fields, summary] of [
  [{}, /"4 failed runs to retry or discard \(6 dropped so far by keep_runs or keep_failures\)"/],
  [{ keep_failures_for: '336h' }, /"10 failed runs to retry or discard"/],
] as const)
  test(`the incident of expired runs says whether any were dropped, with ${JSON.stringify(fields)}`, async () => {
    const scene = await Scene.start({ receivers: BOTH_RECEIVERS });
    await scene.queue({ keep_runs: 2, start_within: '10s', ...fields });
    await scene.enqueue(10);
    await scene.pass(2);
    assert.match(JSON.stringify(scene.reports()), summary);
  });
