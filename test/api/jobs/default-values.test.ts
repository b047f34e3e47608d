/** The defaults of a saved job, and the values that a save keeps. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levelOf } from '../../../src/base/features.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const RUN_ONCE = { missing: 'next', repeated: 'once' };
const SCRIPT = { name: 'job', schedule: '30 2 * * *', command: 'dump | gzip; upload' };
const AS_BEFORE = { targets: 'all', pipefail: false, errexit: false };
const FIELDS = ['targets', 'pipefail', 'errexit'];

async function start() {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, path: string, body?: unknown) =>
    (await cluster.send([{ method, url: `/v1${path}`, body }]))[0] ?? assert.fail();
  const save = async (job: object, fields = FIELDS): Promise<readonly unknown[]> => {
    const { status, json } = await call('POST', '/jobs', job);
    assert.equal(status, 201, JSON.stringify(json));
    return fields.map((field) => at(json, field));
  };
  const backend = cluster.server.running?.backend ?? assert.fail();
  /** Stores a job as an earlier release did. */
  const storeOld = (job: object) =>
    cluster.settled(
      backend.submit({
        requestId: JSON.stringify(job),
        bodyHash: '',
        intent: { type: 'put-job', job: { name: 'job', ...job }, runOnCreate: false },
      }),
    );
  return { cluster, call, save, storeOld };
}

test('a new job runs on one node, once per local time, and fails with any of its commands', async () => {
  const { save } = await start();

  assert.deepEqual(await save(SCRIPT, [...FIELDS, 'clock_change']), [1, true, true, RUN_ONCE]);
  assert.deepEqual(await save({ ...SCRIPT, name: 'tagged', tags: { role: 'web' }, defaults: 2027 }), [1, true, true]);
  assert.deepEqual(await save({ ...SCRIPT, name: 'counted', tags: { role: 'web:2' } }), [null, true, true]);
});

test('the old set is refused for a new job and for the cluster, and changes nothing in an existing job', async () => {
  const { call, save } = await start();

  for (const { status, json } of [
    await call('POST', '/jobs', { ...SCRIPT, defaults: 2026 }),
    await call('PATCH', '/settings?defaults=2026'),
  ])
    assert.match(`${status} ${at(json, 'detail')}`, /^400 .*set targets: all .*default-targets all/);
  assert.equal((await call('POST', '/jobs', { ...SCRIPT, defaults: 2028 })).status, 400);
  await save(SCRIPT);
  assert.deepEqual(await save({ ...SCRIPT, defaults: 2026 }), [1, true, true]);
});

test('default-targets all applies to new jobs only', async () => {
  const { call, save } = await start();
  await save(SCRIPT);
  assert.equal(at((await call('GET', '/settings')).json, 'default_targets'), 1);

  await call('PATCH', '/settings?default_targets=all');

  assert.deepEqual(
    [await save(SCRIPT, ['targets']), await save({ ...SCRIPT, name: 'new' }, ['targets'])],
    [[1], [null]],
  );
  assert.equal(at((await call('GET', '/settings')).json, 'default_targets'), 'all');
});

test('a save keeps the values that it omits, a plan mentions them, and explicit values replace them', async () => {
  const { call, save } = await start();
  await save({ ...SCRIPT, ...AS_BEFORE });

  const { json: plan } = await call('POST', '/plan', [SCRIPT]);

  assert.equal(at(plan, '0.outcome'), 'unchanged');
  assert.match(String(at(plan, '0.warnings')), /stored targets: all.*stored pipefail: false.*stored errexit: false/);
  assert.deepEqual(await save({ ...SCRIPT, retries: 1, targets: null }), ['all', false, false]);
  assert.deepEqual(await save({ ...SCRIPT, targets: 1, pipefail: true, errexit: true }), [1, true, true]);
  await save({ ...SCRIPT, ...AS_BEFORE });
  assert.deepEqual(await save({ ...SCRIPT, defaults: 2027, targets: null, errexit: null }), [1, false, true]);
});

test('a job from before the upgrade runs as it did when it is saved again, restored from a version, or copied', async () => {
  const { call, save, storeOld } = await start();
  const { command, ...timing } = SCRIPT;
  await storeOld({ ...timing, executor: 'shell', executorConfig: { command, shell: 'true' } });
  const { json: exported } = await call('GET', '/jobs/job');

  assert.deepEqual(await save(SCRIPT), ['all', true, false]);
  assert.deepEqual(await save({ ...(exported as object), name: 'copy' }), ['all', true, false]);
  await save({ ...SCRIPT, targets: 1, errexit: true });
  const version = at((await call('GET', '/jobs/job/versions')).json, '2.version');
  const { json: restored } = await call('POST', `/jobs/job/versions/${version}/restore`);
  assert.deepEqual(
    [...FIELDS, 'clock_change'].map((field) => at(restored, field)),
    ['all', true, false, RUN_ONCE],
  );
});

