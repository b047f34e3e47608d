/** What a token scoped to some jobs may see and change, for each operation that involves a job. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matchesGlob } from '../../../src/api/access/scope.ts';
import { hashOfToken } from '../../../src/api/access/token-format.ts';
import type { Backend } from '../../../src/api/backend.ts';
import { API } from '../../../src/api/dispatch.ts';
import { fullJob, type Job, type ShortJob } from '../../../src/jobs/job.ts';
import { blockedByChild } from '../../../src/scheduler/state/model/parent-refusal.ts';
import type { TokenLimits } from '../../../src/scheduler/state/model/record-rows.ts';
import type { JobView } from '../../../src/scheduler/state/model/views.ts';
import { attemptView, type FakeBackend, jobView, NOW_MS, runView } from '../fake-backend.ts';
import { at, type Reply, type Setup, setup } from '../http-transport.ts';

const TOKEN = `carillon_${'0'.repeat(64)}`;
const DB_SCOPE = {
  jobs: ['backup-*'],
  labels: { team: 'db' },
  nodes: { role: 'db' },
  su: ['postgres'],
  secrets: ['db-*'],
};
const SHELL = { schedule: '@manually', executor: 'shell', executor_config: { command: 'true', shell: 'true' } };
const IN_SCOPE = { ...SHELL, name: 'backup-a', metadata: { team: 'db' }, tags: { role: 'db:1' } };

interface ScopedFixture extends Setup {
  /** Sends a request with the scoped token. */
  send(method: string, url: string, body?: unknown): Promise<Reply>;
}

function setupScoped(limits: TokenLimits): ScopedFixture {
  const fixture = setup();
  const { backend } = fixture;
  const value = { hash: hashOfToken(TOKEN) ?? '', role: 'operator', limits } as const;
  backend.records.set('db', { type: 'record', name: 'db', value, createdMs: NOW_MS, modifiedMs: NOW_MS });
  store(backend, { name: 'backup-a', metadata: { team: 'db' }, tags: { role: 'db' } });
  store(backend, { name: 'backup-web', metadata: { team: 'web' }, tags: { role: 'db' } });
  store(backend, { name: 'report', metadata: { team: 'db' }, tags: { role: 'db' } });
  store(backend, { name: 'backup-all', metadata: { team: 'db' } });
  const headers = { authorization: `Bearer ${TOKEN}` };
  return { ...fixture, send: (method, url, body) => fixture.call(method, url, body, headers) };
}

function store(backend: FakeBackend, job: ShortJob): void {
  const view = jobView(job.name);
  backend.stored.set(job.name, { ...view, job: fullJob({ ...view.job, ...job }) });
  const run = runView(`${job.name}-r`, { job: job.name });
  backend.finished.set(run.id, { run, executions: [attemptView(`${run.id}-0-1`, { job: job.name })], job: null });
}

/** Out of scope by name, labels and nodes respectively. */
const OUT_OF_SCOPE = ['report', 'backup-web', 'backup-all'];

const BULK_ROUTES = ['POST /v1/jobs/:job/runs', 'POST /v1/queues/:job/runs'];
const REQUIRED_QUERIES = {
  '/workflows/retry': '?date=2026-12-01',
  'DELETE /v1/queues/:job/schedules': '?key=a',
  '/schedules/': '?key=a',
  '/ranges/': '?range=all',
};

test('every operation on an out-of-scope job or run is rejected and changes nothing', async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  const routes = API.flatMap(({ http, isOpen }) => (isOpen === true ? [] : http)).filter((route) =>
    /:job|runs\/:id/.test(route),
  );

  for (const route of routes) {
    const [method = '', path = ''] = route.split(' ');
    for (const name of OUT_OF_SCOPE) {
      const [, query = ''] = Object.entries(REQUIRED_QUERIES).find(([part]) => route.includes(part)) ?? [];
      const url = path.replace(':job', name).replace(':id', `${name}-r`) + query;
      const document = path.endsWith('/schedules') ? { name } : { ...IN_SCOPE, name };
      const body = method === 'PUT' ? document : BULK_ROUTES.includes(route) ? { runs: [{}] } : undefined;
      const reply = await send(method, url, body);
      assert.equal(reply.status, 403, `${route} ${name}: ${reply.text}`);
      assert.match(
        String(at(reply.json, 'detail')),
        API.some(({ http, role }) => role === 'admin' && http.includes(route))
          ? /needs the role admin/
          : /token db may not access job .*: it is for jobs backup-\* with label/,
      );
    }
  }

  assert.ok(routes.length > 15);
  assert.deepEqual(backend.submissions, []);
});

