/** Backfills of single scheduled times. `isMadeUp` marks a backfilled time, and `fills` counts its active backfills. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptIdOf } from '../../../../src/jobs/ids.ts';
import type { Cause, RunOverrides } from '../../../../src/jobs/run.ts';
import { priorityOfCause } from '../../../../src/scheduler/leader/cache/priorities.ts';
import { machineWithPast } from '../../../helpers/cluster-past.ts';
import { checkState } from '../../invariants.ts';
import { MINUTE_MS, NOON_MS } from '../../machine.ts';

test('a backfill run has the lowest priority, and does not change the recorded outcome of its scheduled time', () => {
  const machine = machineWithPast();
  const node = machine.node('n1');
  const uid = machine.put({ schedule: '* * * * *', targets: 1, disabled: true });
  machine.nowMs += 3 * MINUTE_MS;
  machine.submit({ type: 'toggle-job', name: 'job', disabled: false });
  const scheduledAtMs = NOON_MS + MINUTE_MS;

  const result = machine.submit({ type: 'run-job', name: 'job', scheduledAtMs });
  assert.ok(result.type === 'run');
  const { id: run, cause, state } = result.run;
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
  machine.finish(attemptIdOf(run, 0, 1), 'succeeded');

  assert.deepEqual([cause, state, priorityOfCause(cause as Cause)], ['b', 'pending', 1]);
  assert.deepEqual([machine.run(run)?.state, machine.run(run)?.scheduledAtMs], ['succeeded', scheduledAtMs]);
  const finished = machine.events.find((event) => event.type === 'finished');
  assert.equal(finished?.latenessMs, null);
  assert.deepEqual(machine.fireHistory(uid), ['skipped:disabled 1 12:01:00', 'skipped:disabled 2 12:02:00-12:03:00']);
});

/** A job with six missed scheduled times. */
function missedTimes() {
  const machine = machineWithPast();
  const uid = machine.put({ schedule: '* * * * *', targets: 1, catchUp: 'none' });
  machine.nowMs += 8 * MINUTE_MS - 1;
  machine.fire(uid);
  assert.deepEqual(machine.fireHistory(uid).slice(0, 1), ['missed:window-passed 6 12:01:00-12:06:00']);
  const node = machine.node('n1');
  const startBackfill = (minute: number, change?: RunOverrides) => {
    const scheduledAtMs = NOON_MS + minute * MINUTE_MS;
    const overrides = change === undefined ? {} : { change };
    const result = machine.submit({ type: 'run-job', name: 'job', scheduledAtMs, ...overrides });
    assert.ok(result.type === 'run');
    const { id: run } = result.run;
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    return attemptIdOf(run, 0, 1);
  };
  const missedRanges = () =>
    machine
      .fires(uid)
      .flatMap(({ outcome, count, isMadeUp, fills }) =>
        outcome === 'missed' ? [`${isMadeUp ? 'made up' : fills ? 'open' : 'missed'} ${count}`] : [],
      );
  return { machine, uid, startBackfill, missedRanges };
}

test('a backfilled scheduled time is marked as backfilled in the history, and split from the range of missed times around it', () => {
  const { machine, startBackfill, missedRanges } = missedTimes();

  const execution = startBackfill(3);
  assert.deepEqual(missedRanges(), ['missed 2', 'open 1', 'missed 3']);
  checkState(machine);
  machine.finish(execution, 'succeeded');
  assert.deepEqual(missedRanges(), ['missed 2', 'made up 1', 'missed 3']);

  for (const minute of [1, 6, 5, 2]) machine.finish(startBackfill(minute), 'succeeded');

  assert.deepEqual(missedRanges(), ['made up 3', 'missed 1', 'made up 2']);
  checkState(machine);
  machine.finish(startBackfill(4), 'succeeded');
  assert.deepEqual(missedRanges(), ['made up 6']);
  checkState(machine);
});

test('a scheduled time stays missed if its backfills fail', () => {
  const { machine, startBackfill, missedRanges } = missedTimes();
  const [first, second] = [startBackfill(3), startBackfill(3)];

  machine.finish(first, 'failed');
  assert.deepEqual(missedRanges(), ['missed 2', 'open 1', 'missed 3']);
  machine.finish(second, 'failed');

  assert.deepEqual(missedRanges(), ['missed 6']);
  checkState(machine);
});

test('a run with a custom command does not count as a backfill, or affect a concurrent backfill', () => {
  const { machine, startBackfill, missedRanges } = missedTimes();
  const backfill = startBackfill(3);

  machine.finish(startBackfill(3, { executor: 'shell', executorConfig: { command: 'false' } }), 'succeeded');
  assert.deepEqual(missedRanges(), ['missed 2', 'open 1', 'missed 3']);
  machine.finish(backfill, 'succeeded');

  assert.deepEqual(missedRanges(), ['missed 2', 'made up 1', 'missed 3']);
});

test('a backfill for a time that was never scheduled leaves the history unchanged', () => {
  const { machine, startBackfill, missedRanges } = missedTimes();

  machine.finish(startBackfill(3.5), 'succeeded');
  machine.finish(startBackfill(-60), 'succeeded');

  assert.deepEqual(missedRanges(), ['missed 6']);
});

test('a backfill leaves the history intact if several triggers share its millisecond', () => {
  const machine = machineWithPast();
  machine.node('n1');
  machine.put({ name: 'parent' });
  const child = machine.put({ name: 'child', schedule: '', parentJob: 'parent' });
  machine.submit({ type: 'set-pause', of: { type: 'job', name: 'child' }, pause: { reason: '', untilMs: null } });
  for (const result of [1, 2].map(() => machine.submit({ type: 'run-job', name: 'parent' }))) {
    assert.ok(result.type === 'run');
    machine.finish(attemptIdOf(result.run.id, 0, 1), 'succeeded');
  }

  const backfill = machine.submit({ type: 'run-job', name: 'child', scheduledAtMs: NOON_MS });

  assert.equal(backfill.type, 'run');
  assert.deepEqual(machine.fireHistory(child), ['skipped:paused 2 12:00:00']);
  checkState(machine);
});
