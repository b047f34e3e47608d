/** Operator actions on runs: starting delayed runs early (`run-now`), and retrying a failed run with edits. */
import assert from 'node:assert/strict';
import { PROMOTED_PER_ENTRY } from '../../../src/scheduler/state/queue/promote-runs.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { makeRuns, setup } from './failing-queue.ts';

const RUN_NOW_URL = '/v1/queues/mail/run-now';
const IDEMPOTENT = { 'idempotency-key': 'once' };

test('`run-now` starts delayed runs that share a concurrency key in due order, even across several log entries', {
  slow: true,
}, async () => {
  const { cluster, post, settle, enqueue, started } = await setup();
  const count = PROMOTED_PER_ENTRY + 20;
  const hours = (index: number): number => 1 + ((index * 7) % 50);
  const ids = await enqueue(...makeRuns(count, (index) => ({ delay: `${hours(index)}h`, concurrency_key: 'a' })));
  await enqueue({ delay: '2h', concurrency_key: 'b' });

  const { json } = await post(`${RUN_NOW_URL}?key=a`);
  await settle();

  assert.deepEqual(json, { job: 'mail', promoted: count, next: null });
  assert.deepEqual(
    started(),
    ids.toSorted((left, right) => hours(ids.indexOf(left)) - hours(ids.indexOf(right))),
  );
  assert.ok(cluster.replica.check());
});

test('`run-now` starts delayed runs without a concurrency key in due order', async () => {
  const { call, post, settle, enqueue, started } = await setup();
  await call('PUT', '/v1/limits/one?units=1');
  await call('PUT', '/v1/queues/mail', { command: 'send', retries: 0, limits: { one: 1 } });
  const ids = await enqueue({ delay: '3h' }, { delay: '1h' }, { delay: '2h' });

  await post(`${RUN_NOW_URL}?all=true`);
  await settle();

  assert.deepEqual(started(), [ids[1], ids[2], ids[0]]);
});

test('`run-now` starts retrying runs in due order', { slow: true }, async () => {
  const { call, post, settle, enqueue, started } = await setup();
  await call('PUT', '/v1/limits/one?units=1');
  const ids: string[] = [];
  for (const delay of ['50m', '2m', '10m']) {
    await call('PUT', '/v1/queues/mail', { command: 'send', retries: 1, retry: { delay }, limits: { one: 1 } });
    ids.push(...(await enqueue({})));
  }

  await post(`${RUN_NOW_URL}?all=true`);
  await settle();

  assert.deepEqual(started().slice(3), [ids[1], ids[2], ids[0]]);
});

test('`run-now` uses up only one retry per run, even if the runs fail again and the request is resumed or repeated', {
  slow: true,
}, async () => {
  const { post, get, settle, enqueue, started } = await setup({ retries: 5 });
  // A step ends after 2.5 MB of payloads.
  const count = 60;
  for (let part = 0; part < 4; part += 1)
    await enqueue(...makeRuns(count / 4, () => ({ payload: 'x'.repeat(50_000) })));
  await enqueue({ delay: '3h' });

  const first = await post(`${RUN_NOW_URL}?only=retrying&timeout=1ms`, undefined, IDEMPOTENT);
  await settle();
  const resumed = await post(`${RUN_NOW_URL}?only=retrying&cursor=${at(first.json, 'next')}`, undefined, IDEMPOTENT);
  await settle();
  const repeated = await post(`${RUN_NOW_URL}?only=retrying`, undefined, IDEMPOTENT);
  await settle();

  assert.deepEqual(
    [first, resumed, repeated].map(({ json }) => at(json, 'promoted')),
    [50, 10, 0],
  );
  assert.deepEqual([started().length, await get('/v1/queues/mail', 'delayed')], [2 * count, 1]);
  assert.equal(await get('/v1/audit?job=mail', 'items.0.operation'), 'queue-run-now');
});

test('`run-now` does not bypass a pause, and is rejected for a finished run', async () => {
  const { post, get, settle, enqueue, started } = await setup();
  const [id] = await enqueue({ delay: '3h' });
  await post('/v1/jobs/mail/pause');
  const runNow = () => post(`/v1/runs/${id}/now`);

  const replies = [await runNow(), await runNow()];
  await settle();
  const whilePaused = [await get(`/v1/runs/${id}`, 'blocked_by'), await get('/v1/audit?job=mail', 'items.0.run')];
  await post('/v1/jobs/mail/resume');
  await settle();

  assert.deepEqual([...replies.map(({ json }) => at(json, 'promoted')), ...whilePaused], [1, 0, 'paused', id]);
  assert.deepEqual([started(), (await runNow()).status], [[id], 409]);
});

test('`run-now` ends the retry backoff on every target node of a multi-node run', async () => {
  const { post, settle, enqueue, started } = await setup({ targets: 'all', retries: 5 });
  await settle();
  const [id] = await enqueue({});

  for (const url of [`/v1/runs/${id}/now`, `${RUN_NOW_URL}?all=true`]) {
    assert.equal(at((await post(url)).json, 'promoted'), 1);
    await settle();
  }

  assert.equal(started().length, 6);
});

