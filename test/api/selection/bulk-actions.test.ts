import assert from 'node:assert/strict';
import type { ChangedRuns } from '../../../src/api/selection/actions/schemas.ts';
import { sha256Hex } from '../../../src/base/hash.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { makeRuns, setup } from '../repairs/failing-queue.ts';

async function setupActions(fields?: object) {
  const queue = await setup(fields);
  const act = async (url: string, headers?: Record<string, string>): Promise<ChangedRuns> => {
    const { status, text, json } = await queue.post(`/v1/runs/${url}`, undefined, headers);
    assert.equal(status, 200, text);
    return json as ChangedRuns;
  };
  return { ...queue, act };
}

test("one tenant's runs are previewed without a write, then cancelled and audited with the selector", {
  slow: true,
}, async () => {
  const { cluster, act, post, get, enqueue } = await setupActions();
  await post('/v1/jobs/mail/pause');
  await enqueue(...makeRuns(240, (index) => ({ concurrency_key: 'k', headers: { tenant: index % 2 ? 'a' : 'b' } })));

  const preview = await act('cancel?header=tenant=a&preview=true');
  assert.equal(await get('/v1/audit?job=mail', 'items.0.operation'), 'run-many');
  const done = await act('cancel?header=tenant=a');

  assert.deepEqual([preview.matched, preview.changed, preview.sample.length], [120, 0, 10]);
  assert.deepEqual([done.matched, done.changed, done.next], [120, 120, null]);
  assert.equal(await get('/v1/queues/mail', 'waiting'), 120);
  assert.equal(await get('/v1/audit?job=mail&operation=runs-cancel', 'items.0.changes.0.after'), 'header=tenant=a');
  assert.equal((await act('retry?job=mail')).matched, 0);
  assert.equal((await act('retry?phase=finished')).matched, 0);
  assert.equal((await act('retry?phase=cancelled')).changed, 120);
  assert.ok(cluster.replica.check());
});

test('run now keeps the due order across steps, and spares the runs that fail again meanwhile', {
  slow: true,
}, async () => {
  const { act, call, enqueue, settle, started } = await setupActions();
  await call('PUT', '/v1/limits/one?units=1');
  await call('PUT', '/v1/queues/mail', { command: 'send', retries: 1, retry: { delay: '1h' }, limits: { one: 1 } });
  // Large payloads make the steps short.
  const payload = 'x'.repeat(60_000);
  const ids: string[] = [];
  for (let part = 0; part < 6; part += 1)
    ids.push(...(await enqueue(...makeRuns(8, (index) => ({ payload, delay: `${1_500 - 100 * part - index}s` })))));

  const first = await act('now?job=mail&timeout=1ms');
  await settle();
  const rest = await act(`now?job=mail&cursor=${first.next}`);
  await settle();

  assert.deepEqual([first.changed + rest.changed, rest.next], [48, null]);
  assert.deepEqual(started(), ids.toReversed());
});

test('retry and discard reach failures that have left the history, and a repeated request spares failed retries', {
  slow: true,
}, async () => {
  const { act, get, enqueue, settle, started } = await setupActions({
    keep_runs: 1,
    keep_results_for: '0s',
    keep_failures_for: '1d',
  });
  await enqueue(...makeRuns(8, (payload) => ({ payload })));
  const retry = () => act('retry?job=mail', { 'idempotency-key': 'once' });

  assert.equal((await retry()).changed, 8);
  await settle();
  await retry();
  await settle();

  assert.equal(started().length, 16);
  assert.deepEqual([(await act('discard?all=true')).changed, await get('/v1/queues/mail', 'failed')], [8, 0]);
});

test('a retry counts the runs of a disabled job as skipped', async () => {
  const { act, post, enqueue } = await setupActions();
  await enqueue({ payload: 1 }, { payload: 2 });
  await post('/v1/jobs/mail/disable');

  const { matched, skipped, skipped_because } = await act('retry?all=true');

  assert.deepEqual([matched, skipped], [2, { 'job-unavailable': 2 }]);
  assert.match(skipped_because ?? '', /disabled/);
});

test('a token acts only within its scope, and its retry stops at max_waiting with a cursor for the rest', {
  slow: true,
}, async () => {
  const { act, post, enqueue, token } = await setupActions();
  await enqueue(...makeRuns(5, (payload) => ({ payload })));
  await post('/v1/jobs/mail/pause');
  const other = await token('other', { role: 'operator', jobs: ['sms'] });
  const capped = await token('capped', { role: 'operator', jobs: ['mail'], max_waiting: 2 });

  assert.equal((await act('discard?all=true', { ...other, 'idempotency-key': 'once' })).matched, 0);
  const { matched, changed, next } = await act('retry?all=true', capped);
  const refused = await post(`/v1/runs/retry?all=true&cursor=${next}`, undefined, capped);

  assert.deepEqual([matched, changed, at(refused.json, 'code')], [2, 2, 'overloaded']);
  assert.equal((await act(`retry?all=true&cursor=${next}`)).changed, 3);
});

