import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashedRunId } from '../../jobs/hashed-run-id.ts';
import { attemptView, GROUP, jobView, NOW_MS, node, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

for (const url of ['/v1/jobs/a', '/v1/jobs/a/run']) {
  test(`POST ${url} waits for the run to finish and returns job, run and executions`, async () => {
    const { call, backend } = setup();
    backend.stored.set('a', jobView('a'));

    const reply = await call('POST', url);

    assert.equal(reply.status, 200);
    assert.equal(reply.headers['location'], '/v1/jobs/a');
    assert.equal(at(reply.json, 'name'), 'a');
    assert.equal(at(reply.json, 'run.id'), '0-2a-hrun0');
    assert.equal(at(reply.json, 'run.state'), 'succeeded');
    assert.equal(at(reply.json, 'success_count'), 1);
    assert.equal(at(reply.json, 'run.executions.0.output'), 'hello\n');
    assert.deepEqual(backend.submissions[0]?.intent, { type: 'run-job', name: 'a' });
  });
}

test('an empty delay or key is ignored, so the request waits for the run to finish', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));

  const replies = [
    await call('POST', '/v1/jobs/a/run', { delay: null, key: '' }),
    await call('POST', '/v1/jobs/a/run'),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [200, 200],
  );
  assert.deepEqual(backend.submissions[0]?.intent, backend.submissions[1]?.intent);
});

test('the request waits for a run that starts immediately, even if its job has a default delay', async () => {
  const { call, backend } = setup();
  const view = jobView('a');
  backend.stored.set('a', { ...view, job: { ...view.job, delayMs: 3_600_000 } });

  const replies = [
    await call('POST', '/v1/jobs/a/run', { delay: '0s' }),
    await call('POST', '/v1/jobs/a/run', { delay: '1m' }),
    await call('POST', '/v1/jobs/a/run'),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [200, 202, 202],
  );
});

test('a request that waits for a run returns 200 even if the run fails', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  backend.shape = { state: 'failed', exitCode: 3 };

  const reply = await call('POST', '/v1/jobs/a/run');

  assert.equal(reply.status, 200);
  assert.equal(at(reply.json, 'run.state'), 'failed');
  assert.equal(at(reply.json, 'run.executions.0.success'), false);
  assert.equal(at(reply.json, 'run.executions.0.exit_code'), 3);
});

test('wait=false returns 202 at once', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));

  const reply = await call('POST', '/v1/jobs/a/run?wait=false');

  assert.equal(reply.status, 202);
  assert.deepEqual(at(reply.json, 'run'), { id: '0-2a-hrun0', state: 'running', phase: 'running' });
  assert.equal(reply.headers['location'], '/v1/jobs/a/runs/0-2a-hrun0');
});

test('a wait that times out gives 202, and a wait for a deleted run gives 404', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));

  backend.waitAnswer = { type: 'failed', code: 'deadline', message: 'it has not ended' };
  const timedOut = await call('POST', '/v1/jobs/a?timeout=1s');
  backend.waitAnswer = 'gone';
  const deleted = await call('POST', '/v1/jobs/a');

  assert.deepEqual([timedOut.status, timedOut.headers['carillon-warning']], [202, undefined]);
  assert.equal(deleted.status, 404);
});

for (const [query, field] of [
  ['timeout=soon', 'timeout'],
  ['timeout=0s', 'timeout'],
  ['timeout=25h', 'timeout'],
  ['wait=maybe', 'wait'],
] as const) {
  test(`a run with ${query} is rejected before anything is submitted`, async () => {
    const { call, backend } = setup();

    const reply = await call('POST', `/v1/jobs/a?${query}`);

    assert.deepEqual([reply.status, at(reply.json, 'errors.0.field')], [400, field]);
    assert.equal(backend.submissions.length, 0);
  });
}

