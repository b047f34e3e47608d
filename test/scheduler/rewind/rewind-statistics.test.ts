import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../../src/base/time-units.ts';
import { Machine, MINUTE_MS, makeJob, NOON_MS } from '../machine.ts';
import { beginOf, daysOf, fireSchedules, machineWithNode, runDaily, runOnce } from '../statistics.ts';
import { rewind } from './rewind.ts';

const JOB = { targets: 1, keepRuns: 1, keepResults: 1 };

test('runs of the false future count on the day of the reset, and a jump of years costs no earlier day', async () => {
  const machine = machineWithNode();
  const uid = machine.put(JOB);
  runDaily(machine, ['job'], 520);
  const [trueMs, before] = [machine.nowMs, daysOf(machine, uid)];
  machine.nowMs += 900 * DAY_MS;
  for (let day = 0; day < 3; day += 1) {
    machine.nowMs += DAY_MS;
    runOnce(machine, 'job', 'failed', 1);
  }
  const { loggedMs } = machine.state.meta;

  await rewind(machine, trueMs);
  machine.state.meta = { ...machine.state.meta, loggedMs };
  await rewind(machine, trueMs);

  const kept = (days: typeof before) => Object.entries(days).filter(([day]) => Number(day) > 120);
  assert.deepEqual(kept(daysOf(machine, uid)), kept({ ...before, 520: { ...before[520], failed: 3 } }));
});

for (const aheadMs of [5 * 60 * MINUTE_MS, 3 * DAY_MS])
  test(`only the times that were really missed stay counted after a jump of ${aheadMs / MINUTE_MS} minutes`, async () => {
    const machine = new Machine();
    const job = machine.put({ schedule: '0 * * * * *' });
    const queue = machine.put({ name: 'queue', onPause: 'hold', targets: 1 });
    const schedules = [{ key: 'ann', timing: { schedule: '0 * * * * *' } }];
    machine.submit({ type: 'put-schedules', name: 'queue', schedules });
    machine.nowMs += aheadMs;
    machine.fire(job);
    fireSchedules(machine);

    await rewind(machine, NOON_MS + 7 * MINUTE_MS);

    assert.deepEqual([daysOf(machine, job), daysOf(machine, queue)], [{ 0: { missed: 7 } }, { 0: { missed: 7 } }]);
  });

test('a job that was created and deleted in the false future gets its runs back on the day of the reset', async () => {
  const machine = machineWithNode();
  machine.nowMs += 30 * DAY_MS;
  machine.put(JOB);
  runOnce(machine, 'job', 'failed', 1);
  machine.submit({ type: 'delete-job', name: 'job' });

  await rewind(machine, NOON_MS);
  machine.nowMs += 2 * DAY_MS;
  machine.submit({ type: 'put-job', job: makeJob(JOB), runOnCreate: false, remains: { statisticsSinceMs: NOON_MS } });

  const uid = machine.uid('job') ?? assert.fail();
  assert.deepEqual([daysOf(machine, uid), beginOf(machine, uid).atMs], [{ 0: { failed: 1 } }, NOON_MS]);
});
