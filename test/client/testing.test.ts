import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { NonRetryableError, RefusedRunsError } from '../../src/client/connect.ts';
import { FakeCluster, runHandler } from '../../src/client/testing.ts';

async function setup() {
  const cluster = new FakeCluster();
  const carillon = cluster.connect();
  return { cluster, carillon, queue: await carillon.queue('mail', { retries: 3 }) };
}

test('a fake cluster records runs as a server receives them, however they were enqueued', async () => {
  const { cluster, carillon, queue } = await setup();

  const id = await queue.enqueue({ since: new Date(0) }, { delay: 5_000 });
  await queue.enqueueMany([{ payload: 2 }, { payload: 3, key: 'k' }]);
  await carillon.start('report');
  for (const payload of [4, 5]) await queue.enqueue(payload, { requestId: 'same' });

  const payload = { since: '1970-01-01T00:00:00.000Z' };
  const first = { id, queue: 'mail', payload, options: { delay: '5000ms' }, state: 'pending', outcomes: [] };
  assert.deepEqual(cluster.enqueued('mail')[0], first);
  assert.deepEqual(cluster.payloads('mail'), [payload, 2, 3, 4]);
  assert.equal(cluster.enqueued().length, 5);
});

test('a fake cluster rejects an oversized payload, an unknown run and an unsupported operation', async () => {
  const { cluster, queue } = await setup();
  const payload = 'x'.repeat(1_100_000);

  await assert.rejects(queue.enqueue(payload), { code: 'invalid' });
  await assert.rejects(queue.enqueueMany([{ payload: 1 }, { payload }]), RefusedRunsError);
  await assert.rejects(queue.result('none'), { code: 'not-found' });
  await assert.rejects(queue.counts(), /does not support the operation queue/);

  assert.deepEqual(cluster.payloads('mail'), [1]);
});

test('`drain()` on a fake cluster executes one attempt of each pending run whose queue has a worker', async () => {
  const { cluster, carillon, queue } = await setup();
  queue.work(async (payload, { attempt, snooze, fail }) => {
    if (payload === 'chain') await queue.enqueue('next');
    if (payload === 'later' && attempt === 1) snooze('1h');
    return payload === 'bad' ? fail('no') : attempt;
  });
  const ids = await queue.enqueueMany(['chain', 'later', 'bad', 'unwanted'].map((payload) => ({ payload })));
  await carillon.start('other');
  await queue.cancel(ids[3] ?? '');

  const rounds = [await cluster.drain(), await cluster.drain(), await cluster.drain()];

  assert.deepEqual(
    rounds.map((outcomes) => outcomes.map(({ state, result }) => result ?? state)),
    [[1, 'snoozed', 'failed'], [2, 1], []],
  );
  assert.deepEqual(
    cluster.enqueued().map(({ state }) => state),
    ['succeeded', 'succeeded', 'failed', 'cancelled', 'pending', 'succeeded'],
  );
});

test('on a fake cluster, waiting for a run executes it inline, and throws if the run cannot finish', async () => {
  const { carillon, queue } = await setup();
  const worker = queue.work((payload, { fail, snooze }) => (payload === 0 ? fail('zero') : (payload ?? snooze(1))));

  assert.equal(await queue.run(1), 1);
  assert.equal(await queue.result(await queue.enqueue(2)), 2);
  await assert.rejects(queue.run(0), { name: 'RunFailedError', reason: 'zero' });
  await assert.rejects(queue.run(null), /its handler snoozed it/);
  await carillon.close();
  await worker.ended;
  await assert.rejects(queue.run(1), /the queue mail has no worker/);
});

test('cancelling a running run of a fake cluster aborts its handler', async () => {
  const { cluster, queue } = await setup();
  queue.work((_payload, { signal }) => once(signal, 'abort').then(() => signal.reason.reason));
  const id = await queue.enqueue(1);
  const [drained, result] = [cluster.drain(), queue.result(id)];

  assert.deepEqual(await queue.cancel(id), { outcome: 'stopping', state: 'running' });

  await assert.rejects(result, { state: 'cancelled' });
  assert.equal((await drained)[0]?.result, 'cancelled');
});

test('`cancel` on a fake cluster returns what it did', async () => {
  const { queue } = await setup();
  queue.work(() => 'sent');
  const [sent, waiting] = [await queue.enqueue(1), await queue.enqueue(2)];
  await queue.result(sent);

  const results = [await queue.cancel(sent), await queue.cancel(waiting), await queue.cancel(waiting)];

  assert.deepEqual(results, [
    { outcome: 'already-finished', state: 'succeeded' },
    { outcome: 'cancelled', state: 'cancelled' },
    { outcome: 'already-finished', state: 'cancelled' },
  ]);
});

test('`runHandler` runs a handler with JSON values, and records its output and progress', async () => {
  const outcome = await runHandler(
    (date: unknown, { log, progress, attempt }) => {
      log('attempt %d', attempt);
      progress(140, 'late');
      return { type: typeof date, at: new Date(0) };
    },
    new Date(),
    { attempt: 3 },
  );

  assert.deepEqual(outcome, {
    state: 'succeeded',
    result: { type: 'string', at: '1970-01-01T00:00:00.000Z' },
    output: 'attempt 3\n',
    progress: [{ percent: 100, text: 'late' }],
  });
});

