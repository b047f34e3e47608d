/**
 * Kept failures are a job's dead-letter list. `settle-failures` retries or discards them, and a run's `line` is its
 * concurrency key.
 */
import assert from 'node:assert/strict';
import type { Job } from '../../../../src/jobs/job.ts';
import type { EnqueueOptions } from '../../../../src/jobs/runs/enqueue-options.ts';
import { GROUPS_MAX, groupsOf } from '../../../../src/scheduler/state/failures/error-groups.ts';
import { KNOWN_LEVEL } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { FailureAction, SettleOutcome } from '../../../../src/scheduler/state/model/intent.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { test } from '../../../helpers/slow.ts';
import { FrozenMachine } from '../../frozen-machine.ts';
import { checkState, rowsOf } from '../../invariants.ts';
import { Machine, MINUTE_MS } from '../../machine.ts';

const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

function setup(changes: Partial<Job> = {}, machine = new Machine()) {
  const node = machine.node('n1', { knownLevel: KNOWN_LEVEL, slots: 10_000 });
  const put = (overrides: Partial<Job>) => machine.put({ timezone: 'Asia/Tokyo', ...overrides });
  const uid = put(changes);
  const enqueue = (payload: string | null, terms: EnqueueOptions = {}): string => {
    const change = payload === null ? {} : { change: { payload: JSON.stringify(payload), acceptedFor: 'shell' } };
    const result = machine.submit({ type: 'run-job', name: 'job', ...change, terms });
    assert.ok(result.type === 'run', JSON.stringify(result));
    return result.run.id;
  };
  const end = (run: string, outcome: 'succeeded' | 'failed', reason = ''): string => {
    if (machine.run(run)?.state === 'pending')
      machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });
    machine.finish(`${run}-0-1`, outcome, { reason });
    return run;
  };
  const finishMany = (count: number, outcome: 'succeeded' | 'failed'): string[] =>
    Array.from({ length: count }, (_, index) => end(enqueue(`payload ${index}`), outcome));
  const resolveFailures = (action: FailureAction, runs: readonly string[]): readonly SettleOutcome[] => {
    const result = machine.submit({ type: 'settle-failures', name: 'job', action, runs });
    assert.ok(result.type === 'settled', JSON.stringify(result));
    return result.outcomes;
  };
  const purge = (): void => {
    while (machine.state.has(keys.purge(uid))) machine.apply({ type: 'purge', nowMs: machine.nowMs, uid });
  };
  /** Advances time and fires timers as the leader would. Returns the number of timer entries. */
  const advance = (ms: number): number => {
    machine.nowMs += ms;
    let entries = 0;
    for (; (machine.status(uid).retentionMs ?? Number.POSITIVE_INFINITY) <= machine.nowMs; entries += 1)
      machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: [`${uid}-r`] });
    purge();
    checkState(machine);
    return entries;
  };
  const countRetained = (runs: readonly string[]): number =>
    runs.filter((run) => machine.run(run) !== undefined).length;
  return {
    machine,
    uid,
    node,
    put,
    enqueue,
    end,
    finishMany,
    resolveFailures,
    purge,
    advance,
    countRetained,
    status: () => machine.status(uid),
  };
}

function retryOf([outcome]: readonly SettleOutcome[]): string {
  assert.ok(outcome?.type === 'retried', JSON.stringify(outcome));
  return outcome.run;
}

test('failed runs with a payload are kept for 14 days, and then expire even if no other run ends', {
  slow: true,
}, () => {
  const { finishMany, advance, countRetained, status } = setup();
  const failed = finishMany(900, 'failed');
  finishMany(150, 'succeeded');

  advance(14 * DAY_MS - 1);
  const before = [countRetained(failed), status().failedRuns];
  const entries = advance(2 * MINUTE_MS);

  assert.deepEqual(before, [900, 900]);
  assert.deepEqual([countRetained(failed), status().failedRuns, status().expiredFailures], [100, 0, 900]);
  assert.deepEqual([entries > 1, status().retentionMs, status().droppedFailures], [true, null, 0]);
});

test('neither a cancelled run nor a failed run without a payload or key is kept in the list of failures', () => {
  const { machine, enqueue, end, status } = setup();

  end(enqueue(null), 'failed');
  machine.submit({ type: 'stop-run', run: enqueue('a', { delayMs: HOUR_MS }) });
  const before = status().failedRuns;
  end(enqueue(null, { key: 'customer-7' }), 'failed');

  assert.deepEqual([before, status().failedRuns], [0, 1]);
});

