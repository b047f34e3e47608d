import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { ClassicLevel } from 'classic-level';
import { Reclaimer } from '../../src/store/level-reclaimer.ts';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import type { Write } from '../../src/store/storage.ts';
import { sizeOfFolder } from '../../src/store/system-disk-space.ts';
import { parseTableFiles, splitKeys, toleratedBytes } from '../../src/store/table-files.ts';
import { until } from '../helpers/dev-node.ts';
import { test } from '../helpers/slow.ts';
import { ALL, put, scan, scanKeys, write } from '../suites/storage-calls.ts';

const MIB = 2 ** 20;
const KEYS = Array.from({ length: 600 }, (_, number) => `run/${1_000 + number}`);
const DELETIONS = KEYS.map((key): Write => ({ type: 'delete', key }));

/** Writes 12 MB between two small rows, then `last`, and opens the store again. */
async function setup(context: TestContext, last: readonly Write[]) {
  const path = await mkdtemp(join(tmpdir(), 'carillon-reclaim-'));
  const earlier = await openLevelStorage(path, MIB);
  for (let from = 0; from < KEYS.length; from += 100) {
    const rows = KEYS.slice(from, from + 100).map((key): Write => ({ type: 'put', key, value: randomBytes(20_000) }));
    await write(earlier, ...rows);
  }
  await write(earlier, put('a', '1'), put('z', '2'), ...last);
  await earlier.close();
  const disk = { freeBytes: 20 * MIB, reserveBytes: 0, warnings: [] as string[] };
  const freeBytes = async (): Promise<number> => disk.freeBytes;
  const onNoSpace = async (garbageBytes: number): Promise<void> => {
    if (garbageBytes > 6 * MIB) disk.freeBytes += disk.reserveBytes;
  };
  const log = { warn: (text: string) => void disk.warnings.push(text) };
  const storage = await openLevelStorage(path, MIB, { freeBytes, onNoSpace, log, intervalMs: 5 });
  context.after(() => storage.close().then(() => rm(path, { recursive: true })));
  return {
    storage,
    disk,
    untilFreed: () => until('the space is free', async () => (await sizeOfFolder(path)) < 2 * MIB || undefined),
    async assertNotFreed(why: RegExp) {
      assert.match(await until('a warning is logged', async () => disk.warnings[0]), why);
      assert.ok((await sizeOfFolder(path)) > 6 * MIB);
    },
  };
}

test('a compaction that does not fit on the disk asks for the reserve', async (context) => {
  const { storage, disk, untilFreed } = await setup(context, DELETIONS);
  Object.assign(disk, { freeBytes: MIB, reserveBytes: 20 * MIB });

  storage.startReclaiming?.();

  await untilFreed();
});

test('an idle store frees the space of rows deleted before a restart, once a step fits on the disk', async (context) => {
  const { storage, disk, untilFreed, assertNotFreed } = await setup(context, DELETIONS);
  disk.freeBytes = MIB;
  storage.startReclaiming?.();
  await assertNotFreed(/compaction needs up to \d+ MiB more/);

  disk.freeBytes = 8 * MIB;

  await untilFreed();
  assert.deepEqual(await scan(storage, ALL), ['a=1', 'z=2']);
});

test('the samples of table files leave at most one row in the native memory of each iterator', async (context) => {
  const { storage } = await setup(context, []);
  const lastChunks: number[] = [];
  const { iterator: open } = ClassicLevel.prototype;
  context.mock.method(ClassicLevel.prototype, 'iterator', function (this: ClassicLevel, options: object) {
    const iterator = open.call(this, options);
    const [reads, close] = [context.mock.method(iterator, 'nextv').mock, iterator.close.bind(iterator)];
    iterator.close = async () => {
      lastChunks.push((await reads.calls.at(-1)?.result)?.length ?? 0);
      await close();
    };
    return iterator;
  });

  storage.startReclaiming?.();

  await until('a file is sampled', async () => lastChunks.length > 0 || undefined);
  assert.equal(Math.max(...lastChunks), 1);
});

