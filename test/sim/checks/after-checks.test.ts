import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptIdOf, runIdOf } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { CAUSE } from '../../../src/jobs/run.ts';
import type { State } from '../../../src/scheduler/state/core/state.ts';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { findRun } from '../../../src/scheduler/state/model/run-lookup.ts';
import { findWorkflow } from '../../../src/scheduler/state/model/workflow-views.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';
import { AfterChecks } from './after-checks.ts';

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
  const { succeededJobs } = await markMissedParent({ type: 'run-job', name: 'root' });

  assert.ok(succeededJobs.has('child'));
});

test("a mark in the backfill of an earlier date does not excuse the start of today's run", async () => {
  const backfill = { name: 'root', times: [Date.UTC(2020, 0, 1)], parallel: 1, waitsForWorkflows: false };
  const { world, mark, succeededJobs } = await markMissedParent({ type: 'start-backfill', ...backfill });
  const state = world.steadyLeader.running?.consensus?.state as State;
  assert.equal(findWorkflow(state, mark.workflow)?.marks, 1);
  const uid = state.get(keys.name('child'))?.uid ?? '';
  const second = Math.floor(state.meta.loggedMs / 1_000);
  const waiting = Array.from({ length: 45 }, (_, ago) => runIdOf(uid, CAUSE.schedule, (second - ago) * 1_000)).find(
    (run) => findRun(state, run) !== undefined,
  );
  assert.ok(waiting !== undefined);
  const checks = new AfterChecks(world.invariants.ledger);

  checks.recordMark(mark, state);

  const start = { type: 'assigned', execution: attemptIdOf(waiting, 0, 1), node: '', session: 1, term: 1 } as const;
  assert.throws(() => checks.record(state, start), /child is still waiting for parent/);
  assert.ok(!succeededJobs.has('child'));
});

async function markMissedParent(start: Intent) {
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
  await submit(start, 30_000);
  assert.deepEqual([...succeededJobs], ['root']);
  const mark = { type: 'mark-step', workflow, step: 'parent', as: 'succeeded', reason: '' } as const;
  await submit(mark, 10_000);
  return { world, mark, succeededJobs };
}
