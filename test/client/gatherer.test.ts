/**
 * The `Gatherer` batches concurrent enqueue calls into one request. `alone` lists the runs that it sent individually
 * instead.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as tick } from 'node:timers/promises';
import { CodedError } from '../../src/base/errors.ts';
import type { Client, ClientCall } from '../../src/client/client.ts';
import { Connection } from '../../src/client/connection.ts';
import { Gatherer } from '../../src/client/gatherer.ts';
import { isPermanent } from '../../src/client/retry.ts';
import { readSequencedKey } from '../../src/jobs/runs/sequenced-key.ts';
import { VirtualClock } from '../base/virtual-clock.ts';

type Run = { readonly payload: string };

const reply = (status: number, body: object) => ({ status, header: () => undefined, text: JSON.stringify(body) });
const accept = (runs: readonly Run[]) => runs.map(({ payload }) => ({ id: payload }));
const BACKLOG_FULL = { problem: { code: 'overloaded', detail: 'the backlog is full' } };
const NO_RESPONDERS = new CodedError('no-leader', 'no server answers', { cause: new Error('no responders') });

/** `respond` returns the outcomes of a request, or throws. A run's ID is its payload. */
function setup(respond: (runs: readonly Run[], requestNumber: number) => unknown = accept) {
  const clock = new VirtualClock();
  const requests: ClientCall[] = [];
  const alone: string[] = [];
  const notices: string[] = [];
  const gatherer = new Gatherer({
    send: async (call) => reply(202, { runs: await respond(JSON.parse(call.body ?? '').runs, requests.push(call)) }),
    retryPolicy: () => ({
      wait: async (error) => {
        clock.advance(10_000);
        if (isPermanent(error) || clock.monotonic() > 30_000) throw error;
      },
    }),
    requireLevel: async () => {},
    startAlone: async (_job, run) => `alone ${alone.push(run)}`,
    signal: new AbortController().signal,
    note: (text) => notices.push(text),
    clock,
    unsentMax: 2_000,
  });
  const add = (payload: unknown, job = 'mail') =>
    gatherer.add(job, JSON.stringify({ payload: String(payload) })).catch((error: CodedError) => error.code);
  const addAll = (count: number) => Promise.all(Array.from({ length: count }, (_, index) => add(index)));
  const sent = () => requests.map(({ body = '' }) => JSON.parse(body).runs.map(({ payload }: Run) => payload));
  const finish = async <Value>(promise: Promise<Value>): Promise<Value> => {
    const pending = Symbol();
    while ((await Promise.race([promise, tick(pending)])) === pending) clock.runNext();
    return promise;
  };
  return { gatherer, clock, requests, alone, notices, add, addAll, sent, finish };
}

test('enqueue calls made in the same tick are batched into one request per job, and each call gets its own outcome', async () => {
  const { add, sent } = setup((runs) =>
    accept(runs).map((run) => (run.id === 'b' ? { problem: { code: 'invalid' } } : run)),
  );

  const outcomes = await Promise.all([add('a'), add('x', 'sms'), add('b'), add('c')]);

  assert.deepEqual(outcomes, ['a', 'x', 'invalid', 'c']);
  assert.deepEqual(sent(), [['a', 'b', 'c'], ['x']]);
});

test('enqueue calls made while a request is in flight are batched into the next request', async () => {
  let respond = (): void => {};
  const responded = new Promise<void>((resolve) => (respond = resolve));
  const { add, sent } = setup((runs) => responded.then(() => accept(runs)));
  const calls = [];
  for (const payload of ['a', 'b', 'c']) {
    calls.push(add(payload));
    await tick();
  }
  assert.deepEqual(sent(), [['a']]);

  respond();
  await Promise.all(calls);

  assert.deepEqual(sent(), [['a'], ['b', 'c']]);
});

