import assert from 'node:assert/strict';
import { test } from 'node:test';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';
import { rowsOnDisk } from './disk-rows.ts';
import { checkStoredRows } from './row-checks.ts';

test('the queue check accepts a schedule index with several pages', async () => {
  const world = await healthyWorld(1, { voters: 1, agents: 0 });
  const workload = new Workload(world);
  const job = { ...PLAIN_JOB, name: 'queue', schedule: '@manually' };
  await world.levels.untilRaised();
  workload.submit(world.steadyLeader, workload.make({ type: 'put-jobs', jobs: [{ job, runOnCreate: false }] }));
  await world.runFor(1_000);
  for (let batch = 0; batch < 5; batch += 1) {
    const schedules = Array.from({ length: 40 }, (_, index) => ({
      key: `${batch}-${index}`,
      timing: { schedule: '@yearly' },
    }));
    workload.submit(world.steadyLeader, workload.make({ type: 'put-schedules', name: job.name, schedules }));
  }
  await world.runFor(3_000);

  assert.ok((await rowsOnDisk(world)).some(({ key }) => key.startsWith('page/schedules-due/')));
  await assert.doesNotReject(checkStoredRows(world));
});
