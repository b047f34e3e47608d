import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at, type Reply, setup } from '../http-transport.ts';

function job(name: string, changes: object = {}) {
  return { name, schedule: '@hourly', command: 'date', targets: 1, ...changes };
}

function outcomes({ json }: Reply): readonly unknown[] {
  return (json as readonly object[]).map((item) => `${at(item, 'name')} ${at(item, 'outcome')}`);
}

test('a bulk save submits all jobs in one write, and returns the results in request order', async () => {
  const { call, backend } = setup();
  await call('POST', '/v1/jobs', job('b'));

  const reply = await call('PUT', '/v1/jobs', [job('a'), job('bad', { schedule: '61 * * * *' }), job('b')]);

  assert.equal(reply.status, 200);
  assert.deepEqual(outcomes(reply), ['a created', 'bad refused', 'b changed']);
  assert.deepEqual(
    backend.submissions.map(({ intent }) => intent.type),
    ['put-job', 'put-jobs'],
  );
  assert.equal(at(reply.json, '0.job.schedule'), '@hourly');
  assert.deepEqual(
    ['status', 'code', 'errors.0.field', 'errors.0.value'].map((path) => at(reply.json, `1.problem.${path}`)),
    [400, 'invalid', 'schedule', '61 * * * *'],
  );
  assert.match(String(at(reply.json, '1.problem.errors.0.allowed')), /^minute: 0-59/);
});

test('a bulk save returns warnings separately for each job', async () => {
  const { call } = setup();

  const reply = await call('PUT', '/v1/jobs?runoncreate', [
    job('a', { processors: { slack: {} } }),
    job('b', { disabled: true }),
  ]);

  assert.deepEqual(
    [at(reply.json, '0.warnings'), at(reply.json, '1.warnings')],
    [
      ['the slack processor of Dkron Pro does nothing here: use notify, or the http processor'],
      ['the job is disabled, so runoncreate does not run it'],
    ],
  );
});

test('a field that the feature level does not support is reported as not stored', async () => {
  const { call, backend } = setup();

  const warnings: (string | undefined)[] = [];
  for (backend.level of [17, 18]) {
    const { headers } = await call('POST', '/v1/jobs', job('a', { errexit: true }));
    warnings.push(headers['carillon-warning'] as string | undefined);
  }

  assert.deepEqual(warnings, [
    'errexit is not stored until the cluster reaches feature level 18: try again in a few seconds; save the job again after the upgrade',
    undefined,
  ]);
});

test('a bulk save falls back to saving concurrently changed jobs individually, parents first', async () => {
  const { call, backend } = setup();
  backend.busyNames.add('a').add('b');

  const reply = await call('PUT', '/v1/jobs', [job('a'), { name: 'b', parent_job: 'a', command: 'date' }, job('c')]);

  assert.deepEqual(outcomes(reply), ['a created', 'b created', 'c created']);
  assert.deepEqual([...backend.stored.keys()], ['c', 'a', 'b']);
});

test('a retried bulk save reuses the request ID of each job that is saved individually', async () => {
  const { call, backend } = setup();
  backend.busyNames.add('a').add('b');
  const put = () => call('PUT', '/v1/jobs', [job('a'), job('b')], { 'Idempotency-Key': 'once' });

  await put();
  await put();

  const ids = backend.submissions.filter(({ intent }) => intent.type === 'put-job').map(({ requestId }) => requestId);
  assert.equal(ids.length, 4);
  assert.equal(new Set(ids).size, 2);
});

test('an error that is not specific to a job fails the whole request', async () => {
  const { call, backend } = setup();
  backend.busyNames.add('a').add('b');
  const submit = backend.submit.bind(backend);
  const noLeader = { type: 'failed', code: 'no-leader', message: 'there is no leader' } as const;

  for (const failingIntent of ['put-jobs', 'put-job']) {
    backend.submit = async (submission) => (submission.intent.type === failingIntent ? noLeader : submit(submission));
    const reply = await call('PUT', '/v1/jobs', [job('a'), job('b')]);

    assert.deepEqual([reply.status, at(reply.json, 'code')], [503, 'no-leader']);
  }
});

for (const [label, body, detail] of [
  ['501 jobs', Array(501).fill(job('a')), /^the list has 501 jobs, but the limit is 500 per request/],
  [
    '600 KB',
    [job('a', { command: 'x'.repeat(600_000) })],
    /^the list has 6000\d\d bytes, but the limit is 524288 per request/,
  ],
] as const) {
  test(`a bulk save of ${label} is rejected with an error that states the limit`, async () => {
    const { call, backend } = setup();

    const reply = await call('PUT', '/v1/jobs', body);

    assert.deepEqual([reply.status, at(reply.json, 'code')], [413, 'too-large']);
    assert.match(String(at(reply.json, 'detail')), detail);
    assert.equal(backend.submissions.length, 0);
  });
}

test('a body that is not a list is rejected', async () => {
  const { call } = setup();

  const reply = await call('PUT', '/v1/jobs', job('a'));

  assert.equal(reply.status, 400);
  assert.match(String(at(reply.json, 'detail')), /^the body .*is not a list; allowed: a JSON list of jobs$/);
});
