import assert from 'node:assert/strict';
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { REPLAY_MS_MAX } from '../../../src/backup/archive/archiver.ts';
import { readSpans } from '../../../src/backup/archive/span.ts';
import { listTimelines } from '../../../src/backup/archive/timeline.ts';
import { test } from '../../helpers/slow.ts';
import { CLUSTER_UUID } from '../../sim/runtime/members.ts';
import { ArchivedCluster } from './archived-cluster.ts';

const SLOW = { slow: true };
/** Enough for a review, and for the base backup that it asks for. */
const REVIEW_TICKS = 23;

test('an idle cluster uploads nothing, and has no lag', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.ship();

  await archived.cluster.runFor(120_000);
  await archived.tick(2 * REVIEW_TICKS);

  assert.deepEqual([archived.files('base').length, archived.files('log').length], [1, 1]);
  assert.deepEqual([archived.lagSeconds, archived.problem], [3, null]);
});

test('a new leader continues without a base backup, and its segments may overlap', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const successor = archived.newArchiver();
  await archived.ship();
  await archived.tick(1, successor);
  await archived.ship();

  const last = await archived.enqueue();
  await archived.tick(2, successor);

  assert.deepEqual([archived.files('base').length, archived.files('log').length], [1, 3]);
  assert.deepEqual(await archived.replayed(), last);
  writeFileSync(archived.files('log')[1] ?? '', 'damaged');
  assert.deepEqual(await archived.replayed(), last);
});

test('an outage of the store is reported, and the log on disk then fills it in', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const before = await archived.ship();
  const archive = join(archived.folder, 'archive');
  renameSync(archive, `${archive}.away`);
  writeFileSync(archive, '');
  // More than the log caches, and than one segment holds.
  for (let count = 0; count < 170; count += 1) await archived.ship('x'.repeat(60_000));
  const last = await archived.enqueue();
  assert.match(archived.problem ?? '', /more than a minute behind: ENOTDIR/);
  assert.deepEqual([archived.lagSeconds, archived.retainedAfter], [510, before.index]);

  rmSync(archive);
  renameSync(`${archive}.away`, archive);
  await archived.tick(2);

  assert.deepEqual([archived.problem, archived.files('base').length], [null, 1]);
  assert.deepEqual(await archived.replayed(), last);
});

test('a gap starts a base backup, also if the leader that found it took none', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.ship();
  const lost = await archived.enqueue();
  archived.compactedIndex = lost.index;
  archived.archiver = archived.newArchiver({ take: () => Promise.reject(new Error('no snapshot')) });
  await archived.tick(REVIEW_TICKS);
  await archived.ship();
  assert.match(archived.problem ?? '', /no snapshot/);

  archived.archiver = archived.newArchiver();
  await archived.tick(2);
  const last = await archived.ship();

  assert.deepEqual(await archived.replayed(), last);
  await assert.rejects(archived.replayed({ untilMs: lost.loggedMs }), /is missing.*The archive resumes at/);
});

for (const kind of ['base', 'log'] as const)
  test(`a file that vanishes from ${kind}/ starts a base backup`, SLOW, async (t) => {
    const archived = await ArchivedCluster.start(t);
    await archived.ship();
    const last = await archived.ship();

    rmSync(archived.files(kind)[0] ?? '');
    await archived.tick(REVIEW_TICKS);

    assert.deepEqual(await archived.replayed(), last);
  });

test('one base backup is taken when a replay would take too long, counted across leaders', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.ship();
  const [file = ''] = archived.files('log');
  const text = gunzipSync(readFileSync(file)).toString('latin1');
  writeFileSync(file, gzipSync(Buffer.from(text.replace(/"replayMs":\d+/, `"replayMs":${REPLAY_MS_MAX}`), 'latin1')));
  archived.archiver = archived.newArchiver();

  for (let count = 0; count < 5; count += 1) await archived.ship();

  assert.equal(archived.files('base').length, 2);
});

