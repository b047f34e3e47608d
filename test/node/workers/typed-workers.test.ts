/** Workers that declare run types or change their slots, polling a real server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PollingWorker, startQueue } from './polling-worker.ts';

const typed = (...types: readonly (string | undefined)[]) => types.map((type, payload) => ({ type, payload }));

test('a worker receives only its declared types, oldest first, and the other runs wait without an attempt', async () => {
  const queue = await startQueue();
  const ids = await queue.enqueue(typed('new', 'a/b', undefined, 'c', 'a/b', 'a', 'c'));
  const worker = new PollingWorker(queue, { slots: 2, types: { mail: ['c', 'a/b'] } });

  const tasks = await worker.drain();

  assert.deepEqual(
    tasks.map(({ type, input }) => [type, input]),
    [
      ['a/b', 1],
      ['c', 3],
      ['a/b', 4],
      ['c', 6],
    ],
  );
  const waiting = await queue.summaries([ids[0], ids[2], ids[5]] as string[]);
  assert.deepEqual(waiting, Array(3).fill({ state: 'pending', outcomes: [] }));
});

test('an empty string in the list stands for the runs without a type', async () => {
  const queue = await startQueue();
  await queue.enqueue(typed('a', undefined, 'b', undefined));

  const tasks = await new PollingWorker(queue, { slots: 9, types: { mail: ['', 'a'] } }).drain();

  assert.deepEqual(
    tasks.map(({ type, input }) => [type, input]),
    [
      ['a', 0],
      [undefined, 1],
      [undefined, 3],
    ],
  );
});

test('a worker that declares no types receives all runs, each with its type', async () => {
  const queue = await startQueue();
  const types = ['b', undefined, 'a', 'b', 'c'];
  await queue.enqueue(typed(...types));

  const tasks = await new PollingWorker(queue, { slots: 3 }).drain();

  assert.deepEqual(
    tasks.map(({ type }) => type),
    types,
  );
});

test('a worker gets more attempts after raising its slots, and none after lowering them until there is room', async () => {
  const queue = await startQueue();
  await queue.enqueue(typed(...Array(9).fill(undefined)));
  const worker = new PollingWorker(queue, { slots: 1 });
  const running: number[] = [];

  for (const [slots, finished] of [
    [1, 0],
    [4, 0],
    [2, 1],
    [undefined, 1],
    [undefined, 1],
  ] as const) {
    worker.fields = { slots };
    worker.finish(finished);
    await worker.settle();
    running.push(worker.running.length);
  }

  assert.deepEqual(running, [1, 4, 3, 2, 2]);
});