test('requests that wait for a run are rejected once too many are open, until an open request finishes', async () => {
  const { call, backend } = setup({ waiting: { count: 0, countMax: 1 } });
  backend.stored.set('a', jobView('a'));
  let release = (): void => {};
  backend.gate = new Promise((resolve) => {
    release = resolve;
  });

  const first = call('POST', '/v1/jobs/a');
  while (backend.submissions.length === 0) await new Promise(setImmediate);
  const second = await call('POST', '/v1/jobs/a');
  const nonWaiting = await call('POST', '/v1/jobs/a?wait=false');
  release();
  const ended = await first;
  const third = await call('POST', '/v1/jobs/a');

  assert.deepEqual([second.status, at(second.json, 'code'), second.headers['retry-after']], [429, 'overloaded', '1']);
  assert.equal(nonWaiting.status, 202);
  assert.deepEqual([ended.status, third.status], [200, 200]);
});

test('running an unknown job is 404', async () => {
  const { call } = setup();

  const reply = await call('POST', '/v1/jobs/nobody');

  assert.deepEqual([reply.status, at(reply.json, 'code')], [404, 'not-found']);
});

test('a run is read by its id', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  await call('POST', '/v1/jobs/a');

  const found = await call('GET', '/v1/jobs/a/runs/0-2a-hrun0');
  const missing = await call('GET', '/v1/jobs/a/runs/0-2a-hnone');
  const all = await call('GET', '/v1/jobs/a/runs');

  assert.match(found.text, new RegExp(`"cause":"hand","state":"succeeded".*"group":${GROUP},`));
  assert.equal(at(found.json, 'executions.0.run'), '0-2a-hrun0');
  assert.equal(missing.status, 404);
  assert.equal(found.headers['x-carillon-index'], '42');
  assert.deepEqual([all.headers['x-total-count'], at(all.json, '0.id')], ['1', '0-2a-hrun0']);
});

test("an execution has Dkron's and Carillon's fields, with its exact group number", async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const view = attemptView('0-2a-s1-0-2', { attempt: 2, scheduledAtMs: NOW_MS - 5, result: '{"rows":3}' });
  backend.finished.set('0-2a-s1', { run: runView('0-2a-s1'), executions: [view], job: null });

  const reply = await call('GET', '/v1/jobs/a/executions/0-2a-s1-0-2');

  assert.match(reply.text, /"group":1795608000000000007,/);
  const { group: _group, ...rest } = reply.json as Record<string, unknown>;
  assert.deepEqual(rest, {
    id: '0-2a-s1-0-2',
    job_name: 'a',
    started_at: '2026-11-25T12:00:00.02Z',
    finished_at: '2026-11-25T12:00:01.5Z',
    success: true,
    output: 'hello\n',
    node_name: 'alpha',
    attempt: 2,
    scheduled_at: '2026-11-25T11:59:59.995Z',
    outcome: 'succeeded',
    reason: '',
    exit_code: 0,
    signal: null,
    run: '0-2a-s1',
    result: { rows: 3 },
    node: 'n1',
    output_bytes: 6,
  });
});

test("an active execution has Go's zero time as its finish time, no outcome, and its assignment time as its start", async () => {
  const { call, backend } = setup();
  const activeFields = {
    state: 'assigned',
    startedMs: null,
    finishedMs: null,
    exitCode: null,
    outputTail: '',
  } as const;
  backend.busyItems = [
    attemptView('0-2a-s1-0-1', activeFields),
    attemptView('0-2a-s9-0-1', { ...activeFields, assignedMs: NOW_MS + 9 }),
  ];

  const reply = await call('GET', '/v1/busy');

  assert.deepEqual(
    (reply.json as { id: string }[]).map((row) => row.id),
    ['0-2a-s1-0-1', '0-2a-s9-0-1'],
  );
  assert.equal(at(reply.json, '0.finished_at'), '0001-01-01T00:00:00Z');
  assert.equal(at(reply.json, '0.started_at'), '2026-11-25T12:00:00Z');
  assert.deepEqual([at(reply.json, '0.outcome'), at(reply.json, '0.success')], [null, false]);
  assert.equal('output' in ((reply.json as object[])[0] ?? {}), false);
  assert.equal(reply.headers['x-total-count'], '2');
});

