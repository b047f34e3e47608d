/** Workers that declare run types or change their slots, polling a real server. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { at } from '../http-transport.ts';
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

test('a retry stays on its worker, and goes only to one of its type once that worker has left', async () => {
  const queue = await startQueue({ retries: 2, retry: { delay: '1s', node: 'same' } });
  const [first, other, second] = [['a'], ['b'], ['a', 'b']].map(
    (types) => new PollingWorker(queue, { types: { mail: types } }),
  ) as [PollingWorker, PollingWorker, PollingWorker];
  await queue.enqueue(typed('a'));
  await first.settle();
  first.finish(1, { error: 'failed' });
  await first.settle();
  await first.settle();

  first.finish(1, { error: 'failed' });
  first.fields = { ...first.fields, leaving: true };
  await first.poll();
  for (let round = 0; round < 10; round += 1) await other.settle();
  await second.drain();

  assert.deepEqual(
    [first, other, second].map(({ received }) => received.map(({ type }) => type)),
    [['a', 'a'], [], ['a']],
  );
});

test('a worker keeps its types and slots when its server fails, even if it no longer sends them', async () => {
  const queue = await startQueue({}, { moreServers: 2 });
  const worker = new PollingWorker(queue, { slots: 1, types: { mail: ['a'] } });
  await worker.settle();
  worker.fields = { slots: 2 };
  await worker.settle();

  await queue.cluster.cluster.failOver();
  await queue.enqueue(typed('b', 'a', 'b', 'a', 'a'));
  worker.fields = {};
  for (let round = 0; round < 10; round += 1) await worker.settle();

  assert.deepEqual(
    worker.received.map(({ input }) => input),
    [1, 3],
  );
});

test("a worker's first queue gets its slots for the declared types, although an older run there has another type", async () => {
  const queue = await startQueue();
  await queue.cluster.call('PUT', '/v1/queues/urgent', {});
  await queue.enqueue(typed('a', 'a'));
  await queue.enqueue(typed('new', 'a', 'a'), 'urgent');
  const worker = new PollingWorker(queue, { jobs: ['urgent', 'mail'], ordered: true, types: { urgent: ['a'] } });

  const tasks = await worker.drain();

  assert.deepEqual(
    tasks.map(({ job, input }) => `${job} ${input}`),
    ['urgent 1', 'urgent 2', 'mail 0', 'mail 1'],
  );
});

test('the runs of queue schedules that are due together go to the workers of their types', async () => {
  const queue = await startQueue();
  const workers = ['a', 'b'].map((type) => new PollingWorker(queue, { slots: 9, types: { mail: [type] } }));
  const schedule = `@at ${new Date(1_000 * Math.ceil(queue.cluster.cluster.nowMs / 1_000) + 4_000).toISOString()}`;
  const schedules = typed('b', 'new', 'a', 'b').map((run) => ({ ...run, key: `key-${run.payload}`, schedule }));
  await queue.cluster.call('PUT', '/v1/queues/mail/schedules', { schedules });

  for (let round = 0; round < 12; round += 1) for (const worker of workers) await worker.poll();

  assert.deepEqual(
    workers.map(({ received }) => received.map((task) => `${task.type} ${task.schedule_key}`).sort()),
    [['a key-2'], ['b key-0', 'b key-3']],
  );
});

test("a run of an unknown type blocks its concurrency key, but neither other runs nor the queue's limit", async () => {
  const queue = await startQueue({ limits: { api: 1 } });
  const keyed = typed('new', 'a', 'a', 'a').map((run) => ({ ...run, concurrency_key: run.payload < 2 ? 'x' : 'y' }));
  const [unknown] = await queue.enqueue(keyed);
  const worker = new PollingWorker(queue, { slots: 2, types: { mail: ['a'] } });
  await worker.settle();

  const run = await queue.cluster.call('GET', `/v1/runs/${unknown}`);
  await worker.drain();

  assert.deepEqual(
    worker.received.map(({ input }) => input),
    [2, 3],
  );
  assert.deepEqual([at(run, 'blocked_by'), at(run, 'why')], ['executor', 'waits for a worker that takes the type new']);
});

test("a queue shows its workers' types, and the waiting types that none of them takes", async () => {
  const queue = await startQueue();
  await queue.enqueue(typed('a', 'a', 'new', undefined));
  await new PollingWorker(queue, { types: { mail: ['b', 'a'] } }).settle();

  const shown = await queue.cluster.call('GET', '/v1/queues/mail');

  assert.deepEqual(at(shown, 'worker_list.0.types'), ['a', 'b']);
  assert.deepEqual(at(shown, 'types_without_worker'), ['', 'new']);
});

test('a queue has no time to drain while no worker takes one of its types', async () => {
  const queue = await startQueue();
  await queue.enqueue(typed('a', 'a', 'new'));
  await queue.cluster.call('GET', '/v1/queues/mail');
  await queue.cluster.runFor(2_000);

  await new PollingWorker(queue, { slots: 2, types: { mail: ['a'] } }).settle();

  const shown = await queue.cluster.call('GET', '/v1/queues/mail');
  assert.deepEqual([at(shown, 'waiting'), at(shown, 'drain_ms')], [1, null]);
});
