/** `GET /v1/upcoming`. The virtual clock starts on Thursday, 1 January 2026, at noon UTC. */
import assert from 'node:assert/strict';
import type { Upcoming } from '../../../src/api/upcoming/schemas.ts';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const WEEK = 'from=2026-01-05&to=2026-01-11';

async function setup(jobs: Readonly<Record<string, object>> = {}) {
  const cluster = new VirtualCluster(1);
  cluster.fateOf = () => ({ runMs: 4_000, outcome: 'succeeded', outputBytes: 0 });
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown, headers: Record<string, string> = {}) =>
    (await cluster.send([{ method, url, body, headers }]))[0] as Reply;
  const ok = async (...request: Parameters<typeof call>): Promise<unknown> => {
    const { status, text, json } = await call(...request);
    assert.ok(status < 300, text);
    return json;
  };
  const put = (name: string, fields: object) =>
    ok('POST', '/v1/jobs', { name, command: 'true', targets: 1, ...fields });
  const upcoming = async (query: string, headers?: Record<string, string>) =>
    (await ok('GET', `/v1/upcoming?${query}`, undefined, headers)) as Upcoming;
  const rows = async (query: string) =>
    (await upcoming(query)).items.map(({ job, count, first, last }) => `${job} ${count} ${first} ${last}`);
  for (const [name, fields] of Object.entries(jobs)) await put(name, fields);
  return { cluster, call, ok, put, upcoming, rows };
}

test('every due job is listed, the rarest first, in a window that includes its start but not its end', async () => {
  const { rows } = await setup({
    busy: { schedule: '* * * * * *' },
    midnight: { schedule: '@daily' },
    nightly: { schedule: '0 3 * * *', timezone: 'Europe/Berlin' },
    weekly: { schedule: '0 4 * * sat' },
    once: { schedule: '@at 2026-01-06T10:00:00Z' },
    later: { schedule: '@monthly' },
    manual: { schedule: '@manually' },
  });

  assert.deepEqual(await rows(WEEK), [
    'once 1 2026-01-06T10:00:00Z 2026-01-06T10:00:00Z',
    'weekly 1 2026-01-10T04:00:00Z 2026-01-10T04:00:00Z',
    'midnight 7 2026-01-05T00:00:00Z 2026-01-11T00:00:00Z',
    'nightly 7 2026-01-05T02:00:00Z 2026-01-11T02:00:00Z',
    'busy 604800 2026-01-05T00:00:00Z 2026-01-11T23:59:59Z',
  ]);
});

test('times that a pause, a calendar, bounds or max_runs exclude are counted as skipped', async () => {
  const daily = { schedule: '0 3 * * *' };
  const { ok, put, upcoming } = await setup({
    paused: daily,
    shared: { ...daily, metadata: { team: 'db' } },
    bounded: { ...daily, starts_at: '2026-01-06T00:00:00Z', expires_at: '2026-01-09T03:00:00Z' },
    limited: { ...daily, max_runs: 6 },
  });
  await ok('PUT', '/v1/calendars/weekend', { closed: ['sat-sun'] });
  await put('workdays', { ...daily, calendars: ['weekend'] });
  await ok('POST', '/v1/jobs/paused/pause?until=2026-01-10T03:00:00Z');
  await ok('POST', '/v1/pause?metadata[team]=db&until=2026-01-06T00:00:00Z');

  const { items } = await upcoming(WEEK);

  assert.deepEqual(
    items.map(({ job, count, first, skipped }) => [job, count, first.slice(8, 10), skipped]),
    [
      ['paused', 2, '10', { paused: 5 }],
      ['limited', 3, '05', { expired: 4 }],
      ['bounded', 4, '06', { 'not-yet': 1, expired: 2 }],
      ['workdays', 5, '05', { calendar: 2 }],
      ['shared', 6, '06', { paused: 1 }],
    ],
  );
});

test('the answer names what it does not show', async () => {
  const daily = { schedule: '0 3 * * *' };
  const { ok, upcoming } = await setup({
    extract: daily,
    load: { parent_job: 'extract' },
    off: { ...daily, disabled: true },
    'off-and-not-due': { schedule: '@monthly', disabled: true },
    paused: daily,
    over: { ...daily, expires_at: '2026-01-03T00:00:00Z' },
    mail: { schedule: '@manually' },
  });
  await ok('POST', '/v1/jobs/paused/pause');
  await ok('PUT', '/v1/queues/mail/schedules', { schedules: [{ key: 'ann', schedule: '@daily' }] });

  const { items, not_shown: notShown } = await upcoming(WEEK);

  assert.deepEqual(
    items.map(({ job }) => job),
    ['extract'],
  );
  assert.deepEqual(
    notShown.map(({ reason, jobs, examples }) => `${reason} ${jobs} ${examples}`),
    ['paused 1 paused', 'disabled 1 off', 'expired 1 over', 'dependent 1 load', 'queue-schedules 1 mail'],
  );
});

