/** Which runs below a join of two roots do the same work. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { levelOf } from '../../../src/base/features.ts';
import { workOfRun } from '../../../src/scheduler/state/model/owed-work.ts';
import { NOON_MS } from '../machine.ts';
import { graph, HOUR_MS } from '../workflow-graph.ts';

for (const job of ['k', 'last'])
  test(`with after_any, the success of job ${job} after one join does not repair its failure after another`, () => {
    const k = { after: ['j1', 'j2'], afterAny: true };
    const { start, end, machine } = graph({ x: '', y: '', x2: 'x', y2: 'y', j1: 'x2, y', j2: 'x, y2', k, last: 'k' });
    for (const root of 'xy') start(root, { scheduledAtMs: NOON_MS - HOUR_MS });
    for (const name of ['x', 'y', 'x2', 'y2', 'j1', 'j2', ...(job === 'k' ? [] : ['k', 'k'])]) end(name);

    const { id } = end(job, 'failed');
    end(job);

    assert.equal(workOfRun(machine.state, machine.storedRun(id)).state, 'owed');
  });

test('backfills with inputs repair a join that failed before the level rose', () => {
  const level = levelOf('join-cycles');
  const { start, end, machine } = graph({ x: '', y: { inputs: { n: { type: 'number', default: 0 } } }, d: 'x, y' });
  machine.state.meta = { ...machine.state.meta, featureLevel: level - 1 };
  const backfill = (outcome: 'succeeded' | 'failed') => {
    start('x', { scheduledAtMs: NOON_MS - HOUR_MS });
    start('y', { scheduledAtMs: NOON_MS - HOUR_MS, change: { inputValues: { n: 1 } } });
    for (const root of 'xy') end(root);
    return end('d', outcome).id;
  };
  const failed = backfill('failed');
  machine.apply({ type: 'raise-level', nowMs: machine.nowMs, level, version: '0.15.0' });

  const run = backfill('succeeded');

  assert.deepEqual(workOfRun(machine.state, machine.storedRun(failed)), { state: 'done', run });
});
