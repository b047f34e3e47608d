/** Attempts that a worker did not receive, snoozed or lost. `tries` counts the attempts that used up a retry. */
import assert from 'node:assert/strict';
import { abandonedFinish } from '../../../../src/dispatcher/orders.ts';
import type { AttemptOutcome, Finish } from '../../../../src/jobs/execution.ts';
import type { Job } from '../../../../src/jobs/job.ts';
import { FREE_ATTEMPTS_MAX } from '../../../../src/jobs/runs/retry.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import type { NodeRow } from '../../../../src/scheduler/state/model/rows.ts';
import { runCounts } from '../../../../src/scheduler/state/model/run-counts.ts';
import { headsOf, idsIn, SECTION } from '../../../../src/scheduler/state/model/run-index.ts';
import { test } from '../../../helpers/slow.ts';
import { checkState } from '../../invariants.ts';
import { Machine } from '../../machine.ts';

const AT_LEAST_ONCE = { retries: 1, onLost: 'retry' } as const;
const UNDELIVERED = { reason: 'undelivered' };
const SNOOZE = { reason: 'snoozed', excuse: 'snooze', retryInMs: 0 } as const;

/** A run whose first attempt is assigned to a worker. */
function assignedRun(changes: Partial<Job> = {}) {
  const machine = new Machine();
  const { nowMs } = machine;
  machine.submit({ type: 'set-limit', name: 'smtp', units: 1 });
  const fields = { node: 'w', boot: 1, name: 'w', isServer: false, tags: {}, slots: 8, version: '', address: '' };
  machine.apply({ type: 'open-session', nowMs, ...fields, via: 's1' });
  const target = { node: 'w', session: machine.state.meta.appliedIndex };
  const uid = machine.put({ executor: 'worker', executorConfig: {}, targets: 1, ...changes });
  machine.submit({ type: 'run-job', name: 'job' });
  const run = machine.openRuns(uid)[0]?.id as string;
  const assign = (): void => {
    const ordinal = machine.run(run)?.state === 'pending' ? null : 0;
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal, targets: [target] }] });
  };
  const finish = (attempt: number, outcome: AttemptOutcome, overrides: Partial<Finish> = {}): void =>
    machine.finish(`${run}-0-${attempt}`, outcome, overrides);
  assign();
  return { machine, uid, run, target, assign, finish };
}

test('a run that could not be delivered to a worker releases its concurrency limit units, and is requeued ahead of later runs', () => {
  const { machine, uid, run, assign, finish } = assignedRun({ limits: { smtp: 1 } });
  machine.submit({ type: 'run-job', name: 'job' });

  finish(1, 'refused', UNDELIVERED);

  checkState(machine);
  const [head] = headsOf(machine.state, uid, 'lanes');
  assert.deepEqual([machine.run(run)?.state, head?.run, machine.state.meta.lanes], ['pending', run, 1]);
  assert.deepEqual([machine.state.limits[0]?.used, runCounts(machine.status(uid)).waiting], [0, 2]);
  assign();
  assert.deepEqual([machine.execution(run, 0, 2)?.tries, machine.state.limits[0]?.used], [0, 1]);
});

test('undelivered runs are requeued oldest first, in whatever order they were refused', () => {
  const { machine, uid, run: first, target } = assignedRun();
  const [second = '', third = '', waiting] = [1, 2, 3].map(() => {
    machine.nowMs += 1_000;
    machine.submit({ type: 'run-job', name: 'job' });
    return machine.openRuns(uid)[0]?.id;
  });
  const items = [second, third].map((run) => ({ run, ordinal: null, targets: [target] }));
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items });

  for (const run of [second, first, third]) machine.finish(`${run}-0-1`, 'refused', UNDELIVERED);

  const queue = [...idsIn(machine.state, uid, { prefix: SECTION.lanes })].map(({ run }) => run);
  assert.deepEqual(queue, [first, second, third, waiting]);
});

test('a run that was requeued after a failed delivery can be cancelled', () => {
  const { machine, run, finish } = assignedRun();
  finish(1, 'refused', UNDELIVERED);

  machine.submit({ type: 'stop-run', run });

  checkState(machine);
  assert.equal(machine.run(run)?.state, 'cancelled');
});

test('a run that workers keep refusing backs off', () => {
  const { machine, run, assign, finish } = assignedRun();

  const phases = [1, 2, 3, 4, 5, 6].map((attempt) => {
    finish(attempt, 'refused', UNDELIVERED);
    const phase = machine.run(run)?.phase;
    assign();
    return phase;
  });

  checkState(machine);
  assert.deepEqual(phases, ['waiting', 'waiting', 'waiting', 'waiting', 'waiting', 'retrying']);
});

