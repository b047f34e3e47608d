import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runDeletions } from '../../../../src/node/run-deletions.ts';
import { workOfRun } from '../../../../src/scheduler/state/model/owed-work.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { checkState } from '../../invariants.ts';
import { startRun } from '../../largest-states.ts';
import { Machine, MINUTE_MS, makeFinish } from '../../machine.ts';

const SECRET = 'alice@example.com';

function setup(...fields: Parameters<Machine['put']>) {
  const machine = new Machine();
  const node = machine.node('n1');
  const uid = machine.put({ targets: 1, ...fields[0] });
  const assign = (run: string, ordinal: number | null = null): void => {
    if (machine.run(run)?.phase === 'running') return;
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal, targets: [node] }] });
  };
  const finish = (run: string, outcome: 'succeeded' | 'failed'): string => {
    assign(run);
    machine.finish(`${run}-0-1`, outcome, { result: `"${SECRET}"`, outputTail: SECRET, reason: SECRET });
    return run;
  };
  const enqueue = (terms = {}): string => {
    const change = { payload: `"${SECRET}"`, acceptedFor: 'shell' };
    const result = machine.submit({
      type: 'run-job',
      name: 'job',
      change,
      terms: { headers: { to: SECRET }, ...terms },
    });
    assert.ok(result.type === 'run');
    return result.run.id;
  };
  const act = (action: 'delete' | 'retry', ...runs: string[]) => {
    const result = machine.submit({ type: 'act-on-runs', name: 'job', action, runs, selector: '' });
    assert.ok(result.type === 'acted');
    checkState(machine);
    return result;
  };
  const copies = (): string[] =>
    [...machine.rows()].filter(([, row]) => JSON.stringify(row).includes(SECRET)).map(([key]) => key);
  return { machine, uid, assign, finish, enqueue, act, copies };
}

test('a deletion leaves no copy of a success or a failure, and changes no counter', () => {
  const { machine, uid, finish, enqueue, act, copies } = setup({ notify: { on: ['incident'], to: ['ops'] } } as object);
  const runs = [finish(enqueue(), 'succeeded'), finish(enqueue(), 'failed')];
  const { successCount, errorCount, openDay } = machine.status(uid);

  assert.equal(act('delete', ...runs).changed, 2);

  assert.deepEqual(copies(), []);
  assert.partialDeepStrictEqual(machine.status(uid), { successCount, errorCount, openDay, failedRuns: 0 });
  assert.deepEqual(act('retry', ...runs).skipped, { gone: 2 });
});

test('a deleted run keeps the key that it has reserved', () => {
  const { machine, finish, enqueue, act, copies } = setup();
  const run = finish(enqueue({ key: 'order-7', keyForMs: 10 * MINUTE_MS }), 'succeeded');

  act('delete', run);

  assert.equal(startRun(machine, 'job', { key: 'order-7' }), run);
  assert.deepEqual(copies(), []);
});

test('a failure stays repaired when its retry is deleted, and is dismissed if that retry had failed', () => {
  for (const [outcome, state] of [
    ['succeeded', 'done'],
    ['failed', 'dismissed'],
  ] as const) {
    const { machine, finish, enqueue, act } = setup();
    const failed = finish(enqueue(), 'failed');
    act('retry', failed);

    act('delete', finish(machine.run(failed)?.retriedAs ?? '', outcome));

    assert.equal(workOfRun(machine.state, machine.storedRun(failed)).state, state);
    assert.equal(act('retry', failed).changed, 0);
  }
});

test('a kept failure that has left the history is deleted without a stub, and its stored output is found', () => {
  const { machine, finish, enqueue, act } = setup({
    keepRuns: 1,
    keepResultsForMs: 0,
    keepFailuresForMs: 60 * MINUTE_MS,
  });
  const [oldest = '', stub = '', kept = ''] = [1, 2, 3].map(() => finish(enqueue(), 'failed'));
  const { covers } = runDeletions(() => machine.state);

  assert.equal(act('delete', oldest, stub).changed, 2);

  assert.equal(machine.run(oldest), undefined);
  const isCovered = (storedAtMs: number) => [oldest, stub, kept].map((run) => covers(`${run}-0-1`, storedAtMs));
  assert.deepEqual(isCovered(machine.nowMs), [true, true, false]);
  assert.deepEqual(isCovered(machine.nowMs + MINUTE_MS), [false, true, false]);
});

test('an active run, and a run of an unfinished batch, are not deleted', () => {
  const { machine, finish, act } = setup();
  const enqueued = machine.submit({ type: 'run-jobs', name: 'job', runs: [{}, {}], isLast: true });
  assert.ok(enqueued.type === 'runs');
  const [first = '', second = ''] = enqueued.runs.flatMap((item) => (item.type === 'run' ? item.run.id : []));
  finish(first, 'succeeded');

  const { skipped, skippedBecause } = act('delete', first, second);

  assert.deepEqual(skipped, { conflict: 1, 'already-done': 1 });
  assert.match(skippedBecause ?? '', /batch \w+ has not finished/);
  assert.equal(act('delete', first, finish(second, 'failed')).changed, 2);
});

test('a run with too many attempts for one entry is deleted by several', () => {
  const { machine, act } = setup({ targets: 'all', retries: 1 } as object);
  const targets = Array.from({ length: 820 }, (_, index) => machine.node(`node-${index}`));
  const run = startRun(machine, 'job');
  if (machine.run(run)?.phase !== 'running')
    machine.apply({ type: 'assign', nowMs: machine.nowMs, items: [{ run, ordinal: null, targets }] });
  const finishes = machine.openAttempts().map((execution) => makeFinish(execution, 'succeeded'));
  for (let at = 0; at < finishes.length; at += 200)
    machine.apply({ type: 'finish', nowMs: machine.nowMs, finishes: finishes.slice(at, at + 200) });

  assert.equal(act('delete', run).handled, 0);
  assert.equal(act('delete', run).changed, 1);

  assert.deepEqual(
    [...machine.rows().keys()].filter((key) => key.startsWith('execution/')),
    [],
  );
  assert.equal(machine.state.get(keys.runById(run))?.isDeleted, true);
});
