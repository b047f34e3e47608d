import assert from 'node:assert/strict';
import { test } from 'node:test';
import { listNewestRuns, listRuns, type RunFilter, type RunsPage } from '../../../src/api/runs/list-runs.ts';
import { writeRunCursor } from '../../../src/api/runs/read-handlers.ts';
import { readRunsQuery } from '../../../src/api/selection/list-by-time.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { JobEntries } from '../../../src/api/state/job-entry.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import type { EnqueueOptions } from '../../../src/jobs/runs/enqueue-options.ts';
import { UTC } from '../../../src/jobs/schedule/time/zone.ts';
import { Machine, NOON_MS, SECOND_MS } from '../../scheduler/machine.ts';
import { jobView } from '../fake-backend.ts';
import { at, setup } from '../http-transport.ts';
import { diskOf, storageOf } from '../machine-disk.ts';

/** Runs `<job> <n>` finish one per second, alternately on n1 and n2; some fail. The last two stay active. */
function setupRuns() {
  const machine = new Machine();
  const nodes = [machine.node('n1'), machine.node('n2')];
  for (const name of ['a', 'b', 'c'])
    machine.put({
      ...{ name, targets: 1, displayName: name === 'b' ? 'The SECOND one' : '' },
      metadata: { team: name === 'c' ? 'x' : 'y' },
    });
  const names = new Map<string, string>();
  for (let count = 0; count < 14; count += 1) {
    machine.nowMs += SECOND_MS;
    const name = 'abc'[count % 3] as string;
    const prepared = machine.completed({ type: 'run-job', name });
    assert.ok(prepared.type === 'command' && prepared.command.type === 'run-job');
    machine.apply({ ...prepared.command, targets: [nodes[count % 2] as (typeof nodes)[0]] });
    const run = machine.openRuns(machine.uid(name) as string)[0]?.id as string;
    names.set(run, `${name}${count}`);
    const times = { startedAtMs: machine.nowMs - 900, finishedAtMs: machine.nowMs };
    if (count < 12) machine.finish(attemptIdOf(run, 0, 1), count % 4 === 0 ? 'failed' : 'succeeded', times);
  }
  const reader = diskOf(machine);
  const read = (query: Record<string, string>) => readRunsQuery({ query }, { nowMs: machine.nowMs, zone: UTC });
  const withNames = (page: RunsPage | undefined) =>
    page && { ...page, names: page.items.map(({ run }) => names.get(run.id)).join(' ') };
  const list = async (query: Record<string, string>, cursor: RunFilter['cursor'] = null) =>
    withNames(await listRuns(reader, { ...read(query), cursor }));
  const byJob = async (query: Record<string, string>, rowsMax?: number) => {
    const jobs = new JobEntries(reader);
    for (const name of ['a', 'b', 'c']) jobs.read(machine.uid(name) as string);
    return withNames(await listNewestRuns(reader, jobs.all.values(), read(query), rowsMax));
  };
  return { machine, read, list, byJob };
}

test('the run list has active runs before finished ones, each newest first', async () => {
  const { list } = setupRuns();

  const all = await list({});

  assert.equal(all?.names, 'b13 a12 c11 b10 a9 c8 b7 a6 c5 b4 a3 c2 b1 a0');
  assert.equal(all?.next, null);
  assert.deepEqual(all?.items[0]?.nodes, ['n2']);
  assert.deepEqual([all?.items[0]?.tookMs, all?.items[2]?.tookMs], [null, 900]);
});

test('a run queued behind another run of its job is listed as active', async () => {
  const machine = new Machine();
  const node = machine.node('n1');
  const uid = machine.put({ schedule: '* * * * *', targets: 1, concurrency: 'queue' });
  for (let minute = 0; minute < 2; minute += 1) {
    machine.nowMs += 60 * SECOND_MS;
    machine.fire(uid, [node]);
  }

  const page = await listRuns(
    diskOf(machine),
    readRunsQuery({ query: { state: 'pending,running' } }, { nowMs: machine.nowMs, zone: UTC }),
  );

  const states = page?.items.map(({ run }) => `${run.state} ${run.reason}`.trim());
  assert.deepEqual(states, ['pending overlap', 'running']);
});

