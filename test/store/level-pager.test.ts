import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ClassicLevel } from 'classic-level';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import type { Storage, Write } from '../../src/store/storage.ts';
import { ALL, key, put, scan, write } from '../suites/storage-calls.ts';

const KEYS = Array.from({ length: 150 }, (_, number) => key(number));

async function setup(context: TestContext) {
  const path = await mkdtemp(join(tmpdir(), 'carillon-pager-'));
  const storage = await openLevelStorage(path);
  const level = new ClassicLevel(path, { multithreading: true });
  await level.open();
  context.after(async () => {
    await level.close();
    await storage.close();
    await rm(path, { recursive: true });
  });
  return { storage, compact: (name: string) => level.compactRange(name, name) };
}

/** Starts a scan whose iterator stays open until the returned function is called. */
function slowScan(storage: Storage, context: TestContext): () => ReturnType<typeof scan> {
  const { iterator } = ClassicLevel.prototype;
  let resume = (): void => {};
  const resumed = new Promise<void>((resolve) => {
    resume = resolve;
  });
  context.mock.method(ClassicLevel.prototype, 'iterator', function (this: ClassicLevel, options: object) {
    const opened = iterator.call(this, options);
    const all = opened.all.bind(opened);
    return Object.assign(opened, { all: () => resumed.then(() => all()) });
  });
  const rows = scan(storage, ALL);
  return () => {
    resume();
    return rows;
  };
}

for (const read of ['snapshot', 'scan'])
  test(`a row that changes during a ${read} keeps its new value through compactions`, async (context) => {
    const { storage, compact } = await setup(context);
    // Flushes two files to level 2, and one to level 1.
    for (const names of [[key(0)], [key(149)], KEYS]) {
      await write(storage, ...names.map((name) => put(name, 'old')));
      await compact(' ');
    }
    const finishRead = read === 'scan' ? slowScan(storage, context) : scan.bind(null, storage.snapshot(), ALL);
    const rows = KEYS.map((name): Write => ({ type: 'put', key: name, value: randomBytes(20_000) }));
    await write(storage, put('a', ''), ...rows);

    // Merges the rows into two files of level 1, and then the first of them into level 2.
    await compact('a');
    await compact(key(0));

    const stale = KEYS.filter((name) => storage.get(name)?.length !== 20_000);
    assert.deepEqual(
      await finishRead(),
      KEYS.map((name) => `${name}=old`),
    );
    assert.deepEqual(stale, []);
  });

test('a snapshot returns the same pages as a scan, in any order and even if it is closed meanwhile', async (context) => {
  const { storage } = await setup(context);
  await write(storage, ...['b', 'c', 'd', 'e'].map((name) => put(name, name)));
  const bounds = ['', 'b', 'b\0', 'c', 'c\0', 'd\0', 'e', 'e\0', 'z'];
  const ranges = [1, 2, 9].flatMap((limit) =>
    bounds
      .slice(1)
      .reverse()
      .flatMap((to) => bounds.flatMap((from) => [false, true].map((reverse) => ({ from, to, limit, reverse })))),
  );
  const expected = await Promise.all(ranges.map((range) => scan(storage, range)));
  const snapshot = storage.snapshot(['', 'c']);
  await write(storage, put('a', 'later'), { type: 'delete', key: 'c' });

  const pages = Promise.all(ranges.map((range) => scan(snapshot, range)));
  snapshot.close();

  assert.deepEqual(await pages, expected);
});
