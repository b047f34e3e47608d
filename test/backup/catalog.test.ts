import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { backupName } from '../../src/backup/backup-store.ts';
import { BackupCatalog, type BackupOwner, readStoredHead } from '../../src/backup/catalog.ts';
import { judgeForeignBackups, type OwnHistory } from '../../src/backup/foreign-backups.ts';
import { BackupSchedule } from '../../src/backup/schedule.ts';
import { packBackup } from '../../src/backup/state-items.ts';
import { openFolderStore } from '../../src/backup/system-folder-store.ts';
import { silentLog } from '../../src/base/telemetry.ts';
import { DAY_MS, HOUR_MS } from '../../src/base/time-units.ts';
import { NodeBackups } from '../../src/startup/node-backups.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

const INDEX = 7;

test('clusters of the same name neither count, overwrite nor delete the backups of each other', async (t) => {
  const { clock, start, owners } = await setup(t);
  const [live, trial] = [start('live'), start('trial')];

  for (let round = 0; round < 3; round += 1) {
    await trial.poll();
    await live.poll();
    clock.advance(5_000);
    await live.poll();

    assert.deepEqual(await owners(), ['trial', 'live']);
    clock.advance(HOUR_MS);
  }
});

test('a recovered cluster inherits backups, unless the old cluster continued beyond the recovered entry', async (t) => {
  const { clock, start, owners } = await setup(t);
  await start('old').poll();

  clock.advance(HOUR_MS);
  await start('copy', [{ uuid: 'old', index: INDEX - 1 }]).poll();
  assert.deepEqual(await owners(), ['old', 'copy']);
  clock.advance(HOUR_MS);
  await start('copy', [{ uuid: 'old', index: Infinity, untilMs: clock.now() - DAY_MS }]).poll();
  assert.deepEqual(await owners(), ['old', 'copy']);
  clock.advance(HOUR_MS);
  await start('heir', [{ uuid: 'old', index: INDEX }]).poll();

  assert.deepEqual(await owners(), ['copy', 'heir']);
});

test('a file with an unknown owner is kept, and reported as unreadable', async (t) => {
  const { clock, folder, start, owners } = await setup(t);
  await writeFile(join(folder, backupName('dev', clock.now())), 'damaged');
  clock.advance(5_000);
  const live = start('live');

  await live.poll();

  assert.deepEqual(await owners(), [undefined, 'live']);
  assert.match(
    await live.judge({ startedEmpty: true }),
    /^warning: .*1 backup that cannot be read.*not a Carillon backup/,
  );
});

test('a permission error is reported with its cause, and without advice to delete the backup', async (t) => {
  const { store, start } = await setup(t);
  await start('live').poll();
  t.mock.method(store, 'read', () => assert.fail('EACCES: permission denied'));

  const verdict = await start('live').judge();

  assert.match(verdict, /cannot be read.*EACCES/);
  assert.doesNotMatch(verdict, /delete|does not own/);
});

test('another writer and an empty start are problems for a limited time, and not after a restore', async (t) => {
  const { clock, start } = await setup(t);
  const live = start('live');
  await live.poll();
  assert.equal(await live.judge(), 'none');
  clock.advance(5_000);
  const empty = start('empty');
  await empty.poll();
  clock.advance(5_000);

  assert.match(await live.judge(), /^problem: another cluster .*\(empty\) is writing/);
  assert.match(await start('live').judge(), /is writing/, 'after a restart');
  assert.match(await empty.judge({ startedEmpty: true }), /^problem: this cluster started empty.*\(live\)/);
  for (const cluster of [live, empty])
    assert.match(await cluster.judge({ startedEmpty: true, restoredMs: clock.now() }), /^warning/);
  clock.advance(2 * HOUR_MS);
  assert.match(await live.judge(), /^warning/);
  clock.advance(DAY_MS);
  assert.match(await empty.judge({ startedEmpty: true }), /^warning/);
});

test('a server that waits for the state of a migrated cluster does not report that data may be lost', async (t) => {
  const { clock, folder, start } = await setup(t);
  await start('old').poll();
  clock.advance(5_000);
  const settings = { cluster: 'dev', backupDir: folder, backupEveryMs: HOUR_MS };
  const isProblem = async (formerUuids: readonly string[]): Promise<boolean | undefined> => {
    const server = { settings, uuid: 'new', formerUuids, reader: { get: () => undefined }, isLeader: () => false };
    const options = { ...server, clock, log: silentLog } as unknown as ConstructorParameters<typeof NodeBackups>[0];
    return (await new NodeBackups(options).inspect()).foreign?.isProblem;
  };

  assert.deepEqual([await isProblem([]), await isProblem(['old'])], [true, false]);
});

for (const isJobsOnly of [false, true])
  test(`manual ${isJobsOnly ? 'jobs-only' : 'full'} backups displace no scheduled backup, and expire with them`, async (t) => {
    const { clock, folder, store, start } = await setup(t, 2);
    const live = start('live');
    const names: string[] = [];
    const head = { format: 1, dataFormat: 2, uuid: 'live', index: INDEX, featureLevel: 12, rowHash: 0, isJobsOnly };

    for (let hour = 0; hour < 3; hour += 1)
      for (const isManual of [isJobsOnly, !isJobsOnly, true]) {
        const name = backupName('dev', clock.now());
        names.push(name);
        if (isManual) await store.put(name, packBackup(Readable.from([[{ type: 'head', head }]])), t.signal);
        else await live.poll();
        clock.advance(HOUR_MS / 3);
      }

    assert.deepEqual((await readdir(folder)).sort(), names.slice(isJobsOnly ? 4 : 3));
  });

async function setup(t: TestContext, keep = 1) {
  const folder = await mkdtemp(join(tmpdir(), 'carillon-catalog-'));
  t.after(() => rm(folder, { recursive: true }));
  const [clock, store] = [new VirtualClock(Date.UTC(2026, 0, 5)), openFolderStore(folder)];
  const start = (uuid: string, formers: ReturnType<BackupOwner['formerClusters']> = []) => {
    const head = { format: 1, dataFormat: 2, cluster: 'dev', uuid, index: INDEX, featureLevel: 12, rowHash: 0 };
    const catalog = new BackupCatalog(store, { ...head, formerClusters: () => formers });
    const history = { everyMs: HOUR_MS, startedMs: clock.now(), startedEmpty: false, restoredMs: undefined };
    const schedule = new BackupSchedule(
      {
        ...{ cluster: 'dev', everyMs: HOUR_MS, keep, store, catalog, clock, log: silentLog },
        ...{ isLeader: () => true, hadJobs: () => true, metrics: { replace: () => {} }, notify: assert.fail },
        take: async () => packBackup(Readable.from([[{ type: 'head', head }]])),
      },
      new AbortController().signal,
    );
    const judge = async (changes: Partial<OwnHistory> = {}): Promise<string> => {
      const found = judgeForeignBackups(await catalog.list(), { ...history, nowMs: clock.now(), ...changes });
      return found === null ? 'none' : `${found.isProblem ? 'problem' : 'warning'}: ${found.text}. ${found.advice}`;
    };
    return { poll: () => schedule.poll(), judge };
  };
  const owners = async () =>
    Promise.all((await readdir(folder)).sort().map(async (name) => (await readStoredHead(store, name))?.uuid));
  return { clock, folder, store, start, owners };
}
