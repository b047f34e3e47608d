import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job } from '../../../src/jobs/job.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

test('a scheduled job may start after a miss that its parent recorded later in the request that saved both', async () => {
  const world = await healthyWorld(1, { voters: 1, agents: 0 });
  const workload = new Workload(world);
  const save = (...jobs: Job[]) =>
    workload.submit(
      world.steadyLeader,
      workload.make({ type: 'put-jobs', jobs: jobs.map((job) => ({ job, runOnCreate: false })) }),
    );
  const parent = { ...PLAIN_JOB, name: 'parent', schedule: '@every 1h' };
  const child = { ...PLAIN_JOB, name: 'child', schedule: '@every 2s', after: ['parent missed'] };
  const succeededJobs = new Set<string>();
  world.onCommitted = (_state, _command, events) => {
    for (const event of events)
      if (event.type === 'run-ended' && event.state === 'succeeded') succeededJobs.add(event.job);
  };
  await world.levels.untilRaised();
  save(parent);
  await world.runFor(1_000);

  world.skipTime(3 * 3_600_000);
  save(child, { ...parent, schedule: '@manually' });
  await world.runFor(10_000);

  assert.ok(succeededJobs.has('child'));
});

test('a scheduled job may start after its missed parent was marked as succeeded', async () => {
  const world = await healthyWorld(1, { voters: 1, agents: 0 });
  const workload = new Workload(world);
  const submit = async (intent: Intent, forMs: number) => {
    workload.submit(world.steadyLeader, workload.make(intent));
    await world.runFor(forMs);
  };
  const jobs = [
    { ...PLAIN_JOB, name: 'root', schedule: '@manually' },
    { ...PLAIN_JOB, name: 'parent', schedule: '', after: ['root'], tags: { absent: 'x' }, startWithinMs: 1_000 },
    { ...PLAIN_JOB, name: 'child', schedule: '@every 2s', after: ['parent'] },
  ];
  const succeededJobs = new Set<string>();
  let workflow = '';
  world.onCommitted = (state, _command, events) => {
    for (const event of events) {
      if (event.type !== 'run-ended') continue;
      if (event.state === 'succeeded') succeededJobs.add(event.job);
      if (event.job === 'root') workflow = findRun(state, event.run)?.workflow?.id ?? '';
    }
  };
  await world.levels.untilRaised();
  await submit({ type: 'put-jobs', jobs: jobs.map((job) => ({ job, runOnCreate: false })) }, 1_000);
  await submit({ type: 'run-job', name: 'root' }, 30_000);
  assert.deepEqual([...succeededJobs], ['root']);

  await submit({ type: 'mark-step', workflow, step: 'parent', as: 'succeeded', reason: '' }, 10_000);

  assert.ok(succeededJobs.has('child'));
});
