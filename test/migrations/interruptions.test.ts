/** Interrupts each kind of migration before every one of its changes to the disk. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CodedError } from '../../src/base/errors.ts';
import { readIdentity } from '../../src/cluster/identity.ts';
import type { MigrationOptions } from '../../src/migrations/build-copy.ts';
import { followServer, migrateServer, migrateToStart } from '../../src/migrations/migrate-directory.ts';
import { writeFollowToken, writePosition } from '../../src/migrations/positions.ts';
import type { Disk } from '../../src/store/disk.ts';
import type { Storage } from '../../src/store/storage.ts';
import type { MemoryDrive } from '../store/memory-disk.ts';
import {
  CLUSTER_UUID,
  newDrive,
  nodeIdOf,
  type OldServer,
  oldDirectory,
  openDirectory,
  originalOf,
  raiseTo,
  withDisk,
} from './old-directory.ts';

type Migration = (options: MigrationOptions) => Promise<unknown>;
type Fault = 'a crash' | 'a full disk';

const VOTERS = ['s1', 's2', 's3'];
const PEER = { name: 's2', node: nodeIdOf('s2'), term: 2, index: 60 };
const MIGRATIONS: Readonly<Record<string, readonly [OldServer, Migration]>> = {
  'a single server in format 1': [{ format: 1, appliedIndex: 45, baseIndex: 41 }, migrateToStart],
  'a single server in format 2': [{ format: 2, appliedIndex: 45, baseIndex: 41 }, migrateToStart],
  'a server without a state': [{ format: 1 }, migrateToStart],
  'a server whose log reaches level 17': [{ format: 2, appliedIndex: 45, added: [raiseTo(17, 2)] }, migrateToStart],
  'the most advanced server': [
    { format: 1, appliedIndex: 45, voters: VOTERS },
    (options) => migrateServer(options, [writePosition(CLUSTER_UUID, PEER)]),
  ],
  'a follower': [
    { format: 2, appliedIndex: 45, voters: VOTERS },
    (options) => followServer(options, writeFollowToken(CLUSTER_UUID, PEER)),
  ],
};

for (const [title, [server, migration]] of Object.entries(MIGRATIONS))
  for (const fault of ['a crash', 'a full disk'] as const)
    test(`the migration of ${title} survives ${fault} at each step`, async () => {
      const old = await oldDirectory(server);
      const [original, undisturbed] = [await originalOf(old), copyOf(old)];
      await withDisk(undisturbed, migration);
      const expected = await openDirectory(undisturbed);
      const stages = new Set<string>();

      for (let step = 0; ; step += 1) {
        const drive = copyOf(old);
        if (!(await withDisk(drive, (options) => interrupt(migration, options, fault, step)))) break;

        // Either the old release still has all its data, or it refuses the directory before it opens a store.
        const refusal = await withDisk(drive, ({ disk }) => readIdentity(disk)).catch((error: CodedError) => error);
        if (refusal instanceof CodedError) assert.equal(refusal.code, 'newer-directory');
        else assert.deepEqual(await originalOf(drive), original, `step ${step}`);
        stages.add(refusal instanceof CodedError ? 'committed' : 'copying');
        await withDisk(drive, migration);
        assert.deepEqual(await openDirectory(drive), expected, `step ${step}`);
        assert.deepEqual(drive.file('data-level'), undisturbed.file('data-level'));
        assert.deepEqual(await storagesOf(drive), await storagesOf(undisturbed));
      }

      assert.deepEqual([...stages], ['copying', 'committed']);
    });

test('a disk that fills during the copy gets its space back', async () => {
  const drive = await oldDirectory({ format: 1, appliedIndex: 45 });

  assert.ok(await withDisk(drive, (options) => interrupt(migrateToStart, options, 'a full disk', 7)));

  assert.deepEqual(await storagesOf(drive), ['log', 'state']);
});

/** Returns false if the migration has fewer steps. On a full disk, every later change fails too, except a removal. */
async function interrupt(
  migration: Migration,
  options: MigrationOptions,
  fault: Fault,
  step: number,
): Promise<boolean> {
  const crashed = Promise.withResolvers<boolean>();
  let steps = 0;
  const change = <Result>(act: () => Promise<Result>, needsSpace = true): Promise<Result> => {
    if (steps++ < step) return act();
    if (fault === 'a full disk')
      return needsSpace ? Promise.reject(new CodedError('storage-failed', 'no space')) : act();
    crashed.resolve(true);
    return new Promise(() => {});
  };
  const failed = (error: CodedError): boolean => {
    assert.deepEqual([fault, error.code], ['a full disk', 'storage-failed'], error);
    return true;
  };
  return Promise.race([
    crashed.promise,
    migration({ ...options, disk: guarded(options.disk, change) }).then(() => false, failed),
  ]);
}

function guarded(
  disk: Disk,
  change: <Result>(act: () => Promise<Result>, needsSpace?: boolean) => Promise<Result>,
): Disk {
  const withGuardedWrites = <Store extends Pick<Storage, 'write'>>(store: Store): Store => {
    const write = store.write.bind(store);
    store.write = (batch, done) =>
      void change(() => new Promise<Error | null>((resolve) => write(batch, resolve))).then(done, done);
    return store;
  };
  return {
    label: disk.label,
    openStorage: (name) => change(() => disk.openStorage(name)).then(withGuardedWrites),
    openJournal: (name) => change(() => disk.openJournal(name)).then(withGuardedWrites),
    removeStorage: (name) => change(() => disk.removeStorage(name), false),
    moveStorage: (name, newName) => change(() => disk.moveStorage(name, newName)),
    replaceFile: (name, content) => change(() => disk.replaceFile(name, content)),
    storageNames: () => disk.storageNames(),
    readFile: (name) => disk.readFile(name),
    room: () => disk.room(),
    close: () => disk.close(),
  };
}

function copyOf(drive: MemoryDrive): MemoryDrive {
  const copy = newDrive();
  drive.copyTo(copy);
  return copy;
}

function storagesOf(drive: MemoryDrive): Promise<readonly string[]> {
  return withDisk(drive, ({ disk }) => disk.storageNames());
}
