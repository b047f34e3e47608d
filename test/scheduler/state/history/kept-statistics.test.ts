import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../../../src/base/time-units.ts';
import { keptStatisticsOf } from '../../../../src/scheduler/state/history/kept-statistics.ts';
import { restoreSourceOf } from '../../../../src/scheduler/state/model/job-restore.ts';
import { restoreStep } from '../../../helpers/job-restore.ts';
import { checkState } from '../../invariants.ts';
import { type Machine, makeJob, NOON_MS } from '../../machine.ts';
import { beginOf, daysOf, machineWithNode, pagesOf, runDaily, runOnce } from '../../statistics.ts';

const JOB = { targets: 1, keepRuns: 1, keepResults: 1 };

/** A job that ran on 60 days. Its backup is from the 55th. */
function deletedJob() {
  const machine = machineWithNode();
  const uid = machine.put(JOB);
  runDaily(machine, ['job'], 55);
  const row = machine.job(uid);
  const statistics = keptStatisticsOf(machine.state, row) ?? assert.fail();
  const step = { source: restoreSourceOf(row), backupMs: machine.nowMs, statistics, isLast: true };
  const backupDays = daysOf(machine, uid);
  runDaily(machine, ['job'], 5);
  const days = daysOf(machine, uid);
  machine.submit({ type: 'delete-job', name: 'job' });
  const restore = (into: Machine, source = step.source): void => {
    const fields = restoreStep(into.uid('job') ?? assert.fail(), { ...step, source });
    assert.equal(into.submit({ type: 'restore-runs', name: 'job', ...fields }).type, 'job');
  };
  return { machine, days, backupDays, restore, source: step.source };
}

function undoDeletion(machine: Machine): string {
  machine.submit({ type: 'put-job', job: makeJob(JOB), runOnCreate: false, remains: { statisticsSinceMs: NOON_MS } });
  return machine.uid('job') ?? assert.fail();
}

test('a deletion frees the pages, and a new job of the same name starts without statistics', () => {
  const { machine } = deletedJob();

  const uid = machine.put(JOB);

  assert.deepEqual([pagesOf(machine), machine.state.meta.statistics?.bytes, daysOf(machine, uid)], [[], 0, {}]);
  checkState(machine);
});

test('undoing a deletion returns the statistics once, also after another deletion and with a restore of the job', () => {
  const { machine, days, restore } = deletedJob();

  undoDeletion(machine);
  machine.submit({ type: 'delete-job', name: 'job' });
  undoDeletion(machine);
  const uid = undoDeletion(machine);
  restore(machine);

  assert.deepEqual([daysOf(machine, uid), beginOf(machine, uid)], [days, { atMs: NOON_MS, reason: 'created' }]);
  checkState(machine);
});

test('a restore into a recreated job adds the days up to the deletion to its own', () => {
  const { machine, days, restore } = deletedJob();
  const uid = machine.put(JOB);
  runOnce(machine, 'job', 'failed', 1);

  restore(machine);

  assert.deepEqual(daysOf(machine, uid), { ...days, 60: { ...days[60], failed: 1 } });
  checkState(machine);
});

test('in another cluster, a restore takes the days of the backup, once', () => {
  const { backupDays, restore, source } = deletedJob();
  const other = machineWithNode();
  other.nowMs += 70 * DAY_MS;
  const uid = other.put(JOB);

  restore(other);
  restore(other, `${source}+7`);

  assert.deepEqual([daysOf(other, uid), beginOf(other, uid)], [backupDays, { atMs: NOON_MS, reason: 'created' }]);
  checkState(other);
});
