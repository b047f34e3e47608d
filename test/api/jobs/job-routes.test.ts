import assert from 'node:assert/strict';
import { test } from 'node:test';
import { jobView, NOW_MS } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

const DOCUMENT = { name: 'job_name', command: '/bin/true', schedule: '@every 2m', tags: { my_role: 'web:1' } };

test("a basic Dkron job document is stored and returned in Dkron's format", async () => {
  const { call, backend } = setup();

  const reply = await call('POST', '/v1/jobs', DOCUMENT);

  assert.equal(reply.status, 201);
  assert.equal(reply.headers['location'], '/v1/jobs/job_name');
  assert.equal(reply.headers['x-whom'], 'alpha');
  assert.equal(reply.headers['content-type'], 'application/json; charset=utf-8');
  assert.equal(reply.headers['carillon-warning'], undefined);
  assert.equal(reply.headers['carillon-replaced'], undefined);
  assert.deepEqual(reply.json, {
    id: 'job_name',
    name: 'job_name',
    defaults: 2027,
    displayname: '',
    timezone: '',
    schedule: '@every 2m',
    owner: '',
    owner_email: '',
    success_count: 0,
    error_count: 0,
    last_success: null,
    last_error: null,
    disabled: false,
    tags: { my_role: 'web:1' },
    metadata: null,
    retries: 0,
    dependent_jobs: null,
    parent_job: '',
    processors: {},
    concurrency: 'allow',
    executor: 'shell',
    executor_config: { command: '/bin/true', shell: 'true' },
    status: '',
    next: '2026-11-25T12:02:00Z',
    ephemeral: false,
    expires_at: null,
    starts_at: null,
    targets: null,
    start_within: null,
    on_lost: 'fail',
    keep_runs: 100,
    grace: '10s',
    keep_runs_for: null,
    catch_up: 'newest',
    catch_up_within: null,
    retry: null,
    pause_after: null,
    timeout: null,
    memory: null,
    keep_output: 256_000,
    streams: 'both',
    limits: null,
    uid: '0-2a',
    zone: 'Asia/Tokyo',
    created_at: '2026-11-25T12:00:00Z',
    modified_index: 42,
    missed: null,
    paused: null,
    parent_status: null,
  });
  assert.equal(backend.submissions[0]?.intent.type, 'put-job');
});

test('a response header indicates when saving a job replaced an existing job', async () => {
  const { call } = setup();
  await call('POST', '/v1/jobs', DOCUMENT);

  const { status, headers } = await call('POST', '/v1/jobs', DOCUMENT);

  assert.deepEqual([status, headers['carillon-replaced']], [201, 'true']);
});

for (const [method, url] of [
  ['POST', '/v1/jobs'],
  ['PATCH', '/v1/jobs'],
  ['PUT', '/v1/jobs/job_name'],
] as const) {
  test(`${method} ${url} returns 201 on create and on update`, async () => {
    const { call } = setup();

    const created = await call(method, url, DOCUMENT);
    const updated = await call(method, url, DOCUMENT);

    assert.deepEqual([created.status, updated.status], [201, 201]);
    assert.equal(updated.headers['location'], '/v1/jobs/job_name');
  });
}

test('PUT defaults to the name in the URL', async () => {
  const { call, backend } = setup();

  const withoutName = await call('PUT', '/v1/jobs/other', { ...DOCUMENT, name: null });

  assert.equal(at(withoutName.json, 'name'), 'other');
  assert.deepEqual([...backend.stored.keys()], ['other']);
});

test('a job read from the API, including counters and `next`, can be saved without a warning', async () => {
  const { call } = setup();
  const stored = await call('POST', '/v1/jobs', DOCUMENT);

  const secondReply = await call('POST', '/v1/jobs', stored.json);

  assert.equal(secondReply.status, 201);
  assert.equal(secondReply.headers['carillon-warning'], undefined);
});

test('a job field set to null gets its default value', async () => {
  const { call, backend } = setup();
  const fields = 'displayname timezone owner owner_email disabled metadata retries parent_job processors concurrency';
  const moreFields =
    'executor executor_config ephemeral starts_at expires_at targets start_within on_lost keep_runs grace keep_runs_for';
  const nulls = Object.fromEntries(`${fields} ${moreFields}`.split(' ').map((name) => [name, null]));

  const reply = await call('POST', '/v1/jobs', { ...nulls, ...DOCUMENT });

  assert.equal(reply.status, 201);
  assert.deepEqual(backend.stored.get('job_name')?.job, {
    ...jobView('job_name').job,
    tags: { my_role: 'web:1' },
    defaults: 2028,
  });
});