test("Dkron's restore keeps nodes and commands, and accepts a command that a new job could not have", async () => {
  const { call } = await start();
  const tested = { ...SCRIPT, name: 'tested', command: 'if status | grep dead; then restart; fi' };
  assert.match(String(at((await call('POST', '/jobs', tested)).json, 'detail')), /pipefail.*must be set/);

  await call('POST', '/restore', [SCRIPT, tested, { ...SCRIPT, name: 'counted', tags: { role: 'web:1' } }]);

  const { json: jobs } = await call('GET', '/jobs?consistent=true');
  assert.deepEqual(
    [0, 1, 2].map((index) => ['name', ...FIELDS].map((field) => at(jobs, `${index}.${field}`))),
    [
      ['counted', null, true, false],
      ['job', 'all', true, false],
      ['tested', 'all', false, false],
    ],
  );
});

test('a join of independent nightly jobs pairs runs by date, unless it says or keeps otherwise', async () => {
  const { call, save } = await start();
  await save({ name: 'late', schedule: '0 23 * * *', command: 'true' });
  await save({ name: 'early', schedule: '0 1 * * *', command: 'true' });
  await save({ name: 'hourly', schedule: '@hourly', command: 'true' });
  const join = { name: 'join', after: ['late', 'early'], command: 'true' };
  const fields = ['after_match', 'after_window', 'warnings'];

  assert.deepEqual(await save(join, fields), ['date', '1h0m0s', undefined]);
  assert.equal(at((await call('POST', '/plan', [join])).json, '0.outcome'), 'unchanged');
  assert.deepEqual(await save({ ...join, name: 'mixed', after: ['late', 'hourly'] }, fields), [
    'newest',
    undefined,
    undefined,
  ]);
  assert.deepEqual(await save({ ...join, after_match: 'newest' }, fields), ['newest', undefined, undefined]);
  assert.deepEqual(await save(join, fields), ['newest', undefined, undefined]);
});

test("a queue's schedules inherit unless they opt out, and all of them run once per local time", async () => {
  const { call } = await start();
  await call('PUT', '/queues/reports', {});
  const schedule = '30 2 * * *';

  await call('PUT', '/queues/reports/schedules', {
    schedules: [
      { key: 'a', schedule },
      { key: 'b', schedule, inherit: false },
    ],
  });

  const { json } = await call('GET', '/queues/reports/schedules?consistent=true');
  assert.deepEqual(
    ['0.inherit', '0.clock_change', '1.inherit', '1.clock_change'].map((path) => at(json, `items.${path}`)),
    [true, RUN_ONCE, false, RUN_ONCE],
  );
});

test('while the previous feature level is held, a job with the old defaults is saved as before', async (t) => {
  const { cluster, save } = await start();
  const { jobs } = cluster.server.running?.backend ?? assert.fail();
  const lookup = jobs.lookup();
  t.mock.method(jobs, 'lookup', () => async (name: string) => {
    const { job, cluster: formed } = await lookup(name);
    return { job, cluster: { ...formed, featureLevel: levelOf('corrected-defaults') - 1 } };
  });

  assert.deepEqual(await save({ ...SCRIPT, defaults: 2026 }), [null, undefined, undefined]);
  assert.deepEqual(await save(SCRIPT), [null, undefined, undefined]);
  assert.deepEqual(await save({ ...SCRIPT, defaults: 2027 }), ['all', true, false]);
});

test("0.17's CLI can replace a job from an old backup without moving it", async () => {
  const { call, save, storeOld } = await start();
  await storeOld({ schedule: '@daily', executor: 'shell', executorConfig: { command: 'true' } });
  const { json: backedUp } = await call('GET', '/jobs/job');
  await save(SCRIPT);

  assert.deepEqual(await save({ defaults: 2026, ...(backedUp as object) }, ['targets']), ['all']);
});

test("0.17's CLI, which refuses the field errexit, can save a script that it has read", async () => {
  const { cluster, save } = await start();
  await save({ ...SCRIPT, ...AS_BEFORE });
  const headers = { 'User-Agent': 'carillon-cli/2' };

  const [one, all] = await cluster.send(
    ['/v1/jobs/job', '/v1/jobs?consistent=true'].map((url) => ({ method: 'GET', url, headers })),
  );

  assert.deepEqual([at(one?.json, 'errexit'), at(all?.json, '0.errexit')], [undefined, undefined]);
  assert.deepEqual(await save(one?.json as object), ['all', false, false]);
  assert.deepEqual(await save({ ...(one?.json as object), name: 'copy' }), ['all', false, false]);
});