test('enqueue batching limits the runs and bytes per request, and the number of buffered calls', async () => {
  const { add, addAll, sent } = setup();

  const outcomes = await addAll(2_001);
  await Promise.all([60_000, 60_000, 60_000, 400_000, 1].map((length) => add('ü'.repeat(length))));

  assert.deepEqual(outcomes, [...Array.from({ length: 2_000 }, (_, index) => String(index)), 'overloaded']);
  assert.deepEqual(
    sent().map(({ length }) => length),
    [500, 500, 500, 500, 2, 1, 1, 1],
  );
});

test('a batched enqueue request with an unknown outcome is retried unchanged', async () => {
  const { addAll, requests } = setup((runs, requestNumber) =>
    requestNumber === 1 ? Promise.reject(new CodedError('outcome-unknown', '')) : accept(runs),
  );

  assert.deepEqual(await addAll(2), ['0', '1']);
  assert.deepEqual(requests, [requests[0], requests[0]]);
});

test('a run refused for backpressure is retried under a new request ID, ahead of later calls', async () => {
  const { add, requests, sent, finish } = setup((runs, requestNumber) =>
    requestNumber === 1 ? [{ id: 'a' }, BACKLOG_FULL] : accept(runs),
  );
  const [first, second] = [add('a'), add('b')];
  await first;

  assert.deepEqual(await finish(Promise.all([second, add('c')])), ['b', 'c']);
  assert.deepEqual(sent(), [
    ['a', 'b'],
    ['b', 'c'],
  ]);
  assert.notEqual(requests[0]?.requestId, requests[1]?.requestId);
});

test('under sustained backpressure, all buffered enqueue calls fail after 30 seconds, and only one notice is logged', async () => {
  const { addAll, clock, notices, finish } = setup((runs) => runs.map(() => BACKLOG_FULL));

  const outcomes = await finish(addAll(1_200));

  assert.deepEqual([new Set(outcomes), clock.monotonic()], [new Set(['overloaded']), 30_500]);
  assert.deepEqual(notices, ['the backlog is full; retrying']);
});

test('when an enqueue request fails because of an outage, the calls buffered behind it fail too', async () => {
  const { addAll, requests } = setup(() => Promise.reject(new CodedError('no-leader', '')));

  assert.deepEqual(new Set(await addAll(1_200)), new Set(['no-leader']));
  assert.equal(new Set(requests).size, 1);
});

test('if a proxy or a permission refuses batched enqueues, runs are sent individually, and batching is tried again after a minute', async () => {
  for (const refusal of [
    new CodedError('not-found', 'not an operation of this API'),
    new CodedError('forbidden', ''),
  ]) {
    const { add, addAll, clock } = setup((runs, requestNumber) =>
      requestNumber === 1 ? Promise.reject(refusal) : accept(runs),
    );

    const before = [...(await addAll(2)), await add('a')];
    clock.advance(60_000);

    assert.deepEqual([...before, await add('b')], ['alone 1', 'alone 2', 'alone 3', 'b']);
  }
});

test('a batch that may have been stored is retried as a batch, not as individual requests, even after a no-responders error', async () => {
  const failures = [new CodedError('outcome-unknown', ''), NO_RESPONDERS];
  const { add } = setup((runs, requestNumber) =>
    requestNumber <= 2 ? Promise.reject(failures[requestNumber - 1]) : accept(runs),
  );

  assert.equal(await add('a'), 'a');
});

test('if the retry of a batch is rejected as `request-id-reused`, its calls fail with `outcome-unknown` and are not resent', async () => {
  const failures = [new CodedError('outcome-unknown', ''), new CodedError('request-id-reused', '')];
  const { addAll, alone } = setup((_runs, requestNumber) => Promise.reject(failures[requestNumber - 1]));

  assert.deepEqual([await addAll(2), alone], [['outcome-unknown', 'outcome-unknown'], []]);
});

test('a `not-found` error fails all calls of a batch, but after an `invalid` error the calls are resent individually', async () => {
  const failures = [undefined, new CodedError('not-found', ''), new CodedError('invalid', '')];
  const { addAll } = setup((runs, requestNumber) =>
    failures[requestNumber - 1] ? Promise.reject(failures[requestNumber - 1]) : accept(runs),
  );

  const outcomes = [await addAll(1), await addAll(2), await addAll(2), await addAll(1)];

  assert.deepEqual(outcomes, [['0'], ['not-found', 'not-found'], ['alone 1', 'alone 2'], ['0']]);
});

