import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { describe, test } from 'node:test';
import type { BackupHead, BackupItem, BackupRow } from '../../src/backup/backup-format.ts';
import type { BackupStore } from '../../src/backup/backup-store.ts';
import { BackupCatalog } from '../../src/backup/catalog.ts';
import { BackupSchedule } from '../../src/backup/schedule.ts';
import { packBackup } from '../../src/backup/state-items.ts';
import { type Sample, silentLog } from '../../src/base/telemetry.ts';
import { DamageError } from '../../src/store/open-error.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const HOUR_MS = 3_600_000;
const HEAD: BackupHead = {
  ...{ format: 1, dataFormat: 2, cluster: 'dev', uuid: 'u', index: 7, loggedMs: 1, rowHash: 0 },
  ...{ featureLevel: 12, version: '0.12.0', isJobsOnly: false, hasOutputs: false },
};
const BACKUP = await pack([]);
const OLDER = 'carillon-dev-20260104T000000Z.jsonl.gz';
const NEWER = 'carillon-dev-20260105T000000Z.jsonl.gz';

async function pack(rows: readonly BackupRow[]): Promise<Buffer> {
  const items: BackupItem[] = [{ type: 'head', head: HEAD }, ...rows.map((row) => ({ type: 'row' as const, row }))];
  return Buffer.concat(await Readable.from(packBackup(Readable.from([items]))).toArray());
}

