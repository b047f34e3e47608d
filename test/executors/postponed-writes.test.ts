import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ExecutorWorld } from './executor-world.ts';

test('a result that does not fit on the disk is sent anyway, and stored with its output once it fits', async () => {
  let spareBytes = 50_000;
  const world = await ExecutorWorld.welcomed({ diskBudget: { spareBytes, takeSpace: (bytes) => bytes <= spareBytes } });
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
