/** Which runs below a join of two roots do the same work. */
import assert from 'node:assert/strict';
import { workOfRun } from '../../../src/scheduler/state/model/owed-work.ts';
import { findWorkflow } from '../../../src/scheduler/state/model/workflow-views.ts';
import { isUnderWay } from '../../../src/scheduler/state/workflows/cycles.ts';
import { test } from '../../helpers/slow.ts';
import { NOON_MS } from '../machine.ts';
import { ReleasedMachine } from '../released-machine.ts';
import { DAY_MS, DIAMOND, graph, HOUR_MS } from '../workflow-graph.ts';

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

test('backfills with inputs repair a join that failed before level 15', () => {
  const machine = new ReleasedMachine(14);
  const { start, end } = graph({ x: '', y: { inputs: { n: { type: 'number', default: 0 } } }, d: 'x, y' }, machine);
  const backfill = (outcome: 'succeeded' | 'failed') => {
    start('x', { scheduledAtMs: NOON_MS - HOUR_MS });
    start('y', { scheduledAtMs: NOON_MS - HOUR_MS, change: { inputValues: { n: 1 } } });
    for (const root of 'xy') end(root);
    return end('d', outcome).id;
  };
  const failed = backfill('failed');
  machine.upgrade();

  const run = backfill('succeeded');

  assert.deepEqual(workOfRun(machine.state, machine.storedRun(failed)), { state: 'done', run });
});

test("backfills repair a step below a join, although the other root's workflow run was gone when it started", () => {
  const x = { keepRuns: 1, keepResults: 0 };
  const { start, end, advance, machine } = graph({ x, y: '', d: 'x, y', last: 'd' });
  const backfill = () => {
    const [workflow = ''] = ['x', 'y'].map((root) => start(root, { scheduledAtMs: NOON_MS - HOUR_MS }));
    for (const root of 'xy') end(root);
    return workflow;
  };
  const other = backfill();
  for (const root of 'xy') start(root);
  for (const root of 'xy') end(root);
  advance(HOUR_MS);
  assert.equal(findWorkflow(machine.state, other), undefined);
  end('d');
  const failed = end('last', 'failed');
  for (const job of ['d', 'last']) end(job);

  backfill();
  end('d');
  const repair = end('last');

  assert.deepEqual(workOfRun(machine.state, machine.storedRun(failed.id)), { state: 'done', run: repair.id });
});

test('a workflow run can be retried while the slots of its deleted join are being purged', { slow: true }, () => {
  const { start, end, submit, steps } = graph({ ...DIAMOND, d: { after: ['b', 'c'], afterMatch: 'date' } });
  let workflow = '';
  // One log entry cannot purge the slots of this many dates.
  for (let days = 36; days > 0; days -= 1) {
    workflow = start('a', { scheduledAtMs: NOON_MS - days * DAY_MS });
    for (const job of 'ac') end(job);
    end('b', 'failed');
  }
  submit({ type: 'delete-job', name: 'd' });

  submit({ type: 'retry-workflow', workflow });
  end('b');

  assert.equal(steps(workflow)['b'], 'succeeded');
});

test('a cycle is not under way once retention has removed its workflow run', () => {
  const { start, end, advance, machine } = graph({ ...DIAMOND, a: { keepRuns: 1, keepResults: 0 } });
  const id = start('a');
  const cycle = { id, jobs: ['b', 'c'], workflows: [id] };
  assert.equal(isUnderWay(machine.state, cycle), true);

  end('a', 'failed');
  start('a');
  end('a', 'failed');
  advance(HOUR_MS);

  assert.deepEqual([findWorkflow(machine.state, id), isUnderWay(machine.state, cycle)], [undefined, false]);
});
