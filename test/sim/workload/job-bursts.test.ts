import assert from 'node:assert/strict';
import { test } from '../../helpers/slow.ts';
import { Faults } from '../faults/faults.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { JobBursts } from './job-bursts.ts';
import { Workload } from './workload.ts';

test('simulated bursts reach the head start, held results, and an election during a deferral', {
  slow: true,
}, async () => {
  const paths = ['head starts', 'held results', 'deferrals', 'deferrals ended by an election'] as const;
  const world = await healthyWorld(3, { burstJobs: 24, burstFaultShare: 1, outageMsMax: 2_000 });
  const bursts = new JobBursts(world, new Workload(world), new Faults(world));
  const unreached = (): readonly string[] => paths.filter((path) => bursts.counts[path] === undefined);

  bursts.start();
  await world.run(() => unreached().length === 0 || world.clock.monotonic() > 60_000);

  assert.deepEqual(unreached(), []);
});