test('successful runs in excess of the default `keep_runs` are kept for an hour', { slow: true }, () => {
  const { finishMany, advance, countRetained, status } = setup();
  const runs = finishMany(300, 'succeeded');

  advance(HOUR_MS - 1);
  const before = countRetained(runs);
  advance(2 * MINUTE_MS);

  assert.deepEqual([before, countRetained(runs), status().droppedResults, status().retentionMs], [300, 100, 0, null]);
});

test('keep_results and keep_failures drop the oldest runs, and count the dropped runs', { slow: true }, () => {
  const { machine, finishMany, advance, countRetained, status } = setup({ keepResults: 120, keepFailures: 230 });

  const succeeded = finishMany(130, 'succeeded');
  const results = [countRetained(succeeded.slice(0, 10)), countRetained(succeeded), status().droppedResults];
  const failed = finishMany(250, 'failed');
  advance(0);

  assert.deepEqual(results, [0, 120, 10]);
  assert.deepEqual([countRetained(failed.slice(0, 20)), countRetained(failed), status().failedRuns], [0, 230, 230]);
  assert.deepEqual([status().droppedFailures, status().droppedUntilMs], [20, machine.nowMs]);
});

test('`keep_runs` limits neither the kept failures nor the results', () => {
  const { finishMany, advance, countRetained, status } = setup({ keepRuns: 3 });

  const [failed, succeeded] = [finishMany(10, 'failed'), finishMany(10, 'succeeded')];
  advance(HOUR_MS - 1);
  const results = countRetained(succeeded);
  advance(13 * DAY_MS);

  assert.deepEqual([results, countRetained(succeeded)], [10, 3]);
  assert.deepEqual([countRetained(failed), status().failedRuns, status().droppedFailures], [10, 10, 0]);
});

test('below feature level 18, `keep_runs` also limits the kept failures', () => {
  const { machine, finishMany, advance, countRetained, status } = setup({ keepRuns: 3 });
  machine.state.meta = { ...machine.state.meta, featureLevel: 17 };

  const failed = finishMany(10, 'failed');
  advance(0);

  assert.deepEqual([countRetained(failed), status().failedRuns, status().droppedFailures], [6, 6, 4]);
});

for (const periodMs of [10 * MINUTE_MS, 35 * DAY_MS])
  test(`a \`keep_runs_for\` of ${periodMs} ms keeps all runs that long, and then only the newest`, {
    slow: true,
  }, () => {
    const { finishMany, advance, countRetained } = setup({ keepRunsForMs: periodMs });
    const runs = [...finishMany(250, 'failed'), ...finishMany(150, 'succeeded')];

    advance(periodMs - 1);
    const before = countRetained(runs);
    advance(2 * MINUTE_MS);

    assert.deepEqual([before, countRetained(runs)], [400, 1]);
  });

test('keep_failures_for keeps failures beyond an explicit keep_runs and keep_runs_for', () => {
  const { finishMany, advance, countRetained, status } = setup({
    keepRuns: 2,
    keepRunsForMs: MINUTE_MS,
    keepFailuresForMs: DAY_MS,
  });
  const failed = finishMany(10, 'failed');

  advance(HOUR_MS);
  finishMany(3, 'succeeded');
  const before = countRetained(failed);
  advance(DAY_MS);

  assert.deepEqual([before, countRetained(failed), status().expiredFailures], [10, 0, 10]);
});

test('an edit that shortens retention takes effect without another run, and raising keep_runs drops no failure', {
  slow: true,
}, () => {
  const { put, finishMany, advance, countRetained, status } = setup();
  const failed = finishMany(250, 'failed');
  advance(2 * HOUR_MS);

  put({ keepRuns: 101 });
  advance(MINUTE_MS);
  const afterRaise = countRetained(failed);
  put({ keepFailuresForMs: HOUR_MS });
  advance(0);

  assert.deepEqual([afterRaise, countRetained(failed), status().failedRuns], [250, 200, 0]);
});

