import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isExpectedFailure } from './expected-failure.ts';
import { PLAIN_JOB } from './job-draws.ts';
import { quietWorld } from './quiet-world.ts';
import type { SimNode } from './sim-node.ts';
import { Workload } from './workload.ts';

test('the simulator counts a run whose only node stays away, and excuses no other kind of miss', async () => {
  const world = await quietWorld(1, { voters: 1, agents: 2 });
  const agent = world.nodes.find(({ config }) => config.tags['zone'] === 'far') as SimNode;
  const workload = new Workload(world);
  const job = {
    ...PLAIN_JOB,
    name: 'job',
    schedule: '@manually',
    tags: { zone: 'far' },
    targets: null,
    startWithinMs: null,
  };
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }));
  await world.runFor(2_000);
  let excused = {};
  world.onCommitted = (state, _command, events) => {
    const ended = events.find((event) => event.type === 'run-ended');
    if (ended === undefined) return;
    excused = {
      neverRefused: isExpectedFailure(state, ended, undefined),
      tooEarly: isExpectedFailure(state, ended, state.meta.loggedMs - 119_000),
      otherReason: isExpectedFailure(state, { ...ended, reason: 'window-passed' }, 0),
    };
  };

  agent.isDead = true;
  agent.crash(() => 0, 'prefix');
  workload.submit(world.steadyLeader, workload.make({ type: 'run-job', name: 'job' }));
  await world.runFor(130_000);

  assert.equal(world.trace.expectedFailures, 1, 'if the bug is fixed, delete expected-failure.ts and this test');
  assert.deepEqual(excused, { neverRefused: false, tooEarly: false, otherReason: false });
});
