import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import { putOutput } from '../../src/executors/results/output-store.ts';
import { openZones } from '../../src/jobs/schedule/time/system-zones.ts';
import { resetClock } from '../../src/node/reset-clock.ts';
import { State } from '../../src/scheduler/state/core/state.ts';
import { readDamage, writeDamage } from '../../src/store/damage-records.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { write } from '../suites/storage-calls.ts';

for (const kind of ['MANIFEST', '.ldb'])
  test(`a clock reset sets aside an output store with a damaged ${kind} file`, async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'carillon-reset-'));
    const disk = await openSystemDisk(directory);
    t.after(() => disk.close().then(() => rm(directory, { recursive: true })));
    const output = await disk.openStorage('output');
    await write(output, ...putOutput('execution', Buffer.alloc(1_000), 1));
    await output.close();
    // Reopening moves the rows into a table.
    await (await disk.openStorage('output')).close();
    const file = (await readdir(join(directory, 'output'))).find((name) => name.includes(kind)) ?? assert.fail();
    await writeFile(join(directory, 'output', file), Buffer.alloc(8, 0xff), { flag: 'r+' });
    const state = new State(await disk.openStorage('state'));
    state.setMeta('loggedMs', 2_000);

    await resetClock(disk, state, openZones(), 1_000, silentLog);

    assert.ok((await readdir(directory)).includes('output.damaged'));
    assert.equal((await readDamage(disk, 'output'))?.isHealed, true);
  });

test('a clock reset moves back the time of damage that was found in the false future', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-reset-'));
  const disk = await openSystemDisk(directory);
  t.after(() => disk.close().then(() => rm(directory, { recursive: true })));
  await writeDamage(disk, { part: 'node', cause: 'torn', foundMs: 1_500, isHealed: true }, silentLog);
  await writeDamage(disk, { part: 'log', cause: 'torn', foundMs: 500, isHealed: true }, silentLog);
  const state = new State(await disk.openStorage('state'));
  state.setMeta('loggedMs', 2_000);

  await resetClock(disk, state, openZones(), 1_000, silentLog);

  assert.deepEqual([(await readDamage(disk, 'node'))?.foundMs, (await readDamage(disk, 'log'))?.foundMs], [1_000, 500]);
});
