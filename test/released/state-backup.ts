/** Writes the full backup that a released server would give for its stored state. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { packBackup } from '../../src/backup/state-items.ts';
import { pagesOf } from '../../src/backup/verify/scratch.ts';
import { HASH_KEY } from '../../src/scheduler/state/core/overlay.ts';
import { readMeta } from '../../src/scheduler/state/core/state.ts';
import { CheckedStorage } from '../../src/scheduler/storage/checked-storage.ts';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { backupItems } from '../backup/verify/backup-items.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

/** Returns the path of a backup of the first state in `archive`. */
export async function backUpState(archive: string): Promise<string> {
  const folder = await temporaryDirectory();
  await promisify(execFile)('tar', ['xzf', join(projectRoot(), 'test/released', archive), '-C', folder]);
  const state = readdirSync(folder, { recursive: true, encoding: 'utf8' }).find((path) => path.endsWith('/state'));
  const storage = new CheckedStorage(await openLevelStorage(join(folder, state ?? assert.fail('no state'))));
  const rows = new Map<string, Uint8Array>();
  for await (const page of pagesOf(storage)) for (const { key, value } of page) rows.set(key, value);
  rows.delete(HASH_KEY);
  const file = join(folder, 'backup');
  await writeFile(file, packBackup(backupItems(rows, { featureLevel: readMeta(storage).featureLevel })));
  await storage.close();
  return file;
}
