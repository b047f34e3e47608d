import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const JOB = { name: 'tick', schedule: '0 3 * * 1-5', timezone: 'Europe/Berlin', command: 'date', targets: 1 };

test('validating a job returns its warnings and next scheduled times without saving it', async () => {
  const { call, backend } = setup();

  const { status, json } = await call('POST', '/v1/check', { ...JOB, retries: 1_000_000 });

  assert.deepEqual([status, at(json, 'name'), at(json, 'exists')], [200, 'tick', false]);
  assert.match(String(at(json, 'warnings')), /a run is retried at most/);
  assert.equal(at(json, 'meaning'), 'at 03:00 from Monday to Friday');
  assert.equal(at(json, 'times.0.local'), '2026-11-26T03:00:00+01:00');
  assert.deepEqual(backend.submissions, []);
});

test('validating a job returns the same errors as saving it', async () => {
  const { call, backend } = setup();
  const invalid = { ...JOB, schedule: '61 * * * *', retries: 'some' };

  const [checked, put] = await Promise.all([call('POST', '/v1/check', invalid), call('POST', '/v1/jobs', invalid)]);

  assert.deepEqual([checked.status, checked.json], [400, put.json]);
  assert.deepEqual(backend.submissions, []);
});

test('validating a job without saving it takes existing jobs into account', async () => {
  const { call, backend } = setup();
  backend.stored.set('tick', jobView('tick'));
  const child = { name: 'child', command: 'date', targets: 1 };

  const existingJob = await call('POST', '/v1/check', JOB);
  const withKnownParent = await call('POST', '/v1/check', { ...child, parent_job: 'tick' });
  const orphan = await call('POST', '/v1/check', { ...child, parent_job: 'nobody' });

  assert.equal(at(existingJob.json, 'exists'), true);
  assert.equal(at(withKnownParent.json, 'meaning'), 'after each success of tick');
  assert.deepEqual([orphan.status, at(orphan.json, 'errors.0.field')], [400, 'parent_job']);
});

test('a server asks the leader to check the values that it assumes a job to keep', async () => {
  const { call, backend } = setup();

  await call('POST', '/v1/jobs', { ...JOB, name: 'kept', targets: 'all' });
  await call('PUT', '/v1/jobs', [
    { ...JOB, name: 'listed' },
    { ...JOB, name: 'kept' },
  ]);

  const saved = backend.submissions.flatMap(({ intent }): readonly object[] =>
    intent.type === 'put-jobs' ? intent.jobs : [intent],
  );
  assert.deepEqual(
    saved.map((desired) => at(desired, 'assumesKept')),
    ['', '', 'targets'],
  );
});
