/** `POST /v1/runs/again` retries (replays) failed and missed runs in bulk. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { dispatchRequest } from '../../../src/api/dispatch.ts';
import { listRuns } from '../../../src/api/runs/list-runs.ts';
import type { Submission } from '../../../src/scheduler/state/model/intent.ts';
import { runView as rowView } from '../../../src/scheduler/state/model/reader.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../../src/scheduler/state/model/run-row.ts';
import { runsPerEntry } from '../../../src/scheduler/state/runs/settle-failures.ts';
import { FakeBackend, fakeContext, jobView, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';
import { diskOf } from '../machine-disk.ts';
import { operationOf } from '../operation-of.ts';
import { overrides } from '../run-overrides.ts';

test("no run is retried if one of the request's filters would be ignored", async () => {
  const { call, backend } = setup();
  const run = runView('0-2a-s1795608000000', { state: 'failed' });
  backend.listed = { items: [{ run, nodes: [], startedMs: null, tookMs: null }], next: null };

  const misspelt = await call('POST', '/v1/runs/again?jbo=a');
  const misplaced = await call('POST', '/v1/runs/again', { job: 'a' });

  assert.deepEqual([misspelt.status, misplaced.status, backend.submissions], [400, 400, []]);
  assert.equal(at(misspelt.json, 'detail'), 'unknown parameter: jbo (did you mean job?)');
  assert.match(String(at(misplaced.json, 'detail')), /belongs in the query string/);
});

test('over NATS, the filters of a replay request are read from the message body', async () => {
  const backend = new FakeBackend();
  const query = { job: 'a', state: 'failed' };
  const request = { query, body: Buffer.from(JSON.stringify({ name: '', ...query })), name: '', id: '' };

  const { status } = await dispatchRequest(fakeContext(backend), 'nats', operationOf('run-again'), request);

  assert.deepEqual([status, backend.runFilter?.selector.job], [202, 'a']);
});

test('runs are retried oldest first, in batches that fit a log entry', async () => {
  const { call, backend } = setup();
  const size = runsPerEntry('replay');
  const ids = Array.from({ length: size + 2 }, (_, age) => `0-2a-s${1795608000000 - age}`);
  const items = ids.map((id) => {
    return { run: runView(id, { state: 'failed' }), nodes: [], startedMs: null, tookMs: null };
  });
  backend.listed = { items, next: null };
  const entries: string[][] = [];
  backend.submit = async ({ intent }: Submission) => {
    assert.ok(intent.type === 'settle-failures');
    entries.push([...intent.runs]);
    const outcomes = intent.runs.map(() => ({ type: 'retried', run: '0-2a-hrun0', state: 'pending' }) as const);
    return { type: 'settled', outcomes, failedRuns: 0, finishedNext: 0 };
  };

  const { status, json } = await call('POST', '/v1/runs/again');

  const oldestFirst = ids.toReversed();
  assert.deepEqual(entries, [oldestFirst.slice(0, size), oldestFirst.slice(size)]);
  assert.deepEqual([status, at(json, 'items.0.of'), at(json, 'items.3.of')], [202, ids[0], ids[3]]);
});

test('a replayed run keeps its concurrency key and priority', async () => {
  const api = overrides();
  await api.put({ command: 'true' });
  const first = await api.run('runner', { concurrency_key: 'customer 7', priority: 5 });
  const failed = String(at(first.json, 'run.id'));
  api.configOf(first);
  api.machine.finish(`${failed}-0-1`, 'failed');
  const run = rowView(findRun(api.machine.state, failed) as RunRow);
  api.backend.listed = { items: [{ run, nodes: [], startedMs: null, tookMs: null }], next: null };

  const { json } = await api.ask('admin', 'POST', '/v1/runs/again');

  const { state, concurrencyKey, priority } = rowView(
    findRun(api.machine.state, String(at(json, 'items.0.id'))) as RunRow,
  );
  assert.deepEqual([state, concurrencyKey, priority], ['pending', 'customer 7', 5]);
});

test('a run missed for unmet dependencies is retried only once they are met', async () => {
  const { call, backend } = setup();
  const view = jobView('a');
  const job = { ...view.job, after: ['extract', 'load'] };
  const run = runView('0-2a-s1795608000000', { state: 'missed', reason: 'parents', needsSinceMs: 1_000 });
  backend.listed = { items: [{ run, nodes: [], startedMs: null, tookMs: null }], next: null };
  const parentSuccess = (parent: string, atMs: number) =>
    ({ job: parent, run: 'r', state: 'succeeded', atMs }) as const;

  backend.stored.set('a', { ...view, job, arrived: [parentSuccess('extract', 2_000), parentSuccess('load', 999)] });
  const { json } = await call('POST', '/v1/runs/again');
  const submissionsBefore = backend.submissions.length;
  backend.stored.set('a', { ...view, job, arrived: [parentSuccess('extract', 2_000), parentSuccess('load', 3_000)] });
  await call('POST', '/v1/runs/again');

  assert.deepEqual([submissionsBefore, backend.submissions.length, at(json, 'items.0.of')], [0, 1, run.id]);
  assert.match(String(at(json, 'items.0.problem.detail')), /^the run waited for load, .*: carillon job run a$/);
});

test("a caller's deduplication key that looks like an internal retry key does not interfere with retrying a failed run", async () => {
  const api = overrides();
  api.backend.runs.list = async (filter) => {
    const page = await listRuns(diskOf(api.machine), filter);
    return page && { ...page, index: 0 };
  };
  await api.put({ command: 'true' });
  const first = await api.run('runner', {});
  const failed = String(at(first.json, 'run.id'));
  api.configOf(first);
  api.machine.finish(`${failed}-0-1`, 'failed');
  const keys = [`again ${failed}`, `'again ${failed}`];
  for (const key of keys) await api.run('runner', { key });

  const retryReply = await api.ask('admin', 'POST', '/v1/runs/again');
  await api.run('runner', { key: keys[0], on_same_key: 'replace' });
  const second = await api.ask('admin', 'POST', '/v1/runs/again');

  const id = String(at(retryReply.json, 'items.0.id'));
  assert.deepEqual([at(retryReply.json, 'items.0.repeated'), api.machine.run(id)?.state], [undefined, 'pending']);
  assert.deepEqual([at(second.json, 'items.0.id'), at(second.json, 'items.0.repeated')], [id, true]);
  for (const key of keys) {
    const listed = await api.ask('runner', 'GET', `/v1/runs?state=delayed&key=${encodeURIComponent(key)}`);
    assert.deepEqual([at(listed.json, 'items.length'), at(listed.json, 'items.0.key')], [1, key]);
  }
});

test("a job's default deduplication key that looks like an internal retry key does not prevent retrying a failed run", async () => {
  const api = overrides();
  api.backend.runs.list = async (filter) => {
    const page = await listRuns(diskOf(api.machine), filter);
    return page && { ...page, index: 0 };
  };
  await api.put({ command: 'true' });
  const first = await api.run('runner', {});
  const failed = String(at(first.json, 'run.id'));
  api.configOf(first);
  api.machine.finish(`${failed}-0-1`, 'failed');
  const key = `again ${failed}`;
  await api.put({ command: 'true', key });
  const byDefault = await api.run('runner', {});

  const explicit = await api.run('runner', { key });
  const retryReply = await api.ask('admin', 'POST', '/v1/runs/again');

  assert.equal(at(explicit.json, 'run.id'), at(byDefault.json, 'run.id'));
  assert.deepEqual(
    [at(retryReply.json, 'items.0.state'), at(retryReply.json, 'items.0.repeated')],
    ['pending', undefined],
  );
});

test('a scoped token cannot retry a run with overrides that it may not set, or detect expired runs of out-of-scope jobs', async () => {
  const api = overrides();
  await api.put({ command: 'true' });
  const first = await api.run('admin', { env: { PASSWORD: 'secret:other' } });
  const id = String(at(first.json, 'run.id'));
  api.configOf(first);
  api.machine.finish(`${id}-0-1`, 'failed');
  api.backend.finished.set(id, { run: rowView(findRun(api.machine.state, id) as RunRow), executions: [], job: null });
  api.backend.runs.jobOfExpired = async () => 'another-job';

  const refused = await api.ask('scoped-operator', 'POST', `/v1/queues/job/failures/retry?run=${id}`);
  const allowed = await api.ask('admin', 'POST', `/v1/queues/job/failures/retry?run=${id}`);
  const reasons = [];
  for (const token of ['scoped-operator', 'admin'] as const)
    reasons.push(at((await api.ask(token, 'GET', '/v1/runs/0-9-s1')).json, 'reason'));

  assert.deepEqual([refused.status, at(allowed.json, 'retried'), reasons], [403, 1, ['unknown-name', 'expired']]);
});
