// biome-ignore-all lint/suspicious/noThenProperty: the API's field, and the name of a type
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readDefinition } from '../../src/client/command/definition.ts';
import { type OpenTelemetryApi, openTelemetry } from '../../src/client/open-telemetry.ts';
import { FakeCluster, runHandler } from '../../src/client/testing.ts';
import { runType } from '../../src/client/typed-queue.ts';
import type { WorkContext } from '../../src/client/work/handler.ts';

function setup(options?: Parameters<FakeCluster['connect']>[0]) {
  const cluster = new FakeCluster();
  const carillon = cluster.connect(options);
  const queue = carillon.getQueue('media');
  const media = queue.types({
    thumbnail: { handler: (id: number, { fail }) => (id < 0 ? fail('no') : `thumbnail ${id}`), retries: 2 },
    transcode: { handler: (file: string, { type }: WorkContext) => `${type} ${file}` },
  });
  return { cluster, carillon, queue, media };
}

test("a call's options replace those of its type, and the parts of retry and headers are merged", async () => {
  const { cluster, queue } = setup();
  const defaults = { retries: 2, priority: 1, delay: 5, retry: { delay: 500, jitter: 0.5 }, headers: { a: '1' } };
  const { mail } = queue.types({ mail: runType<number>({ ...defaults, start_within: 30_000 }) });

  await mail.enqueue(1, {
    ...{ retries: undefined, priority: 3, at: '18:00' },
    ...{ retry: { delay: undefined, max_delay: 9_000 }, headers: { b: '2' } },
  });

  assert.deepEqual(cluster.enqueued()[0]?.options, {
    ...{ type: 'mail', retries: 2, priority: 3, at: '18:00', start_within: '30000ms' },
    ...{ retry: { delay: '500ms', jitter: 0.5, max_delay: '9000ms' }, headers: { a: '1', b: '2' } },
  });
});

test('each run of a mixed batch gets the options and the handler of its type', async () => {
  const { cluster, media } = setup();
  media.work();

  await media.enqueueMany([
    { type: 'transcode', payload: 'a.mov' },
    { type: 'thumbnail', payload: 1 },
  ]);
  await media.thumbnail.enqueueMany([{ payload: 2, retries: 0 }]);

  assert.deepEqual(
    (await cluster.drain()).map(({ result }) => result),
    ['transcode a.mov', 'thumbnail 1', 'thumbnail 2'],
  );
  assert.deepEqual(
    cluster.enqueued().map(({ type, options }) => `${type} ${options.retries}`),
    ['transcode undefined', 'thumbnail 2', 'thumbnail 0'],
  );
  assert.deepEqual(cluster.payloads('media', 'thumbnail'), [1, 2]);
});

test('a worker receives only the types that it serves, and runs without a type only if it has a handler for them', async () => {
  const { cluster, queue, media } = setup();
  await Promise.all([media.thumbnail.enqueue(1), media.transcode.enqueue('a'), queue.enqueue('old')]);
  await queue.enqueue(null, { type: 'unknown' });
  const results = async () => (await cluster.drain()).map(({ result }) => result);

  media.work({ types: ['transcode'] });
  const subset = await results();
  media.work({ handlers: { thumbnail: (id) => `own ${id}` }, untyped: (text: string) => `untyped ${text}` });
  const all = await results();
  queue.work((_payload, { type }) => type, { types: ['unknown'] });

  assert.deepEqual([subset, all, await results()], [['transcode a'], ['own 1', 'untyped old'], ['unknown']]);
});

test('a type can have the name of a member of the queue, or of every object', async () => {
  const names = ['work', 'name', 'type', 'enqueueMany', 'then', 'constructor', 'toString', '__proto__'];
  const declared = Object.fromEntries(names.map((name) => [name, { handler: () => name }]));

  const typed = await Promise.resolve(setup().queue.types(declared));
  typed.work();

  assert.deepEqual(await Promise.all(names.map((name) => typed.type(name).run(null))), names);
  assert.deepEqual([typed.name, await typed['then']?.run(null)], ['media', 'then']);
});

