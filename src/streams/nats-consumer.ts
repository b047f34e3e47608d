/**
 * Reads a job's stream through its durable pull consumer, in order and without gaps. NATS redelivers unacknowledged messages
 * late and out of order, so those of an earlier reader are first read straight from the stream. Their redeliveries are then
 * duplicates, and are only acknowledged.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ConsumerInfo, ConsumerMessages, JsMsg } from '@nats-io/jetstream';
import { messageOf } from '../base/errors.ts';
import { isCovered } from '../jobs/runs/stream-ranges.ts';
import { ackLimitProblemOf, lacksBody, obstacleOf } from './nats-features.ts';
import { TTL_MS_MIN } from './nats-gaps.ts';
import { type Reading, StreamReader } from './nats-reader.ts';
import { openConsumer } from './nats-reconcile.ts';
import { filterOf, type NatsStream } from './nats-requests.ts';

/** One pull is held in memory at a time. Its size follows from the largest message of the previous one. */
const PULL_MESSAGES_MIN = 8;
const PULL_MESSAGES_MAX = 400;
const PULL_BYTES = 8 * 1024 * 1024;
const PULL_MS = 5_000;

/**
 * Returns when aborted, after a reconnection, when the consumer was changed, or when a delivery went missing. To continue,
 * call it again with the job's current cursor.
 */
export async function readStream(stream: NatsStream, reading: Reading): Promise<void> {
  const known = await stream.consumer();
  // Not earlier: the request may have waited for a reconnection.
  const { connectionId } = stream;
  const obstacle = known && obstacleOf(known);
  if (obstacle !== undefined) throw new Error(obstacle);
  const before = await stream.info();
  const reader = new StreamReader(stream, reading, before);
  const { consumer, problem } = await openConsumer(reader, before, known);
  await reader.runRanges();
  const puller = new Puller(reader, consumer, connectionId);
  try {
    await puller.run(problem);
  } catch (error) {
    // NATS sends this only to a waiting pull.
    if (/consumer deleted/i.test(messageOf(error)) && puller.pending === 0)
      reading.history.wasDrained = await stream.isDeleted(before);
    throw error;
  }
}

class Puller {
  /** How many messages were waiting after the latest delivery. */
  pending: number;
  readonly #reader: StreamReader;
  readonly #info: ConsumerInfo;
  readonly #connectionId: string;
  #deliveries: number;
  #newest: number;

  constructor(reader: StreamReader, info: ConsumerInfo, connectionId: string) {
    this.#reader = reader;
    this.#info = info;
    this.#connectionId = connectionId;
    this.pending = info.num_pending;
    this.#deliveries = info.delivered.consumer_seq;
    this.#newest = info.delivered.stream_seq;
  }

