/** Passes a stream's messages to its feed, records the gaps between them, and runs the requested ranges. */
import type { JsMsg, StoredMsg, StreamInfo } from '@nats-io/jetstream';
import { PAYLOAD_BYTES_MAX } from '../../jobs/run.ts';
import { messageHeaders } from '../../jobs/runs/message-headers.ts';
import { isConsumed, type StreamPosition } from '../../jobs/runs/stream-cursor.ts';
import { advanceRanges, mapRanges, pass, runningRanges } from '../../jobs/runs/stream-ledger.ts';
import { contains, replacePart, type StreamRange } from '../../jobs/runs/stream-ranges.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { ApiContext } from '../request.ts';
import type { Drops } from '../transports/nats-buffer.ts';
import { headersOf } from '../transports/nats-message.ts';
import {
  type BacklogSample,
  type GapEvidence,
  mayHaveDiscarded,
  positionAt,
  recordGap,
  unreadSince,
} from './nats-gaps.ts';
import type { NatsStream } from './nats-requests.ts';
import { StreamFeed, type StreamMessage } from './stream-feed.ts';

export interface Reading {
  readonly context: ApiContext;
  readonly view: JobView;
  readonly drops: Drops;
  readonly signal: AbortSignal;
  samples(): readonly BacklogSample[];
  /** Called whenever NATS has answered a pull, with any problem that does not stop the reader. */
  onReading(problem: string | null): void;
}

/** How many messages that were read straight from the stream are held in memory. */
const STORED_BATCH = 8;
/** How far a reader gets ahead of a consumer that delivers nothing, before it pulls again. */
const UNDELIVERED_MAX = 10_000;
/** How often the cursor of an idle job follows the messages of other subjects, unless the stream is about to pass it. */
const IDLE_PASS_MS = 60_000;

export class StreamReader {
  readonly stream: NatsStream;
  readonly reading: Reading;
  readonly feed: StreamFeed;
  #unreadSinceMs = 0;

  constructor(stream: NatsStream, reading: Reading) {
    this.stream = stream;
    this.reading = reading;
    this.feed = new StreamFeed(reading.context, reading.view, reading.signal);
  }

  /** The cursor of a new or quiet job is old, which must not be taken for a backlog that has reached `max_age`. */
  startAt(cursor: StreamPosition, info: StreamInfo): void {
    this.#unreadSinceMs = unreadSince(info, cursor, this.reading.context.clock.now());
  }

  /** Between the cursor and the last message, the stream must have no other messages for the job. */
  async add(batch: readonly (JsMsg | StoredMsg)[]): Promise<void> {
    const { feed } = this;
    await this.#runRangesOf(batch);
    const messages: StreamMessage[] = [];
    let evidence: GapEvidence | undefined;
    let previous: StreamPosition | null = feed.cursor;
    for (const message of batch.map((one) => streamMessageOf(this.reading, one))) {
      const { progress } = feed;
      const end = { sequence: message.sequence - 1, storedMs: message.storedMs };
      if (progress !== undefined && previous !== null && end.sequence > previous.sequence) {
        evidence ??= this.#evidence(await this.stream.info());
        const { sequence, storedMs } = previous;
        const expected = { ...progress, cursor: { ...progress.cursor, sequence, storedMs } };
        // Most gaps are a filter's, and must not split the batch.
        if (recordGap(expected, end, evidence) !== expected) {
          await feed.add(messages.splice(0));
          await feed.write(recordGap(feed.progress ?? expected, end, evidence));
        }
      }
      if (message.sequence > (previous?.sequence ?? 0)) previous = message;
      messages.push(message);
    }
    await feed.add(messages);
  }

