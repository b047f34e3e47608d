/** The operations on a queue's schedules, against a real server on a virtual clock. */
import assert from 'node:assert/strict';
import { DAY_MS, MINUTE_MS } from '../../../src/base/time-units.ts';
import { describeTriggers, nextRunTime } from '../../../src/jobs/dependencies.ts';
import { responseMismatches } from '../../helpers/response-schema.ts';
import { test } from '../../helpers/slow.ts';
import { at, type Reply } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const PATH = '/v1/queues/mail/schedules';
const DAILY = { key: 'a', schedule: '0 8 * * *' };
const FREQUENT = { key: 'a', schedule: '@every 10s' };

type Headers = Record<string, string>;

async function setup(fields: object = {}) {
  const cluster = new VirtualCluster(1);
  cluster.fateOf = () => ({ runMs: 10, outcome: 'succeeded', outputBytes: 0 });
  await cluster.start();
  const send = async (method: string, url: string, body?: unknown, headers: Headers = {}): Promise<Reply> => {
    const [reply = assert.fail()] = await cluster.send([{ method, url, body, headers }]);
    if (reply.status === 200) assert.deepEqual(responseMismatches(method, url, reply.text), []);
    return reply;
  };
  const put = (schedules: unknown, headers?: Headers) => send('PUT', PATH, { schedules }, headers);
  const get = async (suffix: string, field: string) => at((await send('GET', `${PATH}${suffix}`)).json, field);
  const token = async (name: string, body: object): Promise<Headers> => ({
    authorization: `Bearer ${at((await send('POST', `/v1/tokens/${name}`, body)).json, 'token')}`,
  });
  await send('PUT', '/v1/queues/mail', { timezone: 'Europe/Berlin', ...fields });
  return { cluster, send, put, get, token };
}

const manySchedules = (count: number, fields: object = {}) =>
  Array.from({ length: count }, (_, index) => ({ ...DAILY, key: `k${index}`, ...fields }));
const pluck = (items: unknown, field: string) => (items as unknown[]).map((item) => at(item, field));

test('a listed schedule has every field that was saved, and saving it again changes nothing', async () => {
  const { send, put, get } = await setup();
  await send('PUT', '/v1/calendars/weekends', { closed: ['sat-sun'] });
  const allFields = {
    ...{ ...DAILY, timezone: 'Asia/Tokyo', calendars: ['weekends'], on_closed: 'next', jitter: '5m0s' },
    ...{ clock_change: { missing: 'next', repeated: 'once' }, catch_up: 'all', catch_up_within: '2h0m0s' },
    ...{ starts_at: '2040-01-03T00:00:00Z', expires_at: '2041-01-01T00:00:00Z', payload: { text: 'secret:smtp' } },
    ...{ priority: 3, concurrency_key: 'c', headers: { tenant: 'acme' }, attempt_timeout: '30s', retries: 0 },
  };

  const created = await put([allFields]);
  const listed = await get('', 'items');
  const replies = [created, await put(listed), await put([DAILY])];

  assert.deepEqual(listed, [{ ...allFields, zone: 'Asia/Tokyo', inherit: true, next: '2040-01-03T23:00:00Z' }]);
  assert.deepEqual(pluck(replies, 'json.schedules.0.outcome'), ['created', 'unchanged', 'updated']);
  assert.deepEqual(Object.keys((await get('', 'items.0')) as object), [
    'key',
    'inherit',
    'schedule',
    'clock_change',
    'timezone',
    'zone',
    'next',
  ]);
  assert.equal(await get('', 'items.0.zone'), 'Europe/Berlin');
  assert.deepEqual(pluck((await send('GET', '/v1/jobs')).json, 'name'), ['mail']);
});

test('an exported schedule keeps inheriting, and keeps the defaults with which it overrides its queue', async () => {
  const { send, put, get } = await setup();
  await send('PUT', '/v1/calendars/weekends', { closed: ['sat-sun'] });
  await send('PUT', '/v1/queues/mail', {
    timezone: 'Asia/Tokyo',
    calendars: ['weekends'],
    catch_up: 'all',
    jitter: '1m',
  });
  const plain = { ...DAILY, inherit: true, starts_at: '2040-01-07T00:00:00Z' };
  const implied = { timezone: '', zone: 'Asia/Tokyo', clock_change: { missing: 'next', repeated: 'once' } };
  const own = { ...plain, key: 'b', calendars: [], catch_up: 'newest', jitter: '0s' };

  const saved = await put([plain, own]);
  const listed = await get('', 'items');

  assert.deepEqual([saved.status, saved.headers['carillon-warning']], [200, undefined], saved.text);
  assert.deepEqual(listed, [
    { ...plain, ...implied, next: '2040-01-08T23:00:00Z' },
    { ...own, ...implied, next: '2040-01-07T23:00:00Z' },
  ]);
  assert.deepEqual(pluck(at((await put(listed)).json, 'schedules'), 'outcome'), ['unchanged', 'unchanged']);
  for (const typo of [{ inherit: 'false' }, { inherits: true }, { zone: 'Asia/Tokyo' }])
    assert.equal((await put([{ ...DAILY, ...typo }])).status, 400);
});

