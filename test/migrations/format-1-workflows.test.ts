/**
 * Migrates workflows from storage format 1, which `FrozenMachine` writes, to format 2. A pending trigger records a
 * finished parent run that its child jobs have not yet processed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FrozenMachine } from '../scheduler/frozen-machine.ts';
import { checkState } from '../scheduler/invariants.ts';
import { Machine } from '../scheduler/machine.ts';
import { settle } from '../scheduler/workflow-graph.ts';
import { convertedBackupOf, sendRows } from './format-1-state.ts';

function startRun(machine: Machine, name: string): string {
  const result = machine.submit({ type: 'run-job', name });
  assert.ok(result.type === 'run');
  return result.run.id;
}

/** The first run of the parent has ended, and its last child has yet to be notified. */
function withPendingTriggers(level: number, runCount: number) {
  const machine = new FrozenMachine(level);
  machine.node('n1', { slots: 10 });
  machine.put({ name: 'parent' });
  const children = Array.from({ length: 60 }, (_, index) => machine.put({ name: `child-${index}`, after: ['parent'] }));
  const runs = Array.from({ length: runCount }, () => startRun(machine, 'parent'));
  machine.finish(`${runs[0]}-0-1`, 'succeeded');
  assert.ok([...machine.stored().keys()].some((key) => key.startsWith('trigger/')));
  return { machine, children, runs };
}

for (const level of [9, 10])
  test(`dependency triggers pending at feature level ${level} start each child job once after conversion, ahead of newer triggers`, () => {
    const { machine, children, runs } = withPendingTriggers(level, 2);
    if (level < 10) machine.raiseToLevel10();

    machine.convert();
    machine.finish(`${runs[1]}-0-1`, 'succeeded');
    settle(machine);

    for (const uid of children)
      assert.deepEqual(
        machine
          .openRuns(uid)
          .map((run) => run.parents?.[0]?.run)
          .reverse(),
        runs,
      );
    checkState(machine);
  });

test('restoring a format-1 backup records its pending dependency triggers as missed', async () => {
  const { machine: oldMachine, children } = withPendingTriggers(10, 1);
  const machine = new Machine();
  machine.nowMs += 1_000;

  sendRows(machine, await convertedBackupOf(oldMachine));
  machine.submit({ type: 'restore', backup: 'b1', step: 'end' });
  machine.apply({ type: 'end-restore', nowMs: machine.nowMs });
  settle(machine);

  assert.deepEqual(machine.fireHistory(children.at(-1) as string), ['missed:restored 1 12:00:01']);
});

test('deleting a job with several parents ends its workflow step that has been waiting for a parent since before the conversion', () => {
  const machine = new FrozenMachine(10);
  machine.node('n1');
  for (const name of ['x', 'y']) machine.put({ name });
  machine.put({ name: 'd', after: ['x', 'y'], afterMatch: 'date' });
  machine.finish(`${startRun(machine, 'x')}-0-1`, 'succeeded');
  machine.convert();

  machine.submit({ type: 'delete-job', name: 'd' });
  settle(machine);

  const steps = [...machine.rows().values()].filter((row) => row.type === 'step');
  assert.equal(steps.find(({ job }) => job === 'd')?.reason, 'removed');
  checkState(machine);
});
