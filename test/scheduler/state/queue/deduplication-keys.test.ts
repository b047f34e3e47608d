/**
 * Deduplication keys of waiting or stopped runs, and batches whose keys match active runs. `terms` holds a request's
 * enqueue options, and `change` its overrides, such as the payload.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RunOverrides } from '../../../../src/jobs/run.ts';
import type { BatchRow } from '../../../../src/scheduler/state/model/queue-rows.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { checkState } from '../../invariants.ts';
import { keyQueue } from '../../key-queue.ts';
import { MINUTE_MS, SECOND_MS } from '../../machine.ts';

const UPDATE = { key: 'k', onSameKey: 'update' } as const;

function withPayload(payload: string): RunOverrides {
  return { payload: JSON.stringify(payload), acceptedFor: 'shell' };
}

test('`on_same_key: update` updates a run that is waiting for a slot or a concurrency key, but not a started run', () => {
  for (const options of [{}, { concurrencyKey: 'a' }]) {
    const { machine, enqueue, finish } = keyQueue({}, { slots: 1 });
    const busy = enqueue(options);
    const first = enqueue({ ...options, ...UPDATE }, withPayload('old'));

    const second = enqueue({ ...options, ...UPDATE }, withPayload('new'));
    finish([busy]);
    const third = enqueue({ ...options, ...UPDATE }, withPayload('late'));

    assert.deepEqual([second, machine.run(first)?.change], [first, withPayload('new')]);
    assert.notEqual(third, first);
    checkState(machine);
  }
});

test('`on_same_key: update` with a different node lets the waiting run start on that node', () => {
  const { server, machine, enqueue } = keyQueue({}, { slots: 1 });
  enqueue();
  const id = enqueue(UPDATE, { node: 'n1' });
  server.hello('n2');
  server.advance(SECOND_MS, ['n1', 'n2']);
  const before = machine.run(id)?.state;

  enqueue(UPDATE, { node: 'n2' });
  server.advance(SECOND_MS, ['n1', 'n2']);

  assert.deepEqual([before, machine.execution(id, 0, 1)?.node], ['pending', 'n2']);
  checkState(machine);
});

test('`on_same_key: update` changes the priority of a run only if the request specifies a priority', () => {
  const { machine, enqueue, running, finish } = keyQueue({ priority: 2 }, { slots: 1 });
  const runs = [enqueue(), enqueue(), enqueue(UPDATE)];

  enqueue({ ...UPDATE, priority: 7 });
  enqueue(UPDATE, withPayload('new'));
  finish(runs);

  assert.deepEqual([running(runs), machine.run(runs[2] as string)?.priority], [[runs[2]], 7]);
});

test('a run that gets another priority in a list of runs starts in the order of that list', () => {
  const { submit, enqueue, running, finish, advance } = keyQueue({ priority: 3 }, { slots: 1 });
  const busy = enqueue();
  for (const key of ['older', 'newer']) enqueue({ key, priority: 0 });
  advance();
  const update = (key: string) => ({ terms: { ...UPDATE, key, priority: 3 } });

  const result = submit({
    type: 'run-jobs',
    name: 'job',
    runs: [{}, update('newer'), update('older'), {}],
    isLast: true,
  });
  assert.ok(result.type === 'runs');
  const runs = result.runs.map((outcome) => (outcome.type === 'run' ? outcome.run.id : assert.fail(outcome.type)));
  const started = runs.flatMap(() => {
    finish([busy, ...runs]);
    return running(runs);
  });

  assert.deepEqual(started, runs);
});

test('`on_same_key: postpone` delays a waiting run again, and releases its concurrency key', () => {
  const { enqueue, running, finish, advance } = keyQueue({}, { slots: 1 });
  const runs = [enqueue(), enqueue({ key: 'k', concurrencyKey: 'a' }), enqueue({ concurrencyKey: 'a' })];

  const postponed = enqueue({ key: 'k', onSameKey: 'postpone', delayMs: MINUTE_MS });
  finish(runs);
  const next = running(runs);
  finish(runs);
  advance(55 * SECOND_MS);
  const early = running(runs);
  advance(10 * SECOND_MS);

  assert.deepEqual([postponed, next, early, running(runs)], [runs[1], [runs[2]], [], [runs[1]]]);
});

test('a stopped run frees its key before its process has exited, unless key_for reserves it', () => {
  const { submit, enqueue, finish } = keyQueue();
  const [stopped, reserved] = [enqueue({ key: 'k' }), enqueue({ key: 'r', keyForMs: MINUTE_MS })];

  for (const run of [stopped, reserved]) submit({ type: 'stop-run', run });
  const next = enqueue({ key: 'k' });
  finish([stopped], 'cancelled');

  assert.notEqual(next, stopped);
  assert.deepEqual([enqueue({ key: 'k' }), enqueue({ key: 'r' })], [next, reserved]);
});

function withBatches() {
  const queue = keyQueue();
  const batch = (...requested: readonly string[]): string => {
    const runs = requested.map((key) => ({ terms: { key } }));
    const result = queue.submit({ type: 'run-jobs', name: 'job', runs, isLast: true });
    return result.type === 'runs' ? result.batch : '';
  };
  const progress = (id: string) => {
    const { runs, succeeded, failed, cancelled, endedMs } = queue.machine.state.get(keys.batch(id)) as BatchRow;
    return `${runs} runs: ${succeeded} ${failed} ${cancelled}${endedMs === null ? '' : ' ended'}`;
  };
  return { ...queue, batch, progress };
}

test('a batch waits for the existing active runs that its deduplication keys match, and counts each run once', () => {
  const { machine, enqueue, finish, batch, progress } = withBatches();
  const [a, b] = [enqueue({ key: 'a' }), enqueue({ key: 'b' })];

  const batches = [batch('a', 'b', 'a'), batch('b', 'c', 'c')];
  const before = batches.map(progress);
  checkState(machine);
  finish([a]);
  finish([b], 'failed');

  assert.deepEqual(before, ['2 runs: 0 0 0', '2 runs: 0 0 0']);
  assert.deepEqual(batches.map(progress), ['2 runs: 1 1 0 ended', '2 runs: 0 1 0']);
  checkState(machine);
});

test('hundreds of batches can wait for one run, even if its job is deleted', () => {
  const { machine, submit, enqueue, advance, batch, progress } = withBatches();
  enqueue({ key: 'a', delayMs: MINUTE_MS });
  const batches = Array.from({ length: 450 }, () => batch('a'));

  submit({ type: 'delete-job', name: 'job' });
  advance();

  assert.deepEqual(new Set(batches.map(progress)), new Set(['1 runs: 0 0 1 ended']));
  checkState(machine);
});
