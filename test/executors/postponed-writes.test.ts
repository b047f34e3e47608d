import assert from 'node:assert/strict';
import { test } from 'node:test';
import { noMetrics, silentLog } from '../../src/base/telemetry.ts';
import { DiskSpaceMonitor } from '../../src/store/disk-space-monitor.ts';
import { ExecutorWorld } from './executor-world.ts';

const MIB = 2 ** 20;

/** Starts a node with the default `min-free-mib`. It takes work regardless, as if the disk had filled afterwards. */
async function setup(freeMib: number) {
  const disk = { label: 'data', room: async () => ({ freeBytes: freeMib * MIB }) };
  const monitor = new DiskSpaceMonitor({ disk, minFreeBytes: 100 * MIB, metrics: noMetrics, log: silentLog });
  const world = await ExecutorWorld.welcomed({ diskBudget: monitor });
  return {
    world,
    finish(execution: string, bytes: number): void {
      world.execute(world.item(execution));
      world.advance(110);
      world.end(execution, { result: JSON.stringify('x'.repeat(bytes)) });
      world.advance(110);
    },
    async drain(): Promise<void> {
      const replies: string[] = [];
      world.actor.ask({ type: 'drain' }, 30_000, ({ type }) => void replies.push(type));
      for (world.advance(10); replies.length === 0; world.advance(1_000)) {
        monitor.poll();
        await new Promise(setImmediate);
      }
      assert.deepEqual(replies, ['answer']);
    },
    async outcomesAfterRestart(): Promise<Record<string, string>> {
      await world.restart();
      world.beacon();
      return Object.fromEntries(world.finishes().map(({ execution, outcome }) => [execution, outcome]));
    },
  };
}

test('a result that the log has no space for survives a crash', async () => {
  const { finish, outcomesAfterRestart } = await setup(25);

  finish('a', 5_000);

  assert.deepEqual(await outcomesAfterRestart(), { a: 'succeeded' });
});

test('a result that does not fit keeps its start record, and does not delay a smaller result', async () => {
  const { finish, outcomesAfterRestart } = await setup(16.05);

  finish('large', 60_000);
  finish('small', 5_000);

  assert.deepEqual(await outcomesAfterRestart(), { large: 'lost', small: 'succeeded' });
});

test('a running node leaves space to compact its stored results until they are acknowledged', async () => {
  const { world, finish } = await setup(16.085);
  finish('first', 20_000);
  finish('second', 20_000);
  assert.deepEqual(world.executor.storedIds, ['first']);

  world.send({ type: 'acknowledge', executions: ['first'] });
  world.advance(1_500);

  assert.deepEqual(world.executor.storedIds, ['first', 'second']);
});

test('a drain stores every result that fits, even if that takes new measurements, and then completes', async () => {
  const { finish, drain, outcomesAfterRestart } = await setup(2.05);
  finish('large', 60_000);
  finish('first', 20_000);
  finish('second', 20_000);

  await drain();

  assert.deepEqual(await outcomesAfterRestart(), { large: 'lost', first: 'succeeded', second: 'succeeded' });
});

test('a large start record is never postponed', async () => {
  const { world } = await setup(1);
  Object.assign(world.executor, { livesElsewhere: true });

  world.execute(world.item('remote', { config: { command: 'x'.repeat(5_000) } }));
  world.advance(110);

  assert.equal(world.rows(), 1);
});

test('a result that does not fit on the disk is sent anyway, and stored with its output once it fits', async () => {
  let spareBytes = 50_000;
  const world = await ExecutorWorld.welcomed({
    diskBudget: { spareBytes, headroomBytes: spareBytes, isSettled: true, takeSpace: (bytes) => bytes <= spareBytes },
  });
  const result = JSON.stringify('x'.repeat(60_000));
  world.execute(world.item('kept'), world.item('acknowledged'));
  world.end('kept', { result, output: Buffer.alloc(20_000, 'o') });
  world.end('acknowledged', { result });
  world.advance(1_500);
  assert.deepEqual([world.finishes().length, world.rows(), world.executor.storedIds], [2, 0, []]);

  world.send({ type: 'acknowledge', executions: ['acknowledged'] });
  spareBytes = 1_000_000;
  world.advance(1_500);
  await world.restart();
  world.beacon();

  assert.equal(world.rows(), 2);
  assert.deepEqual(
    world.finishes().map((finish) => [finish.execution, finish.result === result]),
    [['kept', true]],
  );
});
