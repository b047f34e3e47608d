import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClusterInfoCache } from '../../../src/api/cluster/cluster-info.ts';
import { shortageAmong } from '../../../src/jobs/placement/live-shortage.ts';
import { withPlacement } from '../../../src/scheduler/state/core/apply-context.ts';
import { Machine, makeJob } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

test('a waiting run with a stored payload lacks an executor only if its nodes are too old to receive it', async () => {
  const job = withPlacement(makeJob({}), { storedPayload: { id: 'p', bytes: 70_000 } });
  const shortageAt = async (knownLevel: number) => {
    const machine = new Machine();
    machine.node('n1', { knownLevel });
    const cache = new ClusterInfoCache(diskOf(machine), 'cluster');
    await cache.refresh();
    return shortageAmong(cache.newest.nodes ?? [], job);
  };

  assert.equal((await shortageAt(9))?.incapable, 1);
  assert.equal(await shortageAt(10), undefined);
});
