import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { FakeCluster, runHandler } from '../../src/client/testing.ts';

function setup() {
  const cluster = new FakeCluster();
  const carillon = cluster.connect();
  return { cluster, carillon, queue: carillon.getQueue('mail') };
}

test('a value that JSON would empty is refused with its path, however it is sent', async () => {
  const { cluster, carillon, queue } = setup();
  const named = Object.assign(new Error('lost'), { code: 'ENOENT' });

  for (const [send, message] of [
    [() => queue.enqueue({ user: Promise.resolve(1) }), /^the Promise in payload\.user has no JSON form: await it$/],
    [() => queue.enqueue({ mean: Number.NaN }), /^the NaN in payload\.mean /],
    [() => queue.enqueue([1 / 0], { requestId: 'a' }), /^the Infinity in payload\.0 /],
    [() => queue.enqueue(1, { at: new Date('never') }), /^the invalid Date in at /],
    [() => queue.run([new Map([[1, 2]])]), /^the Map in payload\.0 .*Object\.fromEntries$/],
    [() => queue.enqueueMany([{ payload: runInNewContext('new Set([1])') }]), /^the Set in runs\.0\.payload .*array$/],
    [() => queue.schedule('daily', { schedule: '@daily', payload: named }), /^the Error in schedules\.0\.payload /],
    [() => carillon.call('run', { name: 'mail', payload: /lost/ }), /^the RegExp in payload /],
    [() => runHandler(() => {}, { ids: new Set([1]) }), /^the Set in payload\.ids /],
  ] as const)
    await assert.rejects(send, { name: 'TypeError', message });

  assert.deepEqual(cluster.enqueued(), []);
});

test('a list that needs several requests is refused before the first is sent', async () => {
  const { cluster, queue } = setup();
  const payloads = ['x'.repeat(800_000), 'x'.repeat(800_000), new Set([1])];
  const schedules = Array.from({ length: 1_001 }, (_, at) => ({
    key: `${at}`,
    schedule: '@daily',
    payload: 1 / (at - 1_000),
  }));

  await assert.rejects(queue.enqueueMany(payloads.map((payload) => ({ payload }))), /the Set in runs\.2\.payload /);
  await assert.rejects(queue.scheduleMany(schedules), /the Infinity in schedules\.1000\.payload /);

  assert.deepEqual([cluster.enqueued(), await Array.fromAsync(queue.schedules())], [[], []]);
});

test('the advised conversions, and all other values that JSON keeps, are accepted', async () => {
  const { cluster, queue } = setup();
  const cyclic: Record<string, unknown> = { toJSON: () => 1 };
  cyclic['self'] = cyclic;
  const converted = [Object.fromEntries(new Map([['a', 1]])), [...new Set([1])], await Promise.resolve(1)];
  const map = Object.assign(new Map(), { toJSON: () => [] });

  await queue.enqueue([...converted, Object.create(null), new (class Empty {})(), new Date(0), cyclic, map, null]);

  assert.deepEqual(cluster.payloads('mail'), [[{ a: 1 }, [1], 1, {}, {}, '1970-01-01T00:00:00.000Z', 1, [], null]]);
});

test('a run whose result is omitted succeeds, but reading the result throws with the reason', async () => {
  const { cluster, carillon, queue } = setup();
  const results = { set: { ids: new Set([1]) }, large: 'x'.repeat(1_100_000), none: null };
  queue.work((name) => results[name as keyof typeof results]);
  const id = await queue.enqueue('large');

  await assert.rejects(queue.result(id), {
    name: 'ResultOmittedError',
    run: id,
    reason: /^result omitted: it has 1100002 bytes/,
  });
  await assert.rejects(queue.run('set'), {
    code: 'result-omitted',
    message: /the Set in result\.ids has no JSON form/,
  });

  assert.equal(await queue.run('none'), null);
  assert.equal((await carillon.wait(id)).state, 'succeeded');
  assert.deepEqual(new Set(cluster.enqueued().map(({ state }) => state)), new Set(['succeeded']));
});