test('a run between attempts shows when the next attempt starts, unless it is still running on another node', async () => {
  const machine = new Machine();
  const nodes = [machine.node('n1'), machine.node('n2')];
  const uid = machine.put({ schedule: '* * * * *', retries: 3 });
  machine.nowMs += 60 * SECOND_MS;
  machine.fire(uid, nodes);
  const run = machine.openRuns(uid)[0]?.id as string;
  const nextTry = async () => {
    const page = await listRuns(diskOf(machine), readRunsQuery({ query: {} }, { nowMs: machine.nowMs, zone: UTC }));
    return page?.items[0]?.nextTryMs;
  };

  machine.finish(attemptIdOf(run, 0, 1), 'failed');
  const whileOneRuns = await nextTry();
  machine.finish(attemptIdOf(run, 1, 1), 'failed');

  assert.equal(whileOneRuns, undefined);
  assert.equal(await nextTry(), machine.nowMs + SECOND_MS);
});

test('the run list can be filtered by state, time, job, node and label', async () => {
  const { list } = setupRuns();

  assert.equal((await list({ state: 'pending,running' }))?.names, 'b13 a12');
  assert.equal((await list({ state: 'failed' }))?.names, 'c8 b4 a0');
  assert.equal((await list({ since: '5s' }))?.names, 'b13 a12 c11 b10 a9 c8');
  assert.equal((await list({ state: 'failed', since: new Date(NOON_MS + 6_000).toISOString() }))?.names, 'c8');
  assert.equal((await list({ job: 'c' }))?.names, 'c11 c8 c5 c2');
  assert.equal((await list({ node: 'n1', state: 'succeeded' }))?.names, 'b10 a6 c2');
  assert.equal((await list({ 'metadata[team]': 'x' }))?.names, 'c11 c8 c5 c2');
  assert.equal(await list({ job: 'nobody' }), undefined);
});

test('runs are filtered by a case-insensitive substring of the job name, and by finish time', async () => {
  const { list } = setupRuns();
  const timeAtSecond = (count: number) => new Date(NOON_MS + count * SECOND_MS).toISOString();

  assert.equal((await list({ q: 'B', state: 'failed' }))?.names, 'b4');
  assert.equal((await list({ q: 'Second' }))?.names, 'b13 b10 b7 b4 b1');
  assert.equal((await list({ q: 'nobody' }))?.names, '');
  assert.equal((await list({ since: timeAtSecond(3), until: timeAtSecond(5) }))?.names, 'b4 a3 c2');
  assert.equal((await list({ since: timeAtSecond(3), until: timeAtSecond(5), job: 'c' }))?.names, 'c2');
});

test('the job filter is evaluated once per job, however many runs it has', async () => {
  const { machine, read } = setupRuns();
  const checkedNames: string[] = [];
  const matches = ({ name }: { readonly name: string }) => checkedNames.push(name) > 0 && name !== 'b';

  const page = await listRuns(diskOf(machine), { ...read({}), fits: matches });

  assert.deepEqual([checkedNames, page?.items.length], [['a', 'b', 'c'], 9]);
});

test("grouped by job, the list has each job's newest matching run", async () => {
  const { byJob } = setupRuns();

  assert.equal((await byJob({}))?.names, 'b13 a12 c11');
  assert.equal((await byJob({ state: 'failed' }))?.names, 'c8 b4 a0');
  assert.equal((await byJob({ q: 'a', state: 'succeeded' }))?.names, 'a9');
  assert.equal(await byJob({ job: 'nobody' }), undefined);
});

test('a list grouped by job reads a bounded number of rows, and reports if it omits jobs', async () => {
  const { byJob } = setupRuns();

  const complete = await byJob({});
  const limitedByCount = await byJob({ limit: '2' });
  const limitedByRows = await byJob({ state: 'cancelled' }, 5);

  assert.deepEqual([complete?.isCut, limitedByCount?.isCut, limitedByRows?.isCut], [false, true, true]);
  assert.equal(limitedByCount?.names.split(' ').length, 2);
});

