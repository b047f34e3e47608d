/** The backfill operations, against a real server on a virtual clock. */
import assert from 'node:assert/strict';
import type { WholeBackfill } from '../../../src/api/backfills/schemas.ts';
import { startWithPast } from '../../helpers/cluster-past.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const BACKFILLS_URL = '/v1/jobs/a/backfills';

async function start(fields: object = {}) {
  const cluster = new VirtualCluster(1);
  await startWithPast(cluster);
  const call = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] as Reply;
  const get = async (url: string) => (await call('GET', url)).json;
  await call('POST', '/v1/jobs', {
    name: 'a',
    schedule: '0 3 * * *',
    timezone: 'Asia/Tokyo',
    command: 'true',
    targets: 1,
    ...fields,
  });
  const backfill = async (body: object, headers = {}) =>
    String(at((await call('POST', BACKFILLS_URL, body, headers)).json, 'id'));
  /** One field of all items, read a page at a time. */
  const paged = async (url: string, field: string) => {
    const values: unknown[] = [];
    for (let cursor: unknown = ''; cursor !== null;) {
      const page = await get(`${url}&cursor=${cursor}`);
      values.push(...(at(page, 'items') as unknown[]).map((item) => at(item, field)));
      cursor = at(page, 'next');
    }
    return values;
  };
  return { cluster, call, get, backfill, paged };
}

test('a backfill runs each scheduled time exactly once despite a crash, and keeps its results after its runs are deleted', {
  slow: true,
}, async () => {
  const { cluster, get, backfill } = await start({ keep_runs: 1 });
  const id = await backfill({ from: '120d', parallel: 6 }, { 'idempotency-key': 'once' });
  await cluster.runFor(10_000);

  cluster.crash(cluster.server);
  await cluster.start();
  assert.equal(await backfill({ from: '120d', parallel: 6 }, { 'idempotency-key': 'once' }), id);
  await cluster.runFor(300_000);

  const { results, finished_at: finishedAt } = (await get(`/v1/backfills/${id}`)) as WholeBackfill;
  assert.deepEqual(
    [results.length, new Set(results.map((result) => result.scheduled_at)).size, finishedAt !== null],
    [120, 120, true],
  );
  assert.deepEqual(at(await get(`/v1/backfills/${id}?skip=95`), 'results'), results.slice(95));
});

test("a backfill's idempotency key holds until ten minutes after it ends", async () => {
  const { cluster, call, get, backfill } = await start({ executor: 'worker', command: undefined });
  const sendAfter = async (minutes: number) => {
    cluster.jump(minutes * 60_000);
    await cluster.runFor(5_000);
    return backfill({ times: ['2025-03-01'] }, { 'idempotency-key': 'once' });
  };
  const id = await sendAfter(0);

  assert.equal(await sendAfter(30), id);
  await call('POST', `/v1/runs/${at(await get(`/v1/backfills/${id}`), 'active.0.run')}/stop`);

  assert.equal(await sendAfter(9), id);
  assert.deepEqual([(await sendAfter(1)) === id, at(await get('/v1/backfills'), 'items.length')], [false, 2]);
});

test('a backfill accepts up to 10,000 scheduled times, and an invalid request is rejected with the reason', {
  slow: true,
}, async () => {
  const { call } = await start();

  for (const [body, reason] of [
    [{}, /either from/],
    [{ from: '3d', times: [] }, /either from/],
    [{ times: [] }, /has 0 items/],
    [{ times: ['2999-01-01'] }, /a past time/],
    [{ from: '1d', to: '2d' }, /not later than/],
    [{ from: '1m' }, /no scheduled time/],
    [{ from: '3d', parallel: 101 }, /parallel/],
    [{ from: '10001d' }, /more than 10000/],
  ] as const)
    assert.match(String(at((await call('POST', BACKFILLS_URL, body)).json, 'detail')), reason);

  assert.equal(at((await call('POST', BACKFILLS_URL, { from: '10000d' })).json, 'total'), 10_000);
  assert.equal(
    at((await call('POST', BACKFILLS_URL, { times: ['2025-03-01 09:00', '2025-03-01T00:00:00Z'] })).json, 'total'),
    1,
  );
});

