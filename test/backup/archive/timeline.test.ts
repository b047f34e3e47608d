import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Timeline } from '../../../src/backup/archive/timeline.ts';
import type { StoredBackup } from '../../../src/backup/catalog.ts';
import { openFolderStore } from '../../../src/backup/system-folder-store.ts';

test('a replay starts only from a full backup of its own cluster in data format 2', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-timeline-'));
  t.after(() => rm(folder, { recursive: true }));
  const timeline = new Timeline(openFolderStore(folder), { cluster: 'shop', uuid: 'own' });
  const heads = { full: {}, foreign: { uuid: 'other' }, partial: { isJobsOnly: true }, old: { dataFormat: 1 } };
  const backups = Object.entries(heads).map(
    ([name, head], index) => ({ name, atMs: 1, head: { uuid: 'own', dataFormat: 2, index, ...head } }) as StoredBackup,
  );

  const bases = await timeline.bases(backups);

  assert.deepEqual(
    bases.map(({ name }) => name),
    ['full'],
  );
});
