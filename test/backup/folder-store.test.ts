import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { openFolderStore } from '../../src/backup/system-folder-store.ts';

const HOUR_MS = 3_600_000;
const folder = await mkdtemp(join(tmpdir(), 'carillon-folder-'));
after(() => rm(folder, { recursive: true }));

test('a new backup removes day-old partial files, but not one that another server is writing', async () => {
  const [recentFile, staleFile] = ['.carillon-dev-now.part', '.carillon-dev-then.part'];
  for (const name of [recentFile, staleFile]) await writeFile(join(folder, name), 'half');
  const yesterday = new Date(Date.now() - 25 * HOUR_MS);
  await utimes(join(folder, staleFile), yesterday, yesterday);

  await openFolderStore(folder).put('carillon-dev.gz', completeStream(), new AbortController().signal);

  assert.deepEqual((await readdir(folder)).sort(), [recentFile, 'carillon-dev.gz']);
  assert.equal(await text(openFolderStore(folder).read('carillon-dev.gz')), 'whole');
});

test('an interrupted backup leaves no file', async () => {
  const before = await readdir(folder);

  await assert.rejects(
    openFolderStore(folder).put('broken.gz', interruptedStream(), new AbortController().signal),
    /the end/,
  );

  assert.deepEqual(await readdir(folder), before);
});

test('removing a backup succeeds even if another server has already removed it', async () => {
  const store = openFolderStore(join(folder, 'shared'));
  const initialListing = await store.list('');
  for (const name of ['dev-old.gz', 'dev-new.gz', 'other.gz'])
    await store.put(name, completeStream(), new AbortController().signal);

  await store.remove('dev-old.gz');
  await store.remove('dev-old.gz');

  assert.deepEqual([initialListing, await store.list('dev-')], [[], [{ name: 'dev-new.gz', bytes: 5 }]]);
});

async function* interruptedStream(): AsyncGenerator<Uint8Array> {
  yield* completeStream();
  throw new Error('the end');
}

async function* completeStream(): AsyncGenerator<Uint8Array> {
  yield Buffer.from('whole');
}
