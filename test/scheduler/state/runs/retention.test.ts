import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../../../src/jobs/job.ts';
import { historyOf, retainedRuns } from '../../../../src/scheduler/state/model/run-history.ts';
import { FrozenMachine, inFormat2 } from '../../frozen-machine.ts';
import { checkState, rowsOf } from '../../invariants.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../../machine.ts';

/** Runs a job once a minute from 12:01. `outcomes` has one character per run: + for success, - for failure. */
function runAll(changes: Partial<Job>, outcomes: string, machine = new Machine()) {
  const target = machine.node('n1');
  const uid = machine.put({ schedule: '0 * * * * *', ...changes });
  const runMore = (moreOutcomes: string): void => {
    for (const symbol of moreOutcomes) {
      machine.nowMs += MINUTE_MS;
      machine.fire(uid, [target]);
      machine.finish(`${uid}-s${machine.nowMs}-0-1`, symbol === '+' ? 'succeeded' : 'failed');
      checkState(inFormat2(machine));
    }
  };
  runMore(outcomes);
  /** The scheduled times of the retained runs, in minutes after noon, newest first. */
  const retainedMinutes = (before?: number) =>
    [...retainedRuns(inFormat2(machine).state, uid, machine.status(uid), before)].map(({ run }) =>
      minuteOf(run?.scheduledAtMs),
    );
  const completeSince = () => {
    const { allMs, failuresMs } = historyOf(inFormat2(machine).state, uid, machine.status(uid));
    return [minuteOf(allMs), minuteOf(failuresMs)];
  };
  return { machine, uid, runMore, retainedMinutes, completeSince };
}

function minuteOf(ms: number | null | undefined): number | null {
  return ms == null ? null : (ms - NOON_MS) / MINUTE_MS;
}

test('keep_runs keeps the newest ended runs with their attempts', () => {
  const { machine, retainedMinutes } = runAll({ keepRuns: 2 }, '+++++');

  assert.deepEqual(retainedMinutes(), [5, 4]);
  const attempts = [...machine.rows().values()].map((row) => (row.type === 'run' ? row.attempt : row));
  assert.equal(attempts.filter((row) => row?.type === 'execution').length, 2);
});

test('keep_runs_for removes older finished runs, including failures', () => {
  assert.deepEqual(runAll({ keepRunsForMs: 2 * MINUTE_MS }, '+++++').retainedMinutes(), [5, 4, 3]);
  assert.deepEqual(runAll({ keepRunsForMs: 4 * MINUTE_MS, keepRuns: 1 }, '-+-++++').retainedMinutes(), [7, 3]);
  assert.deepEqual(runAll({ keepRunsForMs: 3 * MINUTE_MS, keepRuns: 1 }, '-+-++++').retainedMinutes(), [7]);
});

test('successes do not evict failures: up to keep_runs older failures are kept as well', () => {
  const { retainedMinutes } = runAll({ keepRuns: 2 }, '---++-+++++');

  assert.deepEqual(retainedMinutes(), [11, 10, 6, 3]);
});

test('after keep_runs is lowered, each finished run removes up to three old runs and three old failures', () => {
  const { machine, retainedMinutes, runMore } = runAll({ keepRuns: 6 }, '------++++++');
  machine.put({ schedule: '0 * * * * *', keepRuns: 1 });

  runMore('+');
  const first = retainedMinutes();
  runMore('+');

  assert.deepEqual(first, [13, 12, 11, 10, 6, 5, 4]);
  assert.deepEqual(retainedMinutes(), [14, 13, 6]);
});

test('paging through retained runs continues from any cursor, even after runs were removed', () => {
  const { retainedMinutes, runMore } = runAll({ keepRuns: 2 }, '-+-+++');

  assert.deepEqual(
    [retainedMinutes(5), retainedMinutes(4), retainedMinutes(2), retainedMinutes(0)],
    [[5, 3, 1], [3, 1], [1], []],
  );
  runMore('+++');
  assert.deepEqual([retainedMinutes(5), retainedMinutes(2)], [[3, 1], [1]]);
});

test('a job reports the point from which its run history is complete, once retention has removed older runs', () => {
  const { completeSince, runMore } = runAll({ keepRuns: 2 }, '-+');

  const complete = completeSince();
  runMore('-++');
  const trimmed = completeSince();
  runMore('--++');

  assert.deepEqual(
    [complete, trimmed, completeSince()],
    [
      [null, null],
      [4, null],
      [8, 3],
    ],
  );
});

test('the failure history is complete since the latest failure that expired by age', () => {
  const { machine, completeSince, runMore } = runAll({ keepRuns: 1, keepRunsForMs: 4 * MINUTE_MS }, '--');

  machine.nowMs += 9 * MINUTE_MS;
  runMore('+');

  assert.deepEqual(completeSince(), [12, 2]);
});

test('the history does not claim to contain failures that were dropped before level 7', () => {
  const machine = new FrozenMachine(6);
  const { retainedMinutes, completeSince, runMore } = runAll({ keepRuns: 2 }, '-+-++', machine);
  const before = [retainedMinutes(), completeSince()];

  machine.upgrade();
  runMore('-++');

  assert.deepEqual(before, [
    [5, 4],
    [4, 4],
  ]);
  assert.deepEqual(
    [retainedMinutes(), completeSince()],
    [
      [8, 7, 6],
      [7, 4],
    ],
  );
});

test('a deleted job leaves none of its failed runs behind', () => {
  const { machine, uid } = runAll({ keepRuns: 1 }, '-+');

  machine.submit({ type: 'delete-job', name: 'job' });

  assert.deepEqual(rowsOf(machine, uid), []);
  checkState(machine);
});