test('the log is kept back to the oldest scheduled backup, or for backup-log-keep', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const early = await archived.ship();
  await archived.ship();
  await archived.takeScheduled();
  const between = await archived.ship();
  await archived.ship();
  await archived.takeScheduled();
  const last = await archived.ship();

  await archived.tick(REVIEW_TICKS);

  assert.deepEqual([archived.files('base').length, archived.files('log').length], [0, 3]);
  assert.deepEqual(await archived.replayed({ untilMs: between.loggedMs }), between);
  await assert.rejects(archived.replayed({ untilMs: early.loggedMs }), /reaches back only to/);
  await archived.tick(REVIEW_TICKS, archived.newArchiver({ keepMs: 500 }));
  assert.deepEqual([archived.files('log').length, (await archived.store.list('carillon-')).length], [1, 2]);
  assert.deepEqual(await archived.replayed(), last);
});

test('retention follows a clock jump only once it has lasted a minute', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  archived.archiver = archived.newArchiver({ everyMs: 3_600_000, keepMs: 3_600_000 });
  const early = await archived.ship();
  await archived.ship();
  await archived.takeScheduled();
  await archived.tick(10);

  archived.skewMs = 7_200_000;
  await archived.tick(15);
  assert.deepEqual(await archived.replayed({ untilMs: early.loggedMs }), early);
  await archived.tick(REVIEW_TICKS);

  assert.deepEqual(archived.files('log'), []);
});

test("retention removes a predecessor's timeline, but never another cluster's", SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const folderOf = (uuid: string): string => join(archived.folder, 'archive', `test.${uuid}`);
  const ids = async (): Promise<Set<string>> => new Set((await listTimelines(archived.store)).map(({ id }) => id));
  await archived.ship();
  for (const uuid of ['former', 'other']) cpSync(folderOf(CLUSTER_UUID), folderOf(uuid), { recursive: true });
  archived.archiver = archived.newArchiver({ formerUuids: () => ['former'] });
  await archived.tick(REVIEW_TICKS);
  assert.equal((await ids()).size, 3);

  await archived.takeScheduled();
  await archived.tick(REVIEW_TICKS);

  assert.deepEqual(await ids(), new Set([CLUSTER_UUID, 'other']));
});

for (const [length, entries] of [
  ['shorter', 1],
  ['longer', 4],
] as const)
  test(`a ${length} history under the same UUID gets its own timeline`, SLOW, async (t) => {
    const [original, copy] = [await ArchivedCluster.start(t), await ArchivedCluster.start(t)];
    // Keeps both timelines within the retention.
    await original.takeScheduled();
    await original.ship();
    const originalEnd = await original.ship();
    for (let count = 0; count < entries; count += 1) await copy.enqueue('other');

    copy.archiver = copy.newArchiver({ store: original.store });
    await copy.tick(2);
    const copyEnd = await copy.ship();

    await assert.rejects(
      original.replayed(),
      /several timelines: choose one with --timeline\n.*cluster test.*\n.*cluster test/,
    );
    const ends = (await readSpans(original.store)).map(({ timeline }) => original.replayed({}, timeline.id));
    assert.deepEqual(await Promise.all(ends), [originalEnd, copyEnd]);

    await original.cluster.runFor(Math.max(0, copy.cluster.nowMs - original.cluster.nowMs));
    // The original continues, also under a new leader, and its scheduled backups are never taken for the copy's.
    for (const archiver of [original.archiver, original.newArchiver()]) {
      original.archiver = archiver;
      await original.ship();
      await original.takeScheduled();
      await original.tick(2 * REVIEW_TICKS);
      const last = await original.ship();
      assert.deepEqual(await original.replayed({}, CLUSTER_UUID), last);
      const [, branch = assert.fail(), ...more] = await readSpans(original.store);
      assert.deepEqual([await original.replayed({}, branch.timeline.id), more], [copyEnd, []]);
    }
  });

test('a base backup replaces a scheduled one that vanishes after the log before it has expired', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  archived.archiver = archived.newArchiver({ keepMs: 500 });
  await archived.takeScheduled();
  await archived.ship();
  const newer = await archived.takeScheduled();
  const last = await archived.ship();
  await archived.tick(REVIEW_TICKS);

  await archived.store.remove(newer);
  await archived.tick(REVIEW_TICKS);

  assert.deepEqual(await archived.replayed(), last);
});

