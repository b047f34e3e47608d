/** Job values that would be ignored or misread are refused when they are new, and accepted when they were stored before. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fullJob, type Job } from '../../../src/jobs/job.ts';
import type { JsonMap } from '../../../src/jobs/values/field-types.ts';
import { jobView } from '../fake-backend.ts';
import { at, type Reply, setup } from '../http-transport.ts';
import { VirtualCluster } from '../virtual-cluster.ts';

const JOB = { name: 'a', schedule: '@hourly', executor: 'shell', executor_config: { command: 'date' } };
const options = (more: JsonMap) => ({ executor_config: { command: 'date', ...more } });

/** Each mistake with its cause and its correction. The clock shows 12:00 UTC on 2026-11-25. */
const STORABLE: readonly (readonly [JsonMap, RegExp, JsonMap])[] = [
  [options({ cdw: '/tmp' }), /cdw: is not an option of the shell executor; allowed: cwd$/, options({ cwd: '/tmp' })],
  [options({ timeout: '3M' }), /timeout "3M": has a capital M/, options({ timeout: '3m' })],
  [
    options({ command: 'a && b' }),
    /before its '&'.*allowed: shell: "true"/,
    options({ command: 'a && b', shell: 'true' }),
  ],
  [options({ command: 'echo a > b' }), /before its '>'.*in quotes$/, options({ command: "echo a '>' b" })],
  [{ processors: { file: {} } }, /file: is not a processor; allowed: files$/, { processors: { files: {} } }],
  [{ processors: { files: { logdir: '/a' } } }, /allowed: log_dir$/, { processors: { files: { log_dir: '/a' } } }],
  [{ processors: { http: {} } }, /processors.http.url/, { processors: { http: { url: 'http://127.0.0.1/' } } }],
  [
    { processors: { http: { url: 'https://{{.NodeName}}/' } } },
    /is not a valid URL/,
    { processors: { http: { url: 'http://127.0.0.1/{{.Id}}' } } },
  ],
  [{ schedule: '@every 3M' }, /has a capital M/, { schedule: '@every 3m' }],
  [{ schedule: '0 9 ? * 2-6 *' }, /format of AWS.*allowed: '0 9 \* \* 1-5'$/, { schedule: '0 9 * * 1-5' }],
  [{ schedule: '0 9 1 * ? *' }, /format of AWS.*allowed: '0 9 1 \* \*'$/, { schedule: '0 9 1 * *' }],
  [{ schedule: '@at 2026-11-25T11:58:00Z' }, /has passed, so the job would never run/, { schedule: '@manually' }],
];
const UNSTORABLE: typeof STORABLE = [
  [{ time_zone: 'UTC' }, /time_zone: is not a field of a job; allowed: timezone$/, { timezone: 'UTC' }],
  [{ disable: true }, /disable: is not a field of a job; allowed: disabled$/, { disabled: true }],
  [{ ticket: 'OPS-7' }, /put your own data in metadata$/, { metadata: { ticket: 'OPS-7' } }],
  [{ description: 'x'.repeat(4_001) }, /description: has 4001 characters/, { description: 'x'.repeat(4_000) }],
];

test('an ephemeral job cannot read a stream, because its successor would repeat every message', async () => {
  const job = { ...JOB, nats_stream: 'ORDERS', nats_subjects: ['orders.new'], ephemeral: true };

  const reply = await setup().call('POST', '/v1/jobs', job);

  assert.equal(reply.status, 400);
  assert.match(JSON.stringify(reply.json), /cannot be used with nats_stream/);
});

/** A cluster with a job as an earlier release has stored it. */
async function setupStored({ executor_config: executorConfig = JOB.executor_config, ...fields }: JsonMap) {
  const api = setup();
  const view = jobView('a');
  api.backend.stored.set('a', { ...view, job: fullJob({ ...view.job, ...fields, executorConfig } as Job) });
  return { ...api, read: (await api.call('GET', '/v1/jobs/a')).json as JsonMap };
}

