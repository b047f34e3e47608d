/** Reads cost the same whatever the size of a job's backlog, and still find the runs in and around it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCursor } from '../../src/api/query-parsers.ts';
import { QueueReader } from '../../src/api/queues/list-queues.ts';
import { listJobExecutions, listJobRuns } from '../../src/api/runs/job-runs.ts';
import { listNewestRuns, listRuns, type RunFilter, type RunsPage } from '../../src/api/runs/list-runs.ts';
import { oldestWaitMs, WaitingRuns } from '../../src/api/runs/waiting-runs.ts';
import { readRunsQuery } from '../../src/api/selection/list-by-time.ts';
import { DiskReader } from '../../src/api/state/disk-reader.ts';
import { JobEntries } from '../../src/api/state/job-entry.ts';
import { attemptIdOf } from '../../src/jobs/ids.ts';
import type { EnqueueOptions } from '../../src/jobs/runs/enqueue-options.ts';
import { UTC } from '../../src/jobs/schedule/time/zone.ts';
import { patchStatus } from '../../src/scheduler/state/core/apply-context.ts';
import { jobView } from '../../src/scheduler/state/model/reader.ts';
import type { Storage } from '../../src/store/storage.ts';
import { VirtualClock } from '../base/virtual-clock.ts';
import { Machine, MINUTE_MS, SECOND_MS } from '../scheduler/machine.ts';
import { diskOf, storageOf } from './machine-disk.ts';

/**
 * Job `mail` has, oldest first: `running`, `ready` (a retry whose backoff has ended), `retries` more in their backoff,
 * `keyed`, and `waiting` other runs. The jobs before and after it have one waiting run each.
 */
function setupBacklog(waiting: number, retries = 1) {
  const machine = new Machine();
  const [, uid = ''] = ['first', 'mail', 'last'].map((name) =>
    machine.put({ name, schedule: '@manually', targets: 1, retries: 3 }),
  );
  const enqueue = (name: string, count: number, terms: EnqueueOptions = {}): string[] => {
    const ids: string[] = [];
    for (let batch = {}; ids.length < count;) {
      machine.nowMs += 1;
      const runs = Array.from({ length: Math.min(500, count - ids.length) }, () => ({ terms }));
      const result = machine.submit({ type: 'run-jobs', name, runs, isLast: false, ...batch });
      assert.ok(result.type === 'runs');
      batch = { batch: result.batch };
      ids.push(...result.runs.map((item) => (item.type === 'run' ? item.run.id : assert.fail(item.message))));
    }
    return ids;
  };
  const [running = '', ready = '', ...backoff] = enqueue('mail', 2 + retries);
  const [keyed] = enqueue('mail', 1, { key: 'customer-7' });
  const backlog = enqueue('mail', waiting);
  const others = [...enqueue('first', 1), ...enqueue('last', 1)];
  const targets = [machine.node('n1')];
  for (const run of [running, ready, ...backoff]) {
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets }] });
    if (run !== running) machine.finish(attemptIdOf(run, 0, 1), 'failed');
  }
  machine.nowMs += MINUTE_MS;
  machine.endBackoffs([{ run: ready, ordinal: 0 }]);
  const storage = storageOf(machine);
  const meter = { rows: 0, indexRows: 0 };
  const meteredStorage: Pick<Storage, 'get' | 'scan'> = {
    get(key) {
      // The pages of an index, and the version checks around them, depend on its depth.
      meter[/^(page\/|runs\/|meta$)/.test(key) ? 'indexRows' : 'rows'] += 1;
      return storage.get(key);
    },
    scan: (range, done) =>
      storage.scan(range, (error, rows) => {
        meter.rows += 1 + rows.length;
        done(error, rows);
      }),
  };
  const reader = new DiskReader(() => meteredStorage as Storage);
  const jobs = new JobEntries(reader);
  for (const name of ['first', 'mail', 'last']) jobs.read(machine.uid(name) as string);
  const filterOf = (query: Record<string, string>) => readRunsQuery({ query }, { nowMs: machine.nowMs, zone: UTC });
  const allIds = (query: Record<string, string>) => idsOfAllPages(reader, filterOf(query));
  const runs = { running, ready, backoff, keyed, backlog, others };
  return {
    machine,
    uid,
    enqueue,
    reader,
    meter,
    jobs,
    filterOf,
    allIds,
    clock: new VirtualClock(machine.nowMs),
    ...runs,
  };
}

type Fixture = ReturnType<typeof setupBacklog>;

const QUERIES: readonly Record<string, string>[] = [
  ...[{}, { job: 'mail' }, { job: 'last' }, { q: 'last' }, { node: 'n1' }, { key: 'customer-7' }, { since: '1h' }],
  ...['pending', 'running', 'delayed', 'failed'].flatMap((state) => [{ state }, { state, job: 'mail' }]),
];
const FIRST_PAGE = { metadata: {}, text: '', start: 0, end: 10 };
const NEWEST = { sort: 'id', isDescending: true, start: 0, end: 20 } as const;

