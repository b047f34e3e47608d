/**
 * Job dependencies declared with `after`. `fireHistory` lines read "outcome count time"; `open` means that the run has
 * no outcome yet.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import type { AttemptOutcome } from '../../../../src/jobs/execution.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { jobRow } from '../../../../src/scheduler/state/core/apply-context.ts';
import { jobView } from '../../../../src/scheduler/state/model/reader.ts';
import type { JobRow } from '../../../../src/scheduler/state/model/rows.ts';
import { checkState } from '../../invariants.ts';
import { Machine, MINUTE_MS, makeJob } from '../../machine.ts';

/** Two manual jobs, `load` and `extract`, and a child job `report`. */
function setup(changes: Partial<Job>) {
  const machine = new Machine();
  const target = machine.node('n1');
  machine.put({ name: 'extract' });
  machine.put({ name: 'load' });
  const child = machine.put({ name: 'report', schedule: '', ...changes });
  /** Runs the job a minute later, and finishes it with this outcome. */
  const runToEnd = (name: string, outcome: AttemptOutcome = 'succeeded') => {
    machine.nowMs += MINUTE_MS;
    const result = machine.submit({ type: 'run-job', name });
    assert.equal(result.type, 'run');
    const { id } = machine.openRuns(machine.uid(name) as string)[0] ?? {};
    machine.finish(`${id}-0-1`, outcome);
    checkState(machine);
    return id;
  };
  const runs = () => machine.openRuns(child).map(({ parents = [] }) => parents.map(({ job }) => job).join('+'));
  return { machine, target, child, runToEnd, runs };
}

test('a job runs once all its parents in `after` have succeeded since its last run, and no parent success is used twice', () => {
  const { machine, child, runToEnd, runs } = setup({ after: ['extract', 'load'] });

  runToEnd('extract');
  runToEnd('extract');
  runToEnd('load', 'failed');
  assert.deepEqual(runs(), []);
  runToEnd('load');
  assert.deepEqual(runs(), ['extract+load']);
  runToEnd('load');
  assert.deepEqual(runs(), ['extract+load']);
  runToEnd('extract');

  assert.deepEqual(runs(), ['load+extract', 'extract+load']);
  assert.deepEqual(machine.fireHistory(child), [
    'skipped:upstream-failed 1 12:03:00',
    'open 1 12:04:00',
    'open 1 12:06:00',
  ]);
});

test('with `after_any` every matching parent outcome starts a run', () => {
  const { runToEnd, runs } = setup({ after: ['extract failed', 'load ended'], afterAny: true });

  for (const name of ['extract', 'load'])
    for (const outcome of ['succeeded', 'failed'] as const) runToEnd(name, outcome);

  assert.deepEqual(runs(), ['load', 'load', 'extract']);
});

test('a failed parent blocks only the children that wait for its success', () => {
  for (const [after, statuses] of [
    ['extract', ['failed', 'disabled']],
    ['extract failed', [undefined, 'disabled']],
    ['extract ended', [undefined, 'disabled']],
  ] as const) {
    const { machine, child, runToEnd } = setup({ after: [after] });
    const status = () => jobView(machine.state, jobRow(machine.state, child) as JobRow).parentStatus;

    runToEnd('extract', 'failed');
    const afterFailure = status();
    machine.submit({ type: 'toggle-job', name: 'extract', disabled: true });

    assert.deepEqual([afterFailure, status()], statuses, after);
  }
});

test('recorded parent outcomes survive a restart and an edit, and removed parents are ignored', () => {
  const { machine, runToEnd, runs } = setup({ after: ['extract', 'load'] });
  machine.put({ name: 'check' });

  runToEnd('extract');
  machine.flush();
  machine.crash(seededRandom(1), 'prefix');
  machine.put({ name: 'report', schedule: '', after: ['extract', 'check'] });
  runToEnd('load');
  runToEnd('check');

  assert.deepEqual(runs(), ['extract+check']);
});

test('a scheduled job with parents waits for their runs of the same day, and is missed after start_within', () => {
  const { machine, target, child, runToEnd } = setup({
    schedule: '0 30 12 * * *',
    timezone: 'Asia/Tokyo',
    after: ['extract', 'load'],
    startWithinMs: 90 * MINUTE_MS,
  });
  const assign = () => {
    const run = machine.openRuns(child)[0]?.id as string;
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [target] }] });
    return machine.run(run);
  };
  // This run belongs to the previous day in the job's time zone, where days start at 15:00 UTC.
  runToEnd('extract');
  machine.nowMs = Date.parse('2026-01-02T03:30:00Z');

  machine.fire(child, [target]);
  assert.equal(assign()?.state, 'pending');
  runToEnd('load');
  assert.equal(assign()?.state, 'pending');
  runToEnd('extract');
  const run = assign();
  assert.equal(run?.state, 'running');
  assert.deepEqual(
    run?.parents?.map(({ job }) => job),
    ['load', 'extract'],
  );
  machine.finish(`${run?.id}-0-1`, 'succeeded');

  machine.nowMs = Date.parse('2026-01-03T03:30:00Z');
  machine.fire(child, [target]);
  const [waiting] = machine.openRuns(child);
  machine.nowMs += 90 * MINUTE_MS;
  machine.apply({ type: 'expire', nowMs: machine.nowMs, waits: [{ run: waiting?.id as string, ordinal: null }] });
  assert.deepEqual(machine.fireHistory(child), ['ran 1 03:30:00', 'missed:parents 1 03:30:00']);

  machine.nowMs = Date.parse('2026-01-04T03:28:00Z');
  runToEnd('load');
  runToEnd('extract');
  machine.fire(child, [target]);
  assert.equal(machine.openRuns(child)[0]?.state, 'running');
});

test('a dependency cycle is rejected with its path', () => {
  const { machine } = setup({ after: ['extract', 'load'] });
  const put = (changes: Partial<Job>) => machine.submit({ type: 'put-job', job: makeJob(changes), runOnCreate: false });

  const refused = put({ name: 'load', after: ['report failed'] });

  assert.equal(refused.type === 'refused' && refused.message, "descends from 'load' itself: load → report → load");
});

test('a recorded parent outcome is ignored once the job requires a different outcome', () => {
  const { machine, runToEnd, runs } = setup({ after: ['extract failed', 'load'] });
  runToEnd('extract', 'failed');

  machine.put({ name: 'report', schedule: '', after: ['extract', 'load'] });
  runToEnd('load');
  assert.deepEqual(runs(), []);
  runToEnd('extract');

  assert.deepEqual(runs(), ['load+extract']);
});

test('if DST skips midnight, parent runs count from the first instant of the scheduled day', () => {
  const { machine, target, child, runToEnd } = setup({
    schedule: '0 30 8 * * *',
    timezone: 'America/Santiago',
    after: ['load'],
  });
  machine.nowMs = Date.parse('2026-09-05T22:00:00Z');
  runToEnd('load');
  machine.nowMs = Date.parse('2026-09-06T11:30:00Z');

  machine.fire(child, [target]);

  const [run] = machine.openRuns(child);
  assert.deepEqual([run?.state, run?.needsSinceMs], ['pending', Date.parse('2026-09-06T04:00:00Z')]);
});
