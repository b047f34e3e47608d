import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BODY_BYTES_MAX } from '../../src/api/json.ts';
import type { Client, ClientCall } from '../../src/client/client.ts';
import { Connection } from '../../src/client/connection.ts';
import { RefusedRunsError } from '../../src/client/refused-runs-error.ts';

/** A server that numbers the runs it accepts, until it has `capacity` of them. */
async function setup({ capacity = Number.POSITIVE_INFINITY, requestsMax = Number.POSITIVE_INFINITY } = {}) {
  const bodies: string[] = [];
  let accepted = 0;
  const reply = (status: number, body: object) => ({ status, header: () => undefined, text: JSON.stringify(body) });
  const call = async ({ operation, body = '' }: ClientCall) => {
    if (operation !== 'run-many') return reply(200, {});
    if (bodies.push(body) > requestsMax) return reply(404, { code: 'not-found', detail: 'the job is gone' });
    const { runs } = JSON.parse(body) as { readonly runs: readonly unknown[] };
    const outcome = () => (accepted < capacity ? { id: `r${accepted++}` } : { problem: { code: 'overloaded' } });
    return reply(202, { batch: 'm1', runs: runs.map(outcome) });
  };
  return { queue: await new Connection({ call } as unknown as Client).queue('mail'), bodies };
}

function runsOf(count: number, payload = 'x') {
  return Array.from({ length: count }, () => ({ payload }));
}

test("a bulk enqueue is split into requests that stay within the server's limits on run count and size", async () => {
  const { queue, bodies } = await setup();

  const ids = await queue.enqueueMany([...runsOf(25_000), ...runsOf(40, 'ü'.repeat(30_000))]);

  assert.deepEqual([ids.length, ids[0], ids.at(-1)], [25_040, 'r0', 'r25039']);
  assert.equal(bodies.length, 5);
  assert.ok(bodies.every((body) => Buffer.byteLength(body) <= BODY_BYTES_MAX));
});

test('a bulk enqueue stops sending after a run is rejected, and the error lists the accepted runs', async () => {
  const { queue, bodies } = await setup({ capacity: 10_001 });

  const error = await queue.enqueueMany(runsOf(25_000)).catch((thrown: unknown) => thrown);

  assert.ok(error instanceof RefusedRunsError);
  assert.deepEqual([error.code, bodies.length, error.refused.length], ['overloaded', 2, 14_999]);
  assert.deepEqual(error.ids.slice(10_000, 10_002), ['r10000', null]);
});

test('if a later request of a bulk enqueue fails, the error contains the IDs of the runs already enqueued', async () => {
  const { queue } = await setup({ requestsMax: 1 });

  const error = await queue.enqueueMany(runsOf(10_001)).catch((thrown: unknown) => thrown);

  assert.ok(error instanceof RefusedRunsError);
  assert.deepEqual([error.code, ...error.ids.slice(-2)], ['not-found', 'r9999', null]);
});

test('`purge()` sends its filter to the server', async () => {
  const calls: ClientCall[] = [];
  const call = async (request: ClientCall) => {
    calls.push(request);
    return { status: 202, header: () => undefined, text: '{"runs":3}' };
  };
  const queue = await new Connection({ call } as unknown as Client).queue('mail');

  const { runs } = await queue.purge({ only: 'delayed' });

  const { operation, name, query } = calls.at(-1) as ClientCall;
  assert.deepEqual([runs, operation, name, query], [3, 'queue-purge', 'mail', { only: 'delayed' }]);
});

