import assert from 'node:assert/strict';
import { test } from 'node:test';
import { migrateToRecover, migrateToStart } from '../../src/migrations/migrate-directory.ts';
import { isPlainRow } from '../../src/scheduler/storage/row-checksum.ts';
import type { MemoryDrive } from '../store/memory-disk.ts';
import {
  CLUSTER_UUID,
  LAST_INDEX,
  type OldServer,
  type Opened,
  oldDirectory,
  openDirectory,
  originalOf,
  raiseTo,
  withDisk,
} from './old-directory.ts';

const LIMIT = { type: 'set-settings', nowMs: 0, settings: { keepFiresMs: 123_000 } };
const REQUEST = { request: { scope: 'late', bodyHash: 'late', callId: 'late' } };

async function migrated(server: OldServer | MemoryDrive): Promise<Opened> {
  const drive = 'format' in server ? await oldDirectory(server) : server;
  await withDisk(drive, migrateToStart);
  return openDirectory(drive);
}

async function assertRefused(drive: MemoryDrive, expected: object): Promise<void> {
  const original = await originalOf(drive);
  await assert.rejects(withDisk(drive, migrateToStart), expected);
  assert.deepEqual(await originalOf(drive), original);
}

for (const format of [1, 2] as const) {
  test(`a stopped server of format ${format} keeps its identity, and its log restarts at a state of level 17`, async () => {
    const { identity, meta, log } = await migrated({ format, appliedIndex: LAST_INDEX });

    assert.deepEqual([identity.clusterUuid, identity.boot, meta.featureLevel], [CLUSTER_UUID, 3, 17]);
    assert.ok(meta.jobs > 0 && meta.appliedIndex > LAST_INDEX);
    assert.deepEqual([log.base, log.lastIndex, log.woundText], [meta.appliedIndex, meta.appliedIndex, null]);
    assert.deepEqual([meta.appliedTerm, log.hardState.term], [3, 3]);
  });

  test(`in format ${format}, a killed server and one without a usable state get the rows of a stopped one`, async () => {
    const stopped = await migrated({ format, appliedIndex: LAST_INDEX });
    const withRow = async (key: string, value: string | null): Promise<MemoryDrive> => {
      const drive = await oldDirectory({ format, appliedIndex: 45 });
      drive.database('state').decay(key, value === null ? null : Buffer.from(value));
      return drive;
    };

    assert.deepEqual(await migrated({ format, appliedIndex: 45, baseIndex: 41 }), stopped);
    assert.deepEqual(await migrated({ format }), stopped);
    assert.deepEqual(await migrated(await withRow('name/stray', '[2,{}]')), stopped);
    assert.deepEqual(await migrated(await withRow('name/torn', 'torn')), stopped);
    assert.deepEqual(await migrated(await withRow('meta', '[2,{"type":"me')), stopped);
    assert.deepEqual(await migrated(await withRow('meta', null)), stopped);
  });

  test(`a damaged state of format ${format} is refused and kept if the log is compacted`, async () => {
    const drive = await oldDirectory({ format, appliedIndex: 45, baseIndex: 41 });
    drive.database('state').decay('name/stray', Buffer.from('[2,{}]'));

    await assertRefused(drive, {
      code: 'directory-unusable',
      message: /does not match its checksum.*log is incomplete/,
    });
  });
}

test('every migrated row has a checksum', async () => {
  const drive = await oldDirectory({ format: 1, appliedIndex: 30 });
  const { meta } = await migrated(drive);

  const storage = drive.database(`state-migrated-${meta.appliedIndex}`).open();

  assert.deepEqual(
    storage.keys('').filter((key) => isPlainRow(storage.get(key) as Uint8Array)),
    ['meta'],
  );
});

test('a second start changes nothing', async () => {
  const drive = await oldDirectory({ format: 1, appliedIndex: 30 });
  const first = await migrated(drive);

  assert.deepEqual(await migrated(drive), first);
});

test('a server that was killed during the format switch skips later format-1 entries, and applies those of format 2', async () => {
  const indexed = [1, { type: 'index-waits', nowMs: 0, waits: [] }] as const;
  const skipped = [1, { ...LIMIT, ...REQUEST, settings: { skipped: true } }] as const;
  const added = [raiseTo(10, 1), indexed, raiseTo(11, 1), skipped, [2, { ...LIMIT, ...REQUEST }]] as const;
  const halted = await oldDirectory({ format: 1, added, appliedIndex: LAST_INDEX + 3, baseIndex: 41 });
  halted.database('state-converted-63').decay('job/draft', Buffer.from('[2,{}]'));

  const result = await migrated(halted);

  assert.deepEqual([result.meta.appliedIndex, result.meta.featureLevel], [LAST_INDEX + 6, 17]);
  assert.deepEqual(Object.keys(result.meta.settings).includes('skipped'), false);
  assert.equal(result.meta.settings.keepFiresMs, 123_000);
  assert.deepEqual(await migrated({ format: 1, added, appliedIndex: 30 }), result);
  assert.deepEqual(await migrated({ format: 1, added }), result);
});

test('a log that goes on to level 17 and 18 is kept, and only its old entries are applied', async () => {
  const added = [raiseTo(17, 2), [2, { ...LIMIT, ...REQUEST }], raiseTo(18, 2)] as const;

  for (const stored of [{ appliedIndex: 45 }, {}]) {
    const { meta, log } = await migrated({ format: 2, added, ...stored });

    assert.deepEqual([meta.appliedIndex, meta.featureLevel], [LAST_INDEX + 1, 17]);
    assert.deepEqual([log.base, log.lastIndex, log.hardState.term], [0, LAST_INDEX + 3, 2]);
  }
});

test('a new server whose log starts at level 17 is left alone', async () => {
  const drive = await oldDirectory({ format: 2, lastIndex: 2, added: [raiseTo(17, 2)] });
  const original = await originalOf(drive);

  await withDisk(drive, migrateToStart);

  assert.deepEqual(await originalOf(drive), original);
});

test('a server that has lost acknowledged entries is refused, and cluster recover can migrate it', async () => {
  const drive = await oldDirectory({ format: 1, appliedIndex: 30 });
  drive.database('log').decay('entries/0000000000000042', null);

  await assertRefused(drive, { code: 'directory-unusable', message: /entry 42 is missing.*carillon cluster recover/ });
  const result = await withDisk(drive, (options) => migrateToRecover(options, false));

  assert.match(result?.woundText ?? '', /entry 42 is missing/);
  assert.equal((await openDirectory(drive)).meta.featureLevel, 17);
});

test('a recovery that an older version left unfinished is refused', async () => {
  const drive = await oldDirectory({ format: 2, appliedIndex: 30 });
  await withDisk(drive, ({ disk }) => disk.replaceFile('recovery', Buffer.from(CLUSTER_UUID)));

  await assertRefused(drive, { code: 'directory-unusable', message: /run it again with the version that started it/ });
});

test('an unfinished restore in format 1 is refused', async () => {
  const begin = { type: 'restore', step: 'begin', backup: 'backup', level: 6, version: '', nowMs: 0, ...REQUEST };
  const drive = await oldDirectory({ format: 1, lastIndex: 13, added: [[1, begin]], appliedIndex: 13 });

  await assertRefused(drive, { code: 'directory-unusable', message: /restore it into a new cluster/ });
});