test('scheduled times that are pending in a backfill are not listed as missed, unless the backfill is cancelled', async () => {
  const { cluster, call, get, backfill } = await start({
    schedule: '*/10 * * * * *',
    executor: 'worker',
    command: undefined,
  });
  await call('POST', '/v1/jobs/a/pause');
  await cluster.runFor(45_000);
  const url = `/v1/jobs/a/missed?also=paused&times=9&from=1h&to=${Math.floor(cluster.nowMs)}`;
  await call('POST', '/v1/jobs/a/resume');
  const missed = async () => ((await get(url)) as { times: string[] }[])[0]?.times ?? [];
  const times = await missed();
  assert.ok(times.length > 2);

  const id = await backfill({ times });
  await cluster.runFor(100);
  assert.deepEqual(await missed(), []);
  await call('POST', `/v1/backfills/${id}/cancel`);

  assert.deepEqual(await missed(), times.slice(0, -1));
});

test("backfills are audited, and restricted to a token's scope and `max_waiting` cap", async () => {
  const { call, backfill, paged } = await start({ executor: 'worker', command: undefined });
  const tokenFor = async (job: string) => {
    const { json } = await call('POST', `/v1/tokens/${job}`, { role: 'runner', jobs: [job], max_waiting: 3 });
    return { authorization: `Bearer ${at(json, 'token')}` };
  };
  const [inScopeToken, outOfScopeToken] = [await tokenFor('a'), await tokenFor('b')];
  const [first, second] = [await backfill({ from: '9d' }, inScopeToken), await backfill({ from: '9d' })];

  const replies = [
    await call('POST', BACKFILLS_URL, { from: '9d', parallel: 4 }, inScopeToken),
    await call('POST', BACKFILLS_URL, { from: '9d' }, outOfScopeToken),
    await call('GET', `/v1/backfills/${first}`, undefined, outOfScopeToken),
    await call('POST', `/v1/backfills/${first}/cancel`, undefined, outOfScopeToken),
    await call('POST', `/v1/backfills/${first}/cancel`, undefined, inScopeToken),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [429, 403, 403, 403, 200],
  );
  assert.deepEqual(at((await call('GET', '/v1/backfills', undefined, outOfScopeToken)).json, 'items'), []);
  assert.deepEqual(await paged('/v1/backfills?limit=1', 'id'), [second, first]);
  assert.deepEqual(await paged('/v1/audit?job=a&refused=false', 'operation'), [
    'backfill-cancel',
    'backfill-start',
    'backfill-start',
    'put',
  ]);
});

test('with `order=logical`, a backfill does not push the latest workflow run off the first page', async () => {
  const { cluster, call, backfill, paged } = await start();
  await call('POST', '/v1/jobs', { name: 'b', after: 'a', command: 'true' });
  await call('POST', '/v1/jobs/a/run?wait=false');
  for (const day of [2, 3, 1]) await backfill({ times: [`2025-03-0${day} 03:00`] });
  await cluster.runFor(1_000);

  for (const job of ['a', ''])
    assert.deepEqual(await paged(`/v1/workflows?order=logical&limit=3&job=${job}`, 'logical_date'), [
      '2026-01-01',
      '2025-03-03',
      '2025-03-02',
      '2025-03-01',
    ]);
});

const NIGHTS = { times: [1, 2, 3].map((day) => `2025-03-0${day} 03:00`) };

async function withSkippedNights(concurrency = 'forbid') {
  const fixture = await start();
  const { cluster, call, get } = fixture;
  const loads: string[] = [];
  cluster.fateOf = ({ job, run }) => {
    if (job === 'load') loads.push(run);
    return { runMs: job === 'load' ? 2_000 : 0, outcome: 'succeeded', outputBytes: 0 };
  };
  await call('POST', '/v1/jobs', { name: 'load', after: 'a', command: 'true', concurrency, targets: 1 });
  const started = (await call('POST', BACKFILLS_URL, NIGHTS)).json;
  await cluster.runFor(4_000);
  const incompleteTimes = async () =>
    (at(await get('/v1/attention'), 'items') as { kind: string; count: number }[]).find(
      ({ kind }) => kind === 'incomplete-backfill',
    )?.count;
  return { ...fixture, loads, started, incompleteTimes, url: `/v1/backfills/${at(started, 'id')}` };
}

test('steps that an overlap skips in a backfill are announced, listed, and need attention until they are retried', async () => {
  const { cluster, call, get, loads, started, incompleteTimes, url } = await withSkippedNights();
  const { state, incomplete, results } = (await get(url)) as WholeBackfill;
  assert.match(String(at(started, 'warnings')), /allow no overlap \(load\)/);
  assert.deepEqual([state, incomplete, await incompleteTimes()], ['succeeded', 2, 2]);
  assert.deepEqual(
    results.map((time) => time.skipped_steps),
    [undefined, ['load'], ['load']],
  );

  await call('POST', '/v1/jobs/a/workflows/retry?date=2025-03-01..2025-03-03&state=incomplete');
  await cluster.runFor(6_000);

  assert.deepEqual(
    [loads.length, at(await get(url), 'incomplete'), await incompleteTimes()],
    [3, undefined, undefined],
  );
});

