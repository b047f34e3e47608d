/** What the API says about work that several repairs meet. */
import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { setup } from './failing-queue.ts';

async function failedRequest(body: object = { payload: 7 }) {
  const queue = await setup();
  const send = async (query = '') => {
    const { json } = await queue.post(`/v1/jobs/mail/run?wait=false${query}`, body, { 'idempotency-key': 'order' });
    await queue.settle();
    return at(json, 'run.id');
  };
  const failed = await send();
  queue.cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  const retryAll = async () => at((await queue.post('/v1/queues/mail/failures/retry?all=true')).json, 'retried');
  return { ...queue, failed, retryAll, again: () => send(`&again=${failed}`) };
}

test('a repeated request repairs its failure: lists link to it, and only a retry by ID runs it again', async () => {
  const { failed, again, retryAll, get, post } = await failedRequest();
  const repair = () => get('/v1/runs?state=failed', 'items.0.repair');
  assert.deepEqual(await repair(), { state: 'owed' });
  const run = await again();

  assert.deepEqual([await retryAll(), await repair()], [0, { state: 'done', run }]);
  assert.deepEqual(await get(`/v1/runs/${failed}?wait=1s`, 'repair'), { state: 'done', run });
  assert.deepEqual([await get('/v1/attention', 'items'), await get('/v1/failures', 'items.0.repaired')], [[], 1]);
  assert.match(String((await post('/v1/runs/again')).headers['carillon-warning']), /skipped 1 run/);
  assert.match(String((await post(`/v1/runs/${failed}/retry`)).headers['carillon-warning']), /already repaired by/);
});

test('a repeated request returns the retry of its failure', async () => {
  const { failed, again, retryAll, get } = await failedRequest();
  assert.equal(await retryAll(), 1);
  assert.equal(await again(), await get(`/v1/runs/${failed}`, 'retried_as'));
});

test('a backfill of a repaired time warns, or skips it with missing', async () => {
  const time = '2024-06-01T00:00:00Z';
  const { again, post, get, settle } = await failedRequest({ scheduled_at: time });
  await again();
  const id = at((await post('/v1/jobs/mail/backfills', { times: [time], missing: true })).json, 'id');
  await settle();

  assert.deepEqual([await get(`/v1/backfills/${id}`, 'skipped'), await get(`/v1/backfills/${id}`, 'total')], [1, 0]);
  assert.match((await post('/v1/jobs/mail/backfills/check', { times: [time] })).text, /repeats 1 time/);
  assert.equal((await post('/v1/jobs/mail/run?missing=true', { scheduled_at: time })).status, 409);
  assert.match(
    String((await post('/v1/jobs/mail/run', { scheduled_at: time })).headers['carillon-warning']),
    /run again/,
  );
});

test('a repeated request succeeds after retention has removed the retry of its failure', async () => {
  const { failed, again, retryAll, get, post, settle, call } = await failedRequest();
  await call('PUT', '/v1/queues/mail', { command: 'send', keep_runs: 1, keep_results_for: '0s' }).then(
    ({ status, text }) => assert.equal(status, 200, text),
  );
  await retryAll();
  await settle();
  await post('/v1/jobs/mail/run', { payload: 8 });
  await settle();
  const retry = await get(`/v1/runs/${failed}`, 'retried_as');
  assert.equal((await call('GET', `/v1/runs/${retry}?consistent=true`)).status, 404);

  assert.equal(await again(), retry);
  const { status, json } = await post(
    `/v1/jobs/mail/run?again=${failed}`,
    { payload: 7 },
    { 'idempotency-key': 'order' },
  );
  assert.deepEqual([status, at(json, 'repeated'), at(json, 'run.state')], [200, true, 'succeeded']);
});

test('a second retry by ID points to the open failure if the first retry has failed', async () => {
  const { post, get, settle, cluster } = await setup();
  const failed = at((await post('/v1/jobs/mail/run?wait=false', { payload: 7 })).json, 'run.id');
  await settle();
  const retry = async (id: unknown) => {
    const { json, headers } = await post(`/v1/runs/${id}/retry`);
    await settle();
    return { id: at(json, 'id'), warning: headers['carillon-warning'] };
  };
  const first = await retry(failed);
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });

  assert.match(String((await retry(failed)).warning), new RegExp(`carillon run retry ${first.id}$`));
  await retry(first.id);
  assert.equal(await get(`/v1/runs/${failed}`, 'repair.state'), 'done');
  assert.deepEqual([first.warning, (await retry(failed)).warning], [undefined, undefined]);
});
