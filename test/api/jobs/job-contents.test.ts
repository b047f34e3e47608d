import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../http-transport.ts';
import { makeRuns, setup } from '../repairs/failing-queue.ts';

test('a deletion and its preview count the runs, kept failures and schedules that go with the job', async () => {
  const { call, post, enqueue } = await setup();
  const [first] = await enqueue(...makeRuns(7, (payload) => ({ payload, ...(payload < 5 && { delay: '1h' }) })));
  await post(`/v1/runs/${first}/stop`);
  await call('PUT', '/v1/queues/mail/schedules', { schedules: [{ key: 'customer-42', schedule: '@yearly' }] });
  const remove = () => call('DELETE', '/v1/jobs/mail', undefined, { 'idempotency-key': 'once' });

  const preview = await call('GET', '/v1/jobs/mail/contents');
  const replies = [await remove(), await remove()];

  assert.deepEqual(preview.json, { active_runs: 4, finished_runs: 3, kept_failures: 2, schedules: 1 });
  for (const { json, headers } of replies) {
    assert.match(JSON.stringify(headers), /cancelled 4 .*discarded 2 failed runs, and removed 1 schedule/);
    // The CLI of 0.17 could not save the deleted job again if it had a new field.
    assert.equal(at(json, 'contents'), undefined);
  }
  assert.equal((await call('GET', '/v1/jobs/mail/contents')).status, 404);
});