test('a paused queue holds one run of each inheriting schedule, and a skipped time refers to that run', async () => {
  const { cluster, send, put, get } = await setup({ concurrency: 'forbid' });
  await send('POST', '/v1/jobs/mail/pause');
  await put(['a', 'b'].map((key) => ({ ...FREQUENT, key, inherit: true })));

  await cluster.runFor(35_000);

  for (const key of ['a', 'b']) {
    const runs = pluck(at((await send('GET', `/v1/runs?job=mail&schedule_key=${key}`)).json, 'items'), 'id');
    assert.equal(runs.length, 1);
    assert.match(String(await get(`/why?key=${key}`, 'answer')), new RegExp(`forbids overlaps: run ${runs[0]},`));
  }
});

test('an interval with from starts at that time in jobs and in copied schedules, and starts_at alone gets a warning', async () => {
  const { cluster, send, put, get } = await setup();
  const schedule = '@every 14d from 2040-01-04 09:00';

  const loose = await put([{ key: 'a', schedule: '@every 14d', starts_at: '2040-01-04 09:00' }]);
  await put([{ key: 'a', schedule }]);
  await cluster.runFor(3_000);
  await put([{ ...((await get('', 'items.0')) as object), key: 'b', starts_at: '2040-01-05T00:00:00Z' }]);
  const job = await send('POST', '/v1/jobs', { name: 'pay', command: 'true', schedule, timezone: 'Asia/Tokyo' });

  assert.match(String(loose.headers['carillon-warning']), /use '@every 336h from 2040-01-04T09:00:00\+01:00'/);
  assert.deepEqual(pluck(await get('', 'items'), 'next'), ['2040-01-04T08:00:00Z', '2040-01-18T08:00:00Z']);
  assert.deepEqual(
    [at(job.json, 'schedule'), at(job.json, 'next')],
    ['@every 336h from 2040-01-04T09:00:00+09:00', '2040-01-04T00:00:00Z'],
  );
  for (const end of ['from', 'from monday', 'form 2040-01-04T09:00:00Z', 'from 2040-01-04T09:00:00.5Z'])
    assert.equal((await put([{ key: 'a', schedule: `@every 1h ${end}` }])).status, 400, end);
});