describe('scheduled backups', () => {
  test('a deleted newest backup is reported and taken again, also a second time', async () => {
    const { clock, files, poll, losses } = setup(Date.UTC(2026, 0, 5));
    await poll();

    for (const count of [1, 2]) {
      files.clear();
      clock.advance(60_000);
      await poll();
      await poll();

      assert.deepEqual([files.size, losses.length], [1, count]);
    }
    assert.equal(losses[0], `1 scheduled backup, up to ${NEWER}`);
  });

  test('a script that moves every backup away causes few extra backups and reports', async () => {
    const { clock, files, poll, losses } = setup(Date.UTC(2026, 0, 5));
    let moved = 0;
    const pass = async (hours: number, isMoving: boolean): Promise<void> => {
      for (let step = 0; step < 6 * hours; step += 1) {
        await poll();
        if (isMoving) for (const name of files.keys()) moved += Number(files.delete(name));
        clock.advance(HOUR_MS / 6);
      }
    };

    await pass(24, true);
    assert.deepEqual([moved, losses.length], [4 + 2, 3]);
    assert.match(losses[2] ?? '', /no longer replaced or reported/);

    await pass(7, false);
    files.clear();
    await pass(1, false);
    assert.deepEqual([files.size, losses.length], [1, 4]);
  });

  test('a rule that keeps deleting old backups is reported once, and again if it takes much newer ones', async () => {
    const { clock, files, poll, losses } = setup(Date.UTC(2026, 0, 5));
    const keepOnly = async (count: number): Promise<void> => {
      for (const name of [...files.keys()].slice(0, -count)) files.delete(name);
      clock.advance(6 * HOUR_MS);
      await poll();
    };

    for (let round = 0; round < 12; round += 1) await keepOnly(6);
    assert.equal(losses.length, 1);
    await keepOnly(1);

    assert.equal(losses.length, 2);
  });

  test('neither retention nor an outage of the store is reported as a deletion', async (t) => {
    const { clock, poll, losses, store } = setup(Date.UTC(2026, 0, 5), { keep: 2 });

    for (let hour = 0; hour < 24; hour += 1) {
      if (hour === 3) t.mock.method(store, 'list', () => Promise.reject(new Error('EIO')), { times: 1 });
      await poll();
      clock.advance(HOUR_MS);
    }

    assert.deepEqual(losses, []);
  });

  test('a leader that steps down while it reads the store leaves the backup to its successor', async () => {
    const { files, poll, hangListings, stepDown } = setup(Date.UTC(2026, 0, 5));
    const listing = hangListings();
    const polled = poll();

    stepDown();
    listing.release();
    await polled;

    assert.deepEqual([...files.keys()], []);
  });

  test('a failed removal of old backups is reported, and retried after five minutes', async (t) => {
    const { clock, files, poll, store, removals } = setup(Date.UTC(2026, 0, 5), { keep: 1 });
    files.set(OLDER, BACKUP.length);
    t.mock.method(store, 'remove', () => Promise.reject(new Error('access denied')), { times: 1 });

    await poll();
    clock.advance(5 * 60_000);
    await poll();

    assert.deepEqual(removals, ['old backups in memory could not be removed: access denied', null]);
    assert.deepEqual([...files.keys()], [NEWER]);
  });

  test('a scheduled backup is taken immediately if no backup exists, and then at intervals aligned to midnight', async () => {
    const { clock, files, poll } = setup(Date.UTC(2026, 0, 1, 11, 17, 5));

    await poll();
    for (let minute = 0; minute < 13 * 60; minute += 1) {
      clock.advance(60_000);
      await poll();
    }

    assert.deepEqual(
      [...files.keys()],
      [
        'carillon-dev-20260101T111705Z.jsonl.gz',
        'carillon-dev-20260101T120005Z.jsonl.gz',
        'carillon-dev-20260101T180005Z.jsonl.gz',
        'carillon-dev-20260102T000005Z.jsonl.gz',
      ],
    );
  });

  test('backups continue after one was taken while the clock was ahead', async () => {
    const { clock, files, poll } = setup(Date.UTC(2026, 0, 5));
    clock.skewMs = 1_000 * HOUR_MS;
    await poll();

    clock.skewMs = 0;
    await poll();
    await poll();

    assert.ok(files.has(NEWER));
  });

  test('backups keep their schedule after a failover, and are not taken by followers', async () => {
    const { clock, files, poll, addFollower } = setup(Date.UTC(2026, 0, 1, 6, 10));
    await poll();
    const successor = addFollower();
    clock.advance(HOUR_MS);

    await successor.poll();
    successor.becomeLeader();
    await successor.poll();
    assert.equal(files.size, 1);

    clock.advance(5 * HOUR_MS);
    await successor.poll();
    assert.equal(files.size, 2);
  });

  test('a scheduled backup times out if the backup store stalls for hours', async () => {
    const { clock, files, poll, notifications, stallUploads } = setup(Date.UTC(2026, 0, 5));
    stallUploads();

    const pendingPoll = poll();
    await new Promise(setImmediate);
    clock.advance(6 * HOUR_MS);
    await pendingPoll;

    assert.equal(files.size, 0);
    assert.deepEqual(notifications, ['The backup of cluster dev to memory failed: it timed out after 6 hours']);
  });

  test('an unresponsive backup store gets one request at a time, and the backup is reported as late with a notification', async () => {
    const { clock, files, poll, notifications, metric, hangListings } = setup(Date.UTC(2026, 0, 5));
    const hungListing = hangListings();

    const pendingPoll = poll();
    clock.advance(HOUR_MS);
    await poll();
    assert.equal(metric('carillon_backup_late_seconds'), 3_600);
    clock.advance(5 * HOUR_MS);
    await pendingPoll;
    clock.advance(HOUR_MS);
    await poll();

    assert.deepEqual(notifications, ['The backup of cluster dev to memory failed: it timed out after 6 hours']);
    assert.equal(hungListing.calls, 1);
    hungListing.release();
    await new Promise(setImmediate);
    await poll();
    assert.equal(files.size, 1);
    assert.equal(metric('carillon_backup_late_seconds'), 0);
  });

  test('a new cluster takes no scheduled backups until it has a job', async () => {
    const { clock, files, poll, putJob } = setup(Date.UTC(2026, 0, 5), { keep: 1, hadJobs: false });
    files.set('carillon-dev-20260104T000000Z.jsonl.gz', 1);

    await poll();
    clock.advance(12 * HOUR_MS);
    await poll();
    assert.deepEqual([...files.keys()], ['carillon-dev-20260104T000000Z.jsonl.gz']);

    putJob();
    await poll();
    assert.deepEqual([...files.keys()], ['carillon-dev-20260105T120000Z.jsonl.gz']);
  });

  test('scheduled backups are pruned to the configured number, without touching other files', async () => {
    const { clock, files, poll } = setup(Date.UTC(2026, 0, 5), { keep: 2 });
    const unrelatedFiles = [
      'carillon-dev-2-20260101T000000Z.jsonl.gz',
      'carillon-dev-notes.txt',
      'carillon-dev-20990101T000000Z.jsonl.gz',
    ];
    for (const name of unrelatedFiles) files.set(name, 1);

    for (let round = 0; round < 5; round += 1) {
      await poll();
      clock.advance(6 * HOUR_MS);
    }

    assert.deepEqual([...files.keys()].slice(0, 3), unrelatedFiles);
    assert.deepEqual([...files.keys()].slice(3), [
      'carillon-dev-20260105T180000Z.jsonl.gz',
      'carillon-dev-20260106T000000Z.jsonl.gz',
    ]);
  });

  test('a failing scheduled backup is retried, and reported as late with a single notification', async () => {
    const { clock, files, poll, notifications, metric, failUploadsWith } = setup(Date.UTC(2026, 0, 5, 1));
    await poll();
    failUploadsWith(new Error('no space left'));
    clock.advance(6 * HOUR_MS);

    for (let minute = 0; minute < 60; minute += 1) {
      await poll();
      clock.advance(60_000);
    }

    assert.deepEqual(notifications, ['The backup of cluster dev to memory failed: no space left']);
    await poll();
    assert.equal(metric('carillon_backup_late_seconds'), 2 * 3_600);
    assert.equal(metric('carillon_backup_age_seconds'), 7 * 3_600);
    assert.equal(metric('carillon_backup_bytes'), BACKUP.length);

    failUploadsWith(null);
    clock.advance(5 * 60_000);
    await poll();
    assert.equal(files.size, 2);
    assert.equal(metric('carillon_backup_late_seconds'), 0);
  });

  test('a scheduled backup of a damaged state fails, and the good one is not pruned', async () => {
    const { files, poll, notifications } = setup(Date.UTC(2026, 0, 5), { keep: 1, isDamaged: true });
    files.set(OLDER, BACKUP.length);

    await poll();

    assert.deepEqual([...files.keys()], [OLDER]);
    assert.match(notifications.join(), /failed: .* is damaged: a bad row/);
  });

  test('a backup that reads back damaged is deleted and taken again, and the older one stays until then', async () => {
    const { clock, files, poll, notifications, readBack } = setup(Date.UTC(2026, 0, 5), { keep: 1 });
    files.set(OLDER, 1);
    readBack(BACKUP.subarray(0, -20));

    await poll();
    assert.deepEqual([...files.keys()], [OLDER]);
    assert.match(notifications.join(), /did not pass verification.*it is cut off/);
    readBack(BACKUP);
    clock.advance(5 * 60_000);
    await poll();

    assert.deepEqual([...files.keys()], ['carillon-dev-20260105T000500Z.jsonl.gz']);
  });

  test('a backup that cannot be read back or restored is kept, but does not count until it is verified', async () => {
    for (const content of [new Error('AccessDenied'), await pack([{ key: 'run/1', value: '[2,{"type":"?"}]' }])]) {
      const { clock, files, poll, notifications, metric, readBack } = setup(Date.UTC(2026, 0, 5), { keep: 1 });
      files.set(OLDER, 1);
      readBack(content);

      for (let hour = 0; hour <= 6; hour += 1) {
        await poll();
        clock.advance(HOUR_MS);
      }
      const newest = 'carillon-dev-20260105T060000Z.jsonl.gz';
      assert.deepEqual([...files.keys()], [OLDER, NEWER, newest]);
      assert.deepEqual([notifications.length, metric('carillon_backup_age_seconds')], [1, 30 * 3_600]);
      readBack(BACKUP);
      await poll();

      assert.deepEqual([[...files.keys()], metric('carillon_backup_late_seconds')], [[newest], 0]);
    }
  });

  test('a backup that failed its verification does not count after a restart either', async () => {
    const { clock, files, poll, notifications, metric, readBack, addFollower } = setup(Date.UTC(2026, 0, 5), {
      keep: 1,
    });
    files.set(OLDER, 1);
    readBack(new Error('AccessDenied'));
    await poll();
    const restarted = addFollower();
    clock.advance(HOUR_MS);

    restarted.becomeLeader();
    await restarted.poll();

    assert.deepEqual([notifications.length, metric('carillon_backup_age_seconds')], [2, 25 * 3_600]);
    // The unreadable file might be another cluster's, so it does not prevent a new backup.
    assert.deepEqual([...files.keys()], [OLDER, NEWER, 'carillon-dev-20260105T010000Z.jsonl.gz']);
  });

  test('a clock jump causes a backup only once it has lasted a minute', async () => {
    const { clock, files, poll, metric } = setup(Date.UTC(2026, 0, 5), { keep: 1 });
    await poll();
    clock.skewMs = 48 * HOUR_MS;

    for (const waitMs of [45_000, 15_000]) {
      await poll();
      assert.deepEqual([[...files.keys()], metric('carillon_backup_late_seconds')], [[NEWER], 0]);
      clock.advance(waitMs);
    }
    await poll();

    assert.deepEqual([...files.keys()], ['carillon-dev-20260107T000100Z.jsonl.gz']);
  });

  test('the newest backup is reported and replaced if it is damaged later without a change in size', async () => {
    const { clock, files, poll, notifications, losses, readBack } = setup(Date.UTC(2026, 0, 5));
    await poll();
    readBack(Buffer.from(BACKUP).fill(0, BACKUP.length - 20));

    clock.advance(60_000);
    await poll();
    await poll();
    assert.match(notifications.join(), /did not pass verification/);
    readBack(BACKUP);
    clock.advance(300_000);
    await poll();

    assert.deepEqual([[...files.keys()], losses], [['carillon-dev-20260105T000600Z.jsonl.gz'], []]);
  });

  test('a large backup is reread less often than a small one', async (t) => {
    const { clock, poll, store, files } = setup(Date.UTC(2026, 0, 5));
    files.set(NEWER, 6_000_000);
    await poll();
    const read = t.mock.method(store, 'read');

    for (let minute = 0; minute < 150; minute += 1) {
      clock.advance(60_000);
      await poll();
    }

    assert.equal(read.mock.callCount(), 2);
  });

  test('the newest backup is reported and replaced if it is truncated later', async () => {
    const { clock, files, poll, notifications, losses, readBack } = setup(Date.UTC(2026, 0, 5));
    await poll();
    files.set(NEWER, BACKUP.length - 20);
    readBack(BACKUP.subarray(0, -20));

    clock.advance(60_000);
    await poll();
    await poll();
    assert.match(notifications.join(), /did not pass verification/);
    readBack(BACKUP);
    clock.advance(300_000);
    await poll();

    assert.deepEqual([[...files.keys()], losses], [['carillon-dev-20260105T000600Z.jsonl.gz'], []]);
  });
});

