/**
 * Runs triggered by a parent job. `fireHistory` lines read "outcome count time"; `open` means that the run has no
 * outcome yet.
 */
import assert from 'node:assert/strict';
import type { Job } from '../../../../src/jobs/job.ts';
import { jobView } from '../../../../src/scheduler/state/model/reader.ts';
import { NEVER_MS } from '../../../../src/scheduler/state/model/rows.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeFinish, type RunWithState } from '../../machine.ts';

/** A parent that succeeds each minute from 12:01 on, and its child. */
function setup(changes: Partial<Job> = {}) {
  const machine = new Machine();
  const target = machine.node('n1');
  const parent = machine.put({ name: 'parent', schedule: '0 * * * * *' });
  const child = machine.put({ name: 'child', schedule: '', parentJob: 'parent', ...changes });
  const succeed = (times = 1) => {
    for (let time = 0; time < times; time += 1) {
      machine.nowMs += MINUTE_MS;
      machine.fire(parent, [target]);
      machine.finish(`${parent}-s${machine.nowMs}-0-1`, 'succeeded');
      // A check reads all rows, so long series are sampled.
      if (time < 10 || time % 100 === 99) checkState(machine);
    }
  };
  const assign = ({ id }: RunWithState) =>
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run: id, ordinal: null, targets: [target] }] });
  return { machine, target, parent, child, succeed, assign };
}

test('each parent success records one outcome for the child, under the concurrency policies `forbid`, `queue` and `replace`', () => {
  for (const [concurrency, history] of [
    ['forbid', ['open 1 12:01:00', 'skipped:overlap 4 12:02:00-12:05:00']],
    ['queue', ['open 1 12:01:00', 'open 1 12:02:00', 'skipped:overlap 3 12:03:00-12:05:00']],
    ['replace', ['skipped:stopped 4 12:01:00-12:04:00', 'open 1 12:05:00']],
  ] as const) {
    const { machine, child, succeed } = setup({ concurrency });

    succeed(5);

    assert.deepEqual(machine.fireHistory(child), history, concurrency);
  }
});

test('a child job is triggered only between its `starts_at` and `expires_at`', () => {
  const startsAtMs = Date.parse('2026-01-01T12:02:00Z');
  const { machine, child, succeed } = setup({ startsAtMs, expiresAtMs: startsAtMs + 1 });

  succeed(3);

  assert.deepEqual(machine.fireHistory(child), [
    'skipped:not-yet 1 12:01:00',
    'open 1 12:02:00',
    'skipped:expired 1 12:03:00',
  ]);
});

test('a child that is paused, disabled or shed has an outcome for each trigger', () => {
  const { machine, child, succeed } = setup();
  const pause = (untilMs: number | null | undefined) => {
    const pause = untilMs === undefined ? null : { untilMs, reason: '' };
    machine.submit({ type: 'set-pause', of: { type: 'job', name: 'child' }, pause });
  };

  pause(null);
  succeed(2);
  pause(undefined);
  machine.submit({ type: 'toggle-job', name: 'child', disabled: true });
  succeed(2);
  machine.submit({ type: 'toggle-job', name: 'child', disabled: false });
  machine.submit({ type: 'set-settings', settings: { pendingRunsMax: 0 } });
  succeed();

  assert.deepEqual(machine.fireHistory(child), [
    'skipped:paused 2 12:01:00-12:02:00',
    'skipped:disabled 2 12:03:00-12:04:00',
    'missed:shed 1 12:05:00',
  ]);
  assert.deepEqual([machine.status(child).openRuns, machine.status(child).finishedNext], [0, 0]);
});

test('a trigger is recorded as `ran` if its run started, and as `missed` if it got no slot', () => {
  const { machine, child, succeed, assign } = setup({ startWithinMs: MINUTE_MS });
  succeed();
  const [ran] = machine.openRuns(child);
  assert.ok(ran !== undefined);
  assign(ran);
  machine.finish(`${ran.id}-0-1`, 'failed');
  succeed();
  const [missed] = machine.openRuns(child);
  assert.ok(missed !== undefined);

  machine.nowMs = missed.startByMs ?? NEVER_MS;
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run: missed.id, ordinal: null }] });

  assert.deepEqual(machine.fireHistory(child), ['ran 1 12:01:00', 'missed:no-target 1 12:02:00']);
  checkState(machine);
});

