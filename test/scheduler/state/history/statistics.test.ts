import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../../../src/base/time-units.ts';
import { dayOf, STATISTICS_DAYS } from '../../../../src/jobs/statistics.ts';
import { readStatistics } from '../../../../src/scheduler/state/history/read-statistics.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import {
  bytesOfPage,
  PAGE_DAYS,
  pageOf,
  STATISTICS_BYTES_MAX,
} from '../../../../src/scheduler/state/model/statistics-rows.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, NOON_MS } from '../../machine.ts';
import { ReleasedMachine } from '../../released-machine.ts';
import {
  beginOf,
  daysOf,
  fireSchedules,
  machineWithNode,
  pagesOf,
  runDaily,
  runOnce,
  TODAY,
} from '../../statistics.ts';
import { graph, settle } from '../../workflow-graph.ts';

test('each run counts once on the day on which it ends, whatever the retention, and only successes have a duration', () => {
  const machine = machineWithNode();
  const uid = machine.put({ targets: 1, keepRuns: 1, keepResults: 1 });
  for (const durationMs of [300, 5_000, 40]) runOnce(machine, 'job', 'succeeded', durationMs);
  runOnce(machine, 'job', 'failed', 9_000);
  const overnight = machine.submit({ type: 'run-job', name: 'job' });
  assert.ok(overnight.type === 'run');

  machine.nowMs += 2 * DAY_MS;
  machine.submit({ type: 'stop-run', run: overnight.run.id });
  machine.finish(`${overnight.run.id}-0-1`, 'cancelled');
  machine.submit({ type: 'forget-runs', name: 'job' });

  assert.deepEqual(daysOf(machine, uid), {
    0: { succeeded: 3, failed: 1, durations: 3, durationSumMs: 5_340, durationMaxMs: 5_000 },
    2: { cancelled: 1 },
  });
  checkState(machine);
});

test('a retried run counts once, with the duration of all its attempts, but not of its backoffs', () => {
  const machine = new Machine();
  const target = machine.node('n1');
  const uid = machine.put({ targets: 1, retries: 2 });
  const run = runOnce(machine, 'job', 'failed', 7_000);

  for (const [index, outcome] of (['refused', 'failed', 'succeeded'] as const).entries()) {
    machine.nowMs += MINUTE_MS;
    settle(machine);
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: 0, targets: [target] }] });
    const startedAtMs = outcome === 'refused' ? null : machine.nowMs - 250;
    machine.finish(`${run}-0-${index + 2}`, outcome, { startedAtMs });
  }

  const durations = { durations: 1, durationSumMs: 7_500, durationMaxMs: 7_500 };
  assert.deepEqual(daysOf(machine, uid), { 0: { succeeded: 1, ...durations } });
});

test('a run on several nodes has the duration of the slowest, or counts as partially failed', () => {
  const machine = new Machine();
  for (const node of ['n1', 'n2']) machine.node(node);
  const uid = machine.put({ targets: 2 });

  for (const outcome of ['succeeded', 'failed'] as const) {
    const run = runOnce(machine, 'job', 'succeeded', 100);
    machine.finish(`${run}-1-1`, outcome, { startedAtMs: machine.nowMs - 900 });
  }

  const durations = { durations: 1, durationSumMs: 900, durationMaxMs: 900 };
  assert.deepEqual(daysOf(machine, uid), { 0: { succeeded: 1, partiallyFailed: 1, ...durations } });
});

test('every time of a range counts, and a time whose run never starts counts only once', () => {
  const machine = new Machine();
  const uid = machine.put({ schedule: '0 * * * * *', timezone: 'Europe/Berlin', concurrency: 'forbid' });

  machine.nowMs += 10 * MINUTE_MS + 30_000;
  machine.fire(uid);
  const [{ id: run } = assert.fail()] = machine.openRuns(uid);
  machine.apply({
    type: 'expire',
    nowMs: (machine.wait(run) ?? assert.fail()).untilMs,
    waits: [{ run, ordinal: null }],
  });
  machine.submit({ type: 'set-pause', of: { type: 'job', name: 'job' }, pause: { untilMs: null, reason: '' } });
  machine.nowMs = machine.state.meta.loggedMs + 3 * MINUTE_MS;
  machine.fire(uid);

  const timesOf = (outcome: string) =>
    machine.fires(uid).reduce((sum, fire) => sum + (fire.outcome === outcome ? fire.count : 0), 0);
  assert.ok(timesOf('missed') >= 10 && timesOf('skipped') >= 3);
  assert.deepEqual(daysOf(machine, uid), { 0: { missed: timesOf('missed'), skipped: timesOf('skipped') } });
});

test('the missed times of queue schedules and the runs that a purge cancels count for their queue', () => {
  const machine = new Machine();
  const uid = machine.put({ onPause: 'hold', targets: 1 });
  const schedules = ['ann', 'bob'].map((key) => ({ key, timing: { schedule: '0 * * * * *' } }));
  machine.submit({ type: 'put-schedules', name: 'job', schedules });

  machine.nowMs += 10 * MINUTE_MS + 30_000;
  fireSchedules(machine);
  machine.submit({ type: 'purge-queue', name: 'job', only: null });
  machine.apply({ type: 'continue-purge', nowMs: machine.nowMs, uid });

  assert.deepEqual(daysOf(machine, uid), { 0: { missed: 18, cancelled: 2 } });
});

