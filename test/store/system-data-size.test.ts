import assert from 'node:assert/strict';
import files, { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { POINTER_FILE } from '../../src/scheduler/storage/state-names.ts';
import { DataSize, sizeOfFolder } from '../../src/store/system-disk-space.ts';

test('the parts cover the whole directory, including nested and unknown folders', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-size-'));
  after(() => rm(directory, { recursive: true }));
  const folders = { 'log.journal': 700, 'state-2': 50, node: 3, 'kept/attempt': 9_999, 'unknown/a/b': 100 };
  await writeFile(join(directory, 'reserve'), Buffer.alloc(20));
  await symlink('.', join(directory, 'loop'));
  for (const [folder, bytes] of Object.entries(folders)) {
    await mkdir(join(directory, folder), { recursive: true });
    await writeFile(join(directory, folder, '000001'), Buffer.alloc(bytes));
  }
  await writeFile(join(directory, POINTER_FILE), 'state-2');
  const gauges: unknown[] = [];
  const metrics = { gauge: (name: string, value: number, labels?: object) => gauges.push([name, value, labels]) };

  await new DataSize(directory, metrics, { warn: (message) => assert.fail(message) }).measure();

  assert.deepEqual(gauges, [
    ['carillon_data_bytes', 700, { part: 'log' }],
    ['carillon_data_bytes', 50, { part: 'state' }],
    ['carillon_data_bytes', 3, { part: 'results' }],
    ['carillon_data_bytes', 9_999, { part: 'kept' }],
    ['carillon_data_bytes', 20, { part: 'reserve' }],
    ['carillon_data_bytes', 100 + 'state-2'.length + '.'.length, { part: 'other' }],
  ]);
});

test('a part that cannot be measured is logged, and the other parts are still reported', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-size-'));
  after(() => rm(directory, { recursive: true }));
  await symlink('state', join(directory, 'state'));
  await mkdir(join(directory, 'output'));
  const [reported, warnings]: [unknown[], unknown[]] = [[], []];
  const metrics = { gauge: (_name: string, _value: number, labels?: object) => reported.push(labels) };

  await new DataSize(directory, metrics, { warn: (_message, fields) => warnings.push(fields) }).measure();

  assert.deepEqual(reported, [{ part: 'output' }]);
  assert.match(JSON.stringify(warnings), /^\[\{"part":"state","error":"ELOOP[^"]*"\}\]$/);
});

test('an unreadable folder counts as empty', async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-size-'));
  after(() => rm(directory, { recursive: true }));
  await mkdir(join(directory, 'lost+found'));
  await writeFile(join(directory, 'reserve'), Buffer.alloc(20));
  // File modes have no effect if the tests run as root.
  const { readdir } = files;
  const denied = Object.assign(new Error('permission denied'), { code: 'EACCES' });
  const { mock } = context.mock.method(files, 'readdir', (...args: Parameters<typeof readdir>) =>
    args[0] === join(directory, 'lost+found') ? Promise.reject(denied) : readdir(...args),
  );
  syncBuiltinESMExports();
  context.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });

  assert.equal(await sizeOfFolder(directory), 20);
});
