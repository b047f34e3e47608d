import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isIgnoredBody } from '../../../src/api/runs/overrides.ts';
import { CURRENT_DEFAULTS } from '../../../src/jobs/fields/defaults-field.ts';
import { fullJob } from '../../../src/jobs/job.ts';
import type { RunOverrides } from '../../../src/jobs/run.ts';
import { optionsOfRun } from '../../../src/jobs/runs/payload-options.ts';
import { WRITTEN_INPUT } from '../../../src/jobs/values/raw-input.ts';
import { jobView, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

function setupJob(executor = 'shell', executorConfig: Record<string, string> = { command: 'date', env: 'A=1' }) {
  const { call, backend } = setup();
  const view = jobView('a');
  const job = { ...view.job, executor, executorConfig };
  backend.stored.set('a', { ...view, job });
  const change = () => at(backend.submissions[0]?.intent, 'change') as RunOverrides;
  return { call, backend, change, options: () => optionsOfRun(fullJob(job), change()) };
}

test("a run can override its job's command, environment variables, payload and tags", async () => {
  const { call, change } = setupJob();

  const reply = await call('POST', '/v1/jobs/a/run', {
    command: 'cat',
    env: { B: '2' },
    payload: 'hello',
    tags: { role: 'db:1' },
  });

  assert.deepEqual([reply.status, reply.headers['carillon-warning']], [200, undefined]);
  const executorConfig = { command: 'cat', shell: 'true', env: 'B=2' };
  assert.deepEqual(change(), {
    executor: 'shell',
    executorConfig,
    payload: '"hello"',
    acceptedFor: 'shell',
    tags: { role: 'db:1' },
  });
});

test("a run's payload becomes the input of a function job, or the request body of an HTTP job", async () => {
  const functionJob = setupJob('function', { module: 'a.js' });
  const httpJob = setupJob('http', { method: 'POST', url: 'http://127.0.0.1:1/' });

  await functionJob.call('POST', '/v1/jobs/a', { payload: { day: 3 } });
  await httpJob.call('POST', '/v1/jobs/a', { payload: { day: 3 } });

  assert.deepEqual(functionJob.options(), { input: { day: 3 } });
  assert.deepEqual(httpJob.options(), { body: '{"day":3}' });
});

test('a payload keeps its exact digits for each executor', async () => {
  const rawJson = '{"id":12345678901234567890,"x":1.0}';
  const jobs = [
    setupJob('function', { module: 'a.js' }),
    setupJob('http', { method: 'POST', url: 'http://127.0.0.1:1/' }),
    setupJob('shell', { command: 'cat' }),
  ];

  for (const { call } of jobs) await call('POST', '/v1/jobs/a/run', `{"payload": ${rawJson}}`);

  const [input, request, shell] = jobs.map(({ options }) => options() as Record<string, string>);
  assert.equal(input?.[WRITTEN_INPUT], rawJson);
  assert.equal(request?.['body'], rawJson);
  assert.equal(Buffer.from(shell?.['payload'] ?? '', 'base64').toString(), rawJson);
});

test('a run request with an empty object has no overrides', async () => {
  const { call, backend } = setupJob();

  await call('POST', '/v1/jobs/a/run', {});

  assert.deepEqual(backend.submissions[0]?.intent, { type: 'run-job', name: 'a' });
});

test("an invalid override is rejected with the field's name", async () => {
  const shell = setupJob();
  const http = setupJob('http', { method: 'GET', url: 'http://127.0.0.1:1/' });

  const replies = [
    await shell.call('POST', '/v1/jobs/a/run', { env: { A: 1 } }),
    await shell.call('POST', '/v1/jobs/a/run', { env: { 'A=B': 'x' } }),
    await shell.call('POST', '/v1/jobs/a/run', { env: 'A=1' }),
    await shell.call('POST', '/v1/jobs/a/run', { command: '' }),
    await shell.call('POST', '/v1/jobs/a/run', { tags: { role: 'web:many' } }),
    await http.call('POST', '/v1/jobs/a/run', { command: 'date' }),
  ];

  const errors = replies.map(({ status, json }) => [status, at(json, 'errors.0.field')]);
  const fields = ['env.A', 'env.A=B', 'env', 'executor_config.command', 'tags.role', 'command'];
  assert.deepEqual(
    errors,
    fields.map((field) => [400, field]),
  );
  assert.equal(shell.backend.submissions.length, 0);
});

test("a run's own tags without a count select one node, also if they replace the job's count", async () => {
  const { call, backend, change } = setupJob();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, tags: { role: 'web:2' }, defaults: CURRENT_DEFAULTS } });

  await call('POST', '/v1/jobs/a/run', { tags: { role: 'db' } });

  assert.deepEqual(change(), { tags: { role: 'db' }, targets: 1 });
});

test("a run's own script must choose errexit if its job has success_exit_codes", async () => {
  const { call } = setupJob('shell', { command: 'date', success_exit_codes: '24' });
  const run = (command: string) => call('POST', '/v1/jobs/a/run', { command });

  assert.match(String(at((await run('a; b')).json, 'detail')), /success_exit_codes.*set \+e/);
  for (const command of ['set +e; a; b', 'set -e; a; b', 'a']) assert.equal((await run(command)).status, 200, command);
});

test("a run's tags must be an object of strings", async () => {
  const { call, backend } = setupJob();

  for (const tags of [{ role: 'web', rack: 4 }, { rack: null }, ['role=web'], 'role=web']) {
    const { status, json } = await call('POST', '/v1/jobs/a/run', { tags });

    assert.deepEqual([status, at(json, 'errors.0.field')], [400, 'tags'], JSON.stringify(tags));
  }
  assert.equal(backend.submissions.length, 0);
});

