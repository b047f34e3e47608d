import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SystemClock } from '../../src/base/system-clock.ts';
import { silentLog } from '../../src/base/telemetry.ts';
import { DAY_MS } from '../../src/base/time-units.ts';
import { isCurrent } from '../../src/store/damage.ts';
import { readDamage, writeDamage } from '../../src/store/damage-records.ts';
import { MemoryDrive } from './memory-disk.ts';

const DAMAGE = { part: 'state', cause: 'a bad row', foundMs: 5_000, isHealed: false, storage: 'state-0' } as const;

test('a damage record is ignored if it fails its checksum', async () => {
  const disk = new MemoryDrive({ label: '/data', clock: new SystemClock() }).open();
  await writeDamage(disk, DAMAGE, silentLog);
  assert.deepEqual(await readDamage(disk, 'state'), DAMAGE);

  const text = new TextDecoder().decode(await disk.readFile('damage-state'));
  await disk.replaceFile('damage-state', Buffer.from(text.replace('state-0', 'state-1')));

  assert.equal(await readDamage(disk, 'state'), null);
});

test('damage is reported until it is healed, and for at least a day', () => {
  const reported = (isHealed: boolean): boolean[] =>
    [DAY_MS - 1, DAY_MS].map((ageMs) => isCurrent({ ...DAMAGE, isHealed }, DAMAGE.foundMs + ageMs));

  assert.deepEqual(reported(false), [true, true]);
  assert.deepEqual(reported(true), [true, false]);
});