test('a `run-now` or retry request with a missing, empty, misspelt or misplaced field is rejected and starts nothing', {
  slow: true,
}, async () => {
  const { post, settle, enqueue, started } = await setup();
  const [id] = await enqueue({ payload: 'bad' }, { delay: '3h' });
  const retry = `/v1/runs/${id}/retry`;

  for (const url of [
    RUN_NOW_URL,
    `${RUN_NOW_URL}?all=true&key=`,
    `${RUN_NOW_URL}?all=true&grup=a`,
    `${RUN_NOW_URL}?only=waiting`,
    `${retry}?payload=a`,
  ])
    assert.equal((await post(url)).status, 400, url);
  for (const body of [{ paylaod: 1 }, { command: 'other' }, { id: 7 }, { inputs: { city: 'Rome' } }, [1]])
    assert.equal((await post(retry, body)).status, 400, JSON.stringify(body));
  await settle();

  assert.deepEqual(started(), [id]);
});

test('retrying a failed run with an edited payload keeps its key and unedited inputs, and creates only one new run', async () => {
  const { post, get, enqueue } = await setup({ inputs: { city: { type: 'text' }, lang: { type: 'text' } } });
  const [id] = await enqueue({ payload: 'bad', key: 'k', inputs: { city: 'Rome', lang: 'xx' } });
  await post('/v1/jobs/mail/pause');
  const [url, edit] = [`/v1/runs/${id}/retry`, { payload: 'good', inputs: { lang: 'it' } }];

  const [first, repeated] = [await post(url, edit, IDEMPOTENT), await post(url, edit, IDEMPOTENT)];
  const [withOtherEdit, withoutEdit] = [await post(url, { payload: 'other' }), await post(url)];

  const retry = at(first.json, 'id');
  assert.deepEqual(
    [repeated.json, withOtherEdit.status, withoutEdit.json],
    [first.json, 409, { of: id, job: 'mail', id: retry, repeated: true }],
  );
  for (const [path, value] of Object.entries({
    payload: 'good',
    key: 'k',
    'given.executor_config.env': 'city=Rome,lang=it',
  }))
    assert.equal(await get(`/v1/runs/${retry}`, path), value);
  assert.deepEqual([await get(`/v1/runs/${id}`, 'payload'), await get(`/v1/runs/${id}`, 'retried_as')], ['bad', retry]);
  assert.equal(await get('/v1/queues/mail', 'failed'), 0);
  assert.equal(await get('/v1/audit?job=mail&operation=run-retry', 'items.0.run'), retry);
});

test('a retry can replace a small payload with a large one or the reverse, and keeps a large payload if none is given', async () => {
  const { cluster, post, get, settle, enqueue } = await setup();
  let [id]: readonly unknown[] = await enqueue({ payload: 'bad' });

  const sizes = [];
  for (const edit of [{ payload: 'x'.repeat(1024 * 1024) }, undefined, { payload: 'good' }]) {
    id = at((await post(`/v1/runs/${id}/retry`, edit)).json, 'id');
    await settle();
    sizes.push(await get(`/v1/runs/${id}`, 'stored_payload.bytes'));
  }

  assert.deepEqual([...sizes, await get(`/v1/runs/${id}`, 'payload')], [1_048_578, 1_048_578, undefined, 'good']);
  assert.ok(cluster.replica.check());
});

test("retrying a workflow's root run with edited inputs applies those inputs to the workflow run", async () => {
  const { post, get, enqueue } = await setup({ inputs: { city: { type: 'text' } } });
  await post('/v1/jobs', { name: 'report', after: 'mail', command: 'true' });
  const [id] = await enqueue({ inputs: { city: 'Rmoe' } });

  await post(`/v1/runs/${id}/retry`, { inputs: { city: 'Rome' } });

  assert.deepEqual(await get(`/v1/workflows/${await get(`/v1/runs/${id}`, 'workflow')}`, 'inputs'), { city: 'Rome' });
});

test('a scoped token can repair only runs of in-scope jobs', async () => {
  const { post, enqueue, token } = await setup({ inputs: { city: 'Rome' } });
  const [failed, delayed] = await enqueue({ payload: 'bad' }, { delay: '3h' });
  const inScopeToken = await token('own', { role: 'operator', jobs: ['mail'] });
  const outOfScopeToken = await token('other', { role: 'operator', jobs: ['billing'] });

  const statuses: number[] = [];
  for (const headers of [outOfScopeToken, inScopeToken])
    for (const url of [`/v1/runs/${failed}/retry`, `/v1/runs/${delayed}/now`, `${RUN_NOW_URL}?all=true`])
      statuses.push((await post(url, undefined, headers)).status);

  assert.deepEqual(statuses, [403, 403, 403, 202, 200, 200]);
});