test("a run's environment variable overrides may contain commas", async () => {
  const { call, backend, change } = setupJob();

  const reply = await call('POST', '/v1/jobs/a/run', { env: { HOSTS: 'a,b' } });

  assert.deepEqual([reply.status, backend.submissions.length], [200, 1]);
  assert.deepEqual(at(change(), 'executorConfig'), { env: '{"HOSTS":"a,b"}' });
});

test("a null payload is a function's input, and means no payload for other executors", async () => {
  const functionJob = setupJob('function', { module: 'a.js', input: 'its own' });
  const shellJob = setupJob();

  await functionJob.call('POST', '/v1/jobs/a/run', { payload: null });
  await shellJob.call('POST', '/v1/jobs/a/run', { payload: null });

  assert.deepEqual(functionJob.options(), { input: null });
  assert.deepEqual(shellJob.backend.submissions[0]?.intent, { type: 'run-job', name: 'a' });
});

test('oversized overrides are rejected with the largest field, its size and the limit', async () => {
  const { call, backend } = setupJob();
  const largeText = 'x'.repeat(40_000);

  const oversized = await call('POST', '/v1/jobs/a/run', { payload: 'x'.repeat(1_048_577) });
  const combined = await call('POST', '/v1/exec', { command: `${largeText}x`, node: largeText });

  assert.deepEqual([oversized.status, combined.status, backend.submissions.length], [400, 400, 0]);
  const allowed = 'allowed: 1048576 bytes for a payload';
  assert.equal(at(oversized.json, 'detail'), `the run of job a: payload: has 1048577 bytes; ${allowed}`);
  assert.match(String(at(combined.json, 'detail')), /command: has 40001 bytes, with the other fields 80001; allowed/);
});

test('overrides are shown for a single run, but not in run lists', async () => {
  const { call, backend } = setupJob();
  const change = { executor: 'shell', executorConfig: { command: 'uptime' } };
  const run = runView('0-2a-hrun0', { change });
  backend.finished.set(run.id, { run, executions: [], job: undefined as never });
  backend.runs.ofJob = async () => ({ items: [run], total: 1, index: 1 }) as never;
  backend.listed = { items: [{ run, nodes: [], startedMs: null, tookMs: null }], next: null };

  const runReply = await call('GET', `/v1/runs/${run.id}`);
  const jobRuns = await call('GET', '/v1/jobs/a/runs');
  const allRuns = await call('GET', '/v1/runs');

  assert.deepEqual(at(runReply.json, 'given'), { executor_config: { command: 'uptime' } });
  assert.deepEqual([at(jobRuns.json, '0.id'), at(allRuns.json, 'items.0.id')], [run.id, run.id]);
  assert.doesNotMatch(jobRuns.text + allRuns.text, /given|uptime/);
});

test('overrides are not read from the URL, which proxies log', async () => {
  const { call, backend } = setupJob();

  const reply = await call('POST', '/v1/jobs/a/run?command=uptime&payload=x');
  const execReply = await call('POST', '/v1/exec?command=uptime');

  assert.deepEqual([reply.status, execReply.status], [400, 400]);
  assert.match(reply.text, /command, payload belong in the JSON body/);
  assert.deepEqual(backend.submissions, []);
});

for (const body of ['[1]', 'now=1', 'payload: 1']) {
  test(`the run request body ${body} is ignored with a warning`, async () => {
    const { call, backend } = setupJob();

    const reply = await call('POST', '/v1/jobs/a/run', body);

    assert.equal(reply.status, 200);
    assert.match(String(reply.headers['carillon-warning']), /the body was ignored, since it is not a JSON object/);
    assert.deepEqual(backend.submissions[0]?.intent, { type: 'run-job', name: 'a' });
  });
}

for (const body of [
  '{',
  '{"format": NaN}',
  '{"delay": "3d", "payload": {"total": NaN}}',
  '\uFEFF\n{"other": 1 "at": "18:00"}',
  "{'payload': None}",
  '{"a":1}\n{"payload":"x"}',
  Buffer.from('{"payload": 1}', 'utf16le').toString(),
  Buffer.from('{"payload": 1}', 'utf16le').swap16().toString(),
]) {
  test(`a run request body that starts with a brace must be JSON: ${JSON.stringify(body)}`, async () => {
    const { call, backend } = setupJob();

    const { status, json, headers } = await call('POST', '/v1/jobs/a/run', body);

    assert.deepEqual([status, backend.submissions.length, headers['carillon-warning']], [400, 0, undefined]);
    assert.match(String(at(json, 'detail')), /^the body is not JSON/);
  });
}

test('a run request body that is not UTF-8 is refused, not ignored', () => {
  const bodies = [Buffer.from('{"payload": "é"}', 'latin1'), Buffer.from('\uFEFF{"payload": 1}', 'utf16le')];

  for (const body of bodies) assert.throws(() => isIgnoredBody(body), /the body is not UTF-8/);
});

test('`exec` rejects a JSON body that is not an object', async () => {
  const { call, backend } = setupJob();

  for (const body of ['["uptime"]', '"uptime"', '7']) {
    const { status, json } = await call('POST', '/v1/exec', body);

    assert.equal(status, 400, body);
    assert.match(String(at(json, 'detail')), /^the body is not a JSON object/, body);
  }
  assert.equal(backend.submissions.length, 0);
});

test('a run can specify its node', async () => {
  const { call, change } = setupJob();

  const invalid = await call('POST', '/v1/jobs/a/run', { node: 7 });
  const reply = await call('POST', '/v1/jobs/a/run', { node: 'a1' });

  assert.deepEqual([invalid.status, reply.status], [400, 200]);
  assert.deepEqual(change(), { node: 'a1', targets: 1 });
});