const READS: Readonly<Record<string, (fixture: Fixture) => Promise<unknown>>> = {
  ...Object.fromEntries(
    QUERIES.map((query) => [
      JSON.stringify(query),
      ({ reader, filterOf }: Fixture) => listRuns(reader, filterOf(query)),
    ]),
  ),
  'runs by job': ({ reader, jobs, filterOf }) => listNewestRuns(reader, jobs.all.values(), filterOf({ group: 'job' })),
  'job list': ({ reader, clock, machine, uid }) =>
    new WaitingRuns(reader, clock).withJobs([jobView(reader, machine.job(uid))]),
  'oldest wait': ({ reader, clock }) => oldestWaitMs(reader, clock.now()),
  'queue list': ({ reader, clock, jobs }) =>
    new QueueReader(reader, clock).list(jobs.all.values(), { ...FIRST_PAGE, sort: 'oldest' }),
  'runs of the job': ({ reader, uid }) => listJobRuns(reader, uid, { end: 20 }),
  why: ({ reader, uid }) => listJobRuns(reader, uid, { end: null, isSample: true }),
  executions: ({ reader, uid }) => listJobExecutions(reader, uid, NEWEST),
};

const LARGE_BACKLOG = setupBacklog(11_000);

test('no read gets more expensive as a backlog grows', async () => {
  const costsOf = async (fixture: Fixture) => {
    const costs: Record<string, number> = {};
    for (const [name, read] of Object.entries(READS)) {
      Object.assign(fixture.meter, { rows: 0, indexRows: 0 });
      await read(fixture);
      assert.ok(fixture.meter.indexRows < 100, `${name}: ${fixture.meter.indexRows} index rows`);
      costs[name] = fixture.meter.rows;
    }
    return costs;
  };

  const [baseCosts, doubledBacklogCosts] = [await costsOf(LARGE_BACKLOG), await costsOf(setupBacklog(22_000))];

  assert.deepEqual(doubledBacklogCosts, baseCosts);
  assert.ok(Math.max(...Object.values(baseCosts)) < 2_000, JSON.stringify(baseCosts));
});

test("the run list shows a job's backlog after running runs and other jobs' runs, newest first and without duplicates", async () => {
  const { allIds, running, ready, backoff, keyed, backlog, others } = setupBacklog(250);

  for (const limit of ['1', '7', '1000']) {
    const ids = await allIds({ limit });

    assert.deepEqual(new Set(ids.slice(0, 3)), new Set([running, ...others]), limit);
    assert.deepEqual(new Set(ids.slice(3, -3)), new Set(backlog), limit);
    assert.deepEqual([ids.length, ids.at(-3), new Set(ids.slice(-2))], [256, keyed, new Set([ready, ...backoff])]);
  }
});

test('filtering runs by state, node or key returns the matches on the first page, despite a large backlog', async () => {
  const { reader, filterOf, uid, running, ready, backoff, keyed } = LARGE_BACKLOG;
  const firstPage = async (query: Record<string, string>) => {
    const page = await listRuns(reader, filterOf(query));
    assert.equal(page?.next, null);
    return new Set(page?.items.map(({ run }) => run.id));
  };
  const started = new Set([running, ready, ...backoff]);

  assert.deepEqual(await firstPage({ state: 'running' }), started);
  assert.deepEqual(await firstPage({ node: 'n1', job: 'mail' }), started);
  assert.deepEqual(await firstPage({ key: 'customer-7' }), new Set([keyed]));
  const { items, isCut } = await listJobExecutions(reader, uid, NEWEST);
  assert.deepEqual([items.map(({ run }) => run), isCut], [[running], true]);
});

test('thousands of retries are all listed, each once', async () => {
  const { allIds, running, ready, backoff } = setupBacklog(300, 1_200);

  const ids = await allIds({ state: 'running', limit: '500' });

  assert.deepEqual(ids.toSorted(), [running, ready, ...backoff].toSorted());
});

test("the queue list shows each queue's run counts and oldest waiting run, with the longest wait first", async () => {
  const { reader, clock, jobs, keyed } = LARGE_BACKLOG;

  const { items } = await new QueueReader(reader, clock).list(jobs.all.values(), { ...FIRST_PAGE, sort: 'oldest' });

  assert.deepEqual(
    items.map(({ job }) => job.job.name),
    ['mail', 'first', 'last'],
  );
  const { figures, oldest } = items[0] ?? assert.fail();
  assert.deepEqual([figures.waiting, figures.retrying, figures.running, figures.enqueued], [11_002, 1, 1, 11_004]);
  assert.equal(oldest?.id, keyed);
  assert.equal(Math.floor((clock.now() - (oldest?.waitingSinceMs ?? 0)) / SECOND_MS), 60);
});

