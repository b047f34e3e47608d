import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SystemClock } from '../../src/base/system-clock.ts';
import { silentLog } from '../../src/base/telemetry.ts';
import { loadDamage } from '../../src/node/consensus-damage.ts';
import type { DamagedPart } from '../../src/store/damage.ts';
import { MemoryDrive } from '../store/memory-disk.ts';

test('a damaged state is removed only when the state is healed, since it may be the last copy', async () => {
  const disk = new MemoryDrive({ label: '/data', clock: new SystemClock() }).open();
  await (await disk.openStorage('state')).close();
  const { save } = await loadDamage({
    disk,
    self: { node: 's1' },
    system: { log: silentLog },
    backend: { send() {} },
    opened: { damage: null, kept: 'state' },
    logStore: { hardState: { commit: 7 } },
  } as never);
  const storagesAfter = async (part: DamagedPart, isHealed: boolean): Promise<readonly string[]> => {
    await new Promise<void>((resolve) => save({ part, isHealed, cause: 'a bad block', foundMs: 0 }, resolve));
    return disk.storageNames();
  };

  assert.deepEqual(await storagesAfter('state', false), ['state']);
  assert.deepEqual(await storagesAfter('log', true), ['state']);
  assert.deepEqual(await storagesAfter('state', true), []);
});
