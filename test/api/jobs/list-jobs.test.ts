import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type JobFilter, listJobs, SparseNameIndex } from '../../../src/api/jobs/list-jobs.ts';
import { readJobsQuery } from '../../../src/api/query.ts';
import type { Query } from '../../../src/api/request.ts';
import { JobEntries } from '../../../src/api/state/job-entry.ts';
import { selectPage } from '../../../src/api/state/page.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { Machine } from '../../scheduler/machine.ts';
import { diskOf } from '../machine-disk.ts';

const NUMBERS = Array.from({ length: 23_456 }, (_, index) => (index * 7_919) % 23_456);
const matches = (number: number): boolean => number % 3 !== 0;
const compare = (left: number, right: number): number => right - left;

test('every page equals the same slice of the fully sorted list', async () => {
  const sorted = NUMBERS.filter(matches).toSorted(compare);

  for (const [start, end] of [
    [0, 0],
    [0, 10],
    [40, 90],
    [9_000, 9_050],
    [15_600, 16_000],
    [20_000, 20_010],
    [100, null],
  ] as const) {
    const page = await selectPage(NUMBERS, { fits: matches, compare, start, end });

    assert.deepEqual(
      page,
      { items: sorted.slice(start, end ?? undefined), total: sorted.length },
      `${start} to ${end}`,
    );
  }
});

test('selecting from a long list yields to the event loop', async () => {
  let turns = 0;
  let isDone = false;
  const count = (): void => {
    turns += 1;
    if (!isDone) setImmediate(count);
  };
  setImmediate(count);

  await selectPage(NUMBERS, { fits: matches, compare, start: 0, end: 10 });
  isDone = true;

  assert.ok(turns >= 4, `${turns} turns`);
});

/** `list` returns the job names that match a query. */
function setup(...jobs: readonly Partial<Job>[]) {
  const machine = new Machine();
  const uids = jobs.map((job) => machine.put(job));
  const list = async (query: Query, nowMs = machine.nowMs, extra: Partial<JobFilter> = {}): Promise<string> => {
    const reader = diskOf(machine);
    const entries = new JobEntries(reader);
    for (const uid of uids) entries.read(uid);
    const source = { reader, marks: new SparseNameIndex(), entries: async () => entries.all.values() };
    const { items } = await listJobs(source, { ...readJobsQuery(query, nowMs).filter, ...extra });
    return items.map(({ job }) => job.name).join(' ');
  };
  return { machine, list };
}

test('each job list parameter works without the other parameters', async () => {
  const { list } = setup(
    { name: 'a', displayName: 'Zebra' },
    { name: 'b', disabled: true },
    { name: 'c', metadata: { team: 'db' } },
  );

  for (const [query, names] of [
    [{}, 'a b c'],
    [{ _order: 'DESC' }, 'c b a'],
    [{ _start: '1', _end: '2' }, 'b'],
    [{ q: 'zeb' }, 'a'],
    [{ find: 'team=db' }, 'c'],
    [{ status: 'failed' }, ''],
    [{ disabled: 'true' }, 'b'],
    [{ paused: 'true' }, ''],
    [{ 'metadata[team]': 'db' }, 'c'],
  ] as const)
    assert.equal(await list(query), names, JSON.stringify(query));
});

test('a multi-word search matches jobs by name, labels and owner, with the best matches first', async () => {
  const { list } = setup(
    { name: 'a-report', owner: 'Dana', metadata: { team: 'shop' } },
    { name: 'old-backup', displayName: 'Orders' },
    { name: 'backup-orders', owner: 'Kim', metadata: { of: 'backup' } },
    { name: 'backup' },
    { name: 'zip', metadata: { of: 'backup' } },
  );

  assert.equal(await list({ find: 'backup' }), 'backup backup-orders old-backup zip');
  assert.equal(await list({ find: 'orders BACKUP' }), 'backup-orders old-backup');
  assert.equal(await list({ find: 'team=shop' }), 'a-report');
  assert.equal(await list({ find: 'dana report' }), 'a-report');
});

test('the `paused` filter includes jobs paused by label, until the pause ends', async () => {
  const { machine, list } = setup({ name: 'free' }, { name: 'own' }, { name: 'with-others', metadata: { team: 'db' } });
  const pause = { untilMs: machine.nowMs + 1_000, reason: '' };
  machine.submit({ type: 'set-pause', of: { type: 'job', name: 'own' }, pause });
  machine.submit({
    type: 'set-pause',
    of: { type: 'label', label: ['team', 'db'] },
    pause: { ...pause, untilMs: null },
  });

  assert.equal(await list({ paused: 'true' }), 'own with-others');
  assert.equal(await list({ paused: 'false' }), 'free');
  assert.equal(await list({ paused: 'true' }, machine.nowMs + 1_000), 'with-others');
});

test('jobs are found by a case-insensitive substring of their name or display name', async () => {
  const { list } = setup({ name: 'backup', displayName: 'Nightly DUMP' }, { name: 'report' });

  for (const [q, names] of Object.entries({
    BACK: 'backup',
    nightly: 'backup',
    Dump: 'backup',
    port: 'report',
    no: '',
  }))
    assert.equal(await list({ q }), names, q);
});

test('a search by command yields to the event loop after every 100 jobs', async () => {
  const { list } = setup(...Array.from({ length: 450 }, (_, index) => ({ name: `job-${index}` })));
  let turns = 0;
  const count = (): void => {
    turns += 1;
    next = setImmediate(count);
  };
  let next = setImmediate(count);

  const names = await list({}, 0, { uses: 'no such command' });
  clearImmediate(next);

  assert.deepEqual([names, turns], ['', 4]);
});
