import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fullJob } from '../../src/jobs/job.ts';
import { ConsumerHistory } from '../../src/streams/consumer-history.ts';
import { readStream } from '../../src/streams/nats-consumer.ts';
import { TTL_MS_MIN } from '../../src/streams/nats-gaps.ts';
import { StreamReader } from '../../src/streams/nats-reader.ts';
import { StreamFeed } from '../../src/streams/stream-feed.ts';

/** Reads an empty stream of `orders.>`, and returns the reader's calls. After each pull, it stalls for the next time. */
async function callsOf(t: TestContext, natsSubjects: string[], stallsMs: number[]): Promise<string[]> {
  const calls: string[] = [];
  const controller = new AbortController();
  let nowMs = 0;
  t.mock.method(StreamFeed.prototype, 'write', async () => {});
  t.mock.method(StreamReader.prototype, 'noteWaiting', async () => void calls.push('note'));
  t.mock.method(StreamReader.prototype, 'checkIdle', async () => {
    nowMs += stallsMs.shift() ?? 0;
    if (stallsMs.length === 0) controller.abort();
  });
  const fetch = async () => {
    calls.push('pull');
    return Object.assign([], { stop() {} });
  };
  const created = new Date(0).toISOString();
  const stream = {
    name: 'ORDERS',
    manager: { jetstream: () => ({ consumers: { getConsumerFromInfo: () => ({ fetch }) } }) },
    next: async () => undefined,
    info: async () => ({
      created,
      config: { subjects: ['orders.>'], retention: 'limits' },
      state: { first_seq: 0, last_seq: 0 },
    }),
    consumer: async () => ({
      created,
      config: { filter_subjects: natsSubjects, ack_policy: 'explicit' },
      delivered: { consumer_seq: 0, stream_seq: 0 },
      ack_floor: { consumer_seq: 0, stream_seq: 0 },
      num_pending: 0,
    }),
  };
  const context = {
    backend: { jobs: { restoredMs: () => 0 } },
    clock: { now: () => nowMs, monotonic: () => nowMs, after: () => ({ cancel() {} }) },
    log: { warn() {} },
  };
  const view = { job: fullJob({ name: 'orders', natsSubjects }), createdMs: 0 };
  const reading = { context, view, history: new ConsumerHistory(), signal: controller.signal, onReading() {} };
  await readStream(stream as never, reading as never);
  return calls;
}

test('a reader notes that messages may have waited only before its first pull and after a stall', async (t) => {
  const calls = await callsOf(t, ['orders.eu'], [TTL_MS_MIN - 1, TTL_MS_MIN, 0]);

  assert.deepEqual(calls, ['note', 'pull', 'pull', 'note', 'pull']);
});

test('if the stream lacks a subject, the reader returns after an empty pull, so that the next checks again', async (t) => {
  assert.deepEqual(await callsOf(t, ['orders.eu', 'refunds.eu'], [0, 0]), ['note', 'pull']);
});
