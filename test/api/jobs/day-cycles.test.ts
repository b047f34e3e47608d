/** Schedules of several days or weeks, against a real server on a virtual clock that starts on 1 January 2026. */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const SCHEDULES = '/v1/queues/mail/schedules';
const TIMING = { schedule: 'every other Monday at 9:00', timezone: 'Europe/Berlin' };
const JOB = { name: 'pay', command: 'true', ...TIMING };

async function setup() {
  const cluster = new VirtualCluster(1);
  cluster.fateOf = () => ({ runMs: 10, outcome: 'succeeded', outputBytes: 0 });
  await cluster.start();
  const send = async (method: string, url: string, body?: unknown): Promise<Reply> =>
    (await cluster.send([{ method, url, body }]))[0] ?? assert.fail();
  const get = async (url: string, field: string) => at((await send('GET', url)).json, field);
  const previewed = async (query: string) =>
    ((await get(`/v1/jobs/pay/preview?${query}`, 'times')) as unknown[]).map((time) => at(time, 'local'));
  await send('PUT', '/v1/queues/mail', {});
  const days = async (count: number) =>
    (await previewed(`count=${count}&from=2037-01-01T00:00:00Z`)).map((time) => Number(String(time).slice(8, 10)));
  return { cluster, send, get, previewed, days };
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

// 4 January 2037 is a Sunday.
for (const [timing, expected] of [
  [{ schedule: 'every other week Sunday to Thursday at 9am from 2037-01-04' }, [4, 5, 6, 7, 8, 18]],
  [{ schedule: 'every other week Sunday to Thursday at 9am' }, [1, 11, 12, 13, 14, 15, 25]],
  [{ schedule: '# shifts\n0 0 9 ? * mon,thu 2037 every 2 weeks from 2037-01-07\n0 8 1 * *' }, [1, 8, 12, 22, 26]],
  [{ schedule: 'every 4 weeks on Monday at 9am', starts_at: '2037-01-05' }, [5, 2]],
  [{ schedule: 'TZ=Asia/Tokyo H 7 * * * every 3 days', starts_at: '2037-01-04T20:00:00Z' }, [5, 8]],
  [{ schedule: 'every other Monday from 2037-01-12', starts_at: '2037-01-05' }, [12, 26]],
] as const)
  test(`a cycle begins on its start date: ${JSON.stringify(timing)}`, async () => {
    const { send, days } = await setup();

    const saved = await send('POST', '/v1/jobs', { ...JOB, ...timing });
    const plan = await send('POST', '/v1/plan', [{ ...JOB, ...timing }]);
    const copy = await send('POST', '/v1/jobs', { ...(saved.json as object), name: 'copy' });

    assert.deepEqual(await days(expected.length), expected);
    assert.match(plan.text, /"unchanged"/);
    assert.equal(at(copy.json, 'schedule'), at(saved.json, 'schedule'));
  });

for (const [timing, expected] of [
  [{ schedule: '0 9 * * 0-4 every 2 weeks from 2037-01-04' }, [4, 12, 13]],
  [{ schedule: '0 9 * * 1 every 2 weeks', starts_at: '2037-01-05' }, [12, 26, 9]],
] as const)
  test(`a restored cycle keeps its days when it is saved again: ${JSON.stringify(timing)}`, async () => {
    const { send, get, days } = await setup();
    const schedules = [{ key: 'a', ...timing }];
    // A job from a backup has the read-only fields of a response.
    const first = await send('POST', '/v1/jobs', { ...JOB, ...timing, id: 'pay', success_count: 0 });
    await send('PUT', SCHEDULES, { keep_next: true, schedules });

    const plan = await send('POST', '/v1/plan', [{ ...JOB, ...timing }]);
    await send('POST', '/v1/jobs', { ...JOB, ...timing, schedule: timing.schedule.replace('9', '10') });
    await send('PUT', SCHEDULES, { schedules: [...schedules, { key: 'b', ...timing }] });

    assert.match(plan.text, /"unchanged"/);
    assert.deepEqual(await days(3), expected);
    await send('POST', '/v1/jobs', { ...JOB, schedule: '@daily' });
    await send('POST', `/v1/jobs/pay/versions/${at(first.json, 'modified_index')}/restore`);
    assert.equal(await get('/v1/jobs/pay', 'schedule'), timing.schedule);
    assert.equal(await get(SCHEDULES, 'items.0.schedule'), timing.schedule);
    assert.match(String(await get(SCHEDULES, 'items.1.schedule')), /from 2037-01-05$/);
  });

test('the preview of a cycle lists the days of a new job', async () => {
  const { get } = await setup();
  const query = new URLSearchParams({ schedule: '0 9 * * 0-4 every 2 weeks from 2037-01-04' });

  assert.equal(await get(`/v1/schedule/preview?${query}`, 'times.1.utc'), '2037-01-05T09:00:00Z');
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

test('a run that a calendar moves does not shift the cycle, and the defaults cover a DST gap', async () => {
  const { send, previewed } = await setup();
  await send('PUT', '/v1/calendars/holidays', { closed: ['2026-03-15'] });
  const schedule = 'every other Sunday at 2:30 from 2026-03-01';

  await send('POST', '/v1/jobs', { ...JOB, schedule, calendars: ['holidays'], on_closed: 'next' });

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

test('a job and a queue schedule keep a postponed run when their cycle is replaced', async () => {
  const { cluster, send, get } = await setup();
  await send('PUT', '/v1/calendars/holidays', { closed: ['2026-01-12..2026-01-14'] });
  const save = async (schedule: string) => {
    const timing = { ...TIMING, schedule, calendars: ['holidays'], on_closed: 'next' };
    await send('POST', '/v1/jobs', { ...JOB, ...timing });
    await send('PUT', SCHEDULES, { schedules: [{ key: 'a', ...timing }] });
    return [await get('/v1/jobs/pay', 'next'), await get(SCHEDULES, 'items.0.next')];
  };
  await save(TIMING.schedule);
  cluster.jump(12 * DAY_MS);
  await cluster.runFor(3_000);

  const next = await save('0 7 1 * *');
  cluster.jump(2 * DAY_MS);
  await cluster.runFor(5_000);

  assert.deepEqual(next, Array(2).fill('2026-01-15T08:00:00Z'));
  assert.equal(await get('/v1/jobs/pay', 'success_count'), 1);
  assert.equal(await get(SCHEDULES, 'items.0.next'), '2026-02-01T06:00:00Z');
});
