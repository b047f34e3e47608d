/** Schedules of several days or weeks, against a real server on a virtual clock that starts on 1 January 2026. */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const SCHEDULES = '/v1/queues/mail/schedules';
const TIMING = { schedule: 'every other Monday at 9:00', timezone: 'Europe/Berlin' };
const JOB = { name: 'pay', command: 'true', ...TIMING };

async function setup(level?: number) {
  const cluster = new VirtualCluster(1);
  cluster.fateOf = () => ({ runMs: 10, outcome: 'succeeded', outputBytes: 0 });
  if (level !== undefined) {
    cluster.server.knownLevel = level;
    cluster.replica.startAtLevel(level);
  }
  await cluster.start();
  const send = async (method: string, url: string, body?: unknown): Promise<Reply> =>
    (await cluster.send([{ method, url, body }]))[0] ?? assert.fail();
  const get = async (url: string, field: string) => at((await send('GET', url)).json, field);
  const previewed = async (query: string) =>
    ((await get(`/v1/jobs/pay/preview?${query}`, 'times')) as unknown[]).map((time) => at(time, 'local'));
  await send('PUT', '/v1/queues/mail', {});
  return { cluster, send, get, previewed };
}

test('the days of a cycle do not depend on when it is saved, edited or copied', async () => {
  const { cluster, send, get } = await setup();
  const first = await send('POST', '/v1/jobs', JOB);
  await send('PUT', SCHEDULES, { schedules: [{ key: 'a', ...TIMING }] });

  cluster.jump(7 * DAY_MS);
  await cluster.runFor(3_000);
  const plan = await send('POST', '/v1/plan', [JOB]);
  const again = await send('PUT', SCHEDULES, { schedules: ['a', 'b'].map((key) => ({ key, ...TIMING })) });
  const edited = await send('POST', '/v1/jobs', { ...JOB, command: 'date' });
  const copy = await send('POST', '/v1/jobs', { ...(edited.json as object), name: 'copy' });

  assert.equal(at(first.json, 'schedule'), '0 9 * * 1 every 2 weeks');
  assert.match(String(first.headers['carillon-warning']), /on Monday, every 2 weeks; to choose its first day/);
  assert.match(plan.text, /"unchanged"/);
  assert.equal(at(again.json, 'schedules.0.outcome'), 'unchanged');
  const ofQueue = [await get(SCHEDULES, 'items.0.next'), await get(SCHEDULES, 'items.1.next')];
  for (const next of [...[first, edited, copy].map(({ json }) => at(json, 'next')), ...ofQueue])
    assert.equal(next, '2026-01-12T08:00:00Z');
});

test('after an outage, the times of a cycle are counted, explained and backfilled', async () => {
  const { cluster, send, get } = await setup();
  await send('POST', '/v1/jobs', JOB);

  cluster.jump(100 * DAY_MS);
  await cluster.runFor(5_000);

  const fires = (await get('/v1/jobs/pay/fires?from=0&to=4000000000000', 'items')) as unknown[];
  assert.deepEqual(
    fires.map((fire) => [at(fire, 'outcome'), at(fire, 'count') ?? 1]),
    [
      ['ran', 1],
      ['missed', 6],
    ],
  );
  assert.match(String(await get('/v1/jobs/pay/why?time=2026-03-23T08:00:00Z', 'answer')), /it did not run/);
  assert.match(String(await get('/v1/jobs/pay/why?time=2026-03-16T08:00:00Z', 'answer')), /not due/);
  assert.equal(at((await send('POST', '/v1/jobs/pay/backfills', { from: '2026-01-01' })).json, 'total'), 7);
});

test('a run that a calendar moves does not shift the cycle, and the 2027 defaults cover a DST gap', async () => {
  const { send, previewed } = await setup();
  await send('PUT', '/v1/calendars/holidays', { closed: ['2026-03-15'] });
  const schedule = 'every other Sunday at 2:30 from 2026-03-01';

  await send('POST', '/v1/jobs', { ...JOB, schedule, defaults: 2027, calendars: ['holidays'], on_closed: 'next' });

  assert.deepEqual(await previewed('count=4'), [
    '2026-03-01T02:30:00+01:00',
    '2026-03-16T02:30:00+01:00',
    '2026-03-29T03:00:00+02:00',
    '2026-04-12T02:30:00+02:00',
  ]);
});

test('the advice for the first or last business day of a month skips weekends and holidays', async () => {
  const { send, previewed } = await setup();
  await send('PUT', '/v1/calendars/holidays', { closed: ['sat-sun', '01-30', '02-02'] });

  for (const [end, time] of Object.entries({ first: '2026-02-03T09:00:00+01:00', last: '2026-01-29T09:00:00+01:00' })) {
    const { text } = await send('POST', '/v1/jobs', { ...JOB, schedule: `${end} business day of the month` });
    const [, schedule, direction] = /use '(.*?)' with on_closed: (\w+)/.exec(text) ?? assert.fail(text);
    await send('POST', '/v1/jobs', { ...JOB, schedule, calendars: ['holidays'], on_closed: direction });

    assert.deepEqual(await previewed('count=1&from=2026-01-10T00:00:00Z'), [time]);
  }
});

test('the advice for a weekly interval that starts in the future keeps its first run', async () => {
  const { send } = await setup();
  const fixed = await send('POST', '/v1/jobs', { ...JOB, schedule: '@every 7d from 2030-01-08T12:00' });
  const warning = String(fixed.headers['carillon-warning']);
  const [, schedule, start] = /such as '(.*?)' with starts_at ([\dT:+-]+)/.exec(warning) ?? assert.fail(warning);

  const advised = await send('POST', '/v1/jobs', { ...JOB, schedule, starts_at: start });

  for (const { json } of [fixed, advised]) assert.equal(at(json, 'next'), '2030-01-08T11:00:00Z');
});

test('at feature level 16, a cycle is refused for jobs and queue schedules, and nothing is saved', async () => {
  const { send } = await setup(16);
  const schedule = '0 8 * * *\n0 7 * * * every 3 days';

  const replies = [
    await send('POST', '/v1/jobs', JOB),
    await send('POST', '/v1/plan', [JOB]),
    await send('PUT', '/v1/queues/mail', { schedule }),
    await send('PUT', SCHEDULES, {
      schedules: [
        { key: 'a', schedule: '@daily' },
        { key: 'b', ...TIMING },
      ],
    }),
  ];

  for (const { text } of replies) assert.match(text, /several days or weeks .* reaches feature level 17/);
  assert.doesNotMatch((await send('GET', '/v1/jobs?queue_schedules=true')).text, /pay|every|queue_schedules/);
  assert.equal((await send('POST', '/v1/jobs', { ...JOB, schedule: 'every 1 day at 7am' })).status, 201);
});
