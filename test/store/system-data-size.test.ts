import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { POINTER_FILE } from '../../src/scheduler/storage/state-names.ts';
import { DataSize } from '../../src/store/system-disk-space.ts';

test('data size is reported per folder, including a state folder created by a snapshot', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-size-'));
  after(() => rm(directory, { recursive: true }));
  for (const [folder, bytes] of Object.entries({ 'log.journal': 700, 'state-2': 50, node: 3, kept: 9_999 })) {
    await mkdir(join(directory, folder));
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
