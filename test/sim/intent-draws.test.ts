import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INTENT_TYPES } from './intent-draws.ts';
import { quietWorld } from './quiet-world.ts';
import { Workload } from './workload.ts';

test('clients of the simulated world get done whatever the product can be asked for', async () => {
  const world = await quietWorld(1, { operateEveryMs: 100 });
  const workload = new Workload(world);

  workload.start();
  workload.changeAgents(500);
  await world.runFor(120_000);

  // Only a new cluster takes a backup: `way-back.test.ts`.
  assert.deepEqual([...INTENT_TYPES.filter((type) => !workload.done.has(type))], ['restore']);
});