test('mistakes in declarations, names and handlers are refused with their cause', async () => {
  const { carillon, queue, media } = setup();
  const untyped = queue.types.bind(queue) as unknown as (types: object) => typeof media;

  assert.throws(() => untyped({ 'two words': {} }), /'two words' is not 1 to 128 letters/);
  assert.throws(() => untyped({ a: () => 1 }), /type a: declare it with an object/);
  assert.throws(() => untyped({ a: { attempts: 3 } }), /type a: unknown option attempts \(use retries/);
  assert.throws(() => untyped({ a: {} }).work(), /type a has no handler/);
  assert.throws(() => media.type('thumbnial' as 'thumbnail'), /has no type thumbnial \(did you mean thumbnail/);
  assert.throws(() => media.work({ handlers: { other: () => 1 } as object }), /has no type other/);
  assert.throws(() => media.work({ types: [] }), /at least one name/);
  assert.throws(() => media.work((() => 1) as object), /give each type its handler/);
  assert.throws(() => carillon.workMany([{ queue: media } as never]), /queueHandler\(\)/);
  await assert.rejects(media.thumbnail.enqueue(1, { type: 'transcode' } as object), /cannot have the type transcode/);
  await assert.rejects(queue.enqueue(1, { name: 'a' } as object), /unknown option name \(use type\)/);
  await assert.rejects(queue.enqueue(1, { backoff: 5 } as object), /unknown option backoff \(use retry, with/);
});

test('a strict fake cluster refuses the types, policies and follow-ups that a server refuses', async () => {
  const { queue, carillon } = setup();

  for (const options of [
    { type: 'two words' },
    { start_within: 0 },
    { retry: { jitter: 2 } },
    { retry: { delay: '2d' } },
    { retry: { dellay: 1 } },
    { retry: 3 },
  ])
    await assert.rejects(queue.enqueue(1, options as object), { code: 'invalid' }, JSON.stringify(options));
  await assert.rejects(carillon.queue('media', { retry: { jitter: 2 } }), /retry.jitter/);
  for (const then of [{ type: 'two words' }, { only_if: 'failed' }, { retry: { jitter: 2 } }, { key: 'k' }])
    await assert.rejects(queue.enqueueMany([], { then: { job: 'a', ...(then as object) } }), { code: 'invalid' });
});

test('a pool and the worker command declare the types of each queue, also from several modules', async () => {
  const { carillon, queue, media } = setup();
  const other = queue.types({ probe: { handler: () => 'probed' } });
  const queues = [media.queueHandler({ weight: 3 }), other.queueHandler(), { queue: 'mail', handler: () => 'sent' }];

  carillon.workMany(queues);

  assert.deepEqual(readDefinition({ default: { queues } }).settings.queues, {
    jobs: ['media', 'mail'],
    weights: { media: 3 },
    types: { media: ['thumbnail', 'transcode', 'probe'] },
  });
  assert.deepEqual([await media.thumbnail.run(1), await other.probe.run(null)], ['thumbnail 1', 'probed']);
  assert.throws(() => carillon.workMany([...queues, other.queueHandler()]), /'probe' has two handlers/);
  assert.throws(() => carillon.workMany([...queues, { queue, handler: () => 1 }]), /listed twice/);
});

test('a follow-up with only_if starts only if the whole batch has succeeded', async () => {
  const { cluster, media } = setup();
  media.work();

  for (const id of [1, -1])
    await media.thumbnail.enqueueMany([{ payload: 2 }, { payload: id }], {
      then: media.transcode.followUp(`after ${id}`, { only_if: 'succeeded' }),
    });
  await cluster.drain();

  assert.deepEqual(cluster.payloads('media', 'transcode'), ['after 1']);
});

test('a follow-up gets the options of its type, without a warning', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  const { cluster, queue } = setup();
  const options = { retries: 0, priority: 3, concurrency_key: 'album', headers: { tenant: 'a' } };
  const { digest } = queue.types({
    digest: runType<number>({ ...options, retry: { delay: 5 }, attempt_timeout: 7, start_within: 9 }),
  });

  await queue.enqueueMany([], { then: digest.followUp(1) });

  const durations = { retry: { delay: '5ms' }, attempt_timeout: '7ms', start_within: '9ms' };
  assert.deepEqual(cluster.enqueued()[0]?.options, { ...options, ...durations, type: 'digest' });
  assert.equal(warn.mock.callCount(), 0);
});

test('a schedule gets the type and its options, with a warning about those that it cannot have', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {});
  const { queue } = setup();
  const { digest } = queue.types({ digest: runType<number>({ retry: { delay: 5 }, start_within: 9, key: 'k' }) });

  await digest.schedule('daily', { schedule: '@daily', payload: 1 });

  const { type, retry, start_within: expiry, key } = (await queue.schedules().next()).value;
  assert.deepEqual([type, retry, expiry, key], ['digest', { delay: '5ms' }, '9ms', 'daily']);
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /a schedule of type digest does not get .*: key$/);
});