test('executions are listed newest first by default, and support sorting and pagination', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const views = [3, 2, 1].map((n) =>
    attemptView(`0-2a-s${n}-0-1`, { attempt: n === 2 ? 9 : n, startedMs: NOW_MS + n }),
  );
  backend.finished.set('x', { run: runView('x'), executions: views, job: null });
  const ids = async (query: string) => {
    const reply = await call('GET', `/v1/jobs/a/executions${query}`);
    return (reply.json as { id: string }[]).map((row) => row.id.split('-')[2]).join(' ');
  };

  assert.equal(await ids(''), 's3 s2 s1');
  assert.equal(await ids('?_sort=started_at&_order=ASC'), 's1 s2 s3');
  assert.equal(await ids('?_sort=attempt'), 's2 s3 s1');
  assert.equal(await ids('?_order=ASC'), 's1 s2 s3');
  assert.equal(await ids('?_start=1&_end=2'), 's2');
  assert.equal((await call('GET', '/v1/jobs/a/executions?_sort=color')).status, 400);
  assert.equal((await call('GET', '/v1/jobs/nobody/executions')).status, 404);
});

test('full output is read from the store if the row has only its tail, and truncated from the front on request', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const bytes = Buffer.from(`${'ä'.repeat(3_000)}end`);
  const id = '0-2a-s1-0-1';
  const view = attemptView(id, { outputTail: 'end', outputBytes: bytes.length, storedBytes: bytes.length });
  backend.finished.set('x', { run: runView('x'), executions: [view], job: null });
  backend.outputs.set(id, bytes);

  const full = await call('GET', `/v1/jobs/a/executions/${id}`);
  const listed = await call('GET', '/v1/jobs/a/executions?output_size_limit=6');
  const zeroLimit = await call('GET', '/v1/jobs/a/executions?output_size_limit=0');

  assert.equal(at(full.json, 'output'), bytes.toString());
  assert.equal(at(full.json, 'output_truncated'), undefined, 'nothing is truncated');
  assert.deepEqual(backend.searches[0], { forMs: 1_000, waitMs: 0 });
  // A six-byte tail would start in the middle of a character.
  assert.deepEqual([at(listed.json, '0.output'), at(listed.json, '0.output_truncated')], ['äend', true]);
  assert.deepEqual([at(zeroLimit.json, '0.output'), at(zeroLimit.json, '0.output_truncated')], [undefined, true]);
});

test('truncated output is marked in every view', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const sizes = { outputBytes: 10_000, storedBytes: 10_000 };
  backend.shape = { ...sizes, outputTail: 'end' };
  backend.busyItems = [attemptView('0-2a-s9-0-1', { outputTail: 'end', outputBytes: 10_000 })];

  const runReply = await call('POST', '/v1/jobs/a/run');
  const run = at(runReply.json, 'run.id');
  const repliesAndPaths = [
    [runReply, 'run.executions.0'],
    [await call('GET', `/v1/jobs/a/runs/${run}`), 'executions.0'],
    [await call('GET', `/v1/jobs/a/executions/${run}-0-1`), ''],
    [await call('GET', '/v1/jobs/a/executions'), '0'],
    [await call('GET', '/v1/busy'), '0'],
  ] as const;

  for (const [reply, path] of repliesAndPaths) {
    const prefix = path === '' ? '' : `${path}.`;
    assert.deepEqual([at(reply.json, `${prefix}output`), at(reply.json, `${prefix}output_truncated`)], ['end', true]);
  }
  assert.deepEqual(
    backend.searches.map(({ waitMs }) => waitMs),
    [1_000, 0, 0, 0],
    'only the output of a just-finished attempt is waited for',
  );
});