test('a kept failure is retried only once, with its original payload, keys and priority, and leaves the list of failures', () => {
  const { machine, enqueue, end, resolveFailures, advance, status } = setup({ delayMs: HOUR_MS });
  const options = { delayMs: 0, key: 'invoice-3', concurrencyKey: 'customer-7', priority: 4 };
  const failed = end(enqueue('pay', options), 'failed');

  const retry = retryOf(resolveFailures('retry', [failed]));
  const repeats = [resolveFailures('retry', [failed]), resolveFailures('replay', [failed])];

  const { change, key, line, priority, state } = machine.run(retry) ?? {};
  assert.deepEqual([change?.payload, key, line, priority], ['"pay"', 'invoice-3', 'customer-7', 4]);
  assert.deepEqual([state, status().failedRuns, machine.run(failed)?.retriedAs], ['pending', 0, retry]);
  assert.deepEqual(repeats, [[{ type: 'gone' }], [{ type: 'retried', run: retry, state, isRepeated: true }]]);
  assert.equal(enqueue('again', options), retry);
  advance(0);
});

test('a kept failure is not retried while another run holds its deduplication key', () => {
  const { enqueue, end, resolveFailures, status } = setup();
  const failed = end(enqueue('old', { key: 'k' }), 'failed');
  const other = enqueue('new', { key: 'k' });

  const whileKeyHeld = [resolveFailures('replay', [failed]), status().failedRuns];
  end(other, 'succeeded');
  retryOf(resolveFailures('retry', [failed]));

  assert.deepEqual(whileKeyHeld, [
    [{ type: 'refused', code: 'conflict', message: `run ${other} holds the key 'k'` }],
    1,
  ]);
  assert.equal(status().failedRuns, 0);
});

test("a default deduplication key added to a job after a run failed does not apply to that run's retry", () => {
  const { machine, put, enqueue, end, resolveFailures } = setup();
  const failed = [end(enqueue('a'), 'failed'), end(enqueue('b'), 'failed')];
  put({ key: 'one' });

  const retries = resolveFailures('retry', failed).map((outcome) => machine.run(retryOf([outcome])));

  assert.deepEqual(
    retries.map((run) => [run?.state, run?.key]),
    Array(2).fill(['pending', undefined]),
  );
});

test('retrying a failed run transfers its `key_for` reservation of the deduplication key to the new run', () => {
  const { enqueue, end, resolveFailures, advance } = setup();
  const failed = end(enqueue('a', { key: 'k', keyForMs: DAY_MS }), 'failed');

  advance(HOUR_MS);
  const retry = end(retryOf(resolveFailures('retry', [failed])), 'succeeded');

  assert.deepEqual([retry === failed, enqueue('b', { key: 'k' })], [false, retry]);
  advance(23 * HOUR_MS);
  assert.notEqual(enqueue('b', { key: 'k' }), retry);
});

test('a run that was replayed before level 10 is not replayed again after the upgrade', () => {
  const machine = new FrozenMachine(9);
  const { enqueue, end, resolveFailures } = setup({}, machine);
  const failed = end(enqueue('a'), 'failed');
  const replay = end(enqueue('a', { key: `again ${failed}`, keyForMs: 7 * DAY_MS }), 'failed');
  machine.upgrade();

  const outcomes = resolveFailures('replay', [failed]);
  const next = retryOf(resolveFailures('replay', [replay]));

  assert.deepEqual(outcomes, [{ type: 'retried', run: replay, state: 'failed', isRepeated: true }]);
  assert.deepEqual([machine.run(next)?.state, machine.run(next)?.key], ['pending', undefined]);
});

test("a bulk retry of failures stops at the job's backlog limit, and the remaining failures are kept", () => {
  const { machine, finishMany, resolveFailures, status } = setup({ maxBacklog: 3 });
  const failed = finishMany(5, 'failed');

  const outcomes = resolveFailures('retry', failed);
  const atLimit = machine.submit({ type: 'settle-failures', name: 'job', action: 'retry', runs: failed.slice(3) });

  assert.deepEqual([outcomes.length, status().failedRuns], [3, 2]);
  assert.equal(atLimit.type === 'refused' && atLimit.code, 'overloaded');
});

test('kept failures can be discarded in any order, which deletes the runs that are no longer in the run history', {
  slow: true,
}, () => {
  const { machine, finishMany, resolveFailures, advance, countRetained, status } = setup();
  const failed = finishMany(260, 'failed');
  advance(2 * HOUR_MS);
  const discarded = [30, 0, 259, 31, 150].map((index) => failed[index] as string);

  resolveFailures('discard', discarded);

  assert.deepEqual(
    discarded.map((run) => machine.run(run)?.isDiscarded),
    [undefined, undefined, true, undefined, true],
  );
  assert.deepEqual([countRetained(failed), status().failedRuns, status().droppedFailures], [257, 255, 0]);
  advance(0);
});