test('steps that `concurrency: replace` cancels in a backfill are listed, and are retried once for each night', async () => {
  const { cluster, call, get, backfill, loads, incompleteTimes, url } = await withSkippedNights('replace');
  await cluster.runFor(4_000);
  const { state, results } = (await get(url)) as WholeBackfill;
  assert.deepEqual(
    [state, results.map((time) => time.skipped_steps), await incompleteTimes()],
    ['succeeded', [['load'], ['load'], undefined], 2],
  );
  await backfill(NIGHTS);
  await cluster.runFor(8_000);
  const before = loads.length;

  await call('POST', '/v1/jobs/a/workflows/retry?date=2025-03-01..2025-03-03&state=incomplete');
  await cluster.runFor(6_000);

  assert.deepEqual([loads.length - before, await incompleteTimes()], [2, undefined]);
});

test('a skipped step needs no attention once its time is backfilled in full, or after a week', async () => {
  const { cluster, backfill, incompleteTimes } = await withSkippedNights();

  await backfill({ times: NIGHTS.times.slice(-1) });
  await cluster.runFor(4_000);
  assert.equal(await incompleteTimes(), 1);
  cluster.jump(7 * 86_400_000);
  await cluster.runFor(5_000);

  assert.equal(await incompleteTimes(), undefined);
});

test("a backfill does not name skipped jobs outside a token's scope", async () => {
  const { call, url } = await withSkippedNights();
  const { json } = await call('POST', '/v1/tokens/team', { role: 'runner', jobs: ['a'] });
  const token = { authorization: `Bearer ${at(json, 'token')}` };

  const [shown, check] = [
    await call('GET', url, undefined, token),
    await call('POST', `${BACKFILLS_URL}/check`, NIGHTS, token),
  ];

  assert.deepEqual(at(shown.json, 'results.1.skipped_steps'), []);
  assert.match(String(at(check.json, 'warnings')), /allow no overlap will/);
});

test('starting or resuming a backfill warns if another one covers its times with the same inputs', async () => {
  const { cluster, call, backfill } = await start({ inputs: { city: 'Rome|Oslo' } });
  cluster.fateOf = () => ({ runMs: 60_000, outcome: 'succeeded', outputBytes: 0 });
  const warningsOf = async (url: string, body?: object) =>
    String(at((await call('POST', url, body)).json, 'warnings') ?? '');
  const id = await backfill(NIGHTS);
  await cluster.runFor(500);

  assert.equal((await call('POST', BACKFILLS_URL, { ...NIGHTS, inputs: { ctiy: 'Oslo' } })).status, 400);
  assert.equal(await warningsOf(BACKFILLS_URL, { ...NIGHTS, inputs: { city: 'Oslo' } }), '');
  assert.match(
    await warningsOf(BACKFILLS_URL, { ...NIGHTS, inputs: { city: 'Rome' } }),
    new RegExp(`${id} already covers 3 times`),
  );
  assert.match(await warningsOf(`/v1/backfills/${id}/resume`), /is not cancelled/);
  await call('POST', `/v1/backfills/${id}/cancel`);
  assert.match(await warningsOf(`/v1/backfills/${id}/resume`), /already covers 2 times/);
});

test("a check names the job's settings that shorten the period, and starts nothing", async () => {
  const { call, get } = await start({
    starts_at: '2025-03-03T00:00:00+09:00',
    expires_at: '2025-03-05T00:00:00+09:00',
  });
  const check = async (from: string, to: string) => (await call('POST', `${BACKFILLS_URL}/check`, { from, to })).json;

  assert.match(String(at(await check('2025-03-01', '2025-03-09'), 'warnings')), /starts_at omits.*expires_at omits/);
  assert.deepEqual(await check('2025-03-02 04:00', '2025-03-05 02:00'), {
    total: 2,
    warnings: [],
    warning_reasons: [],
    refusal: null,
  });
  assert.deepEqual(at(await get('/v1/backfills'), 'items'), []);
});

test("a backfill's idempotency key is refused for other times", async () => {
  const { call } = await start();
  const send = (time: string) => call('POST', BACKFILLS_URL, { times: [time] }, { 'idempotency-key': 'once' });
  assert.ok((await send('2025-03-01')).status < 300);

  const { status, json } = await send('2025-03-02');

  assert.deepEqual([status, at(json, 'code')], [422, 'request-id-reused']);
});