  /** Reads messages that the consumer has passed, and that may have no run. */
  async readStored(after: number, last: number, subjects: readonly string[]): Promise<void> {
    const { cursor } = this.feed;
    // The cursor may be from before the stream was recreated.
    const atCursor = cursor !== null && cursor.sequence > after && (await this.stream.next(cursor.sequence, ['>']));
    const from = atCursor && isConsumed(cursor, this.stream.name, positionOf(atCursor)) ? atCursor.seq : after;
    for await (const batch of this.#stored(from + 1, last, subjects)) await this.add(batch);
  }

  /** Up to `last`, the stream must have no further messages for the job. */
  async passTo(last: number): Promise<void> {
    if (last <= (this.feed.progress?.cursor.sequence ?? last)) return;
    const evidence = this.#evidence(await this.stream.info());
    const end = positionAt(evidence.info, last, evidence.nowMs);
    await this.feed.update((progress) => pass(recordGap(progress, end, evidence), end));
  }

  /** Finds losses that no later message reveals, and keeps the cursor ahead of other subjects' expiring messages. */
  async checkIdle(wasPullEmpty: boolean): Promise<void> {
    const { progress } = this.feed;
    if (progress === undefined) return;
    const { cursor, ledger } = progress;
    const { state } = await this.stream.info();
    const nowMs = this.reading.context.clock.now();
    if (state.last_seq > cursor.sequence) {
      const { subjects } = ledger.source;
      const next = await this.stream.next(cursor.sequence + 1, subjects);
      // NATS 2.9.10 delivers nothing once a literal filter has become a wildcard.
      if (next !== undefined && wasPullEmpty)
        await this.readStored(cursor.sequence, Math.min(state.last_seq, next.seq + UNDELIVERED_MAX), subjects);
      if (next !== undefined) return;
      const isDue = nowMs - cursor.storedMs > IDLE_PASS_MS || cursor.sequence < (state.first_seq + state.last_seq) / 2;
      if (isDue) await this.passTo(state.last_seq);
    }
    this.#unreadSinceMs = nowMs;
  }

  /** Runs the requested ranges in order. Each run shortens them, so another reader continues where this one stopped. */
  async runRanges(): Promise<void> {
    for (;;) {
      const ledger = this.feed.progress?.ledger ?? null;
      const [range] = runningRanges(ledger);
      if (ledger === null || range === undefined) return;
      await this.#runRange(range, ledger.source.subjects);
    }
  }

  async #runRange(range: StreamRange, subjects: readonly string[]): Promise<void> {
    const { feed } = this;
    const advance = (sequence: number, outcome: 'read' | 'gone'): Promise<void> =>
      feed.update(({ cursor, ledger }) => ({ cursor, ledger: advanceRanges(ledger, sequence, outcome) }));
    const waiting: StreamMessage[] = [];
    let next = range.first;
    const recordGone = async (last: number): Promise<void> => {
      const gone = last < next ? 0 : Math.min(last, await this.#lastGone(range, next));
      if (gone < next) return;
      await feed.runRequested(waiting.splice(0));
      await advance(gone, 'gone');
    };
    for await (const batch of this.#stored(range.first, range.last, subjects)) {
      for (const message of feed.requested(batch.map((stored) => streamMessageOf(this.reading, stored)))) {
        await recordGone(message.sequence - 1);
        waiting.push(message);
        next = message.sequence + 1;
      }
      await feed.runRequested(waiting.splice(0));
    }
    await recordGone(range.last);
    await advance(range.last, 'read');
  }

  /** Up to which sequence number a gap from `next` on may have held messages of the range. */
  async #lastGone({ last, except }: StreamRange, next: number): Promise<number> {
    const evidence = { ...this.#evidence(await this.stream.info()), unreadSinceMs: 0 };
    const { config, state } = evidence.info;
    // A work queue keeps what no filter has selected.
    if (config.retention === 'workqueue' && except.length > 0)
      return mayHaveDiscarded({ sequence: next - 1, storedMs: 0 }, evidence) ? state.first_seq - 1 : 0;
    return config.retention === 'limits' ? state.first_seq - 1 : last;
  }

  /** A delivered message in a range is no duplicate, so the range runs from there on before it is acknowledged. */
  async #runRangesOf(batch: readonly (JsMsg | StoredMsg)[]): Promise<void> {
    if (!this.feed.progress?.ledger.ranges.length) return;
    const request = (range: StreamRange): StreamRange | readonly StreamRange[] => {
      // A redelivery has had its outcome, unless a filter left it out.
      const sequences = batch
        .filter((message) => range.except.length > 0 || !('ack' in message && message.redelivered))
        .filter((message) => contains(range, { ...positionOf(message), subject: message.subject }))
        .map(({ seq }) => seq);
      return replacePart(range, [Math.min(...sequences), range.last], (part) => [{ ...part, state: 'running' }]);
    };
    await this.feed.update(({ cursor, ledger }) => ({ cursor, ledger: mapRanges(ledger, request) }));
    await this.runRanges();
  }

  async *#stored(first: number, last: number, subjects: readonly string[]): AsyncGenerator<readonly StoredMsg[]> {
    const batch: StoredMsg[] = [];
    for (let sequence = first; sequence <= last; ) {
      this.reading.signal.throwIfAborted();
      const message = await this.stream.next(sequence, subjects);
      if (message === undefined || message.seq > last) break;
      sequence = message.seq + 1;
      if (batch.push(message) === STORED_BATCH) yield batch.splice(0);
    }
    if (batch.length > 0) yield batch;
  }

  #evidence(info: StreamInfo): GapEvidence {
    const { context, samples } = this.reading;
    return { info, nowMs: context.clock.now(), unreadSinceMs: this.#unreadSinceMs, samples: samples() };
  }
}

/** Both kinds of message must give the same time, so avoid the library's conversion through a float. */
function positionOf(message: JsMsg | StoredMsg): StreamPosition {
  const storedMs = 'ack' in message ? Number(message.timestampNanos / 1_000_000n) : Date.parse(message.timestamp);
  return { sequence: message.seq, storedMs };
}

function streamMessageOf({ view: { job }, drops }: Reading, message: JsMsg | StoredMsg): StreamMessage {
  const { subject, data: body, seq: sequence } = message;
  const stream = job.natsStream;
  const delivery = 'ack' in message ? message : undefined;
  const headers = headersOf({
    get headers() {
      return 'ack' in message ? message.headers : message.header;
    },
  });
  return {
    subject,
    body,
    headers: messageHeaders({ subject, stream, sequence }, headers),
    acknowledge: () => delivery?.ack(),
    terminate(error) {
      const reason = body.byteLength > PAYLOAD_BYTES_MAX ? 'too-large' : 'invalid';
      drops.add({ job: job.name, reason, subject, error: `message ${sequence} of stream ${stream}: ${error.message}` });
      delivery?.term();
    },
    ...positionOf(message),
  };
}
