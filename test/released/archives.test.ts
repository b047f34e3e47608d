/** This build replays the continuous-backup archives of released builds to the same rows. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { replay } from '../../src/backup/archive/replay.ts';
import { readSpans } from '../../src/backup/archive/span.ts';
import { openFolderStore } from '../../src/backup/system-folder-store.ts';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

/** A release, its archive, an entry, and the row hash to which the release replays it. */
const POINTS = [
  ['a4a1ec50', 'backups', 281, 1271907181],
  ['a4a1ec50', 'backups', 344, 1967233488],
  ['a4a1ec50', 'kiosk', 16, 1399815092],
  ['841d5fd0', 'backups', 553, 483483981],
  ['841d5fd0', 'backups', 596, 3688226735],
  ['997759ef7', 'backups', 129, 299178565],
] as const;

for (const [commit, archive, untilIndex, hash] of POINTS)
  test(`the archive "${archive}" of release ${commit} replays to the released rows at entry ${untilIndex}`, async (t) => {
    const folder = await temporaryDirectory();
    execFileSync('tar', ['xzf', join(projectRoot(), `test/released/data-${commit}-single.tgz`), '-C', folder]);
    const [span] = await readSpans(openFolderStore(join(folder, commit, archive)));
    const storage = await openLevelStorage(join(folder, 'state'));
    t.after(() => storage.close());
    const options = { openStorage: async () => storage, onProgress() {}, warn: assert.fail };

    const { state, base } = await replay(span ?? assert.fail('no archive'), { untilIndex }, options);

    assert.ok(base.index < untilIndex);
    assert.deepEqual([state.meta.appliedIndex, state.rowHash()], [untilIndex, hash]);
  });