test('the delayed runs and retries of the window are listed by job, the soonest first', async () => {
  const { cluster, ok, upcoming } = await setup({
    mail: {},
    distant: {},
    flaky: { retries: 1, retry: { delay: '10m' } },
  });
  cluster.fateOf = () => ({ runMs: 0, outcome: 'failed', outputBytes: 0 });
  const runs = ['1m', '20m', '40m', '2h'].map((delay) => ({ delay, start_within: '5m' }));
  await ok('POST', '/v1/jobs/mail/runs', { runs });
  await ok('POST', '/v1/jobs/distant/runs', { runs: [{ delay: '30d' }] });
  await ok('POST', '/v1/jobs/flaky/runs', { runs: [{}] });
  await cluster.runFor(2_000);

  const { delayed, not_shown: notShown } = await upcoming('from=2m&to=1h');

  assert.deepEqual(
    delayed.map((work) => [work.job, work.delayed, work.retries]),
    [
      ['flaky', 0, 1],
      ['mail', 2, 0],
    ],
  );
  assert.deepEqual([delayed[1]?.first.slice(11, 16), delayed[1]?.last.slice(11, 16)], ['12:20', '12:40']);
  assert.deepEqual(notShown, []);
});

test('the longest window is accepted', async () => {
  const { upcoming } = await setup();

  const { from, to } = await upcoming('to=366d');

  assert.equal(Date.parse(to) - Date.parse(from), 366 * DAY_MS);
});

test('daylight saving time skips and repeats times, as each job specifies', async () => {
  const night = { schedule: '30 2 * * *', timezone: 'Europe/Berlin' };
  const { rows } = await setup({
    plain: { ...night, clock_change: { missing: 'skip', repeated: 'twice' } },
    once: night,
  });

  assert.deepEqual(await rows('from=2026-03-29&to=2026-03-29'), ['once 1 2026-03-29T01:00:00Z 2026-03-29T01:00:00Z']);
  assert.deepEqual(await rows('from=2026-10-25&to=2026-10-25'), [
    'once 1 2026-10-25T00:30:00Z 2026-10-25T00:30:00Z',
    'plain 2 2026-10-25T00:30:00Z 2026-10-25T01:30:00Z',
  ]);
});

test('a time before the window is listed if its jitter delays the run into the window', async () => {
  const { cluster, ok, upcoming } = await setup({ spread: { schedule: '0 13 * * *', jitter: '50m' } });
  cluster.jump(3_590_000);
  const listed = await upcoming('from=2026-01-01T13:00:01Z&to=2026-01-01T14:00:00Z');
  const later = await upcoming('from=2026-01-01T13:50:00Z&to=2026-01-01T14:00:00Z');

  await cluster.runFor(12_000);

  assert.deepEqual(at(await ok('GET', '/v1/jobs/spread/runs'), 'length'), 0);
  assert.deepEqual(
    listed.items.map(({ first, jitter_ms: jitterMs }) => [first, jitterMs]),
    [['2026-01-01T13:00:00Z', 3_000_000]],
  );
  assert.equal(later.total, 0);
});

test('a job that has succeeded has its mean duration', async () => {
  const { cluster, ok, upcoming } = await setup({ fresh: { schedule: '@daily' }, known: { schedule: '@daily' } });
  await ok('POST', '/v1/jobs/known/run');
  await cluster.runFor(2_000);

  const { items } = await upcoming(WEEK);

  assert.deepEqual(
    items.map(({ mean_duration_ms: meanMs }) => meanMs && Math.round(meanMs / 1_000)),
    [undefined, 4],
  );
});

test('periods merge frequent times into bands, which end where the job does not run', async () => {
  const { ok, upcoming } = await setup({
    office: { schedule: '* 9-16 * * mon,tue' },
    twice: { schedule: '0 3 * * mon,fri' },
    busy: { schedule: '* * * * * *' },
  });
  await ok('POST', '/v1/jobs/busy/pause?until=2026-01-11T00:00:00Z');

  const { items } = await upcoming(`${WEEK}&periods=true`);

  assert.deepEqual(
    items.map(({ periods }) => periods?.map(({ first, last, count }) => `${first.slice(8)} ${last.slice(8)} ${count}`)),
    [
      ['05T03:00:00Z 05T03:00:00Z 1', '09T03:00:00Z 09T03:00:00Z 1'],
      ['05T09:00:00Z 05T16:59:00Z 480', '06T09:00:00Z 06T16:59:00Z 480'],
      ['11T00:00:00Z 11T23:59:59Z 86400'],
    ],
  );
});

