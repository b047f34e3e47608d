import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { hasBadBlocks } from '../../src/store/level-blocks.ts';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import type { Row, Write } from '../../src/store/storage.ts';
import { test } from '../helpers/slow.ts';

/** Returns a store with a table, whose index is compressed, and a log of several blocks. */
async function filledStore(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-blocks-'));
  after(() => rm(directory, { recursive: true, force: true }));
  for (const length of [300, 20]) {
    const storage = await openLevelStorage(directory);
    const rows = Array.from(
      { length },
      (_, at): Write => ({ type: 'put', key: `run/0000000000/${at}`, value: Buffer.alloc(4_000, at) }),
    );
    await new Promise((done) => storage.write(rows, done));
    await storage.close();
  }
  return directory;
}

for (const kind of ['.ldb', '.log', 'MANIFEST'])
  test(`flipped bits and a truncation are found in a ${kind} file`, { slow: true }, async () => {
    const directory = await filledStore();
    const path = join(directory, (await readdir(directory)).find((name) => name.includes(kind)) ?? '');
    const intact = await readFile(path);
    assert.equal(await hasBadBlocks(directory), false);

    // Denser towards the end, where a table has its filter and indexes. Its last 48 bytes are mostly padding.
    for (let fromEnd = 48; fromEnd <= intact.length; fromEnd = Math.ceil(fromEnd * 1.2)) {
      const at = intact.length - fromEnd;
      await writeFile(path, intact.with(at, (intact[at] as number) ^ 4));
      assert.equal(await hasBadBlocks(directory), true, `byte ${at}`);
    }
    await writeFile(path, intact.subarray(0, -3));
    assert.equal(await hasBadBlocks(directory), true);
  });

test('the unfinished table of an interrupted compaction is ignored', async () => {
  const directory = await filledStore();

  await writeFile(join(directory, '000200.ldb'), 'unfinished');

  assert.equal(await hasBadBlocks(directory), false);
});

test('pages that end at a size still return every row once', async () => {
  const storage = await openLevelStorage(await filledStore());
  const snapshot = storage.snapshot();
  const pages: (readonly Row[])[] = [];

  for (let from = ''; pages.at(-1)?.length !== 0; from = `${pages.at(-1)?.at(-1)?.key}\0`) {
    const range = { from, to: '\x7f', limit: 1_000, enoughBytes: 100_000 };
    pages.push(await new Promise((resolve) => snapshot.scan(range, (_, rows) => resolve(rows))));
  }
  await storage.close();

  assert.ok(pages.every((rows) => rows.length < 100));
  assert.equal(pages.flat().length, 300);
});