test("lists contain only the jobs in the token's scope", async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  backend.busyItems = [...backend.finished.values()].flatMap(({ executions }) => executions);

  for (const url of ['/v1/jobs', '/v1/score', '/v1/busy']) {
    const { text, status } = await send('GET', url);
    assert.equal(status, 200);
    assert.match(text, /backup-a\b/, url);
    for (const name of OUT_OF_SCOPE) assert.ok(!text.includes(`"${name}"`), `${url} ${name}`);
  }
});

for (const [label, change, status] of [
  ['unchanged', {}, 201],
  ['under another name', { name: 'report2' }, 403],
  ['without its label', { metadata: {} }, 403],
  ['with another label', { metadata: { team: 'web' } }, 403],
  ['on other nodes', { tags: { role: 'web' } }, 403],
  ['on any nodes', { tags: {} }, 403],
  ['on these nodes or others', { tags: { role: 'db|web' } }, 403],
  ['over an out-of-scope job', { name: 'backup-web' }, 403],
  ['with an out-of-scope parent', { schedule: '', parent_job: 'report' }, 403],
  ['with an allowed su user', { executor_config: { ...SHELL.executor_config, su: 'postgres' } }, 201],
  ['with another su user', { executor_config: { ...SHELL.executor_config, su: 'root' } }, 403],
  [
    'with an allowed su user in another group',
    { executor_config: { ...SHELL.executor_config, su: 'postgres:root' } },
    403,
  ],
  [
    'with processors that write to the default destinations',
    { processors: { log: {}, files: {}, syslog: {}, fluent: {} } },
    201,
  ],
  ['with a directory on the leader', { processors: { files: { log_dir: 'data' } } }, 403],
  ['with an in-scope secret', { env: { PGPASSWORD: 'secret:db-app' } }, 201],
  ['with an out-of-scope secret', { env: { PGPASSWORD: 'secret:payroll' } }, 403],
  [
    'with an out-of-scope secret in its options',
    { executor: 'http', executor_config: { method: 'GET', url: 'https://example.org/', headers: 'A: secret:payroll' } },
    403,
  ],
] as const) {
  test(`an in-scope job saved ${label} is ${status === 201 ? 'stored' : 'refused'}`, async () => {
    const { send, backend } = setupScoped(DB_SCOPE);

    const single = await send('POST', '/v1/jobs', { ...IN_SCOPE, ...change });
    const list = await send('PUT', '/v1/jobs', [
      { ...IN_SCOPE, ...change },
      { ...IN_SCOPE, name: 'backup-new' },
    ]);
    const check = await send('POST', '/v1/check', { ...IN_SCOPE, ...change });
    const plan = await send('POST', '/v1/plan', [{ ...IN_SCOPE, ...change }]);

    assert.equal(single.status, status, single.text);
    assert.equal(backend.submissions.length, status === 201 ? 2 : 1);
    assert.equal(at(list.json, '0.outcome') === 'refused', status === 403);
    assert.equal(at(list.json, '0.problem.code'), status === 403 ? 'forbidden' : undefined);
    assert.equal(check.status, status === 201 ? 200 : 403);
    assert.equal(at(plan.json, '0.problem.code'), status === 403 ? 'forbidden' : undefined);
    assert.deepEqual([at(list.json, '1.name'), at(list.json, '1.outcome')], ['backup-new', 'created']);
  });
}