test("labels and a token's scope restrict both the list and what is not shown; pages keep the total", async () => {
  const job = (team: string, disabled = false) => ({ schedule: '@daily', metadata: { team }, disabled });
  const { ok, upcoming } = await setup({ a: job('db'), b: job('db'), c: job('web'), d: job('web', true) });
  const token = at(await ok('POST', '/v1/tokens/db', { role: 'viewer', labels: { team: 'db' } }), 'token');
  const summary = ({ items, total, not_shown: notShown }: Upcoming) => [
    items.map(({ job: name }) => name).join(),
    total,
    notShown.length,
  ];

  assert.deepEqual(summary(await upcoming('metadata[team]=db')), ['a,b', 2, 0]);
  assert.deepEqual(summary(await upcoming('', { authorization: `Bearer ${token}` })), ['a,b', 2, 0]);
  assert.deepEqual(summary(await upcoming('_start=1&_end=2')), ['b', 3, 1]);
});

test('a request that needs too much work is refused, and a shorter window or a label succeeds', async () => {
  const { cluster, ok, put } = await setup({ plain: { schedule: '@hourly', metadata: { team: 'db' } } });
  await ok('PUT', '/v1/calendars/lunch', { closed: ['mon-fri 12:00-13:00'] });
  await put('office', { schedule: '@hourly', calendars: ['lunch'] });
  await cluster.runFor(2_000);
  const { nowMs } = cluster;
  const totalOf = async (days: number, metadata = {}) => {
    const filter = { metadata, nowMs, fromMs: nowMs, toMs: nowMs + days * DAY_MS, start: 0, end: 10, gapMs: Infinity };
    return (await cluster.settled(cluster.context.backend.fires.upcoming({ ...filter, stepsMax: 400 }))).total;
  };

  await assert.rejects(totalOf(365), /shorten the window, or select a label/);

  assert.deepEqual([await totalOf(7), await totalOf(365, { team: 'db' })], [2, 1]);
});

test("the window is read forwards, in the cluster's time zone", async () => {
  const { cluster, ok, upcoming } = await setup();
  await ok('PATCH', '/v1/settings?default_zone=Europe/Berlin');
  const windowOf = async (query: string) => {
    const { from, to } = await upcoming(query);
    return `${from} ${to}`;
  };

  assert.equal(await windowOf('from=Saturday 22:00&to=06:00'), '2026-01-03T21:00:00Z 2026-01-04T05:00:00Z');
  assert.equal(await windowOf('from=SAT&to=sunday'), '2026-01-02T23:00:00Z 2026-01-04T23:00:00Z');
  assert.equal(await windowOf('from=tomorrow'), '2026-01-01T23:00:00Z 2026-01-08T23:00:00Z');
  const beforeMs = cluster.nowMs;
  assert.ok(Date.parse((await upcoming('from=yesterday')).from) >= beforeMs);
});

test('a window that is unreadable, reversed, past or too far ahead is refused with the cause', async () => {
  const { call } = await setup();

  for (const [query, cause] of [
    ['from=soon', /from.*cannot be read as a time/],
    ['from=2d&to=tomorrow', /to.*is not after the start of the window, 2026-01-03T12:00/],
    ['from=2025-12-01&to=2025-12-02', /to.*has passed/],
    ['to=2027-06-01', /to.*at most 366 days from now/],
    ['from=9999-01-01', /from.*at most 366 days from now/],
  ] as const) {
    const { status, text } = await call('GET', `/v1/upcoming?${query}`);
    assert.equal(status, 400, query);
    assert.match(text, cause);
  }
});

test('a server computes at most 16 lists at once, and accepts more afterwards', { slow: true }, async () => {
  const { cluster, put, upcoming } = await setup();
  // Enough jobs for each request to yield.
  for (let index = 0; index < 50; index += 1) await put(`job-${index}`, { schedule: '@daily' });

  const replies = await cluster.send(Array.from({ length: 18 }, () => ({ method: 'GET', url: '/v1/upcoming' })));

  const refused = replies.filter(({ status }) => status !== 200);
  assert.equal(refused.length, 2);
  for (const { text } of refused) assert.match(text, /already computing 16 lists of upcoming runs/);
  assert.equal((await upcoming(WEEK)).total, 50);
});

test('an ephemeral job is listed with one run, since its first success deletes it', async () => {
  const { rows } = await setup({ once: { schedule: '@hourly', ephemeral: true } });

  assert.deepEqual(await rows('to=1d'), ['once 1 2026-01-01T13:00:00Z 2026-01-01T13:00:00Z']);
  assert.deepEqual(await rows(WEEK), []);
});

test('as the end of a window, a duration counts from its start, and a day is included', async () => {
  const { upcoming } = await setup();

  for (const end of ['1d', '2026-01-02', 'tomorrow', 'Friday', '2026-01-03 00:00']) {
    const { from, to } = await upcoming(`from=tomorrow&to=${end}`);

    assert.deepEqual([from, to], ['2026-01-02T00:00:00Z', '2026-01-03T00:00:00Z'], end);
  }
});
