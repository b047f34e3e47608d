import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../src/jobs/job.ts';
import { historyOf, retainedRuns } from '../../src/scheduler/state/model/run-history.ts';
import { FrozenMachine, inFormat2 } from './frozen-machine.ts';
import { checkState, rowsOf } from './invariants.ts';
import { Machine, MINUTE_MS, NOON_MS } from './machine.ts';

/** A job fires each minute from 12:01 on, and each run ends before the next: as `ends` says, + for a success. */
function runAll(changes: Partial<Job>, ends: string, machine = new Machine()) {
  const target = machine.node('n1');
  const uid = machine.put({ schedule: '0 * * * * *', ...changes });
  const go = (more: string): void => {
    for (const end of more) {
      machine.nowMs += MINUTE_MS;
      machine.fire(uid, [target]);
      machine.finish(`${uid}-s${machine.nowMs}-0-1`, end === '+' ? 'succeeded' : 'failed');
      checkState(inFormat2(machine));
    }
  };
  go(ends);
  /** In minutes after noon, newest first. */
  const kept = (before?: number) =>
    [...retainedRuns(inFormat2(machine).state, uid, machine.status(uid), before)].map(({ run }) =>
      minuteOf(run?.scheduledAtMs),
    );
  const history = () => {
    const { allMs, failuresMs } = historyOf(inFormat2(machine).state, uid, machine.status(uid));
    return [minuteOf(allMs), minuteOf(failuresMs)];
  };
  return { machine, uid, go, kept, history };
}

function minuteOf(ms: number | null | undefined): number | null {
  return ms == null ? null : (ms - NOON_MS) / MINUTE_MS;
}

test('keep_runs keeps the newest ended runs with their executions', () => {
  const { machine, kept } = runAll({ keepRuns: 2 }, '+++++');

  assert.deepEqual(kept(), [5, 4]);
  const attempts = [...machine.rows().values()].map((row) => (row.type === 'run' ? row.attempt : row));
  assert.equal(attempts.filter((row) => row?.type === 'execution').length, 2);
});

test('keep_runs_for keeps ended runs that are no older, also those that failed', () => {
  assert.deepEqual(runAll({ keepRunsForMs: 2 * MINUTE_MS }, '+++++').kept(), [5, 4, 3]);
  assert.deepEqual(runAll({ keepRunsForMs: 4 * MINUTE_MS, keepRuns: 1 }, '-+-++++').kept(), [7, 3]);
  assert.deepEqual(runAll({ keepRunsForMs: 3 * MINUTE_MS, keepRuns: 1 }, '-+-++++').kept(), [7]);
});

test('successes push no failure out: as many failed runs are kept beside the newest', () => {
  const { kept } = runAll({ keepRuns: 2 }, '---++-+++++');

  assert.deepEqual(kept(), [11, 10, 6, 3]);
});

test('after keep_runs is lowered each run that ends drops three old ones, and three of the failures beside them', () => {
  const { machine, kept, go } = runAll({ keepRuns: 6 }, '------++++++');
  machine.put({ schedule: '0 * * * * *', keepRuns: 1 });

  go('+');
  const first = kept();
  go('+');

  assert.deepEqual(first, [13, 12, 11, 10, 6, 5, 4]);
  assert.deepEqual(kept(), [14, 13, 6]);
});

test('a list of kept runs goes on below any number, whichever runs have gone meanwhile', () => {
  const { kept, go } = runAll({ keepRuns: 2 }, '-+-+++');

  assert.deepEqual([kept(5), kept(4), kept(2), kept(0)], [[5, 3, 1], [3, 1], [1], []]);
  go('+++');
  assert.deepEqual([kept(5), kept(2)], [[3, 1], [1]]);
});

test('a job says since when its history is whole', () => {
  const { history, go } = runAll({ keepRuns: 2 }, '-+');

  const whole = history();
  go('-++');
  const cut = history();
  go('--++');

  assert.deepEqual(
    [whole, cut, history()],
    [
      [null, null],
      [4, null],
      [8, 3],
    ],
  );
});

test('a history is whole since the newest failure that went by its age', () => {
  const { machine, history, go } = runAll({ keepRuns: 1, keepRunsForMs: 4 * MINUTE_MS }, '--');

  machine.nowMs += 9 * MINUTE_MS;
  go('+');

  assert.deepEqual(history(), [12, 2]);
});

test('the history does not claim to contain failures that were dropped below level 7', () => {
  const machine = new FrozenMachine(6);
  const { kept, history, go } = runAll({ keepRuns: 2 }, '-+-++', machine);
  const before = [kept(), history()];

  machine.upgrade();
  go('-++');

  assert.deepEqual(before, [
    [5, 4],
    [4, 4],
  ]);
  assert.deepEqual(
    [kept(), history()],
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