test('a job that is not a queue shows its queue schedules, and doctor reports them', async () => {
  const { send, put } = await setup();
  await send('POST', '/v1/jobs', { name: 'pay', command: 'true', schedule: '@monthly' });
  await put([DAILY]);

  await send('PUT', '/v1/queues/pay/schedules', { schedules: [FREQUENT] });

  const job = (await send('GET', '/v1/jobs/pay?consistent=true&queue_schedules=true')).json as Record<string, unknown>;
  for (const url of ['/v1/jobs', '/v1/jobs?queue_schedules=false'])
    assert.doesNotMatch((await send('GET', url)).text, /queue_schedules/);
  assert.equal(describeTriggers(job), '@monthly, 1 queue schedule');
  assert.equal(nextRunTime(job), at((await send('GET', '/v1/queues/pay/schedules')).json, 'items.0.next'));
  assert.match((await send('GET', '/v1/doctor')).text, /jobs that are not queues: pay"/);
});

test('a schedule key may contain any characters, and pagination lists each key exactly once', async () => {
  const { send, put, get } = await setup();
  const keys = ['..', 'a', 'a b+c%', 'a/b', 'a\u0000', '__proto__', 'A', '東京', '😀', '\uffff'];
  await put(keys.map((key) => ({ ...DAILY, key })));

  const listed: unknown[] = [];
  for (let cursor: unknown = ''; cursor !== null;) {
    const { json } = await send('GET', `${PATH}?limit=3&cursor=${encodeURIComponent(String(cursor))}`);
    listed.push(...pluck(at(json, 'items'), 'key'));
    cursor = at(json, 'next');
  }

  assert.deepEqual(listed.toSorted(), keys.toSorted());
  assert.deepEqual([await get('?prefix=a', 'items.length'), await get('?key=a', 'items.length')], [4, 1]);
  for (const key of [...keys, 'none'])
    assert.deepEqual((await send('DELETE', `${PATH}?key=${encodeURIComponent(key)}`)).json, {
      key,
      removed: key !== 'none',
    });
  assert.deepEqual([await get('', 'total'), (await send('DELETE', PATH)).status], [0, 400]);
});

test('one invalid schedule rejects the whole request, and the error names it', { slow: true }, async () => {
  const { put, get } = await setup();

  for (const [fields, detail] of [
    [{ key: '' }, /key: is required/],
    [{ key: 'k0' }, /occurs twice/],
    [{ key: 'é'.repeat(128) }, /255 bytes/],
    [{ key: '\ud800' }, /not valid Unicode/],
    [{ key: 2 ** 60 }, /is not a string/],
    [{ schedule: null }, /^schedule 'a': schedule: is required/],
    [{ schedule: '@manually' }, /has no scheduled times/],
    [{ schedule: '61 * * * *' }, /^schedule 'a': schedule "61/],
    [{ timezone: 'Tokyo' }, /^schedule 'a': timezone/],
    [{ timeZone: 'Asia/Tokyo' }, /not a field of a schedule; allowed: timezone$/],
    [{ command: 'date' }, /not a field of a schedule/],
    [{ calendars: ['none'] }, /^schedule 'a': .*no such calendar/],
    [{ priority: 10 }, /^schedule 'a': priority/],
    [{ payload: 'x'.repeat(70_000) }, /payload: is too large/],
  ] as const) {
    const reply = await put([...manySchedules(201), { ...DAILY, ...fields }]);
    assert.equal(reply.status, 400, reply.text);
    assert.match(String(at(reply.json, 'detail')), detail);
  }
  for (const list of [[], manySchedules(1_001), DAILY, [null]]) assert.equal((await put(list)).status, 400);

  assert.equal(await get('', 'total'), 0);
});

test('a request that needs several log entries is not applied again when it is repeated', { slow: true }, async () => {
  const { send, put, get } = await setup();
  const schedules = manySchedules(450, { payload: 'x'.repeat(2_000) });
  const first = await put(schedules, { 'Idempotency-Key': 'once' });
  await send('DELETE', `${PATH}?key=k449`);

  const second = await put(schedules, { 'Idempotency-Key': 'once' });

  assert.deepEqual(pluck(at(first.json, 'schedules'), 'outcome'), Array(450).fill('created'));
  assert.deepEqual([second.json, await get('', 'total')], [first.json, 449]);
});

test("a queue schedule's history and explanation give the run for each scheduled time, or the reason why it did not run", async () => {
  const { cluster, send, put, get } = await setup({ command: 'cat' });
  await put([{ ...FREQUENT, timezone: 'Asia/Tokyo', payload: 7 }]);
  assert.match(String(await get('/why?key=a', 'answer')), /^it has not been due yet; the next one is .*\+09:00$/);

  await cluster.runFor(12_000);
  await send('POST', '/v1/jobs/mail/disable');
  await cluster.runFor(10_000);

  const fires = await get('/fires?key=a', 'items');
  assert.deepEqual([pluck(fires, 'outcome'), at(fires, '1.state')], [['skipped', 'ran'], 'succeeded']);
  assert.match(String(await get('/why?key=a', 'answer')), /^it did not run: .*disabled/);
  assert.equal(await get(`/why?key=a&time=${at(fires, '1.scheduled_at')}`, 'answer'), 'it ran: succeeded');
  const { json: run } = await send('GET', `/v1/runs/${at(fires, '1.run')}`);
  assert.deepEqual([at(run, 'schedule'), at(run, 'payload')], ['a', 7]);
  assert.equal(await get('/why?key=b', 'detail'), "queue mail has no schedule 'b'");
});

test("a queue schedule's explanation mentions a latest time that a calendar has skipped", async () => {
  const { cluster, send, put, get } = await setup({ command: 'cat' });
  await send('PUT', '/v1/calendars/holidays', { closed: ['01-01'] });
  await put([{ key: 'a', schedule: '*/10 * * * * *', calendars: ['holidays'] }]);

  await cluster.runFor(25_000);

  assert.match(String(await get('/why?key=a', 'answer')), /^it has had no scheduled run yet.*was skipped: .*calendars/);
});

test("a queue schedule's explanation mentions a skipped latest time even if its last run is gone", async () => {
  const { cluster, send, put, get } = await setup({ command: 'cat', keep_runs: 1 });
  await send('PUT', '/v1/calendars/holidays', { closed: ['01-02'] });
  await put([{ key: 'a', schedule: '5 13 * * *', calendars: ['holidays'] }]);
  await cluster.runFor(6 * MINUTE_MS);
  await send('POST', '/v1/jobs/mail/run');
  await cluster.runFor(1_000);

  cluster.jump(DAY_MS);
  await cluster.runFor(1_000);

  assert.match(String(await get('/why?key=a', 'answer')), /whose result is unknown.*was skipped: .*calendars/);
});

test('an old scheduled time of a queue schedule is still listed as `ran`, but its result is reported as unknown', async () => {
  const { cluster, put, get } = await setup({ command: 'cat' });
  await put([{ key: 'a', schedule: '@every 1s' }]);

  await cluster.runFor(9_000);

  const oldEntry = await get('/fires?key=a', 'items.7');
  assert.deepEqual([at(oldEntry, 'outcome'), at(oldEntry, 'state')], ['ran', undefined]);
  assert.match(String(await get(`/why?key=a&time=${at(oldEntry, 'first')}`, 'answer')), /whose result is unknown/);
});

test("a queue schedule's explanation mentions both the pause that blocks its run and the full backlog that blocks the next run", async () => {
  const { cluster, send, put, get } = await setup({ max_backlog: 1 });
  await send('POST', '/v1/jobs/mail/pause');
  await put([FREQUENT]);

  await cluster.runFor(23_000);

  assert.match(String(await get('/why?key=a', 'answer')), /^it waits .*pause.*backlog of the queue is full/);
});

test('a runner token can manage the schedules in its scope, and its changes are audited', async () => {
  const { send, put, token } = await setup({ timeout: '1m' });
  const runner = await token('shop', { role: 'runner', jobs: ['mail'] });
  const deniedPermissions = [
    { role: 'viewer' },
    { role: 'runner', jobs: ['other'] },
    { role: 'runner', jobs: ['mail'], max_waiting: 5 },
  ];

  for (const [index, permissions] of deniedPermissions.entries())
    assert.equal((await put([DAILY], await token(`t${index}`, permissions))).status, 403);
  assert.equal((await put([{ ...DAILY, attempt_timeout: '1h' }], runner)).status, 403);
  await put([DAILY], runner);
  await send('DELETE', `${PATH}?key=a`, undefined, runner);

  const { text } = await send('GET', '/v1/audit?job=mail');
  assert.match(text, /(?=.*shop).*"queue-unschedule".*"queue-schedule"/);
});

test("a runner token cannot read a password in a schedule's payload, or overwrite it with the redaction placeholder", async () => {
  const { send, put, token } = await setup();
  const runner = await token('shop', { role: 'runner' });
  await put([{ ...DAILY, payload: { password: 'correct horse' } }]);

  const listed = at((await send('GET', PATH, undefined, runner)).json, 'items');

  assert.equal(at(listed, '0.payload.password'), '***');
  assert.match((await put(listed, runner)).text, /payload.password: contains a masked secret/);
});

test('scheduled times missed because the queue requires an input are listed as a problem even after a later scheduled time runs', {
  slow: true,
}, async () => {
  const { cluster, send, put } = await setup({ command: 'true' });
  const problems = async () => pluck(at((await send('GET', '/v1/attention')).json, 'items'), 'summary');
  await put([{ ...FREQUENT, payload: { customer: 7 } }]);

  await send('PUT', '/v1/queues/mail', { inputs: { region: { type: 'text' } } });
  await cluster.runFor(25_000);
  const before = await problems();
  await send('PUT', '/v1/queues/mail', { inputs: null });
  await cluster.runFor(10_000);

  assert.deepEqual([before, await problems()], Array(2).fill(['missed 2 scheduled times']));
});

test('a schedule has no next time after the year 9999', async () => {
  const { put, get } = await setup();

  await put([{ ...DAILY, starts_at: '9999-12-31T23:59:59Z' }]);

  assert.deepEqual([await get('', 'items.0.next'), await get('/why?key=a', 'next')], [null, null]);
});
