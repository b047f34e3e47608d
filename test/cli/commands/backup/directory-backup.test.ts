import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { directoryBackup } from '../../../../src/cli/commands/backup/directory-backup.ts';
import { POINTER_FILE } from '../../../../src/scheduler/storage/state-names.ts';

test("a backup from a newer version's data directory is refused", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-newer-'));
  t.after(() => rm(directory, { recursive: true }));
  await writeFile(join(directory, 'node.json'), JSON.stringify({ format: 99 }));
  await writeFile(join(directory, POINTER_FILE), 'state\n\nformat 2');

  await assert.rejects(
    directoryBackup(directory, '1.0.0', () => {}),
    { code: 'newer-directory' },
  );
});
