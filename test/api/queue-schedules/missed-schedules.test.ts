/** Missed times of queue schedules, against a real server on a virtual clock that starts at noon UTC. */
import assert from 'node:assert/strict';
import type { BackfilledSchedules, MissedSchedules } from '../../../src/api/queue-schedules/schemas.ts';
import { DAY_MS, HOUR_MS } from '../../../src/base/time-units.ts';
import { startWithPast } from '../../helpers/cluster-past.ts';
import { responseMismatches } from '../../helpers/response-schema.ts';
import { test } from '../../helpers/slow.ts';
import { at } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const PATH = '/v1/queues/mail/schedules';
const HOURLY = { key: 'a', schedule: '30 * * * *', catch_up: 'none', payload: { customer: 7 } };

async function afterOutage(schedules: readonly object[], hours: number, queue: object = {}) {
  const cluster = new VirtualCluster(1);
  await startWithPast(cluster);
  const send = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) => {
    const [reply = assert.fail()] = await cluster.send([{ method, url, body, headers }]);
    if (reply.status === 200) assert.deepEqual(responseMismatches(method, url, reply.text), []);
    return reply.json;
  };
  const outage = async (durationMs: number): Promise<void> => {
    cluster.crash(cluster.server);
    cluster.jump(durationMs);
    await cluster.start();
    await cluster.runFor(2_000);
  };
  const items = async (url: string) => at(await send('GET', url), 'items') as Record<string, unknown>[];
  await send('PUT', '/v1/queues/mail', { timezone: 'UTC', ...queue });
  await send('PUT', PATH, { schedules });
  await outage(hours * HOUR_MS);
  const page = async (query = '') => (await send('GET', `${PATH}/missed?${query}`)) as MissedSchedules;
  return {
    ...{ cluster, send, outage, page },
    missed: async (query = '') =>
      (await page(query)).items.map(({ key, first, count }) => `${key} ${first.slice(11, 16)} ${count}`),
    backfill: async (query = '', headers = {}) =>
      (await send('POST', `${PATH}/backfill?${query}`, undefined, headers)) as BackfilledSchedules,
    runs: async () =>
      (await items('/v1/runs?job=mail&limit=500'))
        .map((run) => `${run['schedule']} ${String(run['scheduled_at']).slice(11, 16)}`)
        .sort(),
    attention: async () =>
      (await items('/v1/attention')).find(({ kind, taken }) => kind === 'missed' && !taken)?.['count'],
  };
}

test("a missed time needs attention after another key's run, until each time has been backfilled once", async () => {
  const { send, missed, backfill, runs, attention } = await afterOutage(
    [HOURLY, { key: 'b', schedule: '45 16 * * *' }],
    5,
  );
  assert.deepEqual([await missed(), await runs(), await attention()], [['a 12:30 5'], ['b 16:45'], 5]);
  assert.match(String(at(await send('GET', '/v1/jobs/mail/why'), 'answer')), /^its own schedule.*missed 5 times/);

  await backfill('key=a&from=13:00&to=15:00');
  assert.deepEqual([await missed(), await attention()], [['a 15:30 2', 'a 12:30 1'], 3]);
  const steps = [await backfill(), await backfill()];

  assert.deepEqual(
    steps.map(({ enqueued }) => enqueued),
    [3, 0],
  );
  assert.deepEqual(await runs(), ['a 12:30', 'a 13:30', 'a 14:30', 'a 15:30', 'a 16:30', 'b 16:45']);
  assert.deepEqual([await missed(), await attention()], [[], undefined]);
  assert.equal(at(await send('GET', `${PATH}/why?key=a&time=14:30`), 'made_up'), true);
});

test('concurrent and repeated steps enqueue each time once, across a restart', { slow: true }, async () => {
  const { cluster, outage, backfill, runs } = await afterOutage([{ ...HOURLY, schedule: '* 13-16 * * *' }], 6);
  const repeated = { 'idempotency-key': 'first' };
  const request = { method: 'POST', url: `${PATH}/backfill` };

  const first = await backfill('', repeated);
  await outage(0);
  assert.deepEqual([first, await backfill('', repeated)], Array(2).fill({ enqueued: 100, next: 'a', full: null }));
  await cluster.send([request, request]);
  await backfill();

  const all = await runs();
  assert.deepEqual([all.length, new Set(all).size], [240, 240]);
});

test('times that do not fit the backlog stay missed, and a mistyped key changes nothing', { slow: true }, async () => {
  const { missed, backfill, attention } = await afterOutage([HOURLY], 5, { max_backlog: 2 });

  const typos = [await backfill('key=A'), await backfill('key='), await backfill('kee=a')];
  const { enqueued, next, full } = await backfill();

  assert.deepEqual(
    typos.map((problem) => at(problem, 'status')),
    [404, 400, 400],
  );
  assert.deepEqual([enqueued, next, typeof full], [2, 'a', 'string']);
  assert.deepEqual([await missed(), await attention()], [['a 14:30 3'], 3]);
});

test('misses are listed in pages, and can be backfilled or removed', { slow: true }, async () => {
  const { send, page, missed, backfill, attention } = await afterOutage([HOURLY, { ...HOURLY, key: 'b/ü' }], 2);

  const { next } = await page('limit=1');
  assert.deepEqual(await missed(`cursor=${encodeURIComponent(String(next))}`), ['b/ü 12:30 2']);
  await backfill('key=a&to=13:00');
  assert.equal(await attention(), 3);
  await send('DELETE', `${PATH}?key=a`);
  assert.equal(await attention(), 2);
});

