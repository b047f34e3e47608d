import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Labels, noMetrics } from '../../../src/base/telemetry.ts';
import { payloadOptions } from '../../../src/jobs/runs/payload-options.ts';
import type { Submission } from '../../../src/scheduler/state/model/intent.ts';
import { jobView, runView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';

test('payloads in a bulk enqueue preserve numbers that JavaScript would round', async () => {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  const payloads: unknown[] = [];
  backend.submit = async ({ intent }: Submission) => {
    assert.ok(intent.type === 'run-jobs');
    const encodedPayloads = intent.runs.map(({ change }) =>
      String(payloadOptions('shell', {}, change?.payload ?? 'null')['payload']),
    );
    payloads.push(...encodedPayloads.map((text) => Buffer.from(text, 'base64').toString()));
    const runs = intent.runs.map(() => ({ type: 'run', run: runView('0-2a-hrun0', { state: 'pending' }) }) as const);
    return { type: 'runs', batch: 'm1', runs };
  };
  const runs = '[{"payload": {"id": 12345678901234567890}}, {"payload": "text"}]';

  const replies = [
    await call('POST', '/v1/jobs/a/runs', `{"runs": ${runs}}`),
    await call('POST', '/v1/jobs/a/runs', runs),
  ];

  assert.deepEqual(
    replies.map(({ status }) => status),
    [202, 202],
  );
  const expectedPayloads = ['{"id":12345678901234567890}', 'text'];
  assert.deepEqual(payloads, [...expectedPayloads, ...expectedPayloads]);
});

/** Returns each run's first validation error, or its state. */
async function outcomesOf(runs: string): Promise<readonly string[]> {
  const { call, backend } = setup();
  backend.stored.set('a', jobView('a'));
  backend.submit = async ({ intent }: Submission) => {
    assert.ok(intent.type === 'run-jobs');
    const run = runView('0-2a-hrun0', { state: 'pending' });
    return { type: 'runs', batch: 'm1', runs: intent.runs.map(() => ({ type: 'run', run }) as const) };
  };
  const reply = await call('POST', '/v1/jobs/a/runs', runs);
  assert.equal(reply.status, 202);
  const response = JSON.parse(reply.text) as {
    runs: { state?: string; problem?: { errors: { message: string }[] } }[];
  };
  return response.runs.map(({ state, problem }) => state ?? problem?.errors[0]?.message ?? '');
}

test('a run that is nested too deeply or uses __proto__ is rejected without affecting the others', async () => {
  const deepJson = `${'['.repeat(20_000)}${']'.repeat(20_000)}`;

  const outcomes = await outcomesOf(
    `[{"payload": ${deepJson}}, {"key": ${deepJson}}, {"inputs": {"__proto__": 1}}, {}]`,
  );

  const tooDeep = 'is nested deeper than 32 levels';
  assert.deepEqual(outcomes, [tooDeep, tooDeep, 'this name is not allowed', 'pending']);
});

test('`inputs: null` in a bulk enqueue means no inputs, as it does for a single run', async () => {
  assert.deepEqual(await outcomesOf('[{"inputs": null, "key": null}]'), ['pending']);
});

test('refused runs are counted in the response, a warning and a metric', async () => {
  const countsByReason: Record<string, number> = {};
  const count = (name: string, { reason = '' }: Labels = {}, by = 1): void => {
    if (name === 'carillon_refused_runs_total') countsByReason[reason] = (countsByReason[reason] ?? 0) + by;
  };
  const { call, backend } = setup({ metrics: { ...noMetrics, count } });
  backend.stored.set('a', jobView('a'));
  const backlogFull = { type: 'refused', code: 'overloaded', message: 'the backlog is full' } as const;
  const accepted = { type: 'run', run: runView('0-2a-hrun0', { state: 'pending' }) } as const;
  backend.submit = async ({ intent }: Submission) =>
    intent.type === 'run-jobs'
      ? { type: 'runs', batch: 'm1', runs: [accepted, backlogFull, backlogFull] }
      : backlogFull;

  const reply = await call('POST', '/v1/jobs/a/runs', [{}, {}, {}, { delay: 'soon' }]);
  await call('POST', '/v1/jobs/a/run?wait=false');

  assert.deepEqual([reply.status, at(reply.json, 'refused')], [202, 3]);
  const warning = String(reply.headers['carillon-warning']);
  assert.match(warning, /^3 of 4 runs were refused: 2 overloaded \(the backlog is full\), 1 invalid \(.*soon/);
  assert.deepEqual(countsByReason, { overloaded: 3, invalid: 1 });
});