test('parent runs that succeed in the same log entry count as separate triggers', () => {
  const { machine, target, parent, child } = setup({ concurrency: 'forbid' });
  const runs = Array.from({ length: 10 }, () => {
    machine.nowMs += MINUTE_MS;
    machine.fire(parent, [target]);
    return `${parent}-s${machine.nowMs}`;
  });
  const { nowMs } = machine;

  const finishes = runs.map((run) => makeFinish(`${run}-0-1`, 'succeeded'));
  machine.apply({ type: 'finish', nowMs, finishes });

  assert.deepEqual(machine.fireHistory(child), ['open 1 12:10:00', 'skipped:overlap 9 12:10:00']);
  checkState(machine);
});

test('a trigger is not merged with a backfilled trigger of the same millisecond', () => {
  const { machine, child, assign } = setup();
  const parents = [1, 2].map(() => machine.submit({ type: 'run-job', name: 'parent' }));
  const [first, second] = parents.map((created) => `${created.type === 'run' && created.run.id}-0-1`) as [
    string,
    string,
  ];
  const setPendingLimit = (pendingRunsMax: number) =>
    machine.submit({ type: 'set-settings', settings: { pendingRunsMax } });
  setPendingLimit(0);
  machine.finish(first, 'succeeded');
  setPendingLimit(10);
  machine.submit({ type: 'run-job', name: 'child', scheduledAtMs: machine.nowMs });
  const [backfill] = machine.openRuns(child);
  assert.ok(backfill !== undefined);
  assign(backfill);
  machine.finish(`${backfill.id}-0-1`, 'succeeded');

  setPendingLimit(0);
  machine.finish(second, 'succeeded');

  assert.deepEqual(
    machine.fires(child).map(({ outcome, count, isMadeUp }) => [outcome, count, isMadeUp]),
    [
      ['missed', 1, true],
      ['missed', 1, undefined],
    ],
  );
  checkState(machine);
});

test('a thousand skipped triggers are stored in one row, and evict no run from the `keep_runs` history', {
  slow: true,
}, () => {
  const { machine, child, succeed, assign } = setup({ concurrency: 'forbid', keepRuns: 1 });
  succeed();
  const [run] = machine.openRuns(child);
  assert.ok(run !== undefined);
  assign(run);
  machine.finish(`${run.id}-0-1`, 'failed');
  machine.submit({ type: 'toggle-job', name: 'child', disabled: true });

  succeed(1_000);

  assert.deepEqual(
    machine.fires(child).map(({ count }) => count),
    [1, 1_000],
  );
  assert.equal(machine.run(run.id)?.state, 'failed');
});

test('a child job that is given a schedule keeps its earlier parent triggers in its history', () => {
  const { machine, child, succeed } = setup({ disabled: true });
  succeed(2);

  machine.put({ name: 'child', schedule: '0 * * * * *' });
  machine.nowMs += MINUTE_MS;
  machine.fire(child);

  assert.deepEqual(machine.fireHistory(child), ['skipped:disabled 2 12:01:00-12:02:00', 'open 1 12:03:00']);
  checkState(machine);
});

test('giving a child job a schedule is rejected while the first scheduled time would collide with its recorded triggers', () => {
  const { machine, child } = setup();
  machine.nowMs += MINUTE_MS - 1;
  const runs = Array.from({ length: 3 }, () => machine.submit({ type: 'run-job', name: 'parent' }));
  const finishes = runs.map((created) => makeFinish(`${created.type === 'run' && created.run.id}-0-1`, 'succeeded'));
  machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes });
  const put = () => {
    const job = { name: 'child', schedule: '* * * * * *', executor: 'shell' };
    return machine.submit({ type: 'put-job', job, runOnCreate: false }).type;
  };

  const early = put();
  machine.nowMs += 10;
  const later = put();

  assert.deepEqual([early, later, machine.fires(child).length], ['refused', 'job', 3]);
  checkState(machine);
});

test('a child shows the outcome of its latest triggers', () => {
  const { machine, child, succeed } = setup({ concurrency: 'forbid' });
  const triggerStatus = () => jobView(machine.state, machine.job(child)).triggered;
  const before = triggerStatus();

  succeed(3);

  const [firstMs, lastMs] = [machine.nowMs - MINUTE_MS, machine.nowMs];
  assert.deepEqual(
    [before, triggerStatus()],
    [undefined, { firstMs, lastMs, count: 2, outcome: 'skipped', reason: 'overlap' }],
  );
});
