/** Archive files that are damaged or removed after their upload. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { openBackup } from '../../../src/backup/backup-file.ts';
import { openBackupArgument } from '../../../src/cli/commands/backup/backup-argument.ts';
import { writeInstant } from '../../../src/jobs/schedule/time/instant.ts';
import { test } from '../../helpers/slow.ts';
import { ArchivedCluster } from './archived-cluster.ts';

const SLOW = { slow: true };
const REVIEW_TICKS = 25;
const SILENT = { note: () => {}, warn: () => {} };

test('a single-job restore gives up the runs after a damaged segment only on request', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const readable = await archived.ship();
  await archived.ship();
  truncateSync(archived.files('log').at(-1) ?? '', 50);
  const deleted = await archived.call('DELETE', 'jobs/mail');
  await archived.tick();
  t.mock.method(Date, 'now', () => archived.cluster.nowMs);
  const restoredIndex = async (asOf?: string): Promise<number> => {
    const { file } = await openBackupArgument(archived.folder, { beforeDeletionOf: { name: 'mail' }, asOf }, SILENT);
    return (await openBackup(file)).head.index;
  };
  const remedy = `entry:${readable.index}`;

  for (const asOf of [undefined, writeInstant(deleted.loggedMs)])
    await assert.rejects(restoredIndex(asOf), new RegExp(`give up the later runs with --as-of ${remedy}$`));
  for (const asOf of [remedy, writeInstant(readable.loggedMs)]) assert.equal(await restoredIndex(asOf), readable.index);
});

for (const [fault, damage] of [
  ['is truncated', truncateSync],
  ['vanishes', rmSync],
] as const)
  test(`a base backup replaces a segment that ${fault} after its first check`, SLOW, async (t) => {
    const archived = await ArchivedCluster.start(t);
    const last = await archived.ship();
    await archived.tick(REVIEW_TICKS);

    damage(archived.files('log').at(-1) ?? '');
    await archived.tick(REVIEW_TICKS);

    assert.deepEqual(await archived.replayed(), last);
    assert.equal(archived.losses.length, fault === 'vanishes' ? 1 : 0);
  });

for (const [kind, file] of [
  ['log', "an earlier leader's segment"],
  ['base', 'a base backup'],
] as const)
  test(`a base backup is taken after ${file} is truncated`, SLOW, async (t) => {
    const archived = await ArchivedCluster.start(t);
    await archived.ship();
    archived.archiver = archived.newArchiver();
    const last = await archived.ship();

    truncateSync(archived.files(kind)[0] ?? '');
    await archived.tick(REVIEW_TICKS);

    assert.equal(archived.problem, null);
    assert.deepEqual(await archived.replayed(), last);
  });

test('retention keeps what precedes a damaged base backup that is no longer the newest', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.ship();
  const damaged = join(archived.folder, await archived.takeScheduled());
  const between = await archived.ship();
  await archived.ship();
  await archived.takeScheduled();

  truncateSync(damaged, statSync(damaged).size - 40);
  await archived.tick(REVIEW_TICKS);

  assert.deepEqual(await archived.replayed({ untilMs: between.loggedMs }), between);
});

test('a backup shortens the history only once backup-keep scheduled backups exist', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  archived.archiver = archived.newArchiver({ keep: 2, everyMs: 3_600_000 });
  const early = await archived.ship();
  await archived.ship();

  // The second backup of an interval is a manual one.
  for (let backups = 0; backups < 2; backups += 1) {
    await archived.takeScheduled();
    await archived.tick(REVIEW_TICKS);
    assert.deepEqual(await archived.replayed({ untilMs: early.loggedMs }), early);
    await archived.ship();
  }
  archived.cluster.jump(3_600_000);
  await archived.ship();
  await archived.takeScheduled();
  // Retention waits for a minute after a clock jump.
  await archived.tick(2 * REVIEW_TICKS);

  assert.deepEqual(archived.files('base'), []);
});

test('a vanished segment is noticed while the newest base backup cannot be read', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.ship();
  await archived.takeScheduled();
  const last = await archived.ship();
  const { read } = archived.store;
  t.mock.method(archived.store, 'read', (name: string, headBytes?: number) =>
    headBytes === undefined ? assert.fail('EIO') : read.call(archived.store, name, headBytes),
  );

  rmSync(archived.files('log').at(-1) ?? '');
  await archived.tick(REVIEW_TICKS);

  assert.match(archived.problem ?? '', /EIO/);
  t.mock.restoreAll();
  assert.deepEqual(await archived.replayed(), last);
});

test("an idle cluster's base backup is replaced if it shrinks after its first check", SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.tick(REVIEW_TICKS);
  const last = await archived.replayed();

  truncateSync(archived.files('base')[0] ?? '', 200);
  await archived.tick(REVIEW_TICKS);

  assert.deepEqual(await archived.replayed(), last);
});

/** Keeps the file's size, and returns its intact content. */
function corrupt(path: string): Buffer {
  const intact = readFileSync(path);
  writeFileSync(path, Buffer.from(intact).fill(0, intact.length - 40, intact.length - 20));
  return intact;
}

