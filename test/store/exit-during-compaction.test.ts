/** The consensus thread owns the state's LevelDB. An exit frees its block cache, which a running compaction still uses. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { test } from '../helpers/slow.ts';

const PROGRAM = fileURLToPath(new URL('exiting-writer.js', import.meta.url));
const EXITS = 8;

test('a process that exits during a compaction keeps its exit code', { slow: true }, async () => {
  const directory = await temporaryDirectory();

  const endings = Array.from({ length: EXITS }, (_, number) => {
    const { status, signal } = spawnSync(process.execPath, [PROGRAM, join(directory, String(number))]);
    return signal ?? status;
  });

  assert.deepEqual(endings, Array(EXITS).fill(7));
});
