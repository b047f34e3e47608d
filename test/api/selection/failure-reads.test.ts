/** Finding failed and retrying runs does not read the runs that are not shown. */

import assert from 'node:assert/strict';
import { readRetrying } from '../../../src/api/failures/retrying-runs.ts';
import { finishedRunsExcept } from '../../../src/api/runs/job-runs.ts';
import { listRuns } from '../../../src/api/runs/list-runs.ts';
import { DiskReader } from '../../../src/api/state/disk-reader.ts';
import { attemptIdOf } from '../../../src/jobs/ids.ts';
import type { Job } from '../../../src/jobs/job.ts';
import { patchStatus } from '../../../src/scheduler/state/core/apply-context.ts';
import { keys } from '../../../src/scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../src/scheduler/state/model/rows.ts';
import { historyText } from '../../../src/scheduler/state/model/run-history.ts';
import type { Storage } from '../../../src/store/storage.ts';
import { pick, testRandom } from '../../helpers/seed.ts';
import { test } from '../../helpers/slow.ts';
import { Machine, MINUTE_MS } from '../../scheduler/machine.ts';
import { diskOf, storageOf } from '../machine-disk.ts';
import { compareWithFullReads, failureFilter, scanSteps } from './failure-reads.ts';

const FATES = ['succeeded', 'failed', 'kept', 'cancelled', 'retrying', 'recovered', 'running', 'waiting'] as const;
type Fate = (typeof FATES)[number];

test('failures are found without reading the successes between them', async () => {
  const { addJob, metered } = setup();
  const job = addJob({ name: 'mail' }, 1_200, (at) => (at % 120 === 0 ? 'kept' : 'succeeded'));
  const [scan, list] = [metered(), metered()];

  const found = (await scanSteps(scan.reader, [job], 'owed')).flat();
  const page = await listRuns(list.reader, failureFilter('mail'));

  assert.deepEqual([found.length, scan.runs.size, list.runs.size], [10, 10, 10]);
  assert.deepEqual(
    page?.items.map(({ run }) => run.id),
    found,
  );
  for (const { rows } of [scan, list]) assert.ok(rows < 120, `${rows} rows`);
});

test('a failure is listed although retention removes it from the history during the read', async () => {
  const { machine, addJob, metered } = setup();
  const { uid } = addJob({ name: 'mail', keepRuns: 2, keepResults: 2 }, 10, (at) => (at === 1 ? 'kept' : 'succeeded'));
  const earlier = { ...machine.status(uid), finishedFirst: 0, failedNext: 0 };
  const skip = { entry: () => true, successes: () => true };

  const numbers: number[] = [];
  for await (const { number } of finishedRunsExcept(metered().reader, uid, earlier, 10, skip)) numbers.push(number);

  assert.deepEqual(numbers, [1]);
});

test('counting owed runs opens no range, and reads no run of a healthy job', async () => {
  const { addJob, metered } = setup();
  const jobs = Array.from({ length: 30 }, (_, at) =>
    addJob({ name: `job-${at}` }, 2, () => (at % 10 ? 'succeeded' : 'kept')),
  );
  const meter = metered();

  const found = (await scanSteps(meter.reader, jobs, 'owed')).flat();

  assert.deepEqual([found.length, meter.runs.size, meter.ranges], [6, 6, 0]);
  assert.ok(meter.rows < 4 * jobs.length, `${meter.rows} rows`);
});

test('a scan does not slow to one run per step if searching the history takes longer than a step', async () => {
  const { addJob, metered } = setup();
  const job = addJob({ name: 'mail' }, 40, (at) => (at % 4 ? 'succeeded' : 'failed'));
  let nowMs = 0;
  const { reader } = metered((key) => {
    if (key === keys.history(job.uid)) nowMs += 1_000;
  });

  const steps = await scanSteps(reader, [job], 'failed', { monotonic: () => nowMs });

  assert.deepEqual(
    steps.map(({ length }) => length),
    [1, 9],
  );
});

test('unread successes count towards the row limit of a list, and later reads skip their history', async () => {
  const { machine, addJob, metered } = setup();
  const { uid } = addJob({ name: 'mail' }, 2, (at) => (at === 0 ? 'failed' : 'succeeded'));
  const history = machine.state.index(keys.history(uid));
  const seal = { finishedMs: machine.nowMs, isSubmitted: true, hash: 0 };
  for (let number = 2; number <= 20_000; number += 1) history.add(historyText({ number, run: 'unread', seal }));
  patchStatus(machine.state, uid, { finishedNext: 20_001 });
  machine.put({ name: 'other' });
  const meter = metered();
  const { reader } = meter;

  const first = await listRuns(reader, failureFilter('mail'));
  const second = await listRuns(reader, { ...failureFilter('mail'), cursor: first?.next ?? null });

  assert.deepEqual([first?.items.length, Number(first?.next?.at), second?.items.length, second?.next], [0, 1, 1, null]);
  const coldRows = meter.rows;
  assert.deepEqual(await listRuns(reader, failureFilter('mail')), first);
  assert.deepEqual(await scanSteps(reader, [machine.job(uid)], 'failed'), [[second?.items[0]?.run.id]]);
  assert.ok(coldRows < 1_000 && meter.rows - coldRows < coldRows / 4, `${coldRows}, then ${meter.rows} rows`);
});