test('an unreadable scheduled backup does not shorten the retention', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  writeFileSync(join(archived.folder, await archived.takeScheduled()), '');
  const early = await archived.ship();
  await archived.ship();
  await archived.takeScheduled();

  await archived.tick(REVIEW_TICKS);

  assert.deepEqual(await archived.replayed({ untilMs: early.loggedMs }), early);
});

test('an unreadable scheduled backup holds the log only until it would have rotated', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  writeFileSync(join(archived.folder, await archived.takeScheduled()), '');
  await archived.ship();
  await archived.takeScheduled();
  const last = await archived.ship();

  await archived.tick(REVIEW_TICKS, archived.newArchiver({ keep: 2 }));
  assert.equal(archived.files('log').length, 2);
  await archived.tick(REVIEW_TICKS, archived.newArchiver({ keep: 1 }));

  assert.deepEqual([archived.files('log').length, await archived.replayed()], [1, last]);
});

for (const entries of [0, 3])
  test(
    `a cluster leaves the timeline that a copy has continued, after ${entries} entries of its own`,
    SLOW,
    async (t) => {
      const [original, copy] = [await ArchivedCluster.start(t), await ArchivedCluster.start(t)];
      copy.archiver = copy.newArchiver({ store: original.store });
      await copy.ship('other');
      assert.equal((await listTimelines(original.store)).length, 1);
      for (let count = 0; count < entries; count += 1) await original.enqueue();

      await original.tick(2 * REVIEW_TICKS);
      const last = await original.ship();

      const [, branch = assert.fail('no new timeline'), ...more] = await listTimelines(original.store);
      assert.deepEqual([await original.replayed({}, branch.id), more], [last, []]);
      await assert.rejects(original.replayed(), /several timelines/);
    },
  );

for (const [when, ticks] of [
  ['before a review has noticed', 1],
  ['while the new timeline is idle', REVIEW_TICKS],
] as const)
  test(`a new leader avoids a timeline with a copy's earlier segment, ${when}`, SLOW, async (t) => {
    const [original, copy] = [await ArchivedCluster.start(t), await ArchivedCluster.start(t)];
    copy.archiver = copy.newArchiver({ store: original.store });
    await copy.ship('other');
    await original.enqueue();
    await original.ship();
    await original.ship();
    await original.tick(ticks);

    for (const _ of [1, 2]) {
      original.archiver = original.newArchiver();
      await original.tick(2);
    }
    const last = await original.ship();

    const [, branch = assert.fail('no new timeline'), ...more] = await listTimelines(original.store);
    assert.deepEqual([await original.replayed({}, branch.id), more], [last, []]);
  });

test('a restarted copy does not follow an idle cluster to its new timeline', SLOW, async (t) => {
  const [original, copy] = [await ArchivedCluster.start(t), await ArchivedCluster.start(t)];
  copy.archiver = copy.newArchiver({ store: original.store });
  await copy.ship('other');
  await original.tick(REVIEW_TICKS);

  copy.archiver = copy.newArchiver({ store: original.store });
  const last = await copy.ship('other');

  assert.deepEqual(await original.replayed({}, CLUSTER_UUID), last);
});

test("another leader's segments of the same history start no timeline", SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.enqueue();
  await archived.tick(1, archived.newArchiver());
  await archived.ship();

  await archived.tick(REVIEW_TICKS);

  assert.deepEqual([archived.files('log').length, (await listTimelines(archived.store)).length], [2, 1]);
});

test('constant gaps start base backups at growing intervals', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);

  for (let count = 0; count < 20; count += 1) {
    archived.compactedIndex = (await archived.enqueue()).index;
    await archived.tick();
  }

  assert.equal(archived.files('base').length, 4);
});

test('a leader that has never reached the store retains its whole log', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);

  await archived.tick(40, archived.newArchiver({ scheduled: () => Promise.reject(new Error('unreachable')) }));

  assert.equal(archived.retainedAfter, 0);
});

test('a failing retention is a problem', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const archiver = archived.newArchiver({ formerUuids: () => assert.fail('access denied') });

  await archived.tick(REVIEW_TICKS, archiver);

  assert.match(archiver.status.maintenance ?? '', /removing old files failed: access denied/);
});
