/**
 * Reads a job's stream through its durable pull consumer, in order and without gaps. NATS redelivers unacknowledged messages
 * late and out of order, so those of an earlier reader are first read straight from the stream. Their redeliveries are then
 * duplicates, and are only acknowledged.
 */
import type { ConsumerMessages, JsMsg } from '@nats-io/jetstream';
import { type Reading, StreamReader } from './nats-reader.ts';
import { openConsumer } from './nats-reconcile.ts';
import type { NatsStream } from './nats-requests.ts';

/** One pull is held in memory at a time. Its size follows from the largest message of the previous one. */
const PULL_MESSAGES_MIN = 8;
const PULL_MESSAGES_MAX = 400;
const PULL_BYTES = 8 * 1024 * 1024;
const PULL_MS = 5_000;

/** Returns when aborted, or when a delivery went missing. To continue, call it again with the job's current cursor. */
export async function readStream(stream: NatsStream, reading: Reading): Promise<void> {
  const { signal } = reading;
  const reader = new StreamReader(stream, reading);
  const { consumer: info, problem } = await openConsumer(reader);
  await reader.runRanges();
  const consumer = stream.manager.jetstream().consumers.getConsumerFromInfo(info);
  const countMax = info.config.max_batch || PULL_MESSAGES_MAX;
  const expires = Math.min(PULL_MS, (info.config.max_expires ?? 0) / 1e6 || PULL_MS);
  let { consumer_seq: deliveries, stream_seq: newest } = info.delivered;
  let count = PULL_MESSAGES_MIN;
  while (!signal.aborted) {
    const sizes: number[] = [];
    count = Math.min(count, countMax);
    for await (const batch of batchesOf(await consumer.fetch({ max_messages: count, expires }), reading)) {
      for (const { info: delivery, data } of batch) {
        deliveries += 1;
        if (delivery.deliverySequence !== deliveries || (delivery.redelivered && delivery.streamSequence > newest))
          return;
        newest = Math.max(newest, delivery.streamSequence);
        sizes.push(data.byteLength);
      }
      reading.onReading(problem);
      await reader.add(batch);
    }
    reading.onReading(problem);
    if (sizes.length < count && !signal.aborted) {
      await reader.checkIdle(sizes.length === 0);
      // The next reader checks whether the stream has gained the missing subject.
      if (problem !== null && sizes.length === 0) return;
    }
    count = nextPullSize(count, sizes);
  }
}

/** `sizes` has the bytes of each message of the previous pull. An empty pull says nothing about the next messages. */
export function nextPullSize(count: number, sizes: readonly number[]): number {
  if (sizes.length === 0) return count;
  return Math.max(PULL_MESSAGES_MIN, Math.min(PULL_MESSAGES_MAX, Math.floor(PULL_BYTES / Math.max(...sizes))));
}

/** Yields whatever has arrived since the previous batch, so that batches form only under load. */
async function* batchesOf(pull: ConsumerMessages, { context, signal }: Reading): AsyncGenerator<readonly JsMsg[]> {
  const arrived: JsMsg[] = [];
  let wake = (): void => {};
  let hasEnded = false;
  // The library waits forever while it is disconnected.
  const deadline = context.clock.after(3 * PULL_MS, () => pull.stop(new Error('NATS does not respond')));
  const receiving = (async () => {
    try {
      for await (const message of pull) {
        arrived.push(message);
        wake();
      }
    } finally {
      deadline.cancel();
      hasEnded = true;
      wake();
    }
  })();
  receiving.catch(() => {});
  const stop = (): void => pull.stop();
  signal.addEventListener('abort', stop);
  try {
    while (!signal.aborted && (!hasEnded || arrived.length > 0)) {
      if (arrived.length > 0) yield arrived.splice(0);
      else
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
    }
    if (hasEnded) await receiving;
  } finally {
    signal.removeEventListener('abort', stop);
    stop();
  }
}