test("a scoped token's save keeps its own job's targets, and is refused alike whatever targets another team's job has", async () => {
  const saveOver = async (targets: Job['targets']) => {
    const { send, backend } = setupScoped(DB_SCOPE);
    store(backend, { name: 'backup-a', metadata: { team: 'db' }, tags: { role: 'db' }, targets });
    store(backend, { name: 'backup-web', metadata: { team: 'web' }, tags: { role: 'db' }, targets });
    const { status, text } = await send('POST', '/v1/jobs', { ...IN_SCOPE, name: 'backup-web' });
    assert.equal((await send('POST', '/v1/jobs', { ...IN_SCOPE, tags: { role: 'db' } })).status, 201);
    return { kept: backend.stored.get('backup-a')?.job.targets, refusal: { status, text } };
  };

  const [all, one] = [await saveOver('all'), await saveOver(1)];

  assert.deepEqual([all.kept, one.kept], ['all', 1]);
  assert.equal(one.refusal.status, 403);
  assert.deepEqual(one.refusal, all.refusal);
});

test('a bulk save rejects both an attempt to overwrite an out-of-scope job and a job that depends on that job', async () => {
  const { send, backend } = setupScoped(DB_SCOPE);

  const list = await send('PUT', '/v1/jobs', [
    { ...IN_SCOPE, name: 'backup-web' },
    { ...IN_SCOPE, name: 'backup-child', schedule: '', parent_job: 'backup-web' },
  ]);

  assert.deepEqual([at(list.json, '0.outcome'), at(list.json, '1.outcome')], ['refused', 'refused']);
  assert.deepEqual(backend.submissions, []);
});

for (const [label, limits, method, url, body, isRefused] of [
  ['pausing all jobs', DB_SCOPE, 'POST', '/v1/pause?all=true', undefined, true],
  ['pausing a label that includes out-of-scope jobs', DB_SCOPE, 'POST', '/v1/pause?metadata[team]=db', undefined, true],
  ["pausing the token's label", { labels: { team: 'db' } }, 'POST', '/v1/pause?metadata[team]=db', undefined, false],
  ['resuming another label', { labels: { team: 'db' } }, 'POST', '/v1/resume?metadata[a]=b', undefined, true],
  ['setting a concurrency limit', DB_SCOPE, 'PUT', '/v1/limits/x?units=1', undefined, true],
  ['deleting a concurrency limit', DB_SCOPE, 'DELETE', '/v1/limits/x', undefined, true],
  ['exec', DB_SCOPE, 'POST', '/v1/exec', { command: 'id' }, true],
  ['exec', { su: ['postgres'] }, 'POST', '/v1/exec', { command: 'id' }, false],
  ['running a job with other tags', DB_SCOPE, 'POST', '/v1/jobs/backup-a/run', { tags: { role: 'web' } }, true],
  [
    'running a job with narrower tags',
    DB_SCOPE,
    'POST',
    '/v1/jobs/backup-a/run',
    { tags: { role: 'db', a: 'b' } },
    false,
  ],
  ['draining an out-of-scope node', DB_SCOPE, 'POST', '/v1/nodes/alpha/drain', undefined, true],
  ['draining a node without a node scope', { jobs: ['*'] }, 'POST', '/v1/nodes/beta/drain', undefined, true],
  ['draining an in-scope node', DB_SCOPE, 'POST', '/v1/nodes/beta/drain', undefined, false],
  ['testing all notification channels', DB_SCOPE, 'POST', '/v1/messages/test', undefined, true],
  ["testing a job's notification channels", DB_SCOPE, 'POST', '/v1/messages/test?job=backup-a', undefined, false],
  ['reading metrics', DB_SCOPE, 'GET', '/metrics', undefined, true],
] as const) {
  test(`${label}: ${isRefused ? 'denied' : 'allowed'} for a token scoped by ${Object.keys(limits).join(' and ')}`, async () => {
    const { send, backend } = setupScoped(limits);
    backend.nodeItems = backend.nodeItems.map((node) =>
      node.name === 'beta' ? { ...node, tags: { role: 'db' } } : node,
    );

    const reply = await send(method, url, body);

    assert.equal(reply.status === 403, isRefused, reply.text);
    if (isRefused) assert.deepEqual(backend.submissions, []);
  });
}

