/** The bulk actions on the routes of a queue. */
import assert from 'node:assert/strict';
import { levelOf } from '../../../src/base/features.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { setup } from '../repairs/failing-queue.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const RETRY_URL = '/v1/queues/mail/failures/retry';

test("a queue's failures are retried in the order in which they failed, not that in which they were enqueued", async () => {
  const { post, get, settle, enqueue } = await setup();
  const ids = await enqueue({ payload: 1, delay: '3s' }, { payload: 2 }, { payload: 3, delay: '1s' });
  await post('/v1/jobs/mail/pause');

  const { json } = await post(`${RETRY_URL}?all=true`);
  await settle();

  const retries: string[] = [];
  for (const id of ids) retries.push(String(await get(`/v1/runs/${id}`, 'retried_as')));
  assert.deepEqual(json, { job: 'mail', retried: 3, skipped: 0, remaining: 0, next: null });
  assert.deepEqual(retries.toSorted(), [retries[1], retries[2], retries[0]]);
});

for (const action of ['retry', 'discard'])
  test(`a repeated request to ${action} a queue's failures spares a run that has failed since the first one`, async () => {
    const { cluster, post, get, enqueue } = await setup();
    const [, later] = await enqueue({ payload: 1 }, { payload: 2, delay: '1m' });
    const send = () => post(`/v1/queues/mail/failures/${action}?all=true`, undefined, { 'idempotency-key': 'once' });
    assert.equal((await send()).status, 200);
    await cluster.runFor(70_000);

    const { status } = await send();

    assert.equal(status, 200);
    assert.equal(await get(`/v1/queues/mail/failures?run=${later}`, 'count'), 1);
  });

test('a retry of one failure returns the new run, unless another filter excludes the failure', async () => {
  const { post, get, enqueue } = await setup();
  const [id] = await enqueue({ type: 'welcome' });

  const excluded = await post(`${RETRY_URL}?run=${id}&type=invoice`);
  const included = await post(`${RETRY_URL}?run=${id}&type=welcome`);

  assert.deepEqual(excluded.json, { job: 'mail', retried: 0, skipped: 0, remaining: 1, next: null });
  assert.deepEqual(
    [at(included.json, 'retried'), at(included.json, 'run')],
    [1, await get(`/v1/runs/${id}`, 'retried_as')],
  );
});

test("the retry of a disabled job's failures is refused, instead of skipping them", async () => {
  const { post, enqueue } = await setup();
  await post('/v1/jobs', { name: 'mail', schedule: '@yearly', command: 'send', retries: 0 });
  await enqueue({ payload: 1 });
  await post('/v1/jobs/mail/toggle');

  const { status, json } = await post(`${RETRY_URL}?all=true`);

  assert.deepEqual([status, at(json, 'detail')], [404, "job 'mail' is disabled: enable it first"]);
});

test("the log gets a queue action's own operation only once every server would audit it under that name", async () => {
  const audited: unknown[] = [];

  for (const knownLevel of [levelOf('queue-actions') - 1, levelOf('queue-actions')]) {
    const cluster = new VirtualCluster(1);
    Object.assign(cluster.server, { knownLevel });
    await cluster.start();
    const call = async (method: string, url: string, body?: object) =>
      (await cluster.send([{ method, url, body, headers: {} }]))[0] as Reply;
    await call('PUT', '/v1/queues/mail', {});
    await call('POST', '/v1/jobs/mail/runs', { runs: [{ delay: '1h' }] });
    await call('POST', '/v1/queues/mail/run-now?only=delayed');
    const { json } = await call('GET', '/v1/audit?job=mail');
    audited.push([at(json, 'items.0.operation'), at(json, 'items.0.changes.0.after')]);
  }

  assert.deepEqual(audited, [
    ['runs-now', 'job=mail only=delayed'],
    ['queue-run-now', 'job=mail only=delayed'],
  ]);
});
