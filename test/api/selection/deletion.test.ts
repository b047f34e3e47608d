import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { makeRuns, setup } from '../repairs/failing-queue.ts';

const ofTenant = (tenant: string, count: number, fields = {}) =>
  makeRuns(count, () => ({ payload: `for ${tenant}`, headers: { tenant }, ...fields }));

test("a preview counts a tenant's open failures, purged and active runs, and the deletion spares the others", async () => {
  const { cluster, post, get, enqueue, settle } = await setup();
  await enqueue(...ofTenant('acme', 3), ...ofTenant('bolt', 1));
  await enqueue(...ofTenant('acme', 2, { delay: '1h' }));
  await post('/v1/queues/mail/purge');
  await settle();
  await enqueue(...ofTenant('acme', 1, { delay: '1h' }));
  const counts = { matched: 5, open_failures: 3, purged_runs: 2, active_runs: 1 };

  const preview = await post('/v1/runs/delete?header=tenant=acme&preview=true');
  assert.equal(await get('/v1/runs/count?phase=finished', 'count'), 6);
  const done = await post('/v1/runs/delete?text=for%20acme');

  assert.partialDeepStrictEqual(preview.json, { ...counts, changed: 0 });
  assert.partialDeepStrictEqual(done.json, { ...counts, changed: 5 });
  assert.deepEqual([at(preview.json, 'sample.length'), at(done.json, 'sample')], [5, []]);
  assert.equal(await get('/v1/runs/count?phase=finished', 'count'), 1);
  assert.equal(await get('/v1/queues/mail', 'failed'), 1);
  assert.match(String(await get('/v1/audit?operation=runs-delete', 'items.0.changes.0.after')), /^text=sha256:\w+$/);
  assert.ok(cluster.replica.check());
});

test('an empty selector, a runner and a token for other jobs delete nothing', async () => {
  const { call, post, get, enqueue, token } = await setup();
  const [id] = await enqueue({ payload: 1 });
  const other = await token('other', { role: 'operator', jobs: ['sms'] });
  const runner = await token('runner', { role: 'runner' });

  for (const query of ['', '?header=', '?run=', '?job=mail&key=', '?all=false', '?job=mail&tenant=acme'])
    assert.equal(at((await post(`/v1/runs/delete${query}`)).json, 'code'), 'invalid', query);
  assert.equal((await post('/v1/runs/delete?all=true', undefined, runner)).status, 403);
  for (const query of ['all=true', `run=${id}`])
    assert.equal(at((await post(`/v1/runs/delete?${query}`, undefined, other)).json, 'matched'), 0);
  assert.ok((await call('DELETE', `/v1/runs/${id}`, undefined, other)).status >= 403);

  assert.equal(await get(`/v1/runs/${id}`, 'state'), 'failed');
});

test('a run is deleted by its ID once its batch has finished, and a repeated request succeeds too', async () => {
  const { call, post, enqueue } = await setup();
  const [failed, delayed] = await enqueue({ payload: 1 }, { delay: '1h' });
  const remove = (id = failed, headers = {}) => call('DELETE', `/v1/runs/${id}`, undefined, headers);

  assert.match(String(at((await remove(delayed)).json, 'detail')), /has not finished: cancel it first/);
  const [, batch] = /use carillon run cancel --batch (\w+)/.exec((await remove()).text) ?? [];
  await post(`/v1/runs/cancel?batch=${batch}`);

  const key = { 'idempotency-key': 'once' };
  assert.deepEqual([at((await remove(failed, key)).json, 'changed'), (await remove(failed, key)).status], [1, 200]);
  for (const reply of [await remove(), await remove(failed, { 'idempotency-key': 'new' })])
    assert.equal(reply.status, 404);
  assert.equal((await call('GET', `/v1/runs/${failed}`)).status, 404);
  assert.equal((await post(`/v1/runs/${failed}/retry`)).status, 404);
});

test('no request waits for a deleted run', async () => {
  const { post, settle } = await setup();
  const request = { key: 'k', key_for: '1h' };
  const id = at((await post('/v1/jobs/mail/run?wait=false', request)).json, 'run.id');
  await settle();
  await post(`/v1/runs/delete?run=${id}`);

  const [duplicate, stop] = [
    await post('/v1/jobs/mail/run?timeout=5s', request),
    await post(`/v1/runs/${id}/stop?timeout=5s`),
  ];

  assert.deepEqual([duplicate.status, stop.status], [200, 404]);
  assert.partialDeepStrictEqual(duplicate.json, { repeated: true, run: { id, state: 'failed' } });
});

test("a batch's runs wait for its follow-up, whose payload leaves the batch too", async () => {
  const { cluster, call, post, get, settle } = await setup();
  await call('PUT', '/v1/queues/report', { executor: 'worker' });
  // biome-ignore lint/suspicious/noThenProperty: the name of the API field
  const { json } = await post('/v1/jobs/mail/runs', { runs: [{}], then: { job: 'report', payload: 'for acme' } });
  await settle();

  assert.deepEqual(at((await post('/v1/runs/delete?job=mail')).json, 'skipped'), { conflict: 1 });
  await post('/v1/runs/cancel?job=report');

  assert.equal(at((await post('/v1/runs/delete?all=true')).json, 'changed'), 2);
  assert.equal(await get(`/v1/batches/${at(json, 'batch')}`, 'failed'), 1);
  assert.ok(cluster.replica.check());
});

test("a root's inputs leave its finished workflow run, which can then not be retried", async () => {
  const { cluster, call, post, get, settle } = await setup({ inputs: { to: { default: 'nobody' } } });
  cluster.fateOf = () => ({ runMs: 0, outcome: 'succeeded', outputBytes: 0 });
  await call('PUT', '/v1/jobs', [{ name: 'archive', after: 'mail', executor: 'worker' }]);
  const started = await post('/v1/jobs/mail/run?wait=false', { inputs: { to: 'acme' } });
  const [root, workflow] = [at(started.json, 'run.id'), at(started.json, 'run.workflow')];
  await settle();

  assert.match((await call('DELETE', `/v1/runs/${root}`)).text, /use carillon workflow cancel/);
  await post(`/v1/workflows/${workflow}/cancel`);
  await settle();
  assert.match((await call('GET', `/v1/workflows/${workflow}`)).text, /acme/);
  assert.equal((await call('DELETE', `/v1/runs/${root}`)).status, 200);

  const child = await get('/v1/runs?job=archive', 'items.0.id');
  for (const url of [`/v1/workflows/${workflow}`, `/v1/runs/${child}`])
    assert.doesNotMatch((await call('GET', url)).text, /acme/);
  for (const url of [`/v1/workflows/${workflow}/retry`, `/v1/runs/${child}/retry`])
    assert.match((await post(url)).text, /its inputs were deleted/);
  assert.ok(cluster.replica.check());
});