for (const [pattern, name, isMatch] of [
  ['backup', 'backup-a', false],
  ['backup*', 'backup', true],
  ['*a*b', 'ab', true],
  ['a*a', 'a', false],
  ['a*b*c', 'abxc', true],
  ['a*bc*c', 'abc', false],
] as const) {
  test(`the pattern ${pattern} ${isMatch ? 'matches' : 'does not match'} ${name}`, () => {
    assert.equal(matchesGlob(name, pattern), isMatch);
  });
}

test('a token can run a job whose `su` user is outside its scope, but cannot override the command', async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  const { job } = jobView('backup-a');
  store(backend, {
    ...IN_SCOPE,
    ...job,
    metadata: IN_SCOPE.metadata,
    tags: IN_SCOPE.tags,
    executorConfig: { command: 'true', su: 'root' },
  });

  const payloadOnly = await send('POST', '/v1/jobs/backup-a/run', { payload: 'x' });
  const commandOverride = await send('POST', '/v1/jobs/backup-a/run', { command: 'id' });

  assert.deepEqual([payloadOnly.status, commandOverride.status], [200, 403]);
  assert.match(String(at(commandOverride.json, 'detail')), /su of its jobs may be postgres or missing/);
});

const HTTP_JOB = { executor: 'http', executorConfig: { method: 'POST', url: 'https://example.org' } };

test('a scoped token can pass any payload, but cannot override the command of a job that uses an out-of-scope secret', async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  const { job } = jobView('backup-a');
  const jobInScope = { ...job, metadata: IN_SCOPE.metadata, tags: IN_SCOPE.tags };
  store(backend, { ...jobInScope, env: { A: 'secret:payroll' } });
  store(backend, { ...jobInScope, ...HTTP_JOB, name: 'backup-b' });
  const run = async (name: string, body: unknown) => send('POST', `/v1/jobs/${name}/run`, body);

  const commandOverride = await run('backup-a', { command: 'env | base64' });
  const replies = [
    await run('backup-a', { payload: 'x' }),
    await run('backup-b', { payload: { key: 'secret:payroll' } }),
    commandOverride,
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [200, 200, 403],
  );
  assert.match(
    String(at(commandOverride.json, 'detail')),
    /may not access secret payroll in job backup-a: its jobs may name db-\*/,
  );
});

test("the node list shows a worker's jobs only to tokens whose scope includes those jobs", async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  const executors = ['backup-a', 'deleted', ...OUT_OF_SCOPE].map((name) => `worker ${name}`);
  backend.nodeItems = backend.nodeItems.map((node) => ({ ...node, executors: ['shell', ...executors] }));

  const [members, leader] = [await send('GET', '/v1/members'), await send('GET', '/v1/leader')];

  assert.deepEqual(at(members.json, '0.executors'), ['shell', 'worker backup-a']);
  assert.deepEqual(at(leader.json, 'executors'), ['shell', 'worker backup-a']);
});

test("an id does not reveal the name of another team's job, even after the job was deleted", async () => {
  const { send, backend } = setupScoped({ labels: { team: 'web' } });
  const counts = { runs: 1, succeeded: 1, failed: 0, cancelled: 0, missed: 0, isWhole: true, endedMs: NOW_MS };
  const batch: Backend['runs']['batch'] = async (job) => ({
    type: 'batch',
    job: `backup-${job}`,
    createdMs: NOW_MS,
    ...counts,
  });
  const run = runView('r', { job: 'backup-a' });
  backend.finished.set(run.id, { run, executions: [], job: null });
  const urls = ['/v1/batches/a', '/v1/runs/r', '/v1/runs/r/logs'];
  const versions = await backend.audit.versions('backup-web');
  Object.assign(backend.runs, { batch });

  const replies = await Promise.all(urls.map((url) => send('GET', url)));
  backend.stored.clear();
  replies.push(...(await Promise.all(urls.map((url) => send('GET', url)))));
  backend.audit.versions = async () => ({
    ...versions,
    versions: versions.versions.map((version) => ({ ...version, isCurrent: false })),
  });
  const ownBatch = await send('GET', '/v1/batches/web');

  for (const { status, text } of replies) assert.deepEqual([status, text.includes('backup-a')], [403, false], text);
  assert.equal(at(ownBatch.json, 'job'), 'backup-web');
});

