/** The warnings about fields without effect, as clients receive them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { workflowFixture } from '../workflow-fixture.ts';

const DAILY = { schedule: '0 8 * * *' };
const WEBHOOK = { webhook_secret: 'a-long-random-text' };

async function setup(jobs: Record<string, object> = { root: {} }) {
  const { call, ok, put } = await workflowFixture(jobs);
  await ok('PUT', '/v1/calendars/weekends', { closed: ['sat-sun'] });
  const warningsOf = async (method: string, url: string, body: object) => {
    const { status, text, headers } = await call(method, url, body);
    assert.ok(status < 300, text);
    return (headers['carillon-warning'] as string | undefined)?.split('; ') ?? [];
  };
  const schedule = (...schedules: object[]) =>
    warningsOf('PUT', '/v1/queues/mail/schedules', {
      schedules: schedules.map((fields, index) => ({ key: `k${index}`, ...DAILY, ...fields })),
    });
  return { put, warningsOf, schedule };
}

test('saving a job warns about each field that all of its triggers ignore', async () => {
  const { put } = await setup();

  const warnings = await put({
    manual: { concurrency: 'forbid' },
    daily: { ...DAILY, gather: '5s' },
    events: { ...WEBHOOK, nats_subjects: 'orders', delay: '5m' },
    child: { after: 'root', max_runs: 3 },
    boot: { schedule: '@reboot', jitter: '1m' },
  });

  assert.deepEqual(warnings, {
    manual:
      'concurrency has no effect on manual or enqueued runs: to run them one at a time, set concurrency to queue-all',
    daily:
      "gather has no effect on the job's own schedule: it applies only to NATS messages, JetStream messages and webhooks",
    events: 'delay has no effect on NATS messages and webhooks: it applies only to manual or enqueued runs',
    child: "max_runs has no effect on runs triggered by parents: it applies only to the job's own schedule",
    boot: "jitter has no effect on @reboot runs: it applies only to the job's own schedule and queue schedules",
  });
});

test('only a job with a schedule is warned that its overdue runs overlap', async () => {
  const { put } = await setup();
  const fields = { catch_up: 'all', concurrency: 'forbid' };

  const warnings = await put({ daily: { ...DAILY, ...fields }, hook: { ...WEBHOOK, ...fields } });

  assert.match(String(warnings['daily']), /most overdue runs are skipped/);
  assert.equal(
    warnings['hook'],
    "catch_up has no effect on webhooks: it applies only to the job's own schedule and queue schedules",
  );
});

test('defaults, and fields that one of the triggers uses, cause no warning', async () => {
  const { put, warningsOf, schedule } = await setup();

  const warnings = await put({
    dkron: { concurrency: '', catch_up: 'newest', priority: 0, calendars: [] },
    serial: { concurrency: 'queue-all', delay: '1s', disabled: true },
    both: { ...DAILY, ...WEBHOOK, calendars: 'weekends', gather: '5s', concurrency: 'forbid' },
    child: { ...DAILY, parent_job: 'root', must_succeed_by: '1h', disabled: true },
    boot: { schedule: '@reboot' },
    held: { ...DAILY, on_pause: 'hold', priority: 2 },
  });

  assert.deepEqual(warnings, {});
  assert.deepEqual(await warningsOf('PUT', '/v1/queues/mail', { ...DAILY, priority: 2 }), []);
  assert.deepEqual(await schedule({}), []);
});

test('saving schedules warns only if the settings that they inherit conflict', async () => {
  const { warningsOf, schedule } = await setup();
  await warningsOf('PUT', '/v1/queues/mail', {
    calendars: 'weekends',
    catch_up: 'all',
    concurrency: 'forbid',
    ...WEBHOOK,
    gather: '1s',
  });
  const own = { calendars: ['weekends'], catch_up: 'newest', concurrency_key: 'c' };

  assert.deepEqual(await schedule(own, own), []);
  assert.deepEqual(await schedule(own, { catch_up: 'none' }), []);
  assert.match(String(await schedule({})), /^catch_up: all with concurrency: forbid skips/);
});

test("a queue's concurrency: forbid causes no warning while all of its schedules inherit it", async () => {
  const { warningsOf, schedule } = await setup();
  // Saving an unchanged queue never warns.
  const save = (retries: number) => warningsOf('PUT', '/v1/queues/mail', { concurrency: 'forbid', retries });
  await save(1);

  await schedule({});
  assert.deepEqual(await save(2), []);
  await schedule({}, { inherit: false });
  assert.match(String(await save(3)), /^concurrency has no effect/);
});

test('a backfill warns only if its runs can overlap although the job forbids that', async () => {
  const forbid = { ...DAILY, concurrency: 'forbid', jitter: '1m' };
  // One job for each backfill, because a second backfill of the same times has its own warning.
  const { warningsOf } = await setup({
    forbid,
    single: forbid,
    short: forbid,
    serial: { ...DAILY, concurrency: 'queue-all' },
  });
  const backfill = (job: string, from: string, parallel: number) =>
    warningsOf('POST', `/v1/jobs/${job}/backfills`, { from, parallel });

  assert.deepEqual(await backfill('forbid', '72h', 2), ['concurrency has no effect on backfills: set parallel to 1']);
  assert.deepEqual(await backfill('single', '72h', 1), []);
  assert.deepEqual(await backfill('short', '24h', 2), []);
  assert.deepEqual(await backfill('serial', '72h', 2), []);
});