test('a job with a mistake is refused with the cause by every way to save it, and its correction is accepted', async () => {
  for (const [fields, cause, correction] of [...STORABLE, ...UNSTORABLE]) {
    const { call, backend } = setup();
    const job = { ...JOB, ...fields };

    const details = [
      at((await call('POST', '/v1/jobs', job)).json, 'detail'),
      at((await call('POST', '/v1/check', job)).json, 'detail'),
      at((await call('PUT', '/v1/jobs', [job])).json, '0.problem.detail'),
      at((await call('POST', '/v1/plan', [job])).json, '0.problem.detail'),
      at((await call('POST', '/v1/apply', [job])).json, '0.problem.detail'),
    ];

    for (const detail of details) assert.match(String(detail), cause);
    assert.deepEqual(backend.submissions, []);
    assert.equal((await call('POST', '/v1/jobs', { ...JOB, ...correction })).status, 201);
  }
});

test('a stored job with a mistake can be read, edited and saved back, with a warning', async () => {
  for (const [fields] of STORABLE) {
    const { call, read } = await setupStored(fields);

    const saved = await call('POST', '/v1/jobs', { ...read, owner: 'ada' });

    assert.equal(saved.status, 201, saved.text);
    assert.match(String(saved.headers['carillon-warning']), /is not a|needs it|capital M|AWS|has passed|would end/);
  }
});

test('an edit cannot add a mistake to a job that was read', async () => {
  for (const [fields, cause] of STORABLE) {
    const { call, read } = await setupStored({});

    assert.match(String(at((await call('POST', '/v1/jobs', { ...read, ...fields })).json, 'detail')), cause);
  }
});

test('a job with a mistake is restored into another cluster, and over another version of itself', async () => {
  for (const [fields] of STORABLE) {
    const { read } = await setupStored(fields);
    const { call } = await setupStored({});

    assert.equal((await setup().call('POST', '/v1/jobs', read)).status, 201);
    assert.match((await setup().call('POST', '/v1/restore', [read])).text, /success create a/);
    assert.equal((await call('POST', '/v1/jobs', { ...read, modified_index: 0 })).status, 201);
  }
});

test('an earlier version with a mistake is restored', async () => {
  for (const [fields] of STORABLE) {
    const { backend: earlier } = await setupStored(fields);
    const { call, backend } = await setupStored({});
    backend.audit.versions = earlier.audit.versions;
    const version = at((await call('GET', '/v1/jobs/a/versions')).json, '0.version');

    const restored = await call('POST', `/v1/jobs/a/versions/${version}/restore`);

    assert.equal(restored.status, 201, restored.text);
  }
});

test('a preview and a new queue schedule refuse a misread schedule, and a listed schedule can be saved back', async () => {
  const cluster = new VirtualCluster(1);
  await cluster.start();
  const call = async (method: string, url: string, body?: unknown) =>
    (await cluster.send([{ method, url, body }]))[0] as Reply;
  const save = (fields: JsonMap) => call('PUT', '/v1/queues/mail/schedules', { schedules: [{ key: 'a', ...fields }] });
  await call('PUT', '/v1/queues/mail', {});

  for (const schedule of ['@every 3M', 'every 3M', '0 9 ? * 2-6 *']) {
    const preview = await call('GET', `/v1/schedule/preview?schedule=${encodeURIComponent(schedule)}`);

    for (const { text } of [preview, await save({ schedule })]) assert.match(text, /capital M|format of AWS/);
    assert.equal((await save({ schedule, next: null })).status, 200);
  }
});

test("Dkron's clients can send empty options, Dkron Pro's processors and Quartz's question marks", async () => {
  const job = {
    ...JOB,
    ...options({ project: '' }),
    schedule: '0 0 9 ? * 2-6',
    processors: { log: { forward: 'true', log_dir: '' }, slack: { channel: 'ops' } },
  };

  const { status, headers } = await setup().call('POST', '/v1/jobs', job);

  assert.equal(status, 201);
  assert.match(String(headers['carillon-warning']), /unlike in Quartz.*slack processor of Dkron Pro does nothing here/);
});

test('a job whose name differs from the one in the URL is refused', async () => {
  const { call, backend } = setup();

  const refused = await call('PUT', '/v1/jobs/b', JOB);

  assert.deepEqual([refused.status, backend.submissions], [400, []]);
  assert.equal(at(refused.json, 'detail'), 'job a: name "a": differs from the name in the URL; allowed: b, or no name');
  for (const name of ['b', undefined]) assert.equal((await call('PUT', '/v1/jobs/b', { ...JOB, name })).status, 201);
});