test('a sample of retrying runs reads only the runs that it lists', async () => {
  const { addJob, metered } = setup();
  const { uid } = addJob({ name: 'mail' }, 200, () => 'retrying');
  const [few, all] = [metered(), metered()];

  const sample = await readRetrying(few.reader, uid, { filter: {}, limit: 15, isSample: true });
  const full = await readRetrying(all.reader, uid, { filter: {}, limit: 15, isSample: false });

  assert.deepEqual(sample.items, full.items);
  assert.deepEqual([few.runs.size, sample.count, sample.total, sample.isCut], [15, 15, 200, true]);
  assert.deepEqual([full.count, full.isCut], [200, false]);
  assert.ok(all.rows < 250, `${all.rows} rows`);
});

test('for any history and retention, the indexes find the same failures as a full scan', { slow: true }, async () => {
  const random = testRandom();
  const { machine, addJob } = setup();
  for (let at = 0; at < 24; at += 1) {
    const fates: readonly Fate[] = [...FATES, ...Array(pick(random, [0, 10, 50])).fill('succeeded')];
    const retention = {
      keepRuns: pick(random, [1, 5, 100]),
      keepResultsForMs: pick(random, [null, 10 * MINUTE_MS]),
      keepFailuresForMs: pick(random, [null, 0, 10_000 * MINUTE_MS]),
    };
    addJob({ name: `job-${at}`, ...retention }, pick(random, [0, 3, 30, 150]), () => {
      if (random() < 0.005) machine.submit({ type: 'forget-runs', name: `job-${at}` });
      return pick(random, fates);
    });
  }

  assert.ok((await compareWithFullReads(diskOf(machine))) > 100);
});

function setup() {
  const machine = new Machine();
  const target = machine.node('n1');

  function addRun(name: string, fate: Fate): void {
    machine.nowMs += 1;
    const terms = {
      ...(fate === 'kept' && { key: String(machine.nowMs) }),
      ...((fate === 'retrying' || fate === 'recovered') && { retries: 1 }),
    };
    const prepared = machine.completed({ type: 'run-job', name, terms });
    assert.ok(prepared.type === 'command' && prepared.command.type === 'run-job');
    const isStarted = fate !== 'waiting' && fate !== 'cancelled';
    machine.apply({ ...prepared.command, targets: isStarted ? [target] : [] });
    const run = machine.openRuns(machine.uid(name) as string)[0]?.id as string;
    if (fate === 'cancelled') machine.submit({ type: 'stop-run', run });
    if (!isStarted || fate === 'running') return;
    machine.finish(attemptIdOf(run, 0, 1), fate === 'succeeded' ? fate : 'failed');
    if (fate !== 'recovered') return;
    machine.nowMs += MINUTE_MS;
    machine.endBackoffs([{ run, ordinal: 0 }]);
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: 0, targets: [target] }] });
    machine.finish(attemptIdOf(run, 0, 2), 'succeeded');
  }

  function addJob(job: Partial<Job> & Pick<Job, 'name'>, runs: number, fateOf: (at: number) => Fate): JobRow {
    const uid = machine.put({ schedule: '@manually', targets: 1, retries: 0, ...job });
    for (let at = 0; at < runs; at += 1) addRun(job.name, fateOf(at));
    return machine.job(uid);
  }

  function metered(onRead?: (key: string) => void) {
    const storage = storageOf(machine);
    const count = (key: string): void => {
      meter.rows += 1;
      if (key.startsWith('run/')) meter.runs.add(key);
      onRead?.(key);
    };
    const counting: Pick<Storage, 'get' | 'scan'> = {
      get(key) {
        count(key);
        return storage.get(key);
      },
      scan: (range, done) =>
        storage.scan(range, (error, rows) => {
          meter.ranges += 1;
          for (const { key } of rows) count(key);
          done(error, rows);
        }),
    };
    const meter = { rows: 0, ranges: 0, runs: new Set<string>(), reader: new DiskReader(() => counting as Storage) };
    return meter;
  }

  return { machine, addJob, metered };
}
