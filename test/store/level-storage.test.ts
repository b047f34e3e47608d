import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { ClassicLevel } from 'classic-level';
import { openLevelStorage } from '../../src/store/level-storage.ts';
import { isCorruptionError } from '../../src/store/open-error.ts';
import { ALL, hasCode, put, scan, text, write } from '../suites/storage-calls.ts';

const run = promisify(execFile);

async function setup(context: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-level-'));
  context.after(() => rm(directory, { recursive: true, force: true }));
  return join(directory, 'state');
}

test('a second thread reads what the first thread has written while both have the database open', async (context) => {
  const path = await setup(context);
  const storage = await openLevelStorage(path);
  await write(storage, put('early', '1'));
  const worker = new Worker(new URL('./fixtures/reader.worker.js', import.meta.url), { workerData: path });
  const readInWorker = async (key: string): Promise<unknown> => {
    worker.postMessage(key);
    return (await once(worker, 'message'))[0];
  };
  await once(worker, 'message');

  assert.equal(await readInWorker('early'), '1');
  await write(storage, put('late', '2'));
  assert.equal(await readInWorker('late'), '2');

  worker.postMessage(null);
  await once(worker, 'exit');
  await write(storage, put('later', '3'));
  await storage.close();
});

test('batches submitted during a write are grouped into the next write', async (context) => {
  const storage = await openLevelStorage(await setup(context));
  const completions: { readonly name: number; readonly turn: number }[] = [];
  let turn = 0;
  const countTurns = (): void => {
    turn += 1;
    if (completions.length < 1_000) setImmediate(countTurns);
  };
  setImmediate(countTurns);

  await Promise.all(
    Array.from(
      { length: 1_000 },
      (_, name) =>
        new Promise<void>((resolve) => {
          storage.write([put(`k${name}`, 'x')], () => {
            completions.push({ name, turn });
            resolve();
          });
        }),
    ),
  );

  const groups = new Set(completions.map((completion) => completion.turn));
  assert.deepEqual(
    completions.map((completion) => completion.name),
    Array.from({ length: 1_000 }, (_, name) => name),
  );
  assert.ok(groups.size <= 3, `${groups.size} groups`);
  await storage.close();
});

test('after the first failed write every write and read fails', async (context) => {
  const path = await setup(context);
  const script = fileURLToPath(new URL('./fixtures/full-disk.js', import.meta.url));

  // Simulate a full disk by limiting files to 128 KiB (256 blocks of 512 bytes).
  const { stdout } = await run('/bin/sh', ['-c', 'ulimit -f 256; exec "$0" "$@"', process.execPath, script, path]);

  assert.equal(stdout.trim(), 'done storage-failed storage-failed storage-failed storage-failed storage-failed');
});

test('failure to create the directory is reported with its path', async (context) => {
  const path = await setup(context);
  await writeFile(path, 'a file');

  await assert.rejects(
    openLevelStorage(join(path, 'state')),
    (error: Error) => hasCode('directory-unusable')(error) && error.message.includes(path),
  );
});

test('a storage stays readable when the thread that opened it first closes it', async (context) => {
  const script = fileURLToPath(new URL('./fixtures/first-closes.js', import.meta.url));
  // Makes glibc overwrite freed memory, so that using it crashes.
  const env = { ...process.env, MALLOC_PERTURB_: '165' };

  const { stdout } = await run(process.execPath, [script, await setup(context)], { env, timeout: 50_000 });

  assert.equal(stdout, '1000');
});

test('handles that open and close at the same time release the database', async (context) => {
  const path = await setup(context);
  const handles = await Promise.all([1, 2, 3].map(() => openLevelStorage(path)));

  await Promise.all(handles.map((handle) => handle.close()));

  const exclusive = new ClassicLevel(path);
  await assert.doesNotReject(exclusive.open());
  await exclusive.close();
});

test('a scan in progress completes even if its snapshot is closed, and the storage stays usable', async (context) => {
  const storage = await openLevelStorage(await setup(context));
  await write(storage, ...Array.from({ length: 100 }, (_, index) => put(`row/${index}`, 'x'.repeat(20_000))));
  const snapshot = storage.snapshot();

  const page = new Promise((resolve) =>
    snapshot.scan({ from: '', to: '~', limit: 200 }, (error, rows) => resolve(error ?? rows.length)),
  );
  snapshot.close();

  assert.equal(await page, 100);
  await write(storage, put('later', '1'));
  await storage.close();
});

test('corruption that a snapshot scan finds leaves the store usable', async (context) => {
  const path = await setup(context);
  const first = await openLevelStorage(path);
  await write(first, put('old', 'x'.repeat(1_000)));
  await first.close();
  const storage = await openLevelStorage(path);
  const table = (await readdir(path)).find((name) => name.endsWith('.ldb')) ?? assert.fail('no table');
  await writeFile(join(path, table), Buffer.alloc(8, 0xff), { flag: 'r+' });

  await assert.rejects(scan(storage.snapshot(), ALL), isCorruptionError);

  await write(storage, put('recent', '1'));
  assert.equal(text(storage.get('recent')), '1');
  await storage.close();
});