test('a store frees the space of rows that were replaced with small ones', { slow: true }, async (context) => {
  const { storage, untilFreed } = await setup(context, []);

  await write(storage, ...KEYS.map((key) => put(key, 'small')));

  await untilFreed();
  assert.deepEqual(await scan(storage, ALL), ['a=1', ...KEYS.map((key) => `${key}=small`), 'z=2']);
});

test('rows deleted during a snapshot are freed after it has closed', { slow: true }, async (context) => {
  const { storage, disk, untilFreed, assertNotFreed } = await setup(context, []);
  const snapshot = storage.snapshot();
  await write(storage, ...DELETIONS);
  disk.freeBytes = 8 * MIB;
  await assertNotFreed(/cancel the backup/);
  assert.deepEqual(await scanKeys(snapshot, ALL), ['a', ...KEYS, 'z']);

  snapshot.close();

  await untilFreed();
});

test('a busy store on a small disk keeps every compaction small', { slow: true }, async (context) => {
  const path = await mkdtemp(join(tmpdir(), 'carillon-reclaim-'));
  const storage = await openLevelStorage(path, 8 * MIB, { freeBytes: async () => 500 * MIB, intervalMs: 3_600_000 });
  context.after(() => storage.close().then(() => rm(path, { recursive: true })));
  const [keys, value] = [KEYS.slice(0, 150), randomBytes(MIB)];

  for (const key of keys) await write(storage, put('a', key), { type: 'put', key, value }, put('z', key));

  assert.equal(new TextDecoder().decode(storage.get('a')), keys.at(-1));
  assert.deepEqual(await scanKeys(storage, ALL), ['a', ...keys, 'z']);
  const log = await readFile(join(path, 'LOG'), 'utf8');
  const sizesMib = [...log.matchAll(/Compacted .* => (\d+) bytes/g)].map(([, bytes]) => Number(bytes) / MIB);
  assert.ok(sizesMib.length > 0 && Math.max(...sizesMib) < 36, `compactions wrote ${sizesMib.map(Math.round)} MiB`);
});

test('a busy store tolerates more garbage than an idle one, and both less on a full disk', () => {
  const toleratedMib = (freeMib: number): number[] =>
    [true, false].map((isBusy) => toleratedBytes(1_000 * MIB, freeMib * MIB, isBusy) / MIB);

  assert.deepEqual([...toleratedMib(100_000), ...toleratedMib(100)], [500, 100, 50, 5]);
});

test('a key is split only if neighbouring files of one level share it', () => {
  const lines = [
    ...['--- level 0 ---', '--- level 1 ---', " 7:10['a' @ 1 : 1 .. 'b' @ 9 : 0]", " 8:20['b' @ 2 : 1 .. 'c' @ 8 : 1]"],
    ...['--- level 2 ---', " 3:30['c' @ 3 : 1 .. 'd' @ 4 : 1]"],
  ];

  assert.deepEqual(splitKeys(parseTableFiles(lines.join('\n'))), ['b']);
});

test('an early merge is considered only after 12 MiB of writes', async (context) => {
  const freeBytes = context.mock.fn(async () => 100_000 * MIB);
  const store = { label: 'state', level: () => assert.fail(), rewrite: async () => {} };
  const reclaimer = new Reclaimer(store, { freeBytes, intervalMs: 3_600_000 });
  context.after(() => reclaimer.stop());
  const checksAfter = async (mib: number): Promise<number> => {
    reclaimer.countWrites([{ type: 'put', key: 'a', value: new Uint8Array(mib * MIB) }]);
    await setImmediate();
    return freeBytes.mock.callCount();
  };

  assert.deepEqual([await checksAfter(11), await checksAfter(1), await checksAfter(1)], [0, 1, 1]);
});