test("each attempt of a run counts towards a list's row limit", async () => {
  const rowsOf = async (nodeCount: number) => {
    const machine = new Machine();
    const nodes = Array.from({ length: nodeCount }, (_, number) => machine.node(`n${number}`));
    const uid = machine.put({ schedule: '* * * * *' });
    machine.nowMs += 60 * SECOND_MS;
    machine.fire(uid, nodes);
    return (await listRuns(diskOf(machine), readRunsQuery({ query: {} }, { nowMs: machine.nowMs, zone: UTC })))?.rows;
  };

  assert.deepEqual([await rowsOf(1), await rowsOf(6)], [4, 9]);
});

test('pages of any size show each run once', async () => {
  const { list } = setupRuns();

  for (const limit of ['1', '2', '3', '5', '14']) {
    const seen: string[] = [];
    for (let next: RunFilter['cursor'] | undefined = null; next !== undefined;) {
      const page = await list({ limit }, next);
      if (page?.names) seen.push(page.names);
      next = page?.next ?? undefined;
    }
    assert.equal(seen.join(' '), 'b13 a12 c11 b10 a9 c8 b7 a6 c5 b4 a3 c2 b1 a0', limit);
  }
});

test('runs are found by their key, delayed ones first', async () => {
  const { machine, read } = setupRuns();
  const enqueue = (name: string, terms: EnqueueOptions) => {
    const result = machine.submit({ type: 'run-job', name, terms });
    return result.type === 'run' ? result.run.id : '';
  };
  const late = enqueue('a', { delayMs: 9 * SECOND_MS, key: 'customer-7' });
  enqueue('a', { delayMs: SECOND_MS, key: 'customer-8' });
  enqueue('b', { delayMs: SECOND_MS });
  const soon = enqueue('b', { delayMs: 5 * SECOND_MS, key: 'customer-7' });
  const undelayed = enqueue('c', { key: 'customer-7' });
  const idsOf = async (query: Record<string, string>) =>
    (await listRuns(diskOf(machine), read({ key: 'customer-7', ...query })))?.items.map(({ run }) => run.id);

  assert.deepEqual(await idsOf({}), [soon, late, undelayed]);
  assert.deepEqual(await idsOf({ state: 'delayed' }), [soon, late]);
  assert.deepEqual(await idsOf({ state: 'delayed', job: 'a' }), [late]);
  assert.deepEqual(await idsOf({ key: 'customer' }), []);
});

test('runs blocked by a concurrency key are listed as delayed, after those with a start time', async () => {
  const { machine, read } = setupRuns();
  machine.put({ name: 'a', keyRate: { count: 1, perMs: SECOND_MS } });
  const enqueue = (name: string, terms: EnqueueOptions) => {
    const result = machine.submit({ type: 'run-job', name, terms });
    return result.type === 'run' ? result.run.id : '';
  };
  const [blockedInA = [], blockedInB = []] = ['a', 'b'].map((name) =>
    [1, 2, 3].map(() => enqueue(name, { concurrencyKey: 'k' })).slice(1),
  );
  const delayedRun = enqueue('b', { delayMs: SECOND_MS });
  const idsOf = async (query: Record<string, string>) => {
    const ids: string[] = [];
    for (let cursor: RunFilter['cursor'] | undefined = null; cursor !== undefined;) {
      const page = await listRuns(diskOf(machine), { ...read({ state: 'delayed', limit: '2', ...query }), cursor });
      ids.push(...(page?.items ?? []).map(({ run }) => run.id));
      cursor = page?.next ?? undefined;
    }
    return ids;
  };

  assert.deepEqual(await idsOf({}), [delayedRun, ...[...blockedInA, ...blockedInB].sort()]);
  assert.deepEqual(await idsOf({ job: 'b' }), [delayedRun, ...blockedInB]);
});

function setupApi() {
  const { call, backend } = setup();
  return { call, backend };
}

test('the list of delayed runs accepts a cursor that points to a key or a batch instead of a run', async () => {
  const { call, backend } = setupApi();
  const cursors = [];
  for (const run of ['0-2a-kabcdefghijklmnopqrstuvwxyz', 'mx']) {
    const next = { list: 'delayed', at: '001795608000000', run } as const;

    const { status } = await call('GET', `/v1/runs?state=delayed&cursor=${writeRunCursor(next)}`);

    cursors.push([status, backend.runFilter?.cursor?.run]);
  }
  assert.deepEqual(cursors, [
    [200, '0-2a-kabcdefghijklmnopqrstuvwxyz'],
    [200, 'mx'],
  ]);
});

