import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levelOf } from '../../../src/base/features.ts';
import { at } from '../http-transport.ts';
import { workflowFixture } from '../workflow-fixture.ts';

async function setup(level?: number) {
  const fixture = await workflowFixture({ sync: { on_pause: 'hold' } }, level);
  const { ok, cluster } = fixture;
  const enqueue = () => ok('POST', '/v1/jobs/sync/run?wait=false');
  const successes = async () => {
    await cluster.runFor(6_000);
    return at(await ok('GET', '/v1/jobs/sync'), 'success_count');
  };
  return { ...fixture, enqueue, successes };
}

test('a hold outlasts an edit, an extension and a restart, and ends with its pause', async () => {
  const { ok, put, cluster, enqueue, successes } = await setup();
  await ok('POST', '/v1/jobs/sync/pause?hold=true&until=1h');
  await enqueue();

  assert.deepEqual(await put({ sync: {} }), {});
  assert.equal(at(await ok('POST', '/v1/jobs/sync/pause?until=2h'), 'paused.hold'), true);
  cluster.crash(cluster.server);
  await cluster.start();
  await enqueue();
  assert.equal(await successes(), 0);
  cluster.jump(7_200_000);
  assert.equal(await successes(), 2);
  await ok('POST', '/v1/jobs/sync/pause');
  await enqueue();

  assert.equal(await successes(), 3);
});

test('a hold applies under a longer shared pause, until `hold=false` lifts it', async () => {
  const { ok, call, put, enqueue, successes } = await setup();
  assert.equal((await call('POST', '/v1/pause?all=true&hold=true')).status, 400);
  await ok('POST', '/v1/pause?all=true');
  await ok('POST', '/v1/jobs/sync/pause?hold=true&until=1h');
  await enqueue();
  assert.deepEqual([await put({ sync: {} }), await successes()], [{}, 0]);

  await ok('POST', '/v1/jobs/sync/pause?hold=false');

  assert.equal(await successes(), 1);
});

test('setting `on_pause: run` during a hold warns, until the hold is lifted', async () => {
  const { ok, put, enqueue, successes } = await setup();
  const edit = { sync: { on_pause: 'run' } };
  await ok('POST', '/v1/jobs/sync/pause?hold=true');
  await enqueue();

  for (const route of ['POST /v1/plan', 'PUT /v1/jobs'])
    assert.match((await put(edit, route))['sync'] ?? '', /still holds .* hold=false/, route);
  assert.equal(await successes(), 0);
  await ok('POST', '/v1/jobs/sync/pause?hold=false');

  assert.deepEqual([await put(edit), await successes()], [{}, 1]);
});

test('queue schedules enqueue their runs during a hold', async () => {
  const { ok, put, successes } = await setup();
  await ok('POST', '/v1/jobs/sync/pause?hold=true');
  await put({ sync: {} });
  await ok('PUT', '/v1/queues/sync/schedules', { schedules: [{ key: 'ada', schedule: '@every 5s' }] });

  assert.equal(await successes(), 0);
  const queue = await ok('GET', '/v1/queues/sync');
  assert.deepEqual([at(queue, 'waiting'), at(queue, 'demand')], [1, 0]);
});

test('the times of a queue schedule are not explained as paused during a hold under a longer shared pause', async () => {
  const { ok, put } = await setup();
  await ok('POST', '/v1/jobs/sync/pause?hold=true&until=2h');
  await put({ sync: {} });
  await ok('POST', '/v1/pause?all=true');
  await ok('PUT', '/v1/queues/sync/schedules', { schedules: [{ key: 'ada', schedule: '@every 1h' }] });

  assert.doesNotMatch(String(at(await ok('GET', '/v1/queues/sync/schedules/why?key=ada'), 'answer')), /pause/);
});

test('during a pause without `hold`, a plan or edit that releases held runs warns', async () => {
  const { ok, put } = await setup();
  assert.deepEqual(await put({ sync: {} }, 'POST /v1/plan'), {});
  await ok('POST', '/v1/jobs/sync/pause?hold=false');

  assert.deepEqual(await put({ sync: { on_pause: 'hold', retries: 1 } }), {});
  for (const route of ['POST /v1/plan', 'PUT /v1/jobs'])
    assert.match((await put({ sync: {} }, route))['sync'] ?? '', /is paused, .* held runs start/, route);
});

test('`idle_scheduled=false` lists a scheduled job with `on_pause: hold` only while it has a backlog', async () => {
  const { ok, put } = await setup();
  await put({ dump: { schedule: '@yearly', on_pause: 'hold' } });
  const total = async (query: string) => at(await ok('GET', `/v1/queues?${query}`), 'total');
  assert.deepEqual([await total(''), await total('idle_scheduled=false')], [2, 1]);

  await ok('POST', '/v1/jobs/dump/run?wait=false', { delay: '1h' });

  assert.equal(await total('idle_scheduled=false'), 2);
});

test('a pause that ends sooner does not shorten the current one, unless it replaces it', async () => {
  const { call, ok } = await setup();
  const current = async () => at(await ok('GET', '/v1/jobs/sync?consistent=true'), 'paused');

  for (const url of ['/v1/jobs/sync/pause?', '/v1/pause?all=true&']) {
    await ok('POST', `${url}reason=bad%20data`);
    const { headers } = await call('POST', `${url}until=2h&reason=deploy`);
    assert.match(String(headers['carillon-warning']), /current pause \(bad data\) lasts longer.*replace=true/);
    assert.partialDeepStrictEqual(await current(), { until: null, reason: 'bad data' });

    await ok('POST', `${url}until=2h&reason=fixed&replace=true`);
    const replaced = await current();
    await ok('POST', `${url}until=1h`);
    assert.notEqual(at(replaced, 'until'), null);
    assert.deepEqual(await current(), replaced);

    await ok('POST', `${url}until=3h&reason=longer`);
    assert.equal(at(await current(), 'reason'), 'longer');
    await ok('POST', url.replace('pause', 'resume'));
  }
});

test('a shorter pause adds its hold to the current one', async () => {
  const { ok } = await setup();
  await ok('POST', '/v1/jobs/sync/pause');

  const job = await ok('POST', '/v1/jobs/sync/pause?until=1h&hold=true');

  assert.partialDeepStrictEqual(at(job, 'paused'), { until: null, hold: true });
});

test('while an upgrade holds the previous level, a pause says that it has shortened the current one', async () => {
  const { call, ok } = await setup(levelOf('corrected-defaults') - 1);
  await ok('POST', '/v1/jobs/sync/pause?reason=bad%20data');

  const { headers, json } = await call('POST', '/v1/jobs/sync/pause?until=2h');

  assert.match(String(headers['carillon-warning']), /has replaced a longer one \(bad data\)/);
  assert.notEqual(at(json, 'paused.until'), null);
});
