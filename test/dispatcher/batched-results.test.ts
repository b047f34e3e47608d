import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makeFinish, makeJob, SECOND_MS } from '../scheduler/machine.ts';
import { leadingServer } from '../scheduler/server.ts';
import { partsOfRun } from '../../src/jobs/ids.ts';
import { finishedRun } from '../../src/scheduler/state/model/reader.ts';
import { findRun } from '../../src/scheduler/state/model/run-lookup.ts';

const ENDINGS = [
  { outcome: 'succeeded', exitCode: 0, result: '"first"' },
  { outcome: 'succeeded', exitCode: 0, result: '{"second":2}' },
  { outcome: 'failed', exitCode: 3, result: null },
  { outcome: 'succeeded', exitCode: 0, result: null },
  { outcome: 'succeeded', exitCode: 0, result: '[5]' },
] as const;

test('attempts that finish in one log entry each keep their own result', () => {
  const server = leadingServer(ENDINGS.length);
  server.submit({ type: 'put-job', job: makeJob({ name: 'mail' }), runOnCreate: false });
  const runs = ENDINGS.map(() => {
    const [response] = server.submit({ type: 'run-job', name: 'mail' });
    assert.ok(response?.type === 'done' && response.result.type === 'run');
    return response.result.run.id;
  });
  const finishes = ENDINGS.map((ending, index) => makeFinish(`${runs[index]}-0-1`, ending.outcome, ending));

  server.scheduler.send({ type: 'from-node', message: { type: 'finish', node: 'n1', boot: 1, finishes } });
  server.advance(SECOND_MS, ['n1']);

  const { state } = server.machine;
  const attempts = runs.flatMap((id) => finishedRun(state, partsOfRun(id)[0], findRun(state, id) ?? assert.fail()).executions);
  assert.equal(server.commands('finish').length, 1);
  assert.deepEqual(attempts.map(({ state: outcome, exitCode, result }) => ({ outcome, exitCode, result })), ENDINGS);
});