test('GET /v1/runs accepts its own cursor, and rejects invalid parameters', async () => {
  const { call, backend } = setupApi();
  const next = { list: 'ended', at: '001795608000000', run: '0-2a-s1795608000000' } as const;
  backend.listed = { items: [], next };

  const first = await call('GET', '/v1/runs?state=failed,missed&metadata[a]=b');
  await call('GET', `/v1/runs?cursor=${at(first.json, 'next')}`);

  assert.equal(at(first.json, 'next'), writeRunCursor(next));
  assert.deepEqual(backend.runFilter?.cursor, next);
  assert.equal(first.headers['carillon-warning'], undefined);
  backend.listed = { items: [], next: null, isCut: true };
  const truncated = await call('GET', '/v1/runs?group=job');
  assert.match(
    String(truncated.headers['carillon-warning']),
    /^the list ends after 0 jobs: more jobs may have matching runs/,
  );
  for (const [field, value] of [
    ['cursor', 'c2'],
    ['state', 'broken'],
    ['state', 'failed,'],
    ['since', 'noon'],
    ['since', '-5m'],
    ['limit', '0'],
  ]) {
    const reply = await call('GET', `/v1/runs?${field}=${value}`);
    assert.deepEqual([reply.status, at(reply.json, 'errors.0.field')], [400, field], `${field}=${value}`);
  }
});

test('listing the runs of an unknown job, or reading an unknown run, returns 404', async () => {
  const { call, backend } = setupApi();
  backend.listed = undefined;

  const list = await call('GET', '/v1/runs?job=nobody');
  const run = await call('GET', '/v1/runs/0-1-s5');

  assert.deepEqual([list.status, at(list.json, 'detail')], [404, "there is no job 'nobody'"]);
  assert.deepEqual([run.status, at(run.json, 'detail')], [404, "there is no run '0-1-s5'"]);
});

test('a run is found without the name of its job, and can be waited for', async () => {
  const { call, backend } = setupApi();
  backend.stored.set('a', jobView('a'));
  await call('POST', '/v1/jobs/a');
  const [id] = backend.finished.keys();

  const found = await call('GET', `/v1/runs/${id}?wait=20s`);
  const wrongJob = await call('GET', `/v1/jobs/b/runs/${id}`);
  const tooLong = await call('GET', `/v1/runs/${id}?wait=2m`);

  assert.deepEqual([found.status, at(found.json, 'executions.0.output')], [200, 'hello\n']);
  assert.deepEqual(backend.waits, [[id, 20_000]]);
  assert.deepEqual([wrongJob.status, tooLong.status], [404, 400]);
});

test('waiting for a run returns its result even if the run is deleted on finishing', async () => {
  const { call, backend } = setupApi();
  backend.stored.set('a', jobView('a'));
  await call('POST', '/v1/jobs/a');
  const [[id, ended] = []] = backend.finished;
  assert.ok(id !== undefined && ended?.job);
  const { job } = ended;
  backend.runs.untilEnded = async () => {
    backend.finished.delete(id);
    return { ...ended, job, index: 41 };
  };

  const { status, json } = await call('GET', `/v1/runs/${id}?wait=20s`);

  assert.deepEqual([status, at(json, 'state'), at(json, 'executions.0.output')], [200, 'succeeded', 'hello\n']);
});

test('a run that finishes while a page is read is listed once', async () => {
  const { machine, read } = setupRuns();
  const id = machine.openRuns(machine.uid('a') as string)[0]?.id as string;
  let storage = storageOf(machine);
  machine.finish(attemptIdOf(id, 0, 1), 'succeeded');
  const filter = read({ job: 'a' });
  // The finish is flushed when the list tests its first run against the selector.
  const selector = Object.defineProperty({ ...filter.selector }, 'run', {
    enumerable: false,
    get() {
      storage = storageOf(machine);
      return undefined;
    },
  });

  const page = await listRuns(new DiskReader(() => storage), { ...filter, selector });

  assert.equal(page?.items.filter(({ run }) => run.id === id).length, 1);
  assert.equal(page?.items.length, 5);
});
