import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NOW_MS } from './fake-backend.ts';
import { at, setup } from './http-transport.ts';
import { jobView } from './views.ts';

function setupApi() {
  const { call, backend } = setup();
  return { call, backend };
}

test('`exec` runs a command on one node, or on the number of nodes given in its tag', async () => {
  const { call, backend } = setupApi();

  const reply = await call('POST', '/v1/exec', { command: 'uptime' });
  await call('POST', '/v1/exec', { command: 'uptime', tags: { my_role: 'web:2' } });

  const [put, ...runs] = backend.submissions.map(({ intent }) => intent);
  assert.deepEqual([reply.status, at(reply.json, 'run.state')], [200, 'succeeded']);
  assert.deepEqual(
    [put?.type, at(put, 'job.name'), backend.stored.get('_exec')?.job.keepRuns],
    ['put-job', '_exec', 100],
  );
  assert.deepEqual(
    runs.map((intent) => [intent.type, at(intent, 'change.targets'), at(intent, 'change.executorConfig.command')]),
    [
      ['run-job', 1, 'uptime'],
      ['run-job', null, 'uptime'],
    ],
  );
});

test('an `exec` request without a command is rejected', async () => {
  const { call, backend } = setupApi();

  const reply = await call('POST', '/v1/exec', { env: { A: '1' } });

  assert.deepEqual([reply.status, at(reply.json, 'errors.0.field')], [400, 'command']);
  assert.equal(backend.submissions.length, 0);
});

test('a pause request returns only the active pauses', async () => {
  const { call, backend } = setupApi();
  const pause = { label: null, sinceMs: NOW_MS - 60_000, reason: '' };
  const pauses = [
    { ...pause, label: ['team', 'web'] as const, untilMs: NOW_MS - 1 },
    { ...pause, untilMs: null },
  ];
  backend.submit = async () => ({ type: 'pauses', pauses });

  const { json } = await call('POST', '/v1/pause?all=true');

  assert.deepEqual([at(json, 'length'), at(json, '0.until')], [1, null]);
});

test('a server whose clock is behind does not show a resumed job as paused', async () => {
  const { call, backend } = setupApi();
  const resumedMs = NOW_MS + 60_000;
  backend.stored.set('report', { ...jobView('report'), paused: { sinceMs: NOW_MS, untilMs: resumedMs, reason: '' } });
  Object.assign(backend.cluster, { loggedMs: () => resumedMs });

  const [job, list] = [await call('GET', '/v1/jobs/report'), await call('GET', '/v1/jobs')];

  assert.deepEqual([at(job.json, 'paused'), at(list.json, '0.paused')], [null, null]);
});