test('binary output, which grows when decoded, is still truncated to the limit', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const view = attemptView('0-2a-s1-0-1', {
    outputTail: '\ufffd'.repeat(4_096),
    outputBytes: 10_000,
    storedBytes: 10_000,
  });
  backend.finished.set('x', { run: runView('x'), executions: [view], job: null });

  const tailOnly = await call('GET', '/v1/jobs/a/executions/0-2a-s1-0-1');
  backend.outputs.set(view.id, Buffer.alloc(10_000, 0xff));
  const stored = await call('GET', '/v1/jobs/a/executions/0-2a-s1-0-1?output_size_limit=100000');

  assert.equal(at(tailOnly.json, 'output_truncated'), true);
  assert.deepEqual(
    [String(at(stored.json, 'output')).length, at(stored.json, 'output_truncated')],
    [10_000, undefined],
  );
});

test('a result keeps its exact numbers', async () => {
  const { call, backend } = setup();
  const result = '{"id":12345678901234567890}';
  const run = runView('0-2a-s1');
  const executions = [attemptView('0-2a-s1-0-1', { result })];
  backend.finished.set(run.id, { run, executions, job: jobView('a') });

  const { text } = await call('GET', `/v1/runs/${run.id}`);

  assert.ok(text.includes(`"result":${result}`), text);
});

test('a result that is nested too deeply is shown as its text', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const deepJson = `${'['.repeat(50_000)}${']'.repeat(50_000)}`;
  const results = [deepJson, `${'['.repeat(32)}${']'.repeat(32)}`];
  const executions = results.map((result, target) => attemptView(`0-2a-s1-${target}-1`, { result }));
  backend.finished.set('0-2a-s1', { run: runView('0-2a-s1'), executions, job: null });

  const reply = await call('GET', '/v1/jobs/a/runs/0-2a-s1');

  assert.equal(reply.status, 200);
  assert.equal(at(reply.json, 'executions.0.result'), deepJson);
  assert.ok(Array.isArray(at(reply.json, 'executions.1.result')));
});

test('/fires lists scheduled times that ran individually, and skipped or missed times as ranges', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const base = { firstMs: NOW_MS, lastMs: NOW_MS, count: 1, run: null, latenessMs: null, merged: 0, index: 7 };
  backend.fireItems = [
    { ...base, outcome: 'ran', reason: '', run: '0-2a-s5', latenessMs: 4, merged: 1 },
    { ...base, lastMs: NOW_MS + 60_000, count: 61, outcome: 'missed', reason: 'window-passed' },
  ];

  const reply = await call('GET', '/v1/jobs/a/fires');
  const withRange = await call(
    'GET',
    '/v1/jobs/a/fires?from=2026-11-01T00:00:00Z&to=1795608000000&limit=5&cursor=1795000000000',
  );

  assert.deepEqual(reply.json, {
    items: [
      {
        scheduled_at: '2026-11-25T12:00:00Z',
        outcome: 'ran',
        reason: '',
        run: '0-2a-s5',
        lateness_ms: 4,
        merged: 1,
        index: 7,
      },
      {
        first: '2026-11-25T12:00:00Z',
        last: '2026-11-25T12:01:00Z',
        count: 61,
        outcome: 'missed',
        reason: 'window-passed',
        index: 7,
      },
    ],
    next: 'c2',
  });
  assert.equal(withRange.status, 200);
  const expected = { fromMs: Date.UTC(2026, 10, 1), toMs: 1_795_608_000_000, limit: 5, cursor: '1795000000000' };
  assert.deepEqual(backend.fireRange, expected);
});

test('an invalid cursor is rejected with the field, value and allowed values', async () => {
  const { call } = setup();

  const reply = await call('GET', '/v1/jobs/a/fires?cursor=abc');

  assert.equal(reply.status, 400);
  assert.deepEqual(at(reply.json, 'errors.0'), {
    field: 'cursor',
    value: 'abc',
    allowed: 'the `next` of an earlier response',
    message: 'is not allowed',
  });
});

test('/fires covers the last day by default, or the requested period', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));

  await call('GET', '/v1/jobs/a/fires');
  const { fireRange } = backend;
  await call('GET', '/v1/jobs/a/fires?from=72h&to=90m');

  assert.deepEqual(fireRange, { fromMs: NOW_MS - 86_400_000, toMs: NOW_MS, limit: 1_000, cursor: null });
  assert.deepEqual([backend.fireRange?.fromMs, backend.fireRange?.toMs], [NOW_MS - 259_200_000, NOW_MS - 5_400_000]);
});

