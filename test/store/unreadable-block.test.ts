import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { isCorruptionError } from '../../src/store/open-error.ts';
import { breakBlocks } from '../helpers/break-blocks.ts';
import { write } from '../suites/storage-calls.ts';

test("a snapshot's range with an unreadable block fails, although more rows follow it", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-block-'));
  const first = await openLevelStorage(directory);
  const contentOf = (key: string): Buffer => Buffer.from((key === 'b' ? 'QZ8317XW' : '') + key.repeat(5_000));
  await write(first, ...[...'abcdefgh'].map((key) => ({ type: 'put', key, value: contentOf(key) }) as const));
  await first.close();
  // Reopening moves the rows into a table.
  await (await openLevelStorage(directory)).close();
  await breakBlocks(directory, 'QZ8317XW');
  const storage = await openLevelStorage(directory);
  t.after(() => storage.close().then(() => rm(directory, { recursive: true })));

  const scanning = promisify(storage.snapshot(['a']).scan)({ from: 'a', to: 'd', limit: 4 });

  await assert.rejects(scanning, isCorruptionError);
});
