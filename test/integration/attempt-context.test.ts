/** What a handler learns from a real node: the caller's trace, its last attempt, and omitted results. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { connect as connectNats, headers as natsHeaders } from 'nats';
import type { Span } from '../../src/monitoring/telemetry/run-spans.ts';
import type { WrittenWorkerAnswer } from '../../src/api/workers/definitions.ts';
import { createClient } from '../../src/client/connect.ts';
import { traceIdOf, traceparentOf } from '../../src/jobs/ids.ts';
import { writeSequencedKey } from '../../src/jobs/runs/sequenced-key.ts';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startNatsServer } from '../helpers/nats-server.ts';

const spans: Span[] = [];
const collector = createServer(async (request, response) => {
  spans.push(...JSON.parse(String(Buffer.concat(await request.toArray()))).resourceSpans[0].scopeSpans[0].spans);
  response.end('{}');
});
await once(collector.listen(0, '127.0.0.1').unref(), 'listening');
const endpoint = `http://127.0.0.1:${(collector.address() as AddressInfo).port}`;
const nats = await startNatsServer();
after(() => nats.stop());
const node = await startDevNode({ args: ['--nats-url', nats.url, '--otel-endpoint', endpoint] });

const traceparent = (digit: number, flags = '01') => `00-${String(digit).repeat(32)}-${'c'.repeat(16)}-${flags}`;

function openClient() {
  const carillon = createClient(node.url);
  after(() => carillon.close());
  return carillon;
}

async function post(path: string, body: object, headers: Record<string, string>): Promise<string> {
  const { status, text } = await node.call('POST', `/v1/${path}`, { body, headers });
  assert.equal(status, 202, text);
  const { run, runs } = JSON.parse(text);
  return (run ?? runs[0]).id;
}

test('the traceparent of an HTTP or NATS request is propagated through the queue wait span to the handler', async () => {
  const secret = randomUUID();
  const mail = await openClient().queue('mail', { webhook_secret: secret });
  mail.work((_payload, context) => context.traceparent);
  const client = await connectNats({ servers: `127.0.0.1:${nats.port}`, token: nats.token });
  after(() => client.close());
  const headers = natsHeaders();
  headers.set('Traceparent', traceparent(4));

  const unsampled = await mail.enqueue(1, { headers: { traceparent: traceparent(9, '00') } });
  const ids = [
    await post('jobs/mail/run?wait=false', {}, { traceparent: traceparent(1) }),
    await post('jobs/mail/runs', { runs: [{}] }, { traceparent: traceparent(2) }),
    await post('queues/mail/runs', { runs: [{}] }, { traceparent: traceparent(3) }),
    JSON.parse(
      (await client.request('carillon.dev.api.job.run', '{"name":"mail"}', { headers, timeout: 20_000 })).string(),
    ).run.id,
    await post(`hooks/mail?key=${secret}`, {}, { traceparent: traceparent(5) }),
  ];

  for (const [index, id] of ids.entries()) {
    const traceId = String(index + 1).repeat(32);
    await until('the trace has arrived', async () => spans.find((span) => span.traceId === traceId));
    const [run, wait, attempt] = spans.filter((span) => span.traceId === traceId);
    assert.deepEqual([run?.parentSpanId, wait?.name, wait?.parentSpanId], ['c'.repeat(16), 'mail: wait', run?.spanId]);
    assert.equal(await mail.result(id), `00-${traceId}-${attempt?.spanId}-01`);
  }
  assert.equal(await mail.result(unsampled), traceparent(9, '00'));
  assert.ok(!spans.some(({ traceId }) => traceId === '9'.repeat(32) || traceId === traceIdOf(unsampled)));
});

test('runs enqueued by untraced, unsampled or automatically batched requests each start a new trace', async () => {
  const queue = await openClient().queue('own');
  const autoBatchHeaders = { 'Idempotency-Key': writeSequencedKey({ producer: randomUUID(), sequence: 1 }) };
  const ids = [
    ...(await queue.enqueueMany([{ payload: 1 }, { payload: 2 }, { payload: 3 }])),
    await post('jobs/own/run?wait=false', {}, { traceparent: traceparent(5, '00') }),
    await post('queues/own/runs', { runs: [{}] }, { traceparent: traceparent(5), ...autoBatchHeaders }),
  ];

  queue.work((_payload, context) => context.traceparent === traceparentOf(context.execution), { slots: 5 });

  for (const id of ids) assert.equal(await queue.result(id), true);
});

test("trace headers do not affect idempotency, a run's other headers on an update, or which failed runs are retained", async () => {
  const carillon = openClient();
  const queue = await carillon.queue('same', { retries: 0 });
  const keyedRunId = await queue.enqueue(1, { key: 'k', delay: '1h', headers: { tenant: 'acme' } });
  const trace = { traceparent: traceparent(6), tracestate: 'a=b' };
  queue.work((_payload, { fail }) => fail('no'));

  await post('jobs/same/run?wait=false', { key: 'k', on_same_key: 'update' }, trace);
  const first = await post('queues/same/runs', { runs: [{}] }, { ...trace, 'Idempotency-Key': 'a' });
  const second = await post(
    'queues/same/runs',
    { runs: [{}] },
    { traceparent: traceparent(7), 'Idempotency-Key': 'a' },
  );

  assert.deepEqual((await carillon.call('run-get', { id: keyedRunId })).headers, { tenant: 'acme', ...trace });
  assert.deepEqual([second, (await carillon.wait(first)).state], [first, 'failed']);
  assert.deepEqual((await queue.failures()).groups, []);
});

test("whether an attempt is flagged as the last depends on the run's retries and the retry policy, and snoozing uses no retry", async () => {
  const carillon = openClient();
  const queue = await carillon.queue('flaky', { retries: 5, retry: { delay: 1 } });
  const seen: string[] = [];
  queue.work((_payload, { retries, isLastAttempt, snooze, fail }) =>
    seen.push(`${retries} ${isLastAttempt}`) === 1 ? snooze(1) : fail('no'),
  );

  await assert.rejects(queue.run(1, { retries: 1 }));
  await carillon.queue('flaky', { retry: { on: ['lost'] } });
  await assert.rejects(queue.run(1));

  assert.deepEqual(seen, ['1 false', '1 false', '1 true', '5 true']);
});

test('each task has the time at which its run was enqueued, and the number of retries used', async () => {
  const carillon = openClient();
  const queue = await carillon.queue<string>('counted', { retries: 1, retry: { delay: 1 } });
  const runs = [
    await queue.enqueue('a'),
    await queue.enqueue('b'),
    await queue.enqueue('c', { headers: { tenant: 'acme' } }),
  ];
  const call = { worker: 'e'.repeat(32), jobs: ['counted'], slots: 3 };
  let place: string | null = null;
  const seen = new Map<string, unknown>();
  const ends = [{ snooze: '1ms' }, { error: 'no' }, {}];

  for (let reports: object[] = []; seen.size < 9;) {
    const answer: WrittenWorkerAnswer = await carillon.call('work', {
      body: { ...call, place, runs: reports as never },
    });
    place = answer.place;
    for (const task of answer.start) seen.set(`${task.run} ${task.attempt}`, [task.enqueued_ms, task.retries_used]);
    reports = answer.start.map(({ execution, attempt }) => ({ execution, ended: true, ...ends[attempt - 1] }));
  }

  for (const id of runs) {
    const enqueuedMs = Date.parse((await carillon.call('run-get', { id })).created_at);
    assert.deepEqual(
      [1, 2, 3].map((attempt) => seen.get(`${id} ${attempt}`)),
      [undefined, undefined, 1].map((used) => [enqueuedMs, used]),
    );
  }
});

test('child runs and batch result listings distinguish an omitted result from a null result', async () => {
  const carillon = openClient();
  const results = [null, 1n, 'x'.repeat(100_000), 'x'.repeat(2 ** 21)];
  (await carillon.queue<number>('parent')).work((index) => results[index]);
  await carillon.queue('summary');
  const omitted = new Map<unknown, unknown>();
  (await carillon.queue('child', { after: ['parent'] })).work((_payload, { parents: [parent] }) => {
    omitted.set(parent?.run, parent?.result_omitted);
  });

  const { batch, ids } = await carillon.startMany(
    'parent',
    results.map((_, payload) => ({ payload })),
    // biome-ignore lint/suspicious/noThenProperty: the API's field
    { then: 'summary' },
  );
  await until('all children have run', async () => omitted.size === ids.length || undefined);

  const listed = [];
  for await (const item of carillon.batchResults(batch)) listed.push(item.result_omitted);
  assert.deepEqual(
    ids.map((id) => omitted.get(id)),
    [undefined, true, true, true],
  );
  assert.deepEqual(listed, [undefined, true, undefined, true]);
});

test('a child gets data that is too large for a result if its parent returns a reference', async () => {
  const carillon = openClient();
  const [file, data] = [join(await temporaryDirectory(), 'export'), 'x'.repeat(2 ** 21)];
  const parent = await carillon.queue('export');
  parent.work(() => writeFile(file, data).then(() => file));
  const child = await carillon.queue('import', { after: ['export'] });
  const received = new Promise((resolve) => child.work((_payload, { parents }) => resolve(parents[0]?.result)));

  await parent.enqueue(1);

  assert.equal((await readFile(String(await received))).length, data.length);
});

test('a job that deduplicates on CARILLON_RUN takes effect once per run, although it is retried', async () => {
  const file = join(await temporaryDirectory(), 'effects');
  const command = `grep -qsx "$CARILLON_RUN" ${file} || echo "$CARILLON_RUN" >>${file}; test $CARILLON_ATTEMPT = 2`;
  const queue = await openClient().queue('charge', { command, retry: { delay: 1 } });

  const ids = [await queue.enqueue(1), await queue.enqueue(2)];
  for (const id of ids) await queue.result(id);

  assert.deepEqual((await readFile(file, 'utf8')).trim().split('\n').sort(), ids.sort());
});

test('a request that is retried from another span returns the same run', async () => {
  const queue = await openClient().queue('retried');
  const headers = (digit: number, tenant = 'a') => ({ tenant, traceparent: traceparent(digit) });
  const key = { 'Idempotency-Key': 'same' };
  const requests = [
    (digit: number) => queue.enqueue(1, { requestId: 'library', headers: headers(digit) }),
    (digit: number) => post('jobs/retried/run?wait=false', { headers: headers(digit) }, key),
    (digit: number) => post('jobs/retried/runs', { runs: [{ headers: headers(digit) }] }, key),
  ];

  for (const request of requests) assert.equal(await request(6), await request(7));
  await assert.rejects(queue.enqueue(1, { requestId: 'library', headers: headers(6, 'b') }), {
    code: 'request-id-reused',
  });
});