for (const kind of ['base', 'scheduled'] as const)
  for (const remedy of ['replaced', 'deleted'] as const)
    test(`later damage to the newest ${kind} backup is reported until the file is ${remedy}`, SLOW, async (t) => {
      const archived = await ArchivedCluster.start(t);
      // A new leader recognises a scheduled backup by its head, which the damage must not reach.
      await archived.ship(randomBytes(40_000).toString('base64'));
      const path =
        kind === 'base' ? (archived.files('base')[0] ?? '') : join(archived.folder, await archived.takeScheduled());
      const last = await archived.ship();
      // Retention must not remove the file meanwhile.
      const options = { everyMs: 3_600_000 };
      archived.archiver = archived.newArchiver(options);
      await archived.tick(REVIEW_TICKS);
      const reported = () => archived.archiver.status.damaged?.path ?? archived.archiver.status.damaged;
      assert.equal(reported(), null);

      const intact = corrupt(path);
      await archived.tick(2 * REVIEW_TICKS);

      assert.equal(reported(), path);
      assert.deepEqual([await archived.replayed(), archived.warnings], [last, []]);

      archived.archiver = archived.newArchiver({ ...options, reportedDamage: () => [basename(path)] });
      await archived.tick(REVIEW_TICKS);
      assert.equal(reported(), path);
      if (remedy === 'deleted') rmSync(path);
      else writeFileSync(path, intact);
      await archived.tick(2 * REVIEW_TICKS);

      assert.deepEqual([reported(), archived.losses], [null, []]);
    });

test("an idle cluster's damaged base backup is overwritten, which ends the problem", SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.tick(REVIEW_TICKS);
  const last = await archived.replayed();

  corrupt(archived.files('base')[0] ?? '');
  await archived.tick(3 * REVIEW_TICKS);

  assert.deepEqual([await archived.replayed(), archived.archiver.status.damaged], [last, null]);
});

test("each review reads a further part of the earlier leaders' segments", SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  for (let count = 0; count < 45; count += 1) await archived.ship('x'.repeat(60_000));
  truncateSync(archived.files('log').at(-2) ?? '', 50);
  archived.archiver = archived.newArchiver();

  for (const bases of [1, 2]) {
    await archived.tick(REVIEW_TICKS);
    assert.equal(archived.files('base').length, bases);
  }
});

for (const kind of ['base', 'log'] as const)
  for (const isNeeded of [true, false])
    test(
      `a deleted ${kind} file of an earlier leader is reported${isNeeded ? ', and replaced' : ''}`,
      SLOW,
      async (t) => {
        const archived = await ArchivedCluster.start(t);
        for (let count = 0; count < 3; count += 1) await archived.ship();
        if (!isNeeded) await archived.takeScheduled();
        archived.archiver = archived.newArchiver({ everyMs: 3_600_000 });
        const last = await archived.ship();
        await archived.tick(REVIEW_TICKS);

        rmSync(archived.files(kind)[kind === 'log' ? 1 : 0] ?? '');
        await archived.tick(4 * REVIEW_TICKS);

        assert.deepEqual(await archived.replayed(), last);
        assert.equal(archived.losses.length, 1);
        assert.equal(archived.files('base').length, Number(kind === 'log') + Number(isNeeded));
      },
    );

test('steady deletion of the oldest segments is reported once', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  archived.archiver = archived.newArchiver({ everyMs: 3_600_000 });
  for (let count = 0; count < 3; count += 1) await archived.ship();
  await archived.takeScheduled();
  await archived.tick(REVIEW_TICKS);

  for (const file of archived.files('log')) {
    rmSync(file);
    await archived.tick(2 * REVIEW_TICKS);
  }

  assert.deepEqual(archived.losses, ['older segments of the archive']);
});

test('neither retention nor the removal of a damaged segment is reported as a deletion', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.ship();
  await archived.ship();
  const [damaged = ''] = archived.files('log');
  truncateSync(damaged, 50);
  await archived.tick(2 * REVIEW_TICKS);

  rmSync(damaged);
  await archived.tick(2 * REVIEW_TICKS);
  await archived.ship();
  await archived.takeScheduled();
  await archived.tick(3 * REVIEW_TICKS);

  assert.deepEqual([archived.files('base'), archived.files('log'), archived.losses], [[], [], []]);
});
