import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { FakeCluster, type FakeClusterOptions } from '../../src/client/testing.ts';

function eager(options: FakeClusterOptions = {}) {
  const fake = new FakeCluster({ eager: true, ...options });
  const connection = fake.connect();
  const states = () => fake.enqueued().map(({ state }) => state);
  return { fake, connection, queue: connection.getQueue('work'), states };
}

test('each of several concurrent eager enqueues runs its handler in its own context, despite a delay', async () => {
  const tenant = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  const handler = async (name: string) => seen.push(await setImmediate(`${name} ${tenant.getStore()}`));
  const { note } = eager().queue.types({ note: { handler, delay: '1h' } });

  const enqueue = async (name: string) => {
    await note.enqueue(name);
    assert.ok(seen.includes(`${name} ${name}`));
  };
  await Promise.all(['a', 'b', 'c'].map((name) => tenant.run(name, enqueue, name)));

  assert.equal(seen.length, 3);
});

test('in eager mode a worker takes precedence, and a run without a handler stays pending', async () => {
  const { queue, states } = eager();
  const { a } = queue.types({ a: { handler: () => 'declared' } });
  queue.work(() => 'worker', { types: ['a'] });

  await queue.enqueue(1);

  assert.equal(await a.run(1), 'worker');
  assert.deepEqual(states(), ['pending', 'succeeded']);
});

test('an eager failure is recorded, and retried only as often as is set', async () => {
  const { connection, queue, states } = eager();
  const attempts: boolean[] = [];
  queue.work((_payload, { isLastAttempt }) => {
    attempts.push(isLastAttempt);
    throw new Error('no');
  });

  const id = await queue.enqueue(1);
  await queue.enqueue(1, { retries: 2 });
  await connection.queue('work', { retries: 1 });
  await queue.enqueueMany([{ payload: 1 }, { payload: 1, retry: { on: ['lost'] } }]);

  assert.deepEqual(attempts, [true, false, false, true, false, true, true]);
  assert.deepEqual(states(), ['failed', 'failed', 'failed', 'failed']);
  await assert.rejects(queue.result(id), { name: 'RunFailedError' });
});

test('with propagate, an eager enqueue throws the error of the last attempt', async () => {
  const { queue } = eager({ propagate: true });
  queue.work((_payload, { attempt }) => (attempt === 1 ? Promise.reject(new RangeError('no')) : attempt));

  assert.equal(await queue.run(1, { retries: 1 }), 2);
  await assert.rejects(queue.enqueue(1), RangeError);
});

test('nested runs and follow-ups finish before the outermost eager enqueue returns', async () => {
  const { queue } = eager();
  const seen: unknown[] = [];
  const { child, total } = queue.types({
    child: { handler: (name: string) => seen.push(name) },
    total: { handler: (_payload: null, { batch }) => seen.push(batch?.succeeded) },
  });
  const handler = async () => {
    // biome-ignore lint/suspicious/noThenProperty: the name of the option
    await child.enqueueMany([{ payload: 'a' }], { then: total.followUp(null) });
    await child.enqueue('b');
    await child.run('awaited');
    seen.push('parent');
  };

  await queue.types({ parent: { handler } }).parent.enqueue(null);

  assert.deepEqual(seen, ['awaited', 'parent', 'a', 'b', 1]);
});

test('in eager mode a snoozed run waits until a selector ends its snooze', async () => {
  const { connection, queue, states } = eager();
  queue.work((_payload, { attempt, snooze }) => attempt === 1 && snooze('1h'));

  await queue.enqueue(1);
  assert.deepEqual(states(), ['pending']);
  await connection.runs({ phase: 'retrying' }).runNow();

  assert.deepEqual(states(), ['succeeded']);
});

test('an eager handler that always enqueues itself is stopped with an error', async () => {
  const { queue } = eager();
  queue.work(() => queue.enqueueMany(Array.from({ length: 1_000 }, () => ({ payload: 1 }))).then(() => null));

  await assert.rejects(queue.enqueue(1), /runHandler/);
});

test('a shared fake can be cleared, and its eager mode switched off', async () => {
  const { fake, queue, states } = eager();
  queue.work(() => null);
  await queue.enqueue(1);

  fake.clear();
  fake.eager = false;
  await queue.enqueue(2);

  assert.deepEqual(states(), ['pending']);
});

test('a list with payloads has the results that a server would list, and the stack traces of failures', async () => {
  const { connection, queue } = eager();
  queue.work((length) => 'x'.repeat(length as number));
  for (const length of [1, 70_000, -1]) await queue.enqueue(length);
  const list = async (payloads: boolean) => (await connection.runs({}).page({ order: 'oldest', payloads })).items;

  const [small, large, failed] = await list(true);

  assert.deepEqual([small?.result, large?.result, large?.result_omitted], ['x', undefined, true]);
  assert.match(failed?.output ?? '', /RangeError.*\n +at /);
  assert.ok((await list(false)).every(({ result, output }) => (result ?? output) === undefined));
});