test('a warning header escapes what is not printable ASCII', async () => {
  const { call } = setup();

  const reply = await call('GET', `/v1/jobs?${encodeURIComponent('größe\n')}=1`);

  assert.equal(reply.headers['carillon-warning'], 'unknown query fields were ignored: gr%C3%B6%C3%9Fe%0A');
});

test('an unknown parent is reported as a validation error', async () => {
  const { call, backend } = setup();
  backend.answer = { type: 'refused', code: 'invalid', message: 'there is no such job' };

  const reply = await call('POST', '/v1/jobs', { ...DOCUMENT, parent_job: 'nope' });

  assert.equal(reply.status, 400);
  assert.match(String(at(reply.json, 'detail')), /^job job_name: parent_job "nope": there is no such job; allowed: /);
  assert.deepEqual(at(reply.json, 'errors'), [
    {
      field: 'parent_job',
      value: 'nope',
      allowed: 'the name of another job that is stored and does not descend from this one',
      message: 'there is no such job',
    },
  ]);
});

test('tags that match no live node are accepted with a warning', async () => {
  const { call } = setup();

  const reply = await call('POST', '/v1/jobs', { ...DOCUMENT, tags: { role: 'web:1' } });

  assert.equal(reply.status, 201);
  assert.match(String(reply.headers['carillon-warning']), /^no live node matches the tags role=web: /);
});

test('Carillon-specific job fields are accepted', async () => {
  const { call } = setup();
  const extensions = { targets: 2, start_within: '90s', on_lost: 'retry', keep_runs: 5, grace: '1m' };

  const reply = await call('POST', '/v1/jobs', {
    ...DOCUMENT,
    ...extensions,
    starts_at: '2026-12-24T18:00',
    expires_at: '2027-01-01T00:00:00.5+01:00',
  });

  assert.equal(at(reply.json, 'targets'), 2);
  assert.equal(at(reply.json, 'start_within'), '1m30s');
  assert.equal(at(reply.json, 'on_lost'), 'retry');
  assert.equal(at(reply.json, 'keep_runs'), 5);
  assert.equal(at(reply.json, 'grace'), '1m0s');
  assert.equal(at(reply.json, 'starts_at'), '2026-12-24T18:00:00Z');
  assert.equal(at(reply.json, 'expires_at'), '2026-12-31T23:00:00.5Z');
});

test('the `runoncreate` query parameter takes effect regardless of its value', async () => {
  const { call, backend } = setup();

  await call('POST', '/v1/jobs?runoncreate', DOCUMENT);
  await call('POST', '/v1/jobs?runoncreate=false', DOCUMENT);
  await call('POST', '/v1/jobs', DOCUMENT);

  const submitted = backend.submissions.map(({ intent }) => intent.type === 'put-job' && intent.runOnCreate);
  assert.deepEqual(submitted, [true, true, false]);
});

test('runoncreate skips a job with a required input, with a warning', async () => {
  const { call, backend } = setup();

  const reply = await call('POST', '/v1/jobs?runoncreate', {
    ...DOCUMENT,
    schedule: '@manually',
    inputs: { file: {} },
  });

  assert.equal(
    backend.submissions.some(({ intent }) => intent.type === 'put-job' && intent.runOnCreate),
    false,
  );
  assert.match(String(reply.headers['carillon-warning']), /^the job needs a value for its input file, so runoncreate/);
});

test('runoncreate skips a disabled job with a warning, unless the job has a parent', async () => {
  const { call, backend } = setup();

  const reply = await call('POST', '/v1/jobs?runoncreate', { ...DOCUMENT, disabled: true });
  const child = await call('POST', '/v1/jobs?runoncreate', { ...DOCUMENT, disabled: true, parent_job: 'b' });

  const submitted = backend.submissions.map(({ intent }) => intent.type === 'put-job' && intent.runOnCreate);
  assert.deepEqual(submitted, [false, true]);
  assert.equal(reply.headers['carillon-warning'], 'the job is disabled, so runoncreate does not run it');
  assert.equal(child.headers['carillon-warning'], undefined);
});

test('the request ID comes from the client or is generated, and different bodies have different hashes', async () => {
  const { call, backend } = setup();

  await call('POST', '/v1/jobs', DOCUMENT, { 'Idempotency-Key': 'mine' });
  await call('POST', '/v1/jobs', DOCUMENT);
  await call('POST', '/v1/jobs', { ...DOCUMENT, retries: 1 });
  const overlongKey = await call('POST', '/v1/jobs', DOCUMENT, { 'Idempotency-Key': 'x'.repeat(256) });

  const [first, second, third] = backend.submissions;
  assert.deepEqual([first?.requestId, second?.requestId], ['mine', 'made-1']);
  assert.equal(first?.bodyHash, second?.bodyHash);
  assert.notEqual(second?.bodyHash, third?.bodyHash);
  assert.match(first?.bodyHash ?? '', /^[0-9a-f]{64}$/);
  assert.equal(overlongKey.status, 400);
});