test('spans show the type', async () => {
  const spans: string[] = [];
  const span = { setAttributes() {}, recordException() {}, setStatus() {}, end() {} };
  const startSpan = (name: string, options: unknown) => {
    spans.push(`${name}: ${Object(options).attributes['carillon.run.type']}`);
    return span;
  };
  const api: OpenTelemetryApi = {
    ROOT_CONTEXT: null,
    trace: { getTracer: () => ({ startSpan }), setSpan() {} },
    context: { active() {}, with: (_context, act) => act() },
    propagation: { inject() {}, extract() {} },
  };
  const { media } = setup({ middleware: [openTelemetry(api)] });
  media.work();

  await media.thumbnail.run(1);

  assert.deepEqual(spans, ['send media thumbnail: thumbnail', 'process media thumbnail: thumbnail']);
});

test('`runHandler` sets the type, the used retries and the enqueue time, and reports an exact delay', async () => {
  const facts = { type: 'a', retriesUsed: 2, enqueuedAt: new Date(5) };
  const exactly = (_payload: null, { fail }: WorkContext) => fail('busy', { retry: '60s', exact: true });

  const { result } = await runHandler(
    (_, { type, retriesUsed, enqueuedAt }) => [type, retriesUsed, enqueuedAt],
    1,
    facts,
  );
  const { delayMs, exact } = await runHandler(exactly, null);

  assert.deepEqual([result, delayMs, exact], [['a', 2, new Date(5).toJSON()], 60_000, true]);
});

test('each type has its own keys', async () => {
  const { queue, media } = setup();
  await media.thumbnail.enqueue(1, { key: 'k' });
  await media.thumbnail.schedule('k', { schedule: '@daily' });

  await media.transcode.enqueue('a', { key: 'k', on_same_key: 'update' });
  const outcome = await media.transcode.schedule('k', { schedule: '@daily' });

  assert.equal(outcome, 'created');
  assert.deepEqual([await media.thumbnail.unschedule('k'), await media.thumbnail.unschedule('k')], [true, false]);
  assert.equal((await Array.fromAsync(queue.schedules({ type: 'transcode' }))).length, 1);
  await assert.rejects(queue.unschedule('k', { typ: 'thumbnail' } as never), /typ/);
  assert.equal(await queue.unschedule('k'), true);
});

test('one type can be paused, counted and purged', async () => {
  const { cluster, media } = setup();
  media.work();
  await media.thumbnail.pause();
  await media.thumbnail.enqueueMany([{ payload: 1 }, { payload: 2, delay: '1h' }]);
  await media.transcode.enqueue('a');

  const whilePaused = await cluster.drain();

  assert.equal(whilePaused.length, 1);
  assert.deepEqual(await media.thumbnail.counts(), { waiting: 1, delayed: 1, retrying: 0, running: 0 });
  assert.equal((await media.thumbnail.purge({ only: 'delayed' })).runs, 1);
  await media.thumbnail.resume();
  assert.equal((await cluster.drain()).length, 1);
});
