import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { silentLog } from '../../src/base/telemetry.ts';
import {
  keepReserve,
  type ReserveCircumstances,
  releaseReserveToCompact,
  releaseReserveToStart,
} from '../../src/store/system-disk-reserve.ts';
import { sizeOfFolder } from '../../src/store/system-disk-space.ts';

const MIB = 2 ** 20;

async function setup(context: TestContext) {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-reserve-'));
  context.after(() => rm(directory, { recursive: true }));
  const keep = async (changes: Partial<ReserveCircumstances>): Promise<number> => {
    await keepReserve(directory, { freeBytes: 100 * MIB, minFreeBytes: 2 * MIB, uptimeMs: 0, ...changes });
    return (await sizeOfFolder(directory)) / MIB;
  };
  return { directory, keep };
}

test('the reserve causes no shortage, is smaller on a tiny disk, and is written late on a roomy one', async (context) => {
  const { keep } = await setup(context);

  assert.equal(await keep({ minFreeBytes: 0 }), 0);
  assert.equal(await keep({ freeBytes: 4 * MIB }), 0);
  assert.equal(await keep({ freeBytes: 2 ** 40 }), 0);
  assert.equal(await keep({ freeBytes: 6 * MIB, sizeBytes: 6 * MIB }), 1);
  assert.equal(await keep({ freeBytes: 2 ** 40, uptimeMs: 600_000 }), 2);
  assert.equal(await keep({}), 2);
});

test('the reserve survives an ordinary start, and is released only for a compaction that frees more', async (context) => {
  const { directory, keep } = await setup(context);
  await keep({});

  await releaseReserveToStart(directory, silentLog);
  await releaseReserveToCompact(directory, MIB, silentLog);
  assert.equal(await sizeOfFolder(directory), 2 * MIB);

  await releaseReserveToCompact(directory, 3 * MIB, silentLog);
  assert.equal(await sizeOfFolder(directory), 0);
});