test('a run that is backing off after repeated refusals is both counted and purged as `retrying`', () => {
  const { machine, uid, run, assign, finish } = assignedRun();
  for (const attempt of [1, 2, 3, 4, 5, 6]) {
    finish(attempt, 'refused', UNDELIVERED);
    assign();
  }

  machine.submit({ type: 'purge-queue', name: 'job', only: 'waiting' });
  assert.equal(runCounts(machine.status(uid)).retrying, 1);
  machine.submit({ type: 'purge-queue', name: 'job', only: 'retrying' });

  assert.equal(machine.run(run)?.state, 'cancelled');
  checkState(machine);
});

test('a run that has started stays running when its retry is undelivered', () => {
  const { machine, run, assign, finish } = assignedRun(AT_LEAST_ONCE);
  finish(1, 'failed');
  machine.nowMs += 1_000;
  assign();

  finish(2, 'refused', UNDELIVERED);

  assert.deepEqual([machine.run(run)?.state, machine.wait(run, 0)?.tries], ['running', 1]);
});

test('a run fails once it has been snoozed more than the maximum number of times', { slow: true }, () => {
  const { machine, run, assign, finish } = assignedRun();

  for (let attempt = 1; attempt <= FREE_ATTEMPTS_MAX + 1; attempt += 1) {
    finish(attempt, 'failed', SNOOZE);
    assign();
  }

  assert.deepEqual([machine.run(run)?.state, machine.run(run)?.attempts], ['failed', FREE_ATTEMPTS_MAX + 1]);
  const { reason, error } = machine.storedRun(run).attempt ?? {};
  for (const text of [reason, error]) assert.ok(text?.includes(`${FREE_ATTEMPTS_MAX.toLocaleString('en')} snoozes`));
});

test('a lost attempt keeps its progress until a late success replaces it', () => {
  const { machine, run, finish } = assignedRun(AT_LEAST_ONCE);
  const progress = { percent: 60, text: 'rows' };

  finish(1, 'lost', { progress });
  assert.deepEqual(machine.storedRun(run).attempt?.progress, progress);
  finish(1, 'succeeded');

  assert.equal(machine.storedRun(run).attempt?.progress, undefined);
});

test('an attempt that is individually reported as lost uses up a retry', () => {
  const { machine, run, finish } = assignedRun(AT_LEAST_ONCE);

  finish(1, 'lost');

  assert.equal(machine.wait(run, 0)?.tries, 1);
});

test('a late success of a lost attempt completes the run instead of its retry, but a late failure is ignored', () => {
  const { machine, run, finish } = assignedRun({ ...AT_LEAST_ONCE, limits: { smtp: 1 } });
  finish(1, 'lost');

  finish(1, 'failed');
  assert.equal(machine.execution(run, 0, 1)?.state, 'lost');
  finish(1, 'succeeded', { result: '7' });

  checkState(machine);
  assert.deepEqual([machine.run(run)?.state, machine.execution(run, 0, 1)?.result], ['succeeded', '7']);
  assert.equal(machine.state.limits[0]?.used, 0);
});

test("after a worker's server dies, the worker's attempt is kept until the lease it was assigned with expires", () => {
  const { machine, run, target } = assignedRun({ ...AT_LEAST_ONCE, leaseMs: 30_000 });
  const { state, nowMs } = machine;
  machine.put({ executor: 'worker', executorConfig: {}, ...AT_LEAST_ONCE, leaseMs: 15_000 });
  machine.apply({ type: 'close-session', nowMs, ...target, hasLeft: false });
  const activeAttempt = {
    ...target,
    execution: `${run}-0-1`,
    node: state.get(keys.node('w')),
    present: new Set<string>(),
  };

  const outcomes = [29_999, 30_000].map((laterMs) => abandonedFinish(state, activeAttempt, nowMs + laterMs)?.outcome);

  assert.deepEqual(outcomes, [undefined, 'lost']);
});

test("a worker's attempt is kept until its lease expires, even if another server closes the worker's later session", () => {
  const { machine, run, target } = assignedRun({ ...AT_LEAST_ONCE, leaseMs: 30_000 });
  const { state, nowMs } = machine;
  machine.apply({ type: 'close-session', nowMs, ...target, hasLeft: true });
  const node = { ...(state.get(keys.node('w')) as NodeRow), session: target.session + 1 };
  const activeAttempt = { ...target, execution: `${run}-0-1`, node, present: new Set<string>() };

  const outcomes = [29_999, 30_000].map((laterMs) => abandonedFinish(state, activeAttempt, nowMs + laterMs)?.outcome);

  assert.deepEqual(outcomes, [undefined, 'lost']);
});
