/**
 * Edge cases in migrating queues from storage format 1, which `FrozenMachine` writes, to format 2. The random workload
 * rarely produces them.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hashKey, partsOfRun } from '../../src/jobs/ids.ts';
import type { EnqueueOptions } from '../../src/jobs/runs/enqueue-options.ts';
import { keys } from '../../src/scheduler/state/model/row-keys.ts';
import { FrozenMachine } from '../scheduler/frozen-machine.ts';
import { checkState } from '../scheduler/invariants.ts';
import { migratedHash } from './format-1-state.ts';

const KEYED = { concurrencyKey: 'a' };

function queueWith(options: readonly EnqueueOptions[], level = 10) {
  const machine = new FrozenMachine(level);
  const uid = machine.put();
  const result = machine.submit({
    type: 'run-jobs',
    name: 'job',
    runs: options.map((terms) => ({ terms })),
    isLast: true,
  });
  assert.ok(result.type === 'runs');
  const runs = result.runs.map((item) => (item.type === 'run' ? item.run.id : assert.fail(item.message)));
  return { machine, uid, runs, waitsOn: () => runs.map((run) => machine.run(run)?.on) };
}

/** Converts, and fires the timers that are due. */
async function convert(machine: FrozenMachine): Promise<void> {
  const [hash, { nowMs }] = [await migratedHash(machine), machine];
  machine.convert();
  assert.equal(machine.state.rowHash(), hash);
  machine.apply({
    type: 'end-delays',
    nowMs,
    ids: machine.timers().flatMap(([id, atMs]) => (atMs <= nowMs ? id : [])),
  });
}

for (const level of [9, 10])
  test(`runs queued on a concurrency key by the same log entry at feature level ${level} keep their order after conversion`, async () => {
    const { machine, runs, waitsOn } = queueWith([KEYED, { ...KEYED, delayMs: 9 }, { ...KEYED, delayMs: 5 }], level);
    machine.nowMs += 10;
    machine.apply({ type: 'end-delays', nowMs: machine.nowMs, ids: runs.slice(1).reverse() });

    await convert(machine);
    machine.submit({ type: 'stop-run', run: runs[0] as string });

    assert.deepEqual(waitsOn(), [undefined, 'key', 'slot']);
    checkState(machine);
  });

test('a per-key concurrency limit raised just before the conversion applies to all keys afterwards', async () => {
  const { machine, waitsOn } = queueWith([KEYED, KEYED, { concurrencyKey: 'b' }, { concurrencyKey: 'b' }]);
  machine.put({ keyConcurrency: 2 });

  await convert(machine);

  assert.deepEqual(waitsOn(), Array(4).fill('slot'));
  checkState(machine);
});

test("conversion unblocks a concurrency key held by a missing run, and recreates a waiting run's missing queue entry", async () => {
  const { machine, runs, waitsOn } = queueWith([KEYED, KEYED, {}]);
  machine.state.delete(keys.run(...partsOfRun(runs[0] as string)));
  machine.state.delete(keys.wait(runs[2] as string, null));

  await convert(machine);

  assert.deepEqual(waitsOn(), [undefined, 'slot', 'slot']);
  // Only its batch still counts the missing run.
  assert.throws(() => checkState(machine), { message: /^batch\/\w+ counts 3 for "unfinished runs", .* give 2$/ });
});

for (const only of ['waiting', 'delayed', null] as const)
  test(`a purge of ${only ?? 'all'} runs continues after conversion, and spares a run enqueued after the purge began`, async () => {
    const { machine, uid } = queueWith([...Array(100).fill({}), ...Array(100).fill({ delayMs: 60_000 })]);
    machine.submit({ type: 'purge-queue', name: 'job', only });
    machine.submit({ type: 'run-jobs', name: 'job', runs: [{}], isLast: true });

    await convert(machine);
    assert.deepEqual(machine.state.meta.purging, [uid]);
    for (let step = 0; step < 3; step += 1) machine.apply({ type: 'continue-purge', nowMs: machine.nowMs, uid });

    const { openRuns, delayedRuns, purge } = machine.status(uid);
    assert.deepEqual([openRuns, delayedRuns], [only === 'delayed' ? 101 : 1, only === 'waiting' ? 100 : 0]);
    assert.deepEqual([purge?.cursor, purge?.cancelled], [null, purge?.runs]);
    checkState(machine);
  });

test("a deduplication key still reserved by a finished run keeps its expiry timer and the run's outcome after conversion", async () => {
  const {
    machine,
    uid,
    runs: [run = ''],
  } = queueWith([{ key: 'x', keyForMs: 60_000 }]);
  machine.apply({
    type: 'assign',
    nowMs: machine.nowMs,
    items: [{ run, ordinal: null, targets: [machine.node('n1')] }],
  });
  machine.finish(`${run}-0-1`, 'succeeded');

  await convert(machine);

  assert.equal(machine.state.get(keys.key(uid, hashKey('x')))?.ended?.phase, 'succeeded');
  assert.equal(new Map(machine.timers()).get(`${uid}-k${hashKey('x')}`), machine.nowMs + 60_000);
});
