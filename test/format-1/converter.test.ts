/**
 * A large state is converted from storage format 1 to format 2 in advance, so that the final switch has to convert only
 * the rows that have changed since. Uses a real LevelDB.
 */
import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLog } from '../../src/base/telemetry.ts';
import type { OldState } from '../../src/format-1/contract.ts';
import { DirectoryConverter } from '../../src/format-1/system-converter.ts';
import { hashBytes } from '../../src/scheduler/state/core/row-hash.ts';
import { EMPTY_META, readMeta } from '../../src/scheduler/state/core/state.ts';
import { openCurrentState } from '../../src/scheduler/storage/state-names.ts';
import { findCorruption } from '../../src/scheduler/storage/verify.ts';
import { openSystemDisk } from '../../src/store/system-disk.ts';
import { test } from '../helpers/slow.ts';

const rowOf = (data: string) => Buffer.from(JSON.stringify([2, { type: 'payload', data }]));
const PADDING = rowOf('x'.repeat(512 * 1024));
const metaAt = (appliedIndex: number) => Buffer.from(JSON.stringify([2, { ...EMPTY_META, appliedIndex }]));

const CASES = [
  { title: 'only the changed rows', changed: ['meta', 'new', 'row/1', 'row/2', 'gone'], scans: 0 },
  { title: 'all rows if the changes are unknown', changed: null, scans: 1 },
  { title: 'all rows if a change was not reported', changed: ['meta', 'new', 'row/1'], scans: 1 },
];

for (const { title, changed, scans } of CASES) {
  test(`after a preparatory conversion, the final format switch converts ${title}`, { slow: true }, async (context) => {
    const directory = await mkdtemp(join(tmpdir(), 'carillon-converter-'));
    context.after(() => rm(directory, { recursive: true }));
    const rows = new Map(Array.from({ length: 64 }, (_, number) => [`row/${number}`, PADDING])).set('meta', metaAt(5));
    const converter = new DirectoryConverter(directory);
    await converter.prepare(stateOf(rows, 5, null), silentLog);

    rows.set('meta', metaAt(9)).set('new', rowOf('added')).set('row/1', rowOf('changed')).delete('row/2');
    const haltedState = stateOf(rows, 9, changed);
    const pages = context.mock.method(haltedState, 'pages');
    await converter.convert(haltedState, silentLog);
    await converter.commit();

    const disk = await openSystemDisk(directory);
    const { name, storage } = await openCurrentState(disk);
    const rowLengths = ['new', 'row/1', 'row/2', 'row/3'].map((key) => storage.get(key)?.length);
    assert.deepEqual(rowLengths, [rowOf('added').length, rowOf('changed').length, undefined, PADDING.length]);
    assert.equal(readMeta(storage).appliedIndex, 9);
    assert.equal(await findCorruption(disk, 'not cleanly stopped', storage), null);
    assert.deepEqual(await disk.storageNames(), [name]);
    assert.equal(pages.mock.callCount(), scans);
    await disk.close();
  });
}

test('a failed preparatory conversion deletes its files, and its error is reported as the reason to postpone the format switch', async (context) => {
  const directory = await mkdtemp(join(tmpdir(), 'carillon-converter-'));
  context.after(() => rm(directory, { recursive: true }));
  const converter = new DirectoryConverter(directory);
  const unreadableState = {
    ...stateOf(new Map(), 5, null),
    async *pages() {
      for (let number = 0; number < 64; number += 1) yield [{ key: `row/${number}`, value: PADDING }];
      throw new Error('input/output error');
    },
  };

  assert.equal(await converter.prepare(unreadableState, silentLog), false);

  assert.equal(await converter.whyNotReady(), 'input/output error');
  assert.deepEqual(await readdir(directory), []);
  await converter.close();
});

function stateOf(rows: ReadonlyMap<string, Buffer>, index: number, changed: readonly string[] | null): OldState {
  const rowHash = [...rows].reduce(
    (sum, [key, value]) => (key === 'meta' ? sum : (sum + hashBytes(key, value)) >>> 0),
    0,
  );
  return {
    index,
    takeChangedKeys: () => changed,
    get: (key) => (key === 'hash' ? Buffer.from(String(rowHash)) : rows.get(key)),
    scan: () => assert.fail('not used'),
    async *pages() {
      for (const [key, value] of rows) yield [{ key, value }];
    },
  };
}
