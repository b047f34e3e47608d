import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayBePruned } from '../../src/streams/nats-pruning.ts';

const RANGE = { first: 5, last: 8 };

function isPruned(stored: number[], replicas: number): Promise<boolean> {
  const stream = {
    prunesWorkQueues: true,
    next: async (from: number) => stored.filter((seq) => seq >= from).map((seq) => ({ seq }))[0],
  };
  return mayBePruned(stream as never, { num_replicas: replicas }, RANGE as never, ['orders.*']);
}

test('a message before a range rules out pruning only if the stream is not replicated', async () => {
  assert.deepEqual([await isPruned([2, 9], 1), await isPruned([2, 9], 3)], [false, true]);
});

test('a message within a range rules out pruning, and one after it does not', async () => {
  for (const replicas of [1, 3])
    assert.deepEqual([await isPruned([8], replicas), await isPruned([9], replicas)], [false, true]);
});
