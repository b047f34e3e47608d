import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';
import { untilIdle } from './recovery.ts';

test('a cluster is not idle until a paused backfill has run its remaining times', async () => {
  const world = await healthyWorld(1, { voters: 1, agents: 1 });
  world.behaviourOf = () => ({ runMs: 1_500, outcome: 'succeeded', outputBytes: 5 });
  const workload = new Workload(world);
  const job = { ...PLAIN_JOB, name: 'job', schedule: '@manually', targets: 1 };
  const times = [Date.UTC(2026, 0, 1), Date.UTC(2026, 0, 2)];
  const intents: Intent[] = [
    { type: 'put-job', job, runOnCreate: false },
    { type: 'start-backfill', name: 'job', times, parallel: 1, waitsForWorkflows: false },
    { type: 'set-pause', of: { type: 'job', name: 'job' }, pause: { untilMs: null, reason: '' } },
  ];
  for (const intent of intents) {
    workload.submit(world.steadyLeader, workload.make(intent));
    await world.runFor(1_000);
  }
  assert.equal(world.invariants.finished.size, 1);

  await untilIdle(world, workload);

  assert.equal(world.invariants.finished.size, 2);
});