for (const query of ['from=noon', 'limit=0', 'limit=1001', 'from=2026-11-25T00:00:00Z&to=2026-11-24T00:00:00Z']) {
  test(`a /fires request with ${query} is rejected`, async () => {
    const { call } = setup();

    const reply = await call('GET', `/v1/jobs/a/fires?${query}`);

    assert.equal(reply.status, 400);
    assert.equal(typeof at(reply.json, 'errors.0.allowed'), 'string');
  });
}

test("cluster members include both Dkron's and Carillon's fields, and /v1/leader omits `id` and `statusText`", async () => {
  const { call } = setup();

  const members = await call('GET', '/v1/members');
  const leader = await call('GET', '/v1/leader');

  assert.equal(members.headers['x-total-count'], '2');
  assert.deepEqual(at(members.json, '0'), {
    Name: 'alpha',
    Addr: '10.0.0.1',
    Port: 8080,
    Tags: { my_role: 'web', server: 'true', version: '0.1.0' },
    Status: 1,
    ProtocolMin: 1,
    ProtocolMax: 1,
    ProtocolCur: 1,
    DelegateMin: 1,
    DelegateMax: 1,
    DelegateCur: 1,
    node: 'n1',
    boot: 1,
    is_server: true,
    is_leader: true,
    is_alive: true,
    is_drained: false,
    session: 5,
    slots: 16,
    slots_used: 1,
    version: '0.1.0',
    address: '10.0.0.1:8080',
    executors: ['shell', 'http', 'function', 'nats'],
    id: 'n1',
    credential: 'cluster-key',
    statusText: 'alive',
  });
  assert.deepEqual([at(members.json, '1.Status'), at(members.json, '1.statusText')], [4, 'failed']);
  assert.equal(at(leader.json, 'Name'), 'alpha');
  assert.equal(at(leader.json, 'id'), undefined);
});

test('without a leader /v1/leader is 503 and /v1/isleader says follower', async () => {
  const { call, backend } = setup();
  backend.nodeItems = [node('n1', 'alpha')];
  const before = await call('GET', '/v1/isleader');
  backend.isLeader = false;

  const leader = await call('GET', '/v1/leader');
  const after = await call('GET', '/v1/isleader');

  assert.deepEqual([leader.status, at(leader.json, 'code'), leader.headers['retry-after']], [503, 'no-leader', '1']);
  assert.deepEqual([before.status, before.text], [200, '"I am a leader"']);
  assert.deepEqual([after.status, after.text], [404, '"I am a follower"']);
});

test('a run lists the nodes that it skipped because of an overlap', async () => {
  const { call, backend } = setup();
  const run = runView('r', { leftOut: { nodes: ['n1'], count: 1 } });
  backend.finished.set('r', { run, executions: [], job: null });

  const { json } = await call('GET', '/v1/runs/r');

  assert.deepEqual(at(json, 'left_out'), { nodes: ['n1'], count: 1, reason: 'overlap' });
});

test('a repeated run request returns `repeated: true`, and the `again` parameter retries the given failed run', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const run = runView(hashedRunId('0-2a', 'h', 'one'), { state: 'failed' });
  backend.answer = { type: 'run', job: jobView('a'), run, isRepeated: true };

  const repeatedReply = await call('POST', '/v1/jobs/a/run?wait=false');
  const retryReply = await call('POST', `/v1/jobs/a/run?wait=false&again=${run.id}`);
  const invalid = await call('POST', '/v1/jobs/a/run?again=true');

  assert.deepEqual(Object.keys(repeatedReply.json as object).slice(-2), ['repeated', 'run']);
  assert.equal(at(repeatedReply.json, 'repeated'), true);
  assert.equal(retryReply.headers['carillon-warning'], undefined);
  assert.deepEqual(
    backend.submissions.map((submission) => submission.again),
    [undefined, run.id],
  );
  assert.match(String(at(invalid.json, 'detail')), /again "true": is not allowed; allowed: the id of a run/);
});
