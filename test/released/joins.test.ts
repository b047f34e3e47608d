/**
 * Joins that were half finished at feature level 9, whose rows `log.test.ts` shows to be those of 9c52d5a6. A join is a
 * job that waits for several parents. `FrozenMachine` runs the pinned state machine of data format 1.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../src/jobs/job.ts';
import { ownStateOf } from '../../src/scheduler/state/model/workflow-views.ts';
import { FrozenMachine, inFormat2 } from '../scheduler/frozen-machine.ts';
import { checkState } from '../scheduler/invariants.ts';
import { MINUTE_MS } from '../scheduler/machine.ts';

const DIAMOND = { a: {}, b: { after: ['a'] }, c: { after: ['a'] }, d: { after: ['b', 'c'] } };

function atLevel9(jobs: Readonly<Record<string, Partial<Job>>>) {
  const machine = new FrozenMachine(9);
  const target = machine.node('n1');
  for (const [name, changes] of Object.entries(jobs)) machine.put({ name, ...changes });
  const activeRuns = (name: string) =>
    inFormat2(machine)
      .openRuns(machine.uid(name) as string)
      .reverse();
  const assign = (run: string) =>
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [target] }] });
  const start = (name: string) => {
    machine.nowMs += MINUTE_MS;
    machine.submit({ type: 'run-job', name });
    return activeRuns(name).at(-1)?.id as string;
  };
  const finish = (run = '') => {
    machine.nowMs += MINUTE_MS;
    if (inFormat2(machine).run(run)?.state === 'pending') assign(run);
    machine.finish(`${run}-0-1`, 'succeeded');
    checkState(inFormat2(machine));
    return run;
  };
  return {
    ...{ machine, target, active: activeRuns, assign, start, finish },
    finishOldest: (name: string) => finish(activeRuns(name)[0]?.id),
    upgrade: () => machine.upgrade(),
    /** The parent runs of each active run, oldest first. */
    parentsOf: (name: string) => activeRuns(name).map(({ parents = [] }) => parents.map(({ run }) => run).sort()),
    workflowStates: () =>
      [...machine.rows().values()].flatMap((row) => (row.type === 'workflow' ? ownStateOf(row) : [])),
  };
}

test('a job with two parents runs once if one parent finishes before the upgrade and the other after it', () => {
  const { start, finish, finishOldest, upgrade, parentsOf, workflowStates } = atLevel9({
    extract: {},
    load: {},
    report: { after: ['extract', 'load'] },
  });
  const extract = finish(start('extract'));

  upgrade();
  const load = finish(start('load'));

  assert.deepEqual(parentsOf('report'), [[extract, load].sort()]);
  finishOldest('report');
  assert.deepEqual(workflowStates(), ['succeeded']);
  finish(start('load'));
  assert.deepEqual(parentsOf('report'), []);
});

for (const [when, finishedBefore] of [
  ['its root is running', 0],
  ['both branches are active', 1],
  ['one branch has ended', 2],
] as const) {
  test(`a diamond-shaped workflow completes if ${when} at the upgrade, and its next run is joined separately`, () => {
    const { start, finishOldest, upgrade, parentsOf } = atLevel9(DIAMOND);
    const order = ['a', 'b', 'c'];
    start('a');
    const firstRuns = order.slice(0, finishedBefore).map(finishOldest);

    upgrade();
    firstRuns.push(...order.slice(finishedBefore).map(finishOldest));
    start('a');
    const nextRuns = order.map(finishOldest);

    assert.deepEqual(parentsOf('d'), [firstRuns.slice(1).sort(), nextRuns.slice(1).sort()]);
  });
}

for (const when of ['before', 'after'] as const) {
  test(`a diamond-shaped workflow whose first branch ended ${when} the upgrade completes even if a newer run overtakes it`, () => {
    const { active, start, finish, finishOldest, upgrade, parentsOf } = atLevel9(DIAMOND);
    finish(start('a'));
    if (when === 'after') upgrade();
    const oldB = finishOldest('b');
    if (when === 'before') upgrade();

    finish(start('a'));
    const newC = finish(active('c').at(-1)?.id);
    assert.deepEqual(parentsOf('d'), []);
    const newB = finishOldest('b');
    const oldC = finishOldest('c');

    assert.deepEqual(parentsOf('d'), [[newB, newC].sort(), [oldB, oldC].sort()]);
  });
}

test('a week-old parent result from before the upgrade no longer counts towards a join once a new workflow run has passed it', () => {
  const { machine, start, finish, finishOldest, upgrade, parentsOf } = atLevel9(DIAMOND);
  finish(start('b'));
  upgrade();
  machine.nowMs += 7 * 24 * 60 * MINUTE_MS;

  start('a');
  for (const name of ['a', 'b', 'c', 'd']) finishOldest(name);
  finish(start('c'));

  assert.deepEqual(parentsOf('d'), []);
});

test('a scheduled run that waits for a parent starts when the parent ends after the upgrade', () => {
  const { machine, target, active, assign, start, finish, upgrade, parentsOf } = atLevel9({
    extract: {},
    load: {},
    invoices: { schedule: '0 30 12 * * *', after: ['extract', 'load'], startWithinMs: 90 * MINUTE_MS },
  });
  const extract = finish(start('extract'));
  machine.nowMs = Date.parse('2026-01-01T12:30:00Z');
  machine.fire(machine.uid('invoices') as string, [target]);
  const waiting = active('invoices')[0]?.id as string;

  upgrade();
  assign(waiting);
  assert.equal(machine.run(waiting)?.state, 'pending');
  const load = finish(start('load'));
  assign(waiting);

  assert.equal(machine.run(waiting)?.state, 'running');
  assert.deepEqual(parentsOf('invoices'), [[extract, load].sort()]);
});