test('reading a job returns the log index of the data', async () => {
  const { call } = setup();
  await call('POST', '/v1/jobs', DOCUMENT);

  const found = await call('GET', '/v1/jobs/job_name');
  const head = await call('HEAD', '/v1/jobs/job_name');
  const missing = await call('GET', '/v1/jobs/nobody');

  assert.equal(found.status, 200);
  assert.equal(found.headers['x-carillon-index'], '42');
  assert.deepEqual([head.status, head.text], [200, '']);
  assert.deepEqual([missing.status, at(missing.json, 'code')], [404, 'not-found']);
  assert.equal(missing.headers['content-type'], 'application/problem+json; charset=utf-8');
});

test('a stored job whose time zone is no longer accepted is returned with a warning', async () => {
  const { call, backend } = setup();
  backend.stored.set('old', { ...jobView('old'), zone: 'BST' });

  const job = await call('GET', '/v1/jobs/old');
  const list = await call('GET', '/v1/jobs');

  for (const { headers } of [job, list]) {
    assert.match(String(headers['carillon-warning']), /^job old: the time zone BST is interpreted as Asia\/Dhaka/);
  }
});

test("a job shows Go's zero time if it has no next run, and the times of its last runs", async () => {
  const { call, backend } = setup();
  const view = { ...jobView('a'), nextMs: null, lastSuccessMs: NOW_MS + 20, status: 'partially_failed' as const };
  backend.stored.set('a', { ...view, dependentJobs: ['b'], successCount: 3 });

  const { json } = await call('GET', '/v1/jobs/a');

  assert.equal(at(json, 'next'), '0001-01-01T00:00:00Z');
  assert.equal(at(json, 'last_success'), '2026-11-25T12:00:00.02Z');
  assert.equal(at(json, 'status'), 'partially_failed');
  assert.deepEqual(at(json, 'dependent_jobs'), ['b']);
  assert.equal(at(json, 'success_count'), 3);
});

test('the job list passes its filter to the backend, and counts before paginating', async () => {
  const { call, backend } = setup();
  for (const name of ['a', 'b', 'c']) backend.stored.set(name, jobView(name));
  const query =
    'metadata[team]=core&metadata[x]=y&q=jo&status=untriggered&disabled=true&_sort=last_error&_order=DESC&_start=1&_end=2';

  const reply = await call('GET', `/v1/jobs?${query}`);

  assert.equal(reply.headers['x-total-count'], '3');
  assert.deepEqual(
    (reply.json as { name: string }[]).map((job) => job.name),
    ['b'],
  );
  assert.deepEqual(
    { ...backend.filter, metadata: { ...backend.filter?.metadata } },
    {
      metadata: { team: 'core', x: 'y' },
      text: 'jo',
      status: 'untriggered',
      disabled: 'true',
      sort: 'last_error',
      isDescending: true,
      start: 1,
      end: 2,
    },
  );
});

test('the job list can be sorted by each of its fields, and sorting by `id` uses the job name', async () => {
  const { call, backend } = setup();
  const fields = [
    'name',
    'displayname',
    'schedule',
    'success_count',
    'error_count',
    'last_success',
    'last_error',
    'next',
  ];

  const sorts = [];
  for (const field of [...fields, 'id']) {
    const { status } = await call('GET', `/v1/jobs?_sort=${field}`);
    sorts.push(status === 200 ? backend.filter?.sort : status);
  }

  assert.deepEqual(sorts, [...fields, 'name']);
});

test('the job list defaults to all jobs sorted by name, and ignores empty parameters', async () => {
  const { call, backend } = setup();

  const reply = await call('GET', '/v1/jobs?_sort=&status=&_order=ASC');

  assert.deepEqual(reply.json, []);
  assert.equal(backend.filter?.sort, 'name');
  assert.equal(backend.filter?.status, null);
  assert.equal(backend.filter?.isDescending, false);
});

test('an invalid filter value gives 200 as in Dkron, with a warning that lists the allowed values', async () => {
  const { call, backend } = setup();

  const reply = await call('GET', '/v1/jobs?status=running&disabled=1');

  assert.equal(reply.status, 200);
  assert.deepEqual([backend.filter?.status, backend.filter?.disabled], ['running', '1']);
  assert.match(
    String(reply.headers['carillon-warning']),
    /no job has status "running"; allowed: success, .*; no job has disabled "1"; allowed: true, false/,
  );
});