test('options of other queue libraries are rejected instead of silently ignored', async () => {
  const { queue } = await setup();

  await assert.rejects(
    queue.enqueue('welcome', { to: 'ann' } as never),
    /enqueue\(payload, options\): unknown option to;/,
  );
  await assert.rejects(queue.enqueue(1, { jobId: 'a' } as never), /jobId \(use key\)/);
  await assert.rejects(queue.enqueue(1, { countdown: 5 } as never), /countdown \(use delay\)$/);
  await assert.rejects(queue.enqueue(1, { idempotencyKey: 'a' } as never), /idempotencyKey \(use requestId,/);
  await assert.rejects(queue.run(1, { dellay: '1s' } as never), /did you mean delay/);
  assert.throws(() => queue.work(() => {}, { concurrency: 4 } as never), /concurrency \(use slots\)/);
  assert.throws(() => queue.work('welcome' as never), /the handler must be a function/);
});

/** A server that responds to everything with `run`, and records the requests. */
function queueReturning(run: object) {
  const calls: ClientCall[] = [];
  const call = async (request: ClientCall) => {
    calls.push(request);
    const body = request.operation === 'run' ? { run } : { ...run, runs: [run] };
    return { status: 200, header: () => undefined, text: JSON.stringify(body) };
  };
  return { calls, queue: new Connection({ call } as unknown as Client).getQueue('mail') };
}

test("a run's result comes from its successful attempt, even if that is not the last attempt", async () => {
  const executions = [
    { success: true, result: 0 },
    { success: false, result: null },
  ];
  const { queue } = queueReturning({ id: 'r', state: 'succeeded', reason: '', executions });

  assert.deepEqual([await queue.run('a'), await queue.result('r')], [0, 0]);
});

test("waiting for the result of an unsuccessful run throws an error with the run's state and last error", async () => {
  const executions = [{ reason: 'first' }, { reason: 'no address' }];
  const failed = queueReturning({ id: 'r', state: 'failed', reason: '', executions });
  const cancelled = queueReturning({ id: 'r', state: 'cancelled', reason: 'purged', executions });

  await assert.rejects(failed.queue.run('a'), { name: 'RunFailedError', message: 'run r failed: no address' });
  await assert.rejects(cancelled.queue.result('r'), { code: 'run-failed', state: 'cancelled', reason: 'purged' });
});

test('waiting for a result stops at the given timeout, and a timeout that is not a duration is rejected', async () => {
  const { queue } = queueReturning({ id: 'r', state: 'pending' });

  for (const timeout of [0, '0s']) await assert.rejects(queue.result('r', { timeout }), { code: 'deadline' });
  for (const timeout of [-1, 'soon']) await assert.rejects(queue.result('r', { timeout }), TypeError);
});

test('queue methods convert milliseconds and Date objects to the API format, and pass request IDs through', async () => {
  const { queue, calls } = queueReturning({ id: 'r', state: 'succeeded', reason: '', executions: [] });
  const at = new Date(0);

  await queue.enqueue(1, { delay: 1_500 });
  await queue.enqueue(2, { at, requestId: 'own' });
  await queue.run(3, { key: 'k', key_for: 60_000, requestId: 'other' });
  await queue.enqueueMany([{ payload: 4, delay: 20 }]);
  await queue.pause({ until: at });

  assert.deepEqual(
    calls.map(({ body, query }) => (body === undefined ? query : JSON.parse(body))),
    [
      { runs: [{ payload: 1, delay: '1500ms' }] },
      { payload: 2, at: '1970-01-01T00:00:00.000Z' },
      { payload: 3, key: 'k', key_for: '60000ms' },
      { runs: [{ payload: 4, delay: '20ms' }] },
      { until: '1970-01-01T00:00:00.000Z' },
    ],
  );
  assert.deepEqual([calls[1]?.requestId, calls[2]?.requestId], ['own', 'other']);
});

// biome-ignore lint/suspicious/noThenProperty: its value is not a function
const THEN_REPORT = { then: 'report' };

test('`enqueueMany` with the `then` option sends nothing if the runs do not fit in one request', async () => {
  const { queue, bodies } = await setup();

  await assert.rejects(queue.enqueueMany(Array(10_001).fill({ payload: 1 }), THEN_REPORT), { code: 'too-large' });

  assert.deepEqual(bodies, []);
});
