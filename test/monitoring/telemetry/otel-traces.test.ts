import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attemptIdOf, traceparentOf } from '../../../src/jobs/ids.ts';
import { HttpStatusError, type PostRequest } from '../../../src/messages/system-webhook.ts';
import type { Span } from '../../../src/monitoring/telemetry/run-spans.ts';
import { NOON_MS, SECOND_MS } from '../../scheduler/machine.ts';
import { traceFixture } from './trace-fixture.ts';

function spansIn(posts: readonly PostRequest[]): Span[] {
  return posts.flatMap(({ body }) => JSON.parse(String(body)).resourceSpans[0].scopeSpans[0].spans as Span[]);
}

test("a run's trace spans from its scheduled time to its finish, with an attempt span that matches the attempt's traceparent", async () => {
  const { run, send, posts } = traceFixture();
  const id = run('failed');

  await send();

  const [runSpan, attempt] = spansIn(posts);
  assert.equal(String(posts[0]?.url), 'http://collector.example:4318/v1/traces');
  assert.equal(runSpan?.name, 'backup');
  assert.equal(runSpan?.startTimeUnixNano, `${NOON_MS}000000`);
  assert.equal(runSpan?.endTimeUnixNano, `${NOON_MS + SECOND_MS}000000`);
  assert.deepEqual(
    runSpan?.events.map(({ name }) => name),
    ['placed', 'started'],
  );
  assert.equal(attempt?.name, 'backup: attempt 1 on a1');
  assert.equal(attempt?.parentSpanId, runSpan?.spanId);
  assert.equal(attempt?.status.code, 2);
  assert.equal(`00-${attempt?.traceId}-${attempt?.spanId}-01`, traceparentOf(attemptIdOf(id, 0, 1)));
});

test('all spans of a typed run have its type, and those of other runs have none', async () => {
  const { run, send, posts } = traceFixture();
  run('succeeded', 'full');
  run('succeeded');

  await send();

  const types = spansIn(posts).map(({ attributes }) => attributes.find(({ key }) => key === 'carillon.type')?.value);
  assert.deepEqual(types, [{ stringValue: 'full' }, { stringValue: 'full' }, undefined, undefined]);
});

test('the standard OTEL environment variables set the service name, attributes and headers', async () => {
  const { run, send, posts } = traceFixture({
    environment: {
      OTEL_SERVICE_NAME: 'night jobs',
      OTEL_RESOURCE_ATTRIBUTES: 'deployment.environment=prod, service.name=other',
      OTEL_EXPORTER_OTLP_HEADERS: 'authorization=Basic%20YTpi,x-team = ops',
    },
  });
  run('succeeded');

  await send();

  const [{ resource }] = JSON.parse(String(posts[0]?.body)).resourceSpans;
  const attributes = Object.fromEntries(
    resource.attributes.map(({ key, value }: { key: string; value: { stringValue: string } }) => [
      key,
      value.stringValue,
    ]),
  );
  assert.deepEqual(attributes, {
    'service.version': '0.9.0',
    'carillon.cluster': 'prod',
    'deployment.environment': 'prod',
    'service.name': 'night jobs',
  });
  assert.deepEqual(posts[0]?.headers.slice(1), [
    ['authorization', 'Basic YTpi'],
    ['x-team', 'ops'],
  ]);
});

test('traces are kept while the collector is down, and rejected ones are counted without blocking others', async () => {
  const { run, send, posts, collector, prom } = traceFixture();
  run('succeeded');

  collector.error = new Error('connect ECONNREFUSED');
  await send();
  collector.error = new HttpStatusError(': no', 400);
  await send();
  collector.error = null;
  await send();

  const text = await prom.text();
  assert.equal(posts.length, 1);
  assert.match(text, /^carillon_traces_total\{outcome="refused"\} 1$/m);
  assert.match(text, /^carillon_traces_total\{outcome="sent"\} 1$/m);
});

test('traces are resent after a retryable status, and dropped after any other', async () => {
  // https://opentelemetry.io/docs/specs/otlp/#retryable-response-codes
  const isDroppedByStatus = {
    400: true,
    408: true,
    413: true,
    429: false,
    500: true,
    501: true,
    502: false,
    503: false,
    504: false,
  };
  for (const [status, isDropped] of Object.entries(isDroppedByStatus)) {
    const { run, send, collector, prom } = traceFixture();
    run('succeeded');

    collector.error = new HttpStatusError('', Number(status));
    await send();

    assert.match(
      await prom.text(),
      new RegExp(`traces_total\\{outcome="refused"\\} ${isDropped ? 1 : 0}$`, 'm'),
      status,
    );
  }
});

test('spans rejected in a partial success are counted, and logged once', async () => {
  // https://opentelemetry.io/docs/specs/otlp/#partial-success-1
  const { run, send, collector, posts, prom, warnings } = traceFixture();
  collector.answer = '{"partialSuccess": {"rejectedSpans": "2", "errorMessage": "too old"}}';
  run('succeeded');

  await send();

  const text = await prom.text();
  assert.equal(posts.length, 1);
  assert.match(text, /^carillon_trace_spans_rejected_total 2$/m);
  assert.match(text, /^carillon_traces_total\{outcome="sent"\} 1$/m);
  assert.deepEqual(warnings, ['the collector has rejected 2 spans of traces: too old']);
});

test('a follower sends no traces', async () => {
  const { run, send, posts, role } = traceFixture();
  run('succeeded');
  role.isLeader = false;

  await send();

  assert.deepEqual(posts, []);
});

test('a new leader sends only the traces of the last few seconds', async () => {
  const { machine, run, send, posts } = traceFixture();
  run('succeeded');
  machine.nowMs += 10 * SECOND_MS;
  run('failed');

  await send();

  assert.deepEqual(
    spansIn(posts).map(({ status }) => status.code === 2),
    [true, true],
  );
});