test('neither a mistyped request nor the preview of a purge cancels a run', { slow: true }, async () => {
  const { post, get, enqueue } = await setupActions();
  await enqueue(...makeRuns(12, () => ({ delay: '1h' })));

  for (const path of ['runs/cancel?all=true&', 'queues/mail/purge?', 'queues/mail/run-now?all=true&'])
    for (const query of ['preview', 'previw=true', 'preview[]=true', 'key[a]=b', 'preview=maybe'])
      assert.equal((await post(`/v1/${path}${query}`)).status, 400, path + query);
  assert.equal((await post('/v1/runs/cancel')).status, 400);
  assert.equal((await post('/v1/runs/cancel?all=true', { preview: true })).status, 400);
  const { json } = await post('/v1/queues/mail/purge?preview=true');

  assert.deepEqual([at(json, 'runs'), at(json, 'sample.9.phase')], [12, 'delayed']);
  assert.equal(await get('/v1/queues/mail', 'delayed'), 12);
});

test('cancelling a flood in several steps starts none of its waiting runs', { slow: true }, async () => {
  const { cluster, act, enqueue, settle, get } = await setupActions();
  let starts = 0;
  cluster.fateOf = () => {
    starts += 1;
    return { runMs: 600_000, outcome: 'failed', outputBytes: 0 };
  };
  // Large payloads make the steps short.
  for (let part = 0; part < 6; part += 1)
    await enqueue(...makeRuns(8, () => ({ concurrency_key: 'k', payload: 'x'.repeat(60_000) })));

  const { next } = await act('cancel?job=mail&timeout=1ms');
  await settle();
  await act(`cancel?job=mail&cursor=${next}`);
  await settle();

  assert.deepEqual([starts, await get('/v1/queues/mail', 'waiting')], [1, 0]);
});

test("a write with its preview's `until` spares an older run that fails after the preview", async () => {
  const { act, enqueue, settle, get } = await setupActions();
  await enqueue({ payload: 1 }, { payload: 2, delay: '15s' });
  const { until } = await act('discard?job=mail&preview=true');
  await settle();

  const { changed } = await act(`discard?job=mail&until=${until}`);

  assert.deepEqual([changed, await get('/v1/queues/mail', 'failed')], [1, 1]);
});

test('run now counts a run on several nodes once, and ends the backoffs of all its targets', async () => {
  const { cluster, act, post, settle, started } = await setupActions();
  await post('/v1/jobs', {
    name: 'all',
    schedule: '@manually',
    command: 'x',
    targets: 2,
    retries: 1,
    retry: { delay: '1h' },
  });
  await post('/v1/jobs/all/run?wait=false');
  await settle();

  const preview = await act('now?job=all&phase=retrying&preview=true');
  const { matched, changed } = await act('now?job=all&phase=retrying');
  await settle();

  assert.deepEqual([preview.matched, matched, changed, started().length], [1, 1, 1, 4]);
  assert.ok(cluster.replica.check());
});

test("another team's idempotency key is refused, and a team's own outlasts its token", { slow: true }, async () => {
  const { act, post, enqueue, token, get } = await setupActions();
  const as = async (name: string, jobs: readonly string[]) => ({
    ...(await token(name, { role: 'operator', jobs })),
    'idempotency-key': 'cleanup',
  });
  await act('cancel?all=true', await as('red', ['mail', 'sms']));
  await enqueue({ delay: '1h' });
  const blue = await as('blue', ['mail']);

  const { json } = await post('/v1/runs/cancel?all=true', undefined, blue);
  await act('cancel?all=true', await as('red-2', ['sms', 'mail']));

  assert.deepEqual([at(json, 'code'), await get('/v1/queues/mail', 'delayed')], ['request-id-reused', 1]);
  assert.equal((await act('cancel?all=true', { ...blue, 'idempotency-key': 'new' })).changed, 1);
});

test('a bulk action whose stored key has no claim still spares later runs', async () => {
  const { cluster, act, enqueue, token } = await setupActions();
  const intent = { type: 'act-on-runs', action: 'cancel', selector: 'all=true', name: '', runs: [] } as const;
  const stored = { requestId: sha256Hex('["cleanup","cancel",[]]'), bodyHash: sha256Hex('all=true'), intent };
  await cluster.settled(cluster.context.backend.submit(stored));
  const red = await token('red', { role: 'operator', jobs: ['mail'] });
  await enqueue({ delay: '1h' });

  assert.equal((await act('cancel?all=true', { ...red, 'idempotency-key': 'cleanup' })).changed, 0);
});