  async run(problem: string | null): Promise<void> {
    const [reader, info] = [this.#reader, this.#info];
    const { stream, reading } = reader;
    const { clock } = reading.context;
    const consumer = stream.manager.jetstream().consumers.getConsumerFromInfo(info);
    const expires = Math.min(PULL_MS, (info.config.max_expires ?? 0) / 1e6 || PULL_MS);
    let count = PULL_MESSAGES_MIN;
    let reported = problem;
    // A pull was waiting in NATS at least until then. A stalled process notices its end late.
    let pulledUntilMs = Number.NEGATIVE_INFINITY;
    const mayHaveWaited = (): boolean => this.pending > 0 || clock.monotonic() - pulledUntilMs >= TTL_MS_MIN;
    while (!reading.signal.aborted) {
      const [sizes, newest]: [number[], number] = [[], this.#newest];
      count = Math.min(count, info.config.max_batch || PULL_MESSAGES_MAX);
      const checkedMs = clock.monotonic();
      if (mayHaveWaited()) await reader.noteWaiting();
      const startedMs = clock.monotonic();
      const pull = await consumer.fetch({ max_messages: count, expires });
      const onEnd = (): void => {
        pulledUntilMs = Math.min(clock.monotonic(), startedMs + expires);
      };
      // The check itself may have delayed the pull.
      if (clock.monotonic() - checkedMs >= TTL_MS_MIN)
        await reader.noteWaiting().catch((error: unknown) => {
          pull.stop();
          throw error;
        });
      for await (const batch of batchesOf(pull, reading, onEnd)) {
        if (!(await this.#isNext(batch))) return;
        sizes.push(...batch.map(({ data }) => data.byteLength));
        reading.onReading(reported);
        await this.#add(batch);
      }
      // A full pull may have ended at any time.
      if (sizes.length >= count) pulledUntilMs = startedMs;
      else if (!reading.signal.aborted) {
        const current = await this.#unchanged();
        if (current?.delivered.consumer_seq !== this.#deliveries) return;
        const isStalled = this.#newest === newest;
        reported = problem ?? (isStalled && reader.mayKeepMessages ? ackLimitProblemOf(current) : null);
        reading.onReading(reported);
        await reader.checkIdle(isStalled, mayHaveWaited);
        this.pending = current.num_pending;
        // The next reader checks whether the stream has gained the missing subject.
        if (problem !== null && sizes.length === 0) return;
      }
      count = nextPullSize(count, sizes);
    }
  }

  /** Whether these are the job's next messages. After a gap, that depends on the consumer still having the job's filter. */
  async #isNext(batch: readonly JsMsg[]): Promise<boolean> {
    const subjects = filterOf(this.#info);
    let isCertain = this.#reader.stream.connectionId === this.#connectionId;
    for (const { info: delivery, seq, subject } of batch) {
      this.#deliveries += 1;
      if (delivery.deliverySequence !== this.#deliveries || (delivery.redelivered && seq > this.#newest)) return false;
      isCertain &&= seq <= this.#newest + 1 && isCovered(subject, subjects);
      this.#newest = Math.max(this.#newest, seq);
      this.pending = delivery.pending;
    }
    return isCertain || (await this.#unchanged()) !== undefined;
  }

  /** The stream has what the consumer omits: bodies, or the messages before its position if the stream was cut short. */
  async #add(batch: readonly JsMsg[]): Promise<void> {
    const reader = this.#reader;
    const last = batch.some(lacksBody) ? this.#newest : Math.min(this.#info.delivered.stream_seq, batch[0]?.seq ?? 0);
    const after = reader.feed.progress?.cursor.sequence ?? last;
    if (after < last) {
      await reader.readStored(after, last, filterOf(this.#info));
      await reader.passTo(last);
    }
    await reader.add(batch);
  }

  /** Undefined if the consumer was deleted, edited or paused, or if NATS may have restarted. */
  async #unchanged(): Promise<ConsumerInfo | undefined> {
    const { stream } = this.#reader;
    const current = await stream.consumer();
    const isSame = isDeepStrictEqual(settingsOf(current), settingsOf(this.#info));
    return isSame && stream.connectionId === this.#connectionId ? current : undefined;
  }
}

/** The metadata depends on the NATS server that responds. */
function settingsOf(info: ConsumerInfo | undefined): object {
  return { ...info?.config, metadata: undefined };
}

/** `sizes` has the bytes of each message of the previous pull. An empty pull says nothing about the next messages. */
export function nextPullSize(count: number, sizes: readonly number[]): number {
  if (sizes.length === 0) return count;
  return Math.max(PULL_MESSAGES_MIN, Math.min(PULL_MESSAGES_MAX, Math.floor(PULL_BYTES / Math.max(...sizes))));
}

/** Yields whatever has arrived since the previous batch, so that batches form only under load. */
async function* batchesOf(
  pull: ConsumerMessages,
  { context, signal }: Reading,
  onEnd: () => void,
): AsyncGenerator<readonly JsMsg[]> {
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
      onEnd();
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