test('a miss on another day ends an acknowledgement, and old misses age out but are still counted', {
  slow: true,
}, async () => {
  const { send, outage, page, attention } = await afterOutage([{ ...HOURLY, schedule: '30 12 1,2 * *' }], 1);

  await send('POST', '/v1/jobs/mail/take?until=48h');
  assert.equal(await attention(), undefined);
  await outage(DAY_MS);
  assert.equal(await attention(), 2);
  await outage(14 * DAY_MS);
  assert.deepEqual([await attention(), (await page()).others.earlier], [undefined, 2]);
});

test('missed times that the history has dropped are counted', { slow: true }, async () => {
  const { page } = await afterOutage(
    [{ ...HOURLY, schedule: '* 13-15 * * *', catch_up: 'all', catch_up_within: '2h' }],
    5,
  );

  const { items, others } = await page();

  assert.deepEqual([items, others.dropped], [[], 121]);
});

test('a missed run is made up once, by a retry or by a backfill', { slow: true }, async () => {
  const schedules = ['a', 'b'].map((key) => ({ key, schedule: '30 12 * * *' }));
  const { cluster, send, missed, backfill, runs } = await afterOutage(schedules, 1, { start_within: '10s' });
  await cluster.runFor(15_000);
  assert.deepEqual(await missed(), ['a 12:30 1', 'b 12:30 1']);

  assert.equal((await backfill('key=a')).enqueued, 1);
  await send('POST', '/v1/queues/mail/failures/retry?all=true');
  await backfill();

  assert.deepEqual(await runs(), ['a 12:30', 'a 12:30', 'b 12:30', 'b 12:30']);
});

test('the backfilled runs of a schedule that inherits `forbid` take turns', { slow: true }, async () => {
  const queue = { concurrency: 'forbid', command: 'true' };
  const { cluster, backfill } = await afterOutage([{ ...HOURLY, inherit: true }], 2, queue);
  let starts = 0;
  cluster.fateOf = () => {
    starts += 1;
    return { runMs: 20_000, outcome: 'succeeded', outputBytes: 0 };
  };

  await backfill();

  await cluster.runFor(15_000);
  assert.equal(starts, 1);
  await cluster.runFor(20_000);
  assert.equal(starts, 2);
});

test('a backfill does not bypass an approval that the job has required since', async () => {
  const { send, backfill, runs, missed } = await afterOutage([HOURLY], 1);
  await send('PUT', '/v1/queues/build', {});
  await send('PUT', '/v1/queues/mail', { after: 'build', approve_within: '1h' });

  assert.match(JSON.stringify(await backfill()), /requires an approval/);
  assert.deepEqual([await runs(), await missed()], [[], ['a 12:30 1']]);
});

test('listing or backfilling times from before a restore warns that they may have run', async () => {
  const { cluster, send } = await afterOutage([HOURLY], 2);
  const restored = { backup: 'b', untilMs: Date.parse('2026-01-01T13:00:00Z') };
  cluster.state.meta = { ...cluster.state.meta, restored };
  cluster.replica.patchMeta({ restored });
  await send('PUT', '/v1/queues/other', {});
  const warningOf = async (method: string, path: string) =>
    String((await cluster.send([{ method, url: `${PATH}/${path}` }]))[0]?.headers['carillon-warning'] ?? '');

  for (const [method, path] of [
    ['GET', 'missed'],
    ['POST', 'backfill'],
  ] as const) {
    assert.equal(await warningOf(method, `${path}?from=13:00`), '');
    assert.match(await warningOf(method, path), /before the restore at 2026-01-01T13:00:00Z may already have run/);
  }
});

test("acknowledging the misses of a queue's schedules does not hide a later miss of its own schedule", {
  slow: true,
}, async () => {
  const own = { schedule: '0 18 * * *', catch_up: 'none' };
  const { send, outage, attention } = await afterOutage([{ ...HOURLY, schedule: '30 12 * * *' }], 2, own);
  await send('POST', '/v1/jobs/mail/take?kind=missed');
  assert.equal(await attention(), undefined);

  await outage(5 * HOUR_MS);

  assert.equal(await attention(), 2);
});

test('a backfilled time whose run never starts is missed again, until either repair takes it', async () => {
  const { cluster, send, missed, backfill, attention } = await afterOutage([HOURLY], 5);
  await backfill('to=14:00');
  await backfill();
  const runs = at(await send('GET', '/v1/runs?job=mail'), 'items') as { id: string; scheduled_at: string }[];
  const id = runs.find((run) => run.scheduled_at.includes('14:30'))?.id;
  await send('POST', `/v1/runs/${id}/stop`);
  assert.deepEqual([await missed(), await attention()], [['a 14:30 1'], 1]);
  await send('POST', `/v1/runs/${id}/retry`);
  assert.deepEqual([await missed(), (await backfill()).enqueued], [[], 0]);

  await send('POST', '/v1/queues/mail/purge');
  await cluster.runFor(2_000);
  assert.deepEqual([await missed(), await attention(), (await backfill()).enqueued], [['a 12:30 5'], 5, 5]);
  assert.equal(at(await send('POST', '/v1/runs/retry?job=mail&phase=cancelled'), 'changed'), 0);
});

test('a backfill with `as_scheduled` includes a time whose run expired', async () => {
  const { cluster, missed, backfill, runs } = await afterOutage([{ ...HOURLY, start_within: '10s' }], 0.5);
  const selector = 'also=skipped&as_scheduled=true';
  await cluster.runFor(15_000);
  assert.deepEqual([await missed('also=skipped'), await missed(selector)], [['a 12:30 1'], ['a 12:30 1']]);

  await backfill(selector);

  assert.deepEqual(await runs(), ['a 12:30', 'a 12:30']);
});