test('a step that is skipped because its parent failed counts as skipped', () => {
  const { machine, start, end, uid } = graph({ a: '', b: 'a' });

  start('a');
  end('a', 'failed');

  assert.deepEqual(
    [uid('a'), uid('b')].map((one) => Object.values(daysOf(machine, one))),
    [[{ failed: 1 }], [{ skipped: 1 }]],
  );
});

test('a daily job keeps 400 days in a bounded number of small pages, and a read touches only those of its period', () => {
  const machine = machineWithNode();
  const uid = machine.put({ targets: 1, keepRuns: 1, keepResults: 1 });

  runDaily(machine, ['job'], 700);

  const today = dayOf(machine.nowMs);
  const begin = beginOf(machine, uid);
  const days = readStatistics(machine.state, uid, machine.status(uid), dayOf(begin.atMs), today);
  assert.deepEqual(begin, { atMs: (today - STATISTICS_DAYS + 1) * DAY_MS, reason: 'age' });
  assert.deepEqual(
    days.map(({ day, durationMaxMs }) => [day, durationMaxMs]),
    Array.from({ length: STATISTICS_DAYS }, (_, at) => [today - 399 + at, 60_000 + today - 399 + at - TODAY]),
  );
  assert.equal(pagesOf(machine).length, 10);
  assert.ok((machine.state.meta.statistics?.bytes ?? 0) < 7_500);
  const read: string[] = [];
  const get: typeof machine.state.get = (key) => {
    read.push(key);
    return machine.state.get(key);
  };
  const firstDay = (pageOf(today) - 2) * PAGE_DAYS;
  assert.equal(readStatistics({ get }, uid, machine.status(uid), firstDay + 1, firstDay + 30).length, 30);
  assert.deepEqual(read, [keys.statistics(uid, pageOf(firstDay))]);
  checkState(machine);
});

test('a day that is closed during a read appears once', () => {
  const machine = machineWithNode();
  const uid = machine.put({ targets: 1 });
  runDaily(machine, ['job'], 2);
  const status = machine.status(uid);

  runDaily(machine, ['job'], 1);

  assert.deepEqual(
    readStatistics(machine.state, uid, status, 0, TODAY + 9).map(({ day }) => day - TODAY),
    [1, 2],
  );
});

test('above the total size, the oldest days of all jobs are dropped a few pages at a time, and the begin says so', () => {
  const machine = machineWithNode();
  const names = Array.from({ length: 6 }, (_, at) => `j${at}`);
  const [busy = '', ...idle] = names.map((name) => machine.put({ name, targets: 1, keepRuns: 1, keepResults: 1 }));
  runDaily(machine, names, 2 * PAGE_DAYS);
  const addBytes = (more: number): void => {
    const { statistics } = machine.state.meta;
    machine.state.meta = {
      ...machine.state.meta,
      statistics: { ...statistics, bytes: (statistics?.bytes ?? 0) + more },
    };
  };
  const oldest = () => pagesOf(machine).filter((key) => key.endsWith(`${pageOf(TODAY + 1)}`)).length;
  const pageBytes = bytesOfPage(machine.state.get(keys.statistics(busy, pageOf(TODAY + 1))));
  const otherBytes = STATISTICS_BYTES_MAX - (machine.state.meta.statistics?.bytes ?? 0) + 5 * pageBytes;
  addBytes(otherBytes);

  runDaily(machine, ['j0'], 1);
  const leftByOneEntry = oldest();
  runDaily(machine, ['j0'], 2);

  const firstDay = (pageOf(TODAY + 1) + 1) * PAGE_DAYS;
  assert.deepEqual([leftByOneEntry, oldest()], [2, 0]);
  assert.ok((machine.state.meta.statistics?.bytes ?? 0) <= STATISTICS_BYTES_MAX);
  for (const uid of [busy, ...idle]) {
    assert.deepEqual(beginOf(machine, uid), { atMs: firstDay * DAY_MS, reason: 'limit' });
    assert.equal(Object.keys(daysOf(machine, uid)).length, TODAY + 2 * PAGE_DAYS - firstDay + (uid === busy ? 4 : 1));
  }
  addBytes(-otherBytes);
  checkState(machine);
});

test('the statistics of a job stored before level 17 begin with the upgrade', () => {
  const machine = new ReleasedMachine(16);
  machine.node('n1');
  const uid = machine.put({ targets: 1, schedule: '@every 1h' });
  runDaily(machine, ['job'], 2);
  machine.fire(uid);
  machine.upgrade();
  runDaily(machine, ['job'], 1);
  const newer = machine.put({ name: 'newer' });

  assert.deepEqual(Object.keys(daysOf(machine, uid)), ['3']);
  assert.deepEqual(beginOf(machine, uid), { atMs: NOON_MS + 2 * DAY_MS, reason: 'upgrade' });
  assert.deepEqual(beginOf(machine, newer), { atMs: NOON_MS + 3 * DAY_MS, reason: 'created' });
});
