/** Protection is judged by what is in the store, and each problem ends with its remedy. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { readCoverage } from '../../../src/backup/archive/periods.ts';
import { Timeline } from '../../../src/backup/archive/timeline.ts';
import { reportPeriods } from '../../../src/cli/commands/backup/archive-periods.ts';
import { test } from '../../helpers/slow.ts';
import { ArchivedCluster } from './archived-cluster.ts';

const SLOW = { slow: true };
const REVIEW_TICKS = 23;

test('a follower reports a folder that the log does not reach, until it is shared', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const follower = archived.newArchiver({ leadingTerm: () => null, store: archived.store.at('own') });
  await archived.ship();
  await archived.tick(REVIEW_TICKS, follower);
  assert.match(follower.status.end ?? '', /lacks writes/);

  symlinkSync(archived.folder, join(archived.folder, 'own'));
  await archived.tick(4, follower);

  assert.equal(follower.status.end, null);
});

test(
  'writes that only the archive has are reported by every leader, until their timeline is deleted',
  SLOW,
  async (t) => {
    const [original, snapshot] = [await ArchivedCluster.start(t), await ArchivedCluster.start(t)];
    const lost = await original.ship();
    for (const _leader of [1, 2]) {
      snapshot.archiver = snapshot.newArchiver({ store: original.store });
      await snapshot.tick(2);
      await snapshot.ship('other');
      assert.ok(snapshot.archiver.status.abandoned);
    }
    const { id, folder } = snapshot.archiver.status.abandoned ?? assert.fail();
    assert.deepEqual(await original.replayed({}, id), lost);

    rmSync(folder, { recursive: true });
    await snapshot.tick(REVIEW_TICKS);

    assert.equal(snapshot.archiver.status.abandoned, null);
    assert.deepEqual(await snapshot.ship(), await original.replayed());
  },
);

for (const remedy of ['replaced', 'deleted'])
  test(`a corrupt segment that has kept its size is bypassed, and reported until it is ${remedy}`, SLOW, async (t) => {
    const archived = await ArchivedCluster.start(t);
    const last = await archived.ship();
    await archived.tick(REVIEW_TICKS);
    const [segment = ''] = archived.files('log');
    const intact = corrupt(segment);
    await archived.tick(REVIEW_TICKS);
    assert.deepEqual(await archived.replayed(), last);
    assert.equal(archived.archiver.status.damaged?.path, segment);
    archived.archiver = archived.newArchiver({ reportedDamage: () => [basename(segment)] });
    await archived.tick(REVIEW_TICKS);
    assert.equal(archived.archiver.status.damaged?.path, segment);

    if (remedy === 'replaced') writeFileSync(segment, intact);
    else rmSync(segment);
    await archived.tick(REVIEW_TICKS);

    assert.deepEqual([archived.archiver.status.damaged, archived.files('base').length], [null, 2]);
  });

test('a review rereads ten segments, and a later one continues from there', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  for (let count = 0; count < 12; count += 1) await archived.ship();
  corrupt(archived.files('log')[11] ?? '');
  const reads = t.mock.method(Timeline.prototype, 'isDamaged');

  await archived.tick(20);
  assert.deepEqual([reads.mock.callCount(), archived.archiver.status.damaged], [10, null]);
  await archived.tick(40);

  assert.equal(archived.archiver.status.damaged?.path, archived.files('log')[11]);
});

test('an undeletable file neither keeps other files nor hides an outage', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const { archiver } = archived;
  await archived.ship();
  await archived.takeScheduled();
  const [base = ''] = archived.files('base');
  rmSync(base);
  mkdirSync(base);
  await archived.tick(REVIEW_TICKS);
  assert.deepEqual([archived.files('log'), archiver.status.lag], [[], null]);
  assert.match(archiver.status.maintenance ?? '', /EISDIR/);

  const archive = join(archived.folder, 'archive');
  renameSync(archive, `${archive}.away`);
  writeFileSync(archive, '');
  await archived.enqueue();
  await archived.tick(REVIEW_TICKS);
  assert.match(archiver.status.lag ?? '', /behind/);
  rmSync(archive);
  renameSync(`${archive}.away`, archive);
  rmSync(base, { recursive: true });
  await archived.tick(REVIEW_TICKS);

  assert.deepEqual([archiver.status.lag, archiver.status.maintenance], [null, null]);
});

for (const [fault, damage] of [
  ['missing', rmSync],
  ['corrupt', corrupt],
] as const)
  test(`the restorable periods omit the time from a ${fault} segment to the next base backup`, SLOW, async (t) => {
    const archived = await ArchivedCluster.start(t);
    const first = await archived.replayed();
    const before = await archived.ship();
    await archived.ship();
    const resumed = await archived.ship();
    await archived.takeScheduled();
    const last = await archived.ship();

    damage(archived.files('log')[1] ?? '');
    const { periods } = await readCoverage(await archived.span(), { files: Infinity, bytes: Infinity });

    assert.deepEqual(periods, [
      { firstMs: first.loggedMs, firstIndex: first.index, lastMs: before.loggedMs, lastIndex: before.index },
      { firstMs: resumed.loggedMs, firstIndex: resumed.index, lastMs: last.loggedMs, lastIndex: last.index },
    ]);
    const { text, hasDamage } = await reportPeriods(archived.store);
    assert.deepEqual([text.match(/restorable from/g)?.length, hasDamage], [2, fault === 'corrupt']);
    const { unread } = await readCoverage(await archived.span(), { files: 2, bytes: Infinity });
    assert.equal(unread, archived.files('log').length);
  });

/** Returns the intact content. */
function corrupt(path: string): Buffer {
  const intact = readFileSync(path);
  writeFileSync(path, Buffer.from(intact).fill(0, 50));
  return intact;
}