test("runs blocked by a concurrency key count towards a queue's age, but a pending run takes precedence as the one reported", async () => {
  const machine = new Machine();
  const uids = ['a', 'z'].map((name) => machine.put({ name, schedule: '@manually', targets: 1 }));
  machine.node('n1');
  const sinceMs = machine.nowMs;
  for (const name of ['z', 'z', 'a', 'a']) {
    machine.submit({ type: 'run-job', name, terms: { concurrencyKey: 'customer' } });
    machine.nowMs += SECOND_MS;
  }
  machine.submit({ type: 'run-jobs', name: 'a', runs: [{}], isLast: true });
  const storage = storageOf(machine);
  const reader = new DiskReader(() => storage);
  const jobs = new JobEntries(reader);
  for (const uid of uids) jobs.read(uid);

  const queues = new QueueReader(reader, new VirtualClock(machine.nowMs));
  const { items } = await queues.list(jobs.all.values(), { ...FIRST_PAGE, sort: 'oldest' });

  const ages = items.map(
    ({ job, oldest }) => `${job.job.name} ${oldest?.state} ${(oldest?.waitingSinceMs ?? 0) - sinceMs}`,
  );
  assert.deepEqual(ages, ['z delayed 1000', 'a pending 3000']);
});

test('a backlog with several priorities is listed newest first', async () => {
  const { machine, uid, enqueue, filterOf } = setupBacklog(0);
  const newest = [9, 0, 5, 0].flatMap((priority) => enqueue('mail', 300, { priority })).reverse();
  const reader = diskOf(machine);

  const listedIds = await idsOfAllPages(reader, filterOf({ job: 'mail', state: 'pending', limit: '70' }));
  const sample = await listJobRuns(reader, uid, { end: 500, isSample: true });

  assert.deepEqual(listedIds.slice(0, -1), newest);
  assert.deepEqual(
    sample.items.map(({ id }) => id),
    newest.slice(0, 500),
  );
});

test('delayed runs of several jobs are listed soonest first without duplicates, followed by runs blocked by a concurrency key', async () => {
  const { machine, enqueue, filterOf } = setupBacklog(0, 5);
  const names = ['mail', 'last', 'first', 'mail', 'first'];
  const delayed = names.map((name, turn) => enqueue(name, 140, { delayMs: (9 - turn) * MINUTE_MS }));
  const blockedByKey = ['first', 'last'].flatMap((name) => enqueue(name, 140, { concurrencyKey: 'a' }).slice(1));
  machine.apply({
    type: 'end-delays',
    nowMs: machine.nowMs,
    ids: machine.timers().flatMap(([id, atMs]) => (atMs <= machine.nowMs && !id.includes('.') ? [id] : [])),
  });

  const listedIds = await idsOfAllPages(diskOf(machine), filterOf({ state: 'delayed', limit: '33' }));

  assert.deepEqual(listedIds, [...delayed.reverse().flat(), ...blockedByKey]);
});

test('listing runs yields to the event loop while skipping runs that do not match the filter', async () => {
  const { machine, enqueue, filterOf } = setupBacklog(0);
  enqueue('mail', 2_000, { delayMs: MINUTE_MS });
  let turns = 0;
  let next = setImmediate(function count() {
    turns += 1;
    next = setImmediate(count);
  });

  const page = await listRuns(diskOf(machine), filterOf({ state: 'delayed', q: 'last' }));
  clearImmediate(next);

  assert.deepEqual(page?.items, []);
  assert.ok(turns >= 9, `${turns} turns`);
});

test('a job with too many running runs to sort is listed page by page, after the other jobs', async () => {
  const { machine, uid, filterOf, others, backlog, keyed, backoff, ready, running } = setupBacklog(1);
  patchStatus(machine.state, uid, { openRuns: 1_000_000 });

  const listedIds = await idsOfAllPages(diskOf(machine), filterOf({ limit: '1' }));

  assert.deepEqual(listedIds, [...others.toReversed(), ...backlog, keyed, ...backoff, ready, running]);
});

async function idsOfAllPages(reader: DiskReader, filter: RunFilter): Promise<string[]> {
  const ids: string[] = [];
  for (let cursor: RunFilter['cursor'] = null; ;) {
    const page: RunsPage = (await listRuns(reader, { ...filter, cursor })) ?? assert.fail();
    ids.push(...page.items.map(({ run }) => run.id));
    if (page.next === null) return ids;
    cursor = runCursor.read([page.next.list, page.next.at, page.next.run].join('.')) ?? assert.fail('invalid cursor');
  }
}