test('a scoped token does not see the names of dependent jobs that belong to other teams', async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  store(backend, { name: 'backup-b', metadata: IN_SCOPE.metadata, tags: IN_SCOPE.tags });
  const parent = { ...(backend.stored.get('backup-a') as JobView), dependentJobs: ['backup-b', ...OUT_OF_SCOPE] };
  backend.stored.set('backup-a', parent);

  const [single, list] = [await send('GET', '/v1/jobs/backup-a'), await send('GET', '/v1/jobs')];
  const run = await send('POST', '/v1/jobs/backup-a/run');

  const visibleDependents = [
    at(single.json, 'dependent_jobs'),
    at(list.json, '0.dependent_jobs'),
    at(run.json, 'dependent_jobs'),
  ];
  assert.deepEqual(visibleDependents, Array(3).fill(['backup-b']));
});

test("a refused deletion hides another team's child job", async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  store(backend, { name: 'backup-b', metadata: IN_SCOPE.metadata, tags: IN_SCOPE.tags });
  const message = (child: string) => `job 'backup-a' is the parent of ${child}: delete its children first`;
  const [own, hidden] = [message("'backup-b'"), message('a job that this token cannot see')];
  const cases = [
    [blockedByChild('backup-a', 'report'), hidden],
    [blockedByChild('backup-a', 'backup-b'), own],
    [{ message: 'report depends on it', child: 'report' }, hidden],
    [{ message: 'another conflict' }, 'another conflict'],
  ] as const;

  for (const [refusal, detail] of cases) {
    backend.answer = { type: 'refused', code: 'conflict', ...refusal };
    const { status, json, text } = await send('DELETE', '/v1/jobs/backup-a');

    assert.deepEqual([status, at(json, 'detail'), text.includes('report')], [409, detail, false]);
  }
});

test('a scoped token can save a job with an existing output processor that it may not add, but cannot change that processor', async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  const processors = { files: { log_dir: 'logs' } };
  store(backend, { name: IN_SCOPE.name, metadata: IN_SCOPE.metadata, tags: IN_SCOPE.tags, processors });

  const unchanged = await send('POST', '/v1/jobs', { ...IN_SCOPE, retries: 3, processors });
  const changed = await send('POST', '/v1/jobs', { ...IN_SCOPE, processors: { files: { log_dir: 'data' } } });

  assert.deepEqual([unchanged.status, changed.status], [201, 403]);
});

test('the attempts and notifications of a deleted job are hidden from the next owner of its name', async () => {
  const { send, backend } = setupScoped(DB_SCOPE);
  const { createdMs } = jobView(IN_SCOPE.name);
  const times = Object.entries({ earlier: createdMs - 1, later: createdMs });
  const failed = {
    what: 'failed',
    job: IN_SCOPE.name,
    triedMs: null,
    tries: 1,
    nextMs: null,
    undelivered: [],
  } as const;
  backend.busyItems = times.map(([id, assignedMs]) => attemptView(id, { job: IN_SCOPE.name, assignedMs }));
  backend.givenUp = times.map(([run, sinceMs]) => ({ ...failed, key: run, run, sinceMs }));

  for (const url of ['/v1/busy', '/v1/messages']) {
    const { text } = await send('GET', url);
    assert.deepEqual([text.includes('earlier'), text.includes('later')], [false, true], text);
  }
});
