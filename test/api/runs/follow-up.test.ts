/** A bulk enqueue can specify a follow-up job in `then`, which runs when the whole batch has finished. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type BatchRange, readBatch } from '../../../src/api/runs/batch-results.ts';
import type { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import { jobView } from '../../../src/scheduler/state/model/reader.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { at } from '../http-transport.ts';
import { overrides, type TokenName } from '../run-overrides.ts';

async function setup({ job = {}, report = {} } = {}) {
  const api = overrides();
  const { machine, backend } = api;
  const { state } = machine;
  await api.put({ command: 'cat', targets: 1, ...job });
  await api.put({ name: 'report', command: 'cat', ...report });
  backend.stored.set('report', jobView(state, machine.job(machine.uid('report') as string)));
  const reader = { get: (key: string) => state.get(key), asSource: () => state } as unknown as DiskReader;
  Object.assign(backend.runs, { batch: async (id: string, range?: BatchRange) => readBatch(reader, id, range) });
  const post = (runs: unknown[], followUp: unknown, token: TokenName = 'runner') =>
    api.ask(token, 'POST', '/v1/jobs/job/runs', `{"runs":${JSON.stringify(runs)},"then":${JSON.stringify(followUp)}}`);
  const get = (url: string, token: TokenName = 'runner') => api.ask(token, 'GET', url);
  return { ...api, post, get, activeRuns: () => machine.status(machine.uid('job') as string).openRuns };
}

for (const [what, followUp, token, status, detail] of [
  ['an unknown job', 'reprot', 'runner', 404, "then: there is no job 'reprot'"],
  ['a missing input', 'report', 'runner', 400, 'inputs.album: is missing'],
  ['a job outside the scope', { job: 'report', inputs: { album: 'a' } }, 'scoped-runner', 403, 'job report'],
  ['a command', { job: 'report', command: 'true' }, 'admin', 400, 'then.command'],
  ['a malformed type', { job: 'report', type: 'a b' }, 'runner', 400, 'then.type'],
  ['a type that is a list', { job: 'report', type: ['a'] }, 'runner', 400, 'then.type'],
  ['a negative number of retries', { job: 'report', retries: -1 }, 'runner', 400, 'a whole number from 0'],
  ['a malformed retry policy', { job: 'report', retry: { jitter: 2 } }, 'runner', 400, 'then.retry.jitter'],
  ['a deduplication key', { job: 'report', key: 'a' }, 'runner', 400, 'then.key'],
  ['a longer timeout from a runner', { job: 'report', attempt_timeout: '2h' }, 'runner', 403, 'attempt_timeout'],
  ['another condition', { job: 'report', only_if: 'failed' }, 'runner', 400, 'allowed: succeeded'],
  ['an empty condition', { job: 'report', only_if: '' }, 'runner', 400, 'allowed: succeeded'],
  ['a list of jobs', ['report'], 'runner', 400, 'the name of a job'],
  ['an empty name', '', 'runner', 400, 'the name of a job'],
] as const)
  test(`a batch follow-up with ${what} fails the whole request`, async () => {
    const { post, activeRuns } = await setup({ report: { inputs: { album: '' }, timeout: '1h' } });

    const reply = await post([{}], followUp, token);

    assert.deepEqual([reply.status, reply.text.includes(detail), activeRuns()], [status, true, 0], reply.text);
  });

test('a follow-up is rejected for runs that do not form a batch', async () => {
  const fixture = await setup();

  const unbatched = await fixture.ask('runner', 'POST', '/v1/queues/job/runs', '{"runs":[{}],"then":"report"}');

  assert.deepEqual([unbatched.status, fixture.activeRuns()], [400, 0]);
});

test('only a batch with a follow-up may be empty, and the follow-up keeps its payload and inputs verbatim', async () => {
  const { ask, post, machine } = await setup({ report: { inputs: { version: '' } } });
  const body = '{"runs":[],"then":{"job":"report","payload":12345678901234567890,"inputs":{"version":1.10}}}';

  const [withoutFollowUp, reply] = [await post([], null), await ask('runner', 'POST', '/v1/jobs/job/runs', body)];

  const { change, by } = machine.state.get(keys.batchPart(String(at(reply.json, 'batch')), 0)) ?? {};
  assert.deepEqual(
    [withoutFollowUp.status, reply.status, at(reply.json, 'follow_up'), by?.token],
    [400, 202, 'report', 'runner'],
  );
  assert.deepEqual([change?.payload, change?.inputValues], ['12345678901234567890', { version: '1.10' }]);
});

test('a batch reports whether its follow-up run is waiting, has started or was rejected', async () => {
  const { post, get, machine } = await setup();
  const batches = [await post([{ delay: 'soon' }], 'report'), await post([], 'report')];
  const [first, second] = batches.map(({ json }) => String(at(json, 'batch'))) as [string, string];
  const waiting = await get(`/v1/batches/${first}`);

  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [first] });
  machine.submit({ type: 'toggle-job', name: 'report', disabled: true });
  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [second] });

  const [started, refused] = [await get(`/v1/batches/${first}`), await get(`/v1/batches/${second}`)];
  assert.deepEqual(at(waiting.json, 'follow_up'), { job: 'report', state: 'waiting', run: null });
  assert.deepEqual([at(started.json, 'follow_up.state'), at(started.json, 'refused')], ['started', 1]);
  assert.equal(machine.run(String(at(started.json, 'follow_up.run')))?.job, 'report');
  assert.equal(at(refused.json, 'follow_up.problem.detail'), "job 'report' is disabled");
  assert.doesNotMatch((await get(`/v1/batches/${second}`, 'scoped-runner')).text, /report/);
});

test('a batch shows the type of its follow-up, and why only_if has kept it from starting', async () => {
  const { post, get, machine } = await setup();
  const followUp = { job: 'report', type: 'monthly', only_if: 'succeeded' };
  const batches = [await post([], followUp), await post([{ delay: 'soon' }], followUp)];
  const ids = batches.map(({ json }) => String(at(json, 'batch')));

  for (const id of ids) machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [id] });

  const [started, skipped] = [await get(`/v1/batches/${ids[0]}`), await get(`/v1/batches/${ids[1]}`)];
  const run = String(at(started.json, 'follow_up.run'));
  assert.deepEqual(at(started.json, 'follow_up'), { ...followUp, state: 'started', run });
  assert.equal(machine.storedRun(run).options?.type, 'monthly');
  assert.deepEqual(
    ['state', 'skipped', 'run', 'problem.detail'].map((field) => at(skipped.json, `follow_up.${field}`)),
    ['refused', true, null, 'only_if requires that all runs succeed, but 1 did not (1 refused)'],
  );
  assert.doesNotMatch((await get(`/v1/batches/${ids[0]}`, 'scoped-runner')).text, /monthly/);
});

test('a follow-up run has the options that then specifies', async () => {
  const { post, get, machine } = await setup();
  const limits = { retries: 0, retry: { on: ['lost'] }, attempt_timeout: '5s', start_within: '1m' };
  const followUp = { job: 'report', ...limits, priority: 7, concurrency_key: 'album', headers: { tenant: 'a' } };
  const batch = String(at((await post([], followUp)).json, 'batch'));

  machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [batch] });

  const run = machine.storedRun(String(at((await get(`/v1/batches/${batch}`)).json, 'follow_up.run')));
  assert.deepEqual(
    [run.priority, run.line, run.options],
    [
      7,
      'album',
      { retries: 0, retry: { on: ['lost'] }, timeoutMs: 5_000, startWithinMs: 60_000, headers: { tenant: 'a' } },
    ],
  );
});

test('the results of a batch stored in several chunks are returned in request order, in pages that fit in a NATS message', async () => {
  const { post, get, machine } = await setup();
  const reply = await post(
    Array.from({ length: 450 }, (_, number) => ({ key: `item ${number}` })),
    'report',
  );
  const ids = (at(reply.json, 'runs') as { id: string }[]).map(({ id }) => id);
  const [node, largeResult] = [machine.node('n2'), 'x'.repeat(60_000)];
  for (const [number, run] of ids.slice(0, 30).entries()) {
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    if (number === 1) machine.finish(attemptIdOf(run, 0, 1), 'failed', { reason: 'no such file' });
    else machine.finish(attemptIdOf(run, 0, 1), 'succeeded', { result: `"${largeResult}"` });
  }

  const items: { run: string }[] = [];
  for (let cursor: unknown = ''; cursor !== null;) {
    const page = await get(`/v1/batches/${at(reply.json, 'batch')}/results?limit=300&cursor=${cursor}`);
    assert.ok(page.text.length < 600_000);
    items.push(...(at(page.json, 'items') as typeof items));
    cursor = at(page.json, 'next');
  }

  assert.deepEqual(
    items.map(({ run }) => run),
    ids,
  );
  assert.deepEqual(
    [items[0], items[1], items[449]],
    [
      { run: ids[0], state: 'succeeded', result: largeResult, key: 'item 0' },
      { run: ids[1], state: 'failed', result: null, error: 'no such file', key: 'item 1' },
      { run: ids[449], state: 'pending', result: null, key: 'item 449' },
    ],
  );
});

test('deleted batch results are listed as expired, and a batch too large for `keep_results` gets a warning', async () => {
  const { post, get, machine } = await setup({ job: { keep_runs: 1, keep_results: 2 } });
  const reply = await post([{}, {}, {}], 'report');

  machine.submit({ type: 'delete-job', name: 'job' });

  const page = await get(`/v1/batches/${at(reply.json, 'batch')}/results?limit=1`);
  assert.match(String(reply.headers['carillon-warning']), /retains only 2 results/);
  assert.deepEqual(page.json, {
    items: [{ run: at(reply.json, 'runs.0.id'), state: 'expired', result: null }],
    next: '1',
  });
});

test('a batch without a follow-up has no result list', async () => {
  const { post, get } = await setup();
  const batch = at((await post([{}], null)).json, 'batch');

  const reply = await get(`/v1/batches/${batch}/results`);

  assert.deepEqual([reply.status, at((await get(`/v1/batches/${batch}`)).json, 'follow_up')], [409, undefined]);
});