function setup(startMs: number, { keep = 10, hadJobs = true, isDamaged = false } = {}) {
  const clock = new VirtualClock(startMs);
  const files = new Map<string, number>();
  const notifications: string[] = [];
  const losses: string[] = [];
  const removals: (string | null)[] = [];
  const metrics = new Map<string, readonly Sample[]>();
  let failure: Error | null = null;
  let isStalled = false;
  let stored: Uint8Array | Error = BACKUP;
  const listing = { calls: 0, answer: Promise.resolve(), release: () => {} };
  const store: BackupStore = {
    place: 'memory',
    async list(prefix) {
      listing.calls += 1;
      await listing.answer;
      return [...files].filter(([name]) => name.startsWith(prefix)).map(([name, bytes]) => ({ name, bytes }));
    },
    async put(name, bytes, signal) {
      if (failure !== null) throw failure;
      if (isStalled)
        await new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
      let size = 0;
      for await (const chunk of bytes) size += chunk.length;
      files.set(name, size);
      return size;
    },
    async *read(name) {
      if (name === OLDER) return yield BACKUP;
      if (stored instanceof Error) throw stored;
      yield stored;
    },
    remove: async (name) => void files.delete(name),
  };
  const createServer = (startsAsLeader: boolean) => {
    let isLeader = startsAsLeader;
    const schedule = new BackupSchedule(
      {
        ...{ cluster: 'dev', everyMs: 6 * HOUR_MS, keep },
        ...{ store, clock, log: silentLog },
        catalog: new BackupCatalog(store, { ...HEAD, formerClusters: () => [] }),
        take: async () =>
          (async function* () {
            yield BACKUP;
            if (isDamaged) throw new DamageError('a bad row');
          })(),
        isLeader: () => isLeader,
        hadJobs: () => hadJobs,
        metrics: { replace: (name, samples) => void metrics.set(name, samples) },
        onLoss: (text) => void losses.push(text),
        onRemoval: (text) => void removals.push(text),
        notify: (text) => void notifications.push(text),
      },
      new AbortController().signal,
    );
    return {
      poll: () => schedule.poll(),
      becomeLeader: () => {
        isLeader = true;
      },
      stepDown: () => {
        isLeader = false;
      },
    };
  };
  return {
    ...{ clock, files, notifications, store, removals, losses },
    ...createServer(true),
    addFollower: () => createServer(false),
    stallUploads: () => {
      isStalled = true;
    },
    /** Makes the store hang until the test releases it. */
    hangListings: () => {
      listing.answer = new Promise((resolve) => {
        listing.release = resolve;
      });
      return listing;
    },
    readBack: (content: Uint8Array | Error) => {
      stored = content;
    },
    putJob: () => {
      hadJobs = true;
    },
    metric: (name: string) => metrics.get(name)?.[0]?.value,
    failUploadsWith: (error: Error | null) => {
      failure = error;
    },
  };
}
