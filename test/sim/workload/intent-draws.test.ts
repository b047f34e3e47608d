import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bySize } from '../../helpers/size.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { INTENT_TYPES } from './intent-draws.ts';
import { Workload } from './workload.ts';

/** After `SECONDS_MIN`, the test ends as soon as every request type (intent) has succeeded. */
const SECONDS_MIN = bySize({ quick: 0, all: 0, long: 120 });
const SECONDS_MAX = 120;

test('the simulated workload completes every type of write request except restores and saves', async () => {
  const world = await healthyWorld(1, { operateEveryMs: 100, voters: bySize({ quick: 1, all: 1, long: 3 }) });
  const workload = new Workload(world);
  const missing = () => INTENT_TYPES.filter((type) => !workload.done.has(type));

  workload.start();
  workload.changeAgents(500);
  await world.runFor(SECONDS_MIN * 1_000);
  for (let second = SECONDS_MIN; second < SECONDS_MAX && missing().length > 2; second += 1) await world.runFor(1_000);

  // Only a new cluster accepts a restore; see `disaster-recovery.test.ts`. Only workers can save a checkpoint.
  assert.deepEqual(missing(), ['save-checkpoint', 'restore']);
});
