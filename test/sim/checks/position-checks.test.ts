import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Intent } from '../../../src/scheduler/state/model/intent.ts';
import { healthyWorld } from '../runtime/quiet-world.ts';
import { PLAIN_JOB } from '../workload/job-draws.ts';
import { submitAndWait } from '../workload/pause.ts';
import { Workload } from '../workload/workload.ts';

test('the simulator checks the stream position of a restored job, and of its recreations', async () => {
  const world = await healthyWorld(1, { voters: 1, agents: 0 });
  const workload = new Workload(world);
  await world.levels.untilRaised();
  const submit = (intent: Intent) => submitAndWait(world, workload, workload.make(intent), intent.type);
  const job = { ...PLAIN_JOB, name: 'reader', natsStream: 'ORDERS' };
  const restoredAt = (storedMs: number) => ({
    remains: { stream: { cursor: { stream: 'ORDERS', sequence: storedMs, storedMs }, ledger: null } },
  });

  for (const position of [restoredAt(5), {}, restoredAt(3), restoredAt(8), {}]) {
    await submit({ type: 'put-job', job, runOnCreate: false, ...position });
    await submit({ type: 'delete-job', name: job.name });
  }

  assert.equal(world.invariants.positions.count, 5);
});