function connection() {
  const calls: ClientCall[] = [];
  const call = async (request: ClientCall) => {
    calls.push(request);
    return reply(
      202,
      request.operation === 'run' ? { run: { id: 'r' } } : { runs: accept(JSON.parse(request.body ?? '').runs) },
    );
  };
  return { calls, carillon: new Connection({ call, close: async () => {} } as unknown as Client) };
}

test('`start()` copies the payload when called, and uses the `run` operation for options that `enqueue` does not support', async () => {
  const { carillon, calls } = connection();
  const options = { payload: 'a', key: 'k' };

  const started = [
    carillon.start('mail', options),
    carillon.start('mail', { node: 'n1' }),
    carillon.start('mail', { payload: 1n }),
  ];
  options.payload = 'changed';
  const outcomes = await Promise.all(started.map((id) => id.catch((error: Error) => error.name)));

  assert.deepEqual(outcomes, ['a', 'r', 'TypeError']);
  assert.deepEqual(
    calls.map(({ operation }) => operation),
    ['run', 'enqueue'],
  );
});

test('closing the connection first flushes the buffered enqueue calls', async () => {
  const { carillon, calls } = connection();
  const started = carillon.start('mail', { payload: 'a' });

  await carillon.close();

  assert.deepEqual([calls.length, await started], [1, 'a']);
});

test('if the server does not respond, closing the connection rejects the buffered enqueue calls after five seconds', async () => {
  const { gatherer, add, clock, finish } = setup(() => new Promise(() => {}));
  void add('a');
  await tick();
  const unsent = add('b');

  await finish(gatherer.close());

  assert.deepEqual([await unsent, clock.monotonic()], ['stopped', 5_000]);
});

test('a batch that may have been stored is not split into individual requests when its retry is rejected as invalid', async () => {
  const { add, alone } = setup((runs, requestNumber) => {
    if (requestNumber === 1) return accept(runs);
    throw new CodedError(requestNumber === 2 ? 'outcome-unknown' : 'invalid', 'failed');
  });
  await add('a');

  assert.deepEqual([await add('b'), alone], ['outcome-unknown', []]);
});

test('enqueue requests have per-job sequence numbers, which restart under a new producer ID after a failure or an idle period', async () => {
  const { add, requests, clock } = setup((runs) => {
    if (runs[0]?.payload === 'bad') throw new CodedError('forbidden', 'no');
    return accept(runs);
  });

  for (const payload of ['a', 'b', 'bad', 'c', 'd']) await add(payload);
  await add('e', 'other');
  clock.advance(11_000);
  await add('f');

  const keys = requests.map(({ requestId = '' }) => readSequencedKey(requestId));
  assert.deepEqual(
    keys.map((key) => key?.sequence),
    [1, 2, 3, 1, 2, 1, 1],
  );
  assert.equal(new Set(keys.map((key) => key?.producer)).size, 4);
});

test('an aborted enqueue call is removed from its batch, unless the server may already have stored the batch', async () => {
  for (const [code, retried] of [
    ['no-leader', ['c']],
    ['outcome-unknown', ['b', 'c']],
  ] as const) {
    const [early, late] = [new AbortController(), new AbortController()];
    const { gatherer, add, sent, requests } = setup((runs, requestNumber) => {
      late.abort();
      if (requestNumber === 1) throw new CodedError(code, '');
      return accept(runs);
    });
    const calls = Promise.allSettled([
      gatherer.add('mail', '{"payload":"a"}', early.signal),
      gatherer.add('mail', '{"payload":"b"}', late.signal),
    ]);
    early.abort();

    assert.equal(await add('c'), 'c');

    await calls;
    assert.deepEqual([sent(), requests[1]?.requestId], [[['b', 'c'], retried], requests[0]?.requestId]);
  }
});
