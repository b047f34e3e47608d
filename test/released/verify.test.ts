/** The states that released builds have stored pass `carillon backup show --verify`. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { packBackup } from '../../src/backup/state-items.ts';
import { pagesOf } from '../../src/backup/verify/scratch.ts';
import { HASH_KEY } from '../../src/scheduler/state/core/overlay.ts';
import { readMeta } from '../../src/scheduler/state/core/state.ts';
import { CheckedStorage } from '../../src/scheduler/storage/checked-storage.ts';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { backupItems } from '../backup/verify/backup-items.ts';
import { carillon } from '../cli/cli.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

const RELEASED = join(projectRoot(), 'test', 'released');

for (const archive of readdirSync(RELEASED).filter((name) => /^data-.*\.tgz$/.test(name)))
  test(`the state in ${archive} is consistent`, async () => {
    const folder = await temporaryDirectory();
    await promisify(execFile)('tar', ['xzf', join(RELEASED, archive), '-C', folder]);
    const state = readdirSync(folder, { recursive: true, encoding: 'utf8' }).find((path) => path.endsWith('/state'));
    const file = join(folder, 'backup');
    await backUp(join(folder, state ?? assert.fail('no state')), file);

    const { code, out, error } = await carillon(['backup', 'show', file, '--verify', '--json']);

    assert.equal(error, '');
    const { counts, verification } = JSON.parse(out);
    assert.deepEqual([code, verification], [0, { checked: true, violation_count: 0, violations: [] }]);
    assert.ok(counts.runs > 0);
  });

async function backUp(directory: string, file: string): Promise<void> {
  const storage = new CheckedStorage(await openLevelStorage(directory));
  const rows = new Map<string, Uint8Array>();
  for await (const page of pagesOf(storage)) for (const { key, value } of page) rows.set(key, value);
  rows.delete(HASH_KEY);
  await writeFile(file, packBackup(backupItems(rows, { featureLevel: readMeta(storage).featureLevel })));
  await storage.close();
}
