import assert from 'node:assert/strict';
import { readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { type DeletedJob, replayBeforeDeletion } from '../../../src/backup/archive/before-deletion.ts';
import { writeInstant } from '../../../src/jobs/schedule/time/instant.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../helpers/slow.ts';
import { ArchivedCluster, type Moment, momentOf } from './archived-cluster.ts';

const SLOW = { slow: true };

test('a replay to an index or a time gives the state of that moment', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const moments = [await archived.enqueue(), await archived.ship(), await archived.enqueue()];
  await archived.takeScheduled();
  moments.push(await archived.enqueue(), await archived.ship());

  for (const moment of moments) {
    assert.deepEqual(await archived.replayed({ untilIndex: moment.index }), moment);
    assert.deepEqual(await archived.replayed({ untilMs: moment.loggedMs }), moment);
    assert.deepEqual(await archived.replayed({ untilMs: moment.loggedMs + 999 }), moment);
  }
  await assert.rejects(archived.replayed({ untilIndex: 1_000 }), /the archive ends at entry/);
});

const DAMAGES: Readonly<Record<string, (file: string) => void>> = {
  missing: (file) => rmSync(file),
  empty: (file) => truncateSync(file),
  truncated: (file) => truncateSync(file, 60),
  changed: (file) =>
    writeFileSync(
      file,
      readFileSync(file).map((byte, at) => (at === 90 ? byte ^ 1 : byte)),
    ),
};

for (const [kind, damage] of Object.entries(DAMAGES))
  test(`a segment that is ${kind} is reported with the last time that can be restored`, SLOW, async (t) => {
    const archived = await ArchivedCluster.start(t);
    const [intact, { index }] = [await archived.ship(), await archived.ship(), await archived.ship()];
    const [, file = ''] = archived.files('log');

    damage(file);

    const message = await archived.replayed().then(() => '', String);
    assert.ok(
      message.includes(kind === 'missing' ? `entries ${index} to ${index} is missing` : `${file} is damaged`),
      message,
    );
    assert.ok(message.includes(`--as-of ${writeInstant(intact.loggedMs)} `), message);
    assert.deepEqual(await archived.replayed({ untilMs: intact.loggedMs }), intact);
  });

test('a replay passes over a damaged base backup', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  // Large enough for its head to be read before the damage is found.
  for (let count = 0; count < 10; count += 1) await archived.ship('hello'.repeat(10_000));
  const file = join(archived.folder, await archived.takeScheduled());
  const last = await archived.ship();

  writeFileSync(file, gzipSync(gunzipSync(readFileSync(file)).toString().replace('hello', 'jello')));

  assert.deepEqual(await archived.replayed(), last);
  assert.match(archived.warnings.join(), /is damaged.*trying an earlier base backup/);
});

test("a replay stops just before a job's deletion, and reports whether the archive reaches it", SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const find = async (job: DeletedJob): Promise<readonly [Moment, boolean] | undefined> => {
    const found = await replayBeforeDeletion(await archived.span(), {}, job, archived.replaying);
    return found && [momentOf(found.state), found.reachesDeletion];
  };
  const [shipped, last] = [await archived.ship(), await archived.enqueue()];
  await archived.call('DELETE', 'jobs/mail');
  assert.deepEqual(await find({ name: 'mail' }), [shipped, false]);
  await archived.tick();
  await archived.takeScheduled();
  await archived.call('PUT', 'queues/mail', {});
  await archived.takeScheduled();
  await archived.ship();
  const recreated = { name: 'mail', liveUid: archived.cluster.state.get(keys.name('mail'))?.uid };

  assert.deepEqual(await find(recreated), [last, true]);
  assert.equal(await find({ name: 'mial' }), undefined);
  rmSync(archived.files('log')[1] ?? '');
  assert.deepEqual(await find(recreated), [shipped, false]);
});

test("a timeline must be chosen explicitly if a successor's backup is newer", SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  const last = await archived.ship();
  const { id } = (await archived.span()).timeline;

  writeFileSync(join(archived.folder, 'carillon-test-20300101T000000Z.jsonl.gz'), '');

  await assert.rejects(archived.replayed(), /may be obsolete: the backup carillon-test-2030.* is newer/);
  assert.deepEqual(
    [await archived.replayed({}, id), await archived.replayed({ untilMs: last.loggedMs })],
    [last, last],
  );
});

test('an archive ends at the time of its last shipped command', SLOW, async (t) => {
  const archived = await ArchivedCluster.start(t);
  await archived.ship();
  const last = await archived.ship();

  const { lastIndex, lastMs } = await archived.span();

  assert.deepEqual([lastIndex, lastMs], [last.index, last.loggedMs]);
});
