/** How the API handles `@at` with a time in the past. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at, setup as setupHttp } from '../http-transport.ts';

/** Five minutes ago: the clock shows 12:00 UTC, which is 13:00 in Berlin. */
const PAST = '@at 2026-11-25 12:55';
const JOB = { name: 'a', schedule: PAST, timezone: 'Europe/Berlin', command: 'date', targets: 1 };

function setup() {
  const { call } = setupHttp();
  return call;
}

test('a new job scheduled for a past time is refused, with the time as it was interpreted', async () => {
  const call = setup();

  const put = await call('POST', '/v1/jobs', JOB);

  assert.match(String(at(put.json, 'detail')), /^job a: schedule "@at 2026-11-25T11:55:00Z": has passed/);
  assert.deepEqual([put.status, (await call('GET', '/v1/jobs/a')).status], [400, 404]);
});

test('a job scheduled less than a minute in the past is accepted without a warning', async () => {
  const reply = await setup()('POST', '/v1/jobs', { ...JOB, schedule: '@at 2026-11-25T12:59:30' });

  assert.deepEqual([reply.status, reply.headers['carillon-warning']], [201, undefined]);
});

test('a scheduled time in the past is accepted with a warning for an existing, disabled or imported job', async () => {
  const call = setup();
  await call('POST', '/v1/jobs', { ...JOB, name: 'known', disabled: true });
  const jobs = [
    { ...JOB, name: 'known', schedule: '@at 2026-11-25T11:55:00Z' },
    { ...JOB, disabled: true },
    { ...JOB, name: 'ran', id: 'ran', success_count: 1, last_success: '2026-11-25T11:55:01Z' },
  ];

  for (const job of jobs) {
    const reply = await call('POST', '/v1/jobs', job);

    assert.equal(reply.status, 201, reply.text);
    assert.match(String(reply.headers['carillon-warning']), /^the time of '@at .*' has passed: the job does not run/);
  }
});

test('run and pause requests report a time that is past or unparsable', async () => {
  const call = setup();
  await call('POST', '/v1/jobs', { ...JOB, schedule: '@daily' });

  const run = await call('POST', '/v1/jobs/a/run', { at: '24.11.2026 08:30' });
  const pause = await call('POST', '/v1/jobs/a/pause?until=2026-11-24');
  const unparsable = await call('POST', '/v1/jobs/a/run', { at: 'soon' });

  assert.match(
    String(at(run.json, 'detail')),
    /^at "24.11.2026 08:30": has passed: it was interpreted as 2026-11-24T08:30:00/,
  );
  assert.match(String(at(pause.json, 'detail')), /^until "2026-11-24": has passed: it was interpreted as /);
  assert.match(String(at(unparsable.json, 'detail')), /^at "soon": cannot be read as a time; allowed: a time to come/);
});
