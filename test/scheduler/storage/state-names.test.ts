import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { silentLog } from '../../../src/base/telemetry.ts';
import {
  findStateToSave,
  pointToState,
  readStateNames,
  repairPointer,
} from '../../../src/scheduler/storage/state-names.ts';
import type { Disk } from '../../../src/store/disk.ts';
import { MemoryDrive } from '../../store/memory-disk.ts';

/** A disk on which the damaged `state` is being rebuilt as `state-0`. */
async function rebuildingDisk(): Promise<Disk> {
  const disk = new MemoryDrive({ label: '/data', clock: new SystemClock() }).open();
  for (const name of ['state', 'state-0']) await (await disk.openStorage(name)).close();
  await pointToState(disk, 'state-0', 'state');
  return disk;
}

test('jobs are saved from the retained damaged state until the rebuild has removed it', async () => {
  const disk = await rebuildingDisk();
  assert.equal(await findStateToSave(disk), 'state');

  await disk.removeStorage('state');

  assert.equal(await findStateToSave(disk), 'state-0');
});

test('repairing the pointer file during a rebuild retains the damaged state', async () => {
  const disk = await rebuildingDisk();
  await pointToState(disk, 'stabe-0', 'state');

  await repairPointer(disk, silentLog);

  assert.deepEqual(await readStateNames(disk), { name: 'state-0', kept: 'state' });
});
