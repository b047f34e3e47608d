import assert from 'node:assert/strict';
import { readdir, rm, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { DamageStatus } from '../../src/store/damage-status.ts';
import { openExpendableStore } from '../../src/store/expendable-store.ts';
import type { Storage } from '../../src/store/storage.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { RecordingLog, setup } from '../actors/harness.ts';
import { temporaryDirectory, until } from '../helpers/dev-node.ts';
import { test } from '../helpers/slow.ts';

async function setupStore(t: TestContext) {
  const disk = await openSystemDisk(await temporaryDirectory());
  t.after(() => disk.close());
  const { clock, metrics } = setup();
  const damage = new DamageStatus(clock, metrics);
  const stops: unknown[] = [];
  const options = { disk, clock, damage, log: new RecordingLog(), memoryBytes: 2 ** 20 };
  const open = (): Promise<Storage> =>
    openExpendableStore('output', { ...options, onStopProcess: (error) => stops.push(error) });
  /** Stores a row in a table, and returns the path of a matching file. */
  const fill = async (file: RegExp): Promise<string> => {
    const storage = await open();
    await new Promise((done) => storage.write([{ type: 'put', key: 'a', value: Buffer.from('old') }], done));
    await storage.close();
    await (await open()).close();
    const folder = join(disk.label, 'output');
    return join(folder, (await readdir(folder)).find((name) => file.test(name)) as string);
  };
  return { disk, clock, damage, stops, open, fill };
}

test('a store that has lost a file is set aside and reported; one copy is kept, for a day', {
  slow: true,
}, async (t) => {
  const { disk, clock, damage, open, fill } = await setupStore(t);

  for (const file of [/ldb/, /CURRENT/, /MANIFEST/]) {
    clock.advance(1_000);
    await rm(await fill(file));
    await (await open()).close();

    assert.deepEqual(await disk.storageNames(), ['output', 'output.damaged']);
    assert.deepEqual(
      damage.reports.map(({ foundMs, isHealed }) => [foundMs, isHealed]),
      [[clock.now(), true]],
    );
  }
  clock.advance(24 * 3_600_000);
  await open();
  assert.deepEqual([await disk.storageNames(), damage.reports], [['output'], []]);
});

test('damage that only a read finds stops the node once, and the next start sets the store aside', {
  slow: true,
}, async (t) => {
  const { disk, stops, open, fill } = await setupStore(t);
  await truncate(await fill(/ldb/), 20);
  const damaged = await open();

  assert.equal(damaged.get('a'), undefined);
  assert.match(String(await until('the node stops', async () => stops[0])), /the output store is damaged/);
  await damaged.close();
  await open();

  assert.deepEqual(await disk.storageNames(), ['output', 'output.damaged']);
});