test('`runHandler` reports whether the handler succeeded, failed or snoozed, and whether it would be retried', async () => {
  const thrown = new Error('broken');

  const outcomes = await Promise.all([
    runHandler(() => Promise.reject(thrown), null),
    runHandler((_, { fail }) => fail('gone', { retry: false }), null),
    runHandler((_, { fail }) => fail('busy', { retry: '1s' }), null),
    runHandler((_, { snooze }) => snooze(20), null),
    runHandler(() => 1n, null),
  ]);

  assert.deepEqual(
    outcomes.map(({ output: _output, progress: _progress, ...summary }) => summary),
    [
      { state: 'failed', error: 'broken', thrown, retry: true },
      { state: 'failed', error: 'gone', retry: false },
      { state: 'failed', error: 'busy', retry: true, delayMs: 1_000 },
      { state: 'snoozed', delayMs: 20 },
      { state: 'succeeded', result: null, isResultOmitted: true, omission: 'Do not know how to serialize a BigInt' },
    ],
  );
  assert.match(outcomes[4].output, /the result is left out/);
});

test('a `NonRetryableError` fails the run without a retry, even from another copy of the library', async () => {
  const own = new NonRetryableError('gone');

  for (const thrown of [own, Object.assign(new Error(own.message), own)]) {
    const { output: _output, progress: _progress, ...summary } = await runHandler(() => Promise.reject(thrown), null);

    assert.deepEqual(summary, { state: 'failed', error: 'gone', retry: false });
  }
});

test("a fake cluster enqueues a batch's follow-up job after the batch's last run, with the counts and results", async () => {
  const { cluster, carillon, queue } = await setup();
  queue.work((number, { fail }) => (number === 2 ? fail('no address') : number));
  carillon.work('report', async (payload, { batch }) => {
    const results = [];
    for await (const { result, error } of carillon.batchResults(batch?.id ?? '')) results.push(error ?? result);
    return [payload, batch?.succeeded, batch?.failed, results];
  });
  await queue.enqueueMany([{ payload: 1 }, { payload: 2 }, { payload: 3 }], {
    // biome-ignore lint/suspicious/noThenProperty: its value is not a function
    then: { job: 'report', payload: 'May' },
  });
  assert.deepEqual(cluster.enqueued('report'), []);

  await cluster.drain();
  const outcomes = await cluster.drain();

  assert.deepEqual(
    outcomes.map(({ result }) => result),
    [['May', 2, 1, [1, 'no address', 3]]],
  );
});

test('a fake cluster stores, lists and removes the schedules of each queue', async () => {
  const { carillon, queue } = await setup();
  const daily = { schedule: '0 8 * * *', timezone: 'Asia/Tokyo', payload: 1 };
  await queue.scheduleMany(['eu/c', 'eu/b', 'us/a'].map((key) => ({ ...daily, key })));

  assert.equal(await queue.schedule('eu/a', daily), 'created');
  assert.equal(await queue.schedule('eu/a', daily), 'unchanged');
  assert.equal(await queue.schedule('eu/b', { schedule: '@daily' }), 'updated');
  assert.equal(await carillon.getQueue('other').unschedule('eu/c'), false);
  assert.equal(await queue.unschedule('eu/c'), true);

  const listed: unknown[] = [];
  for await (const schedule of queue.schedules({ prefix: 'eu/' })) listed.push(schedule);
  assert.deepEqual(listed, [
    { key: 'eu/a', ...daily, next: null },
    { key: 'eu/b', schedule: '@daily', timezone: 'UTC', next: null },
  ]);
});

test("a handler gets the caller's traceparent unless the server sends one", async () => {
  const headers = { traceparent: 'caller' };
  const traceparentFor = async (options: object) =>
    (await runHandler((_, run) => run.traceparent, null, options)).result;

  assert.deepEqual(
    [await traceparentFor({ headers }), await traceparentFor({ headers, traceparent: 'server' })],
    ['caller', 'server'],
  );
});

test('a fake refuses unknown fields, and a list where one value belongs', async () => {
  const carillon = new FakeCluster().connect();

  await assert.rejects(carillon.start('mail', { customer: 7 } as object), /customer: is not a field of a run/);
  await assert.rejects(carillon.start('mail', { key: ['ada', 'order-2'] }), /key: is a list/);
  await assert.rejects(carillon.put({ name: 'a', ...{ time_zone: 'UTC' } }), /time_zone: is not a field of a job/);
  await carillon.start('mail', { payload: [1], tags: { region: 'eu' } });
});

test('a fake refuses what a server would refuse, and cannot be told otherwise', async () => {
  for (const cluster of [new FakeCluster(), new FakeCluster({ strict: true })]) {
    await assert.rejects(cluster.connect().getQueue('emailQueue').enqueue(1), { code: 'invalid' });
    assert.deepEqual(cluster.enqueued(), []);
  }
  assert.throws(() => new FakeCluster({ strict: false }), /remove the option strict/);
});