test('the job list accepts a lower-case value for `_order`', async () => {
  const { call, backend } = setup();

  await call('GET', '/v1/jobs?_order=desc');

  assert.equal(backend.filter?.isDescending, true);
});

for (const [query, field] of [
  ['_sort=color', '_sort'],
  ['_start=-1', '_start'],
  ['_end=x', '_end'],
] as const) {
  test(`a job list request with ${query} is rejected with the parameter's name`, async () => {
    const { call } = setup();

    const reply = await call('GET', `/v1/jobs?${query}`);

    assert.equal(reply.status, 400);
    assert.equal(at(reply.json, 'errors.0.field'), field);
    assert.equal(at(reply.json, 'errors.0.value'), query.split('=')[1]);
  });
}

test('deleting or toggling a job returns that job', async () => {
  const { call, backend } = setup();
  await call('POST', '/v1/jobs', DOCUMENT);

  const toggled = await call('POST', '/v1/jobs/job_name/toggle');
  const deleted = await call('DELETE', '/v1/jobs/job_name');
  const secondReply = await call('DELETE', '/v1/jobs/job_name');

  assert.deepEqual([toggled.status, at(toggled.json, 'disabled')], [200, true]);
  assert.equal(toggled.headers['location'], '/v1/jobs/job_name');
  assert.deepEqual([deleted.status, at(deleted.json, 'name')], [200, 'job_name']);
  assert.equal(secondReply.status, 404);
  assert.equal(backend.stored.size, 0);
});

test('enabling and disabling a job are idempotent', async () => {
  const { call, backend } = setup();
  await call('POST', '/v1/jobs', DOCUMENT);
  const disabledAfter = async (action: string) =>
    at((await call('POST', `/v1/jobs/job_name/${action}`)).json, 'disabled');

  assert.equal(await disabledAfter('disable'), true);
  assert.equal(await disabledAfter('disable'), true);
  assert.equal(await disabledAfter('enable'), false);
  assert.equal(await disabledAfter('enable'), false);
  assert.equal((await call('POST', '/v1/jobs/nobody/enable')).status, 404);
  assert.equal(backend.catchUps, 5, 'a no-op must be confirmed against the latest state');
});

test('?pretty indents the JSON response by four spaces', async () => {
  const { call } = setup();
  await call('POST', '/v1/jobs', DOCUMENT);

  const reply = await call('GET', '/v1/jobs/job_name?pretty');

  assert.match(reply.text, /^\{\n {4}"id": "job_name",\n/);
  assert.match(reply.text, /"processors": \{\},\n/);
});

test('a job name at the length limit works in a URL', async () => {
  const { call } = setup();
  const name = 'ä'.repeat(127);
  await call('POST', '/v1/jobs', { ...DOCUMENT, name });

  const reply = await call('GET', `/v1/jobs/${encodeURIComponent(name)}`);

  assert.equal(reply.status, 200);
});

test('starts_at survives a read-modify-write, with or without its offset', async () => {
  const { call } = setup();
  const job = { name: 'a', schedule: '@hourly', command: 'date', targets: 1 };
  const first = await call('POST', '/v1/jobs', { ...job, timezone: 'Europe/Berlin', starts_at: '2027-01-01T09:00' });
  const { json } = await call('GET', '/v1/jobs/a');
  const modifiedJob = { ...(json as object), timezone: 'Asia/Tokyo' };

  const withOffset = await call('POST', '/v1/jobs', modifiedJob);
  const withoutOffset = await call('POST', '/v1/jobs', { ...modifiedJob, starts_at: '2027-01-01T08:00:00' });

  const starts = [first, withOffset, withoutOffset].map((reply) => at(reply.json, 'starts_at'));
  assert.deepEqual(starts, Array(3).fill('2027-01-01T08:00:00Z'));
});

test('when one of several parent jobs does not exist, the validation error lists only that parent', async () => {
  const { call, backend } = setup();
  await call('POST', '/v1/jobs', { ...DOCUMENT, name: 'load' });
  backend.answer = { type: 'refused', code: 'invalid', message: 'there is no such job' };

  const { json } = await call('POST', '/v1/jobs', { ...DOCUMENT, after: 'load, nope' });

  assert.match(String(at(json, 'detail')), /after "nope": there is no such job/);
});

test('the error for an invalid start_within gives the minimum duration', async () => {
  const { call } = setup();

  const { json } = await call('POST', '/v1/jobs', { ...DOCUMENT, start_within: '10:00' });

  assert.match(String(at(json, 'detail')), /allowed: a duration of at least 1s/);
});