test('the number of large payloads retried in one log entry is bounded', () => {
  const { enqueue, end, resolveFailures } = setup();
  const failed = Array.from({ length: 20 }, () => end(enqueue('x'.repeat(60_000)), 'failed'));

  assert.equal(resolveFailures('retry', failed).length, 9);
});

test('a discarded run with very many attempts is removed by later log entries', { slow: true }, () => {
  const { machine, uid, node, put, enqueue, finishMany, resolveFailures, advance, status } = setup({ retries: 449 });
  const run = enqueue('a');
  for (let attempt = 1; attempt <= 450; attempt += 1) {
    machine.nowMs += HOUR_MS;
    if (machine.execution(run, 0, attempt) === undefined) {
      const items = [{ run, ordinal: attempt === 1 ? null : 0, targets: [node] }];
      machine.apply({ type: 'assign', nowMs: machine.nowMs, items });
    }
    machine.finish(`${run}-0-${attempt}`, 'failed');
  }
  put({ keepRuns: 1, keepResultsForMs: 0, keepFailuresForMs: DAY_MS });
  finishMany(3, 'failed');

  resolveFailures('discard', [run]);
  const deferred = [machine.state.has(keys.purge(uid)), resolveFailures('retry', [run])];
  advance(0);

  assert.deepEqual(deferred, [true, [{ type: 'gone' }]]);
  assert.deepEqual([machine.run(run), machine.execution(run, 0, 1), status().failedRuns], [undefined, undefined, 3]);
});

test('failures are counted by error, in a bounded number of groups', () => {
  const { machine, uid, enqueue, end, resolveFailures, advance } = setup();
  const counts = () => Object.fromEntries(groupsOf(machine.state, uid).map(({ error, count }) => [error, count]));
  const failed = ['no user 1', 'no user 22', 'disk full'].map((reason) => end(enqueue('a'), 'failed', reason));

  const before = counts();
  resolveFailures('discard', failed.slice(1));
  const after = counts();
  for (let length = 1; length <= GROUPS_MAX + 4; length += 1) end(enqueue('a'), 'failed', 'x'.repeat(length));

  assert.deepEqual([before, after], [{ 'no user <n>': 2, 'disk full': 1 }, { 'no user <n>': 1 }]);
  assert.deepEqual([Object.keys(counts()).length, counts()['other errors']], [GROUPS_MAX + 1, 5]);
  advance(0);
});

test("a program's summary does not decide the error group", () => {
  const { machine, node, uid, enqueue } = setup();
  const run = enqueue('a');
  machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets: [node] }] });

  machine.finish(`${run}-0-1`, 'failed', { reason: '', exitCode: 2, outputTail: 'Cannot write\nExiting with failure' });

  assert.deepEqual(
    groupsOf(machine.state, uid).map(({ error }) => error),
    ['exit code 2: Cannot write'],
  );
});

test("clearing a job's history removes its kept failures, even while an earlier purge is in progress", {
  slow: true,
}, () => {
  const { machine, finishMany, resolveFailures, advance, countRetained, status } = setup();
  const first = finishMany(500, 'failed');
  advance(2 * HOUR_MS);

  machine.submit({ type: 'forget-runs', name: 'job' });
  const second = finishMany(2, 'failed');
  const outcomes = resolveFailures('discard', first.slice(250, 251));
  machine.submit({ type: 'forget-runs', name: 'job' });
  const third = finishMany(1, 'failed');
  advance(0);

  assert.deepEqual(outcomes, [{ type: 'gone' }]);
  assert.deepEqual(
    [countRetained(first), countRetained(second), countRetained(third), status().failedRuns],
    [0, 0, 1, 1],
  );
});

test('a deleted job leaves no failure, error group or timer behind', { slow: true }, () => {
  const { machine, uid, finishMany, purge, advance } = setup();
  finishMany(500, 'failed');
  advance(2 * HOUR_MS);

  machine.submit({ type: 'delete-job', name: 'job' });
  purge();

  assert.deepEqual(rowsOf(machine, uid), []);
  checkState(machine);
});
