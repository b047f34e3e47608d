import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ChangeFeed, NO_PROGRESS } from '../../../src/api/state/change-feed.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { JobIndex } from '../../../src/api/state/job-index.ts';
import type { Clock } from '../../../src/base/clock.ts';
import { pause, SystemClock } from '../../../src/base/system-clock.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { SchedulesRow } from '../../../src/scheduler/state/model/schedule-rows.ts';
import { ALL_CHANGED, type Changes, NOTHING_CHANGED } from '../../../src/scheduler/storage/changes.ts';
import { VirtualClock } from '../../base/virtual-clock.ts';
import { Machine } from '../../scheduler/machine.ts';
import { storageOf } from '../machine-disk.ts';

/** `notify` simulates the state actor's notification after a flush. */
function setup(names: readonly string[], isFeedDelayed = false, clock: Clock = new SystemClock()) {
  const machine = new Machine();
  for (const name of names) machine.put({ name });
  let storage = storageOf(machine);
  let scans = 0;
  const reader = new DiskReader(() => storage);
  const { snapshot, get } = reader;
  let readableIndex = Number.POSITIVE_INFINITY;
  reader.get = ((key: string) =>
    key === keys.meta ? { appliedIndex: readableIndex } : get.call(reader, key)) as typeof reader.get;
  reader.snapshot = (starts) => {
    scans += 1;
    return snapshot.call(reader, starts);
  };
  let notifiedIndex = 1;
  const changes: ChangeFeed = new ChangeFeed((isOn) => isOn && !isFeedDelayed && notify(ALL_CHANGED));
  const notify = (changed: Changes, index = notifiedIndex): void => {
    notifiedIndex = index;
    changes.onProgress({ ...NO_PROGRESS, storedIndex: index, changes: changed });
  };
  const index = new JobIndex({ reader, changes, clock, notifiedIndex: () => notifiedIndex });
  return {
    machine,
    index,
    notify,
    changes,
    reader,
    scans: () => scans,
    /** Sets the log index up to which the state is readable. */
    show: (index: number) => {
      readableIndex = index;
    },
    flush: () => {
      storage = storageOf(machine);
    },
    namesAt: async (logIndex: number) => [...(await index.entries(logIndex))].map(({ name }) => name).join(' '),
  };
}

test('the job index reads all jobs once, and afterwards rereads only changed jobs', async () => {
  const { machine, namesAt, notify, flush, scans } = setup(['a', 'b', 'c']);
  assert.equal(await namesAt(1), 'a b c');
  const before = scans();

  const uid = machine.uid('b') as string;
  machine.submit({ type: 'delete-job', name: 'b' });
  const addedUid = machine.put({ name: 'd' });
  flush();
  notify({ ...NOTHING_CHANGED, jobs: [uid, addedUid] }, 2);

  assert.equal(await namesAt(2), 'a c d');
  assert.equal(scans(), before);
});

test('neither a second query nor a new leader starts a scan before the change feed has started', async () => {
  const { namesAt, notify, changes, scans } = setup(['a'], true);

  const pending = Promise.all([namesAt(0), namesAt(0)]);
  changes.onProgress({ ...NO_PROGRESS, term: 2 });
  const later = namesAt(0);
  await pause();
  assert.equal(scans(), 0);
  notify(ALL_CHANGED);

  assert.deepEqual([...(await pending), await later], ['a', 'a', 'a']);
});

test('a full scan reads every page, and finds the jobs with missed queue schedules', async () => {
  const { machine, index, flush } = setup(Array.from({ length: 401 }, (_none, number) => `job-${number}`));
  const missed = { firstMs: 1_000, lastMs: 2_000, count: 2 };
  const summary = { type: 'schedules', count: 1, calendarUses: {}, timerMs: null, missed } as unknown as SchedulesRow;
  const rows = new Map(machine.rows()).set(keys.schedules(machine.uid('job-300') as string), summary);
  machine.rows = () => rows;
  flush();

  const entries = [...(await index.entries(1))];

  assert.equal(entries.length, 401);
  assert.deepEqual(
    entries.filter(({ isWatched }) => isWatched).map(({ name }) => name),
    ['job-300'],
  );
});

