/** All three servers' clocks jump together, as with a shared time source or a suspended host. */
import assert from 'node:assert/strict';
import { seededRandom } from '../../../src/base/random.ts';
import { test } from '../../helpers/slow.ts';
import { stateOf } from '../runtime/node-status.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { Workload } from '../workload/workload.ts';

const JUMP_MS = 8 * 3_600_000;

async function afterJump() {
  const world = await healthyWorld(1, { voters: 3, agents: 0 });
  const workload = new Workload(world);
  await world.levels.untilRaised();
  const job = { ...PLAIN_JOB, name: 'tick', schedule: '@every 5s' };
  workload.submit(world.steadyLeader, workload.make({ type: 'put-job', job, runOnCreate: false }));
  await world.runFor(1_000);
  world.skipTime(JUMP_MS, 'jump');
  const expectBehind = (expectedMs: number): void => {
    const behindMs = world.clock.now() - stateOf(world.steadyLeader).meta.loggedMs;
    assert.ok(Math.abs(behindMs - expectedMs) < 8_000, `logged time is ${behindMs} ms behind`);
  };
  return { world, expectBehind };
}

test('schedules keep their time through a brief jump of all clocks, even if the leader restarts', {
  slow: true,
}, async () => {
  const { world, expectBehind } = await afterJump();
  const leader = world.steadyLeader;

  await world.runFor(6_000);
  leader.crash(seededRandom(1), 'prefix');
  leader.start();
  await world.runFor(20_000);
  expectBehind(JUMP_MS);
  world.skipTime(-JUMP_MS, 'jump');
  await world.runFor(20_000);

  expectBehind(0);
});

test('a lasting jump is pending under each leader, and a failover does not restart its minute', {
  slow: true,
}, async () => {
  const { world, expectBehind } = await afterJump();
  const pendingHours = new Set<number>();
  world.onCommitted = (_state, command) => {
    if (command) pendingHours.add(Math.round((command.pendingJumpMs ?? 0) / 3_600_000));
  };

  await world.runFor(40_000);
  world.steadyLeader.crash(seededRandom(1), 'prefix');
  await world.runFor(18_000);
  expectBehind(JUMP_MS);
  assert.deepEqual([...pendingHours], [8]);
  await world.runFor(14_000);

  expectBehind(0);
});