test('a failed scan closes its snapshot, and starts again only if the state was replaced', async () => {
  const { reader, notify, namesAt } = setup(['a']);
  const { snapshot } = reader;
  let closed = 0;
  const failNextScan = (changed: Changes): void => {
    reader.snapshot = () => {
      reader.snapshot = snapshot;
      notify(changed);
      return { scan: (_range, done) => done(new Error('closed'), []), close: () => void closed++ };
    };
  };

  failNextScan(NOTHING_CHANGED);
  await assert.rejects(namesAt(1), /closed/);
  failNextScan(ALL_CHANGED);

  assert.equal(await namesAt(1), 'a');
  assert.equal(closed, 2);
});

test('a job index query waits until all changes up to the requested log index have arrived', async () => {
  const { machine, namesAt, notify, flush } = setup(['a']);
  await namesAt(1);
  let names = '';

  const pending = namesAt(5).then((found) => {
    names = found;
  });
  assert.equal(await namesAt(1), 'a');
  assert.equal(names, '');
  const addedUid = machine.put({ name: 'b' });
  flush();
  notify({ ...NOTHING_CHANGED, jobs: [addedUid] }, 5);
  await pending;

  assert.equal(names, 'a b');
});

test('concurrent queries share one full scan, and changes during it appear in the next result', async () => {
  const { machine, namesAt, notify, flush, scans } = setup(['a']);

  const first = Promise.all([namesAt(1), namesAt(1), namesAt(1)]);
  const addedUid = machine.put({ name: 'b' });
  flush();
  notify({ ...NOTHING_CHANGED, jobs: [addedUid] }, 2);

  assert.equal(await namesAt(2), 'a b');
  await first;
  assert.ok(scans() <= 2, `${scans()} scans`);
});

test('the job index reads nothing once shutdown has started', async () => {
  const { index, namesAt, scans } = setup(['a']);

  index.close();

  await assert.rejects(namesAt(1), { code: 'stopped' });
  assert.equal(scans(), 0);
});

test('after a snapshot is installed, the job index reloads only when the new state is readable', async () => {
  const { machine, namesAt, notify, flush, show } = setup(['a']);
  await namesAt(1);
  show(1);
  notify(ALL_CHANGED, 9);

  const pending = namesAt(1);
  await new Promise(setImmediate);
  machine.put({ name: 'b' });
  flush();
  show(9);

  assert.equal(await pending, 'a b');
  assert.equal(await namesAt(9), 'a b');
});

test("the backlog within a token's scope is counted once, and then updated from the jobs that have changed", async () => {
  const names = ['a', 'b', 'c', 'other'];
  const { machine, index, notify, flush } = setup(names);
  const enqueue = (name: string) => machine.submit({ type: 'run-job', name, terms: { delayMs: 60_000 } });
  const checkedNames: string[] = [];
  const scope = { id: 'team', fits: ({ name }: { name: string }) => checkedNames.push(name) > 0 && name !== 'other' };
  for (const name of names) enqueue(name);
  flush();
  assert.equal(await index.backlog(1, scope), 3);
  checkedNames.length = 0;

  enqueue('a');
  flush();
  notify({ ...NOTHING_CHANGED, jobs: [machine.uid('a') as string] }, 2);

  assert.equal(await index.backlog(2, scope), 4);
  assert.deepEqual(new Set(checkedNames), new Set(['a']));
});

test("a query waits for the change feed on the node's clock, so that no real time passes in a simulation", async () => {
  const clock = new VirtualClock();
  const { notify, namesAt } = setup(['a'], true, clock);

  const names = namesAt(1);
  const timers = clock.pending;
  notify(ALL_CHANGED);
  clock.advance(1);

  assert.deepEqual([timers, await names], [1, 'a']);
});
