/** Passes a stream's messages to its feed, records the gaps between them, and runs the requested ranges. */
import type { JsMsg, StoredMsg, StreamConfig, StreamInfo } from '@nats-io/jetstream';
import type { ApiContext } from '../api/request.ts';
import type { Drops } from '../api/transports/nats-buffer.ts';
import { PAYLOAD_BYTES_MAX } from '../jobs/run.ts';
import { messageHeaders } from '../jobs/runs/message-headers.ts';
import { isConsumed, type StreamPosition } from '../jobs/runs/stream-cursor.ts';
import { advanceRanges, mapRanges, pass, runningRanges } from '../jobs/runs/stream-ledger.ts';
import { contains, RANGES_MAX, replacePart, type StreamRange } from '../jobs/runs/stream-ranges.ts';
import type { JobView } from '../scheduler/state/model/views.ts';
import type { ConsumerHistory } from './consumer-history.ts';
import { controlKindOf, readsAll, storedHeaders } from './nats-features.ts';
import { type GapEvidence, mayHaveDiscarded, positionAt, recordGap, unreadSince } from './nats-gaps.ts';
import { mayBePruned } from './nats-pruning.ts';
import { type NatsStream, positionOf } from './nats-requests.ts';
import { StreamFeed, type StreamMessage } from './stream-feed.ts';

export interface Reading {
  readonly context: ApiContext;
  readonly view: JobView;
  readonly drops: Drops;
  readonly signal: AbortSignal;
  readonly history: ConsumerHistory;
  /** Called whenever NATS has answered a pull, with any problem that does not stop the reader. */
  onReading(problem: string | null): void;
}

/** How many messages that were read straight from the stream are held in memory. */
const STORED_BATCH = 8;
/** How far a reader gets ahead of a consumer that delivers nothing, before it pulls again. */
const UNDELIVERED_MAX = 10_000;
/** How often the cursor of an idle job follows the messages of other subjects, unless the stream is about to pass it. */
const IDLE_PASS_MS = 60_000;
/** When a message that must stay in its stream is delivered again. */
const KEPT_MS = 60_000;

export class StreamReader {
  readonly stream: NatsStream;
  readonly reading: Reading;
  readonly feed: StreamFeed;
  /** The consumer replaces a lost one, so its deliveries are no request to run a range. */
  keepsRanges = false;
  #config: StreamConfig;
  #unreadSinceMs = 0;
  #waitedLast = Number.POSITIVE_INFINITY;
  /** The stream as this reader found it. */
  readonly #opened: StreamInfo;
  #recordedGaps = 0;

  constructor(stream: NatsStream, reading: Reading, info: StreamInfo) {
    this.#config = info.config;
    this.#opened = info;
    this.stream = stream;
    this.reading = reading;
    this.feed = new StreamFeed(reading.context, reading.view, reading.signal);
  }

  /** The cursor of a new or quiet job is old, which must not be taken for a backlog that has reached `max_age`. */
  startAt(cursor: StreamPosition, info: StreamInfo): void {
    this.#unreadSinceMs = unreadSince(info, cursor, this.reading.context.clock.now());
  }

  /** The messages that the stream has now may have had to wait for a pull. */
  async noteWaiting(): Promise<void> {
    const [config, subjects] = [this.#config, this.feed.progress?.ledger.source.subjects ?? ['>']];
    // Only the expiry of other subjects' messages needs the exact number.
    const isNeeded = (config.max_age > 0 || config.allow_msg_ttl) && !readsAll(config, subjects);
    this.#waitedLast = isNeeded ? (await this.stream.info()).state.last_seq : Number.POSITIVE_INFINITY;
  }

  /** Whether some messages may stay unacknowledged, so that the stream keeps them. */
  get mayKeepMessages(): boolean {
    return this.#config.retention !== 'limits' && (this.keepsRanges || this.#config.allow_msg_schedules === true);
  }

  /** Between the cursor and the last message, the stream must have no other messages for the job. */
  async add(batch: readonly (JsMsg | StoredMsg)[]): Promise<void> {
    const { feed } = this;
    if (!this.#config.allow_msg_schedules && batch.some((message) => storedHeaders(message)?.has('Nats-Schedule')))
      this.#config = (await this.stream.info()).config;
    if (!this.keepsRanges) await this.#runRangesOf(batch);
    const messages: StreamMessage[] = [];
    let evidence: GapEvidence | undefined;
    let previous: StreamPosition | null = feed.cursor;
    for (const message of batch.map((one) => this.#messageOf(one))) {
      const { progress } = feed;
      const end = { sequence: message.sequence - 1, storedMs: message.storedMs };
      if (progress !== undefined && previous !== null && end.sequence > previous.sequence) {
        evidence ??= await this.#evidence();
        const { sequence, storedMs } = previous;
        const expected = { ...progress, cursor: { ...progress.cursor, sequence, storedMs } };
        // Most gaps are a filter's, and must not split the batch.
        if (recordGap(expected, end, evidence) !== expected) {
          await feed.add(messages.splice(0));
          await feed.write(recordGap(feed.progress ?? expected, end, evidence));
          this.#recordedGaps += 1;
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
    const evidence = await this.#evidence();
    const end = positionAt(evidence.info, last, evidence.nowMs);
    await this.feed.update((progress) => pass(recordGap(progress, end, evidence), end));
  }

  /** Finds losses that no later message reveals, and keeps the cursor ahead of other subjects' expiring messages. */
  async checkIdle(isStalled: boolean, mayHaveWaited: () => boolean): Promise<void> {
    const { progress } = this.feed;
    if (progress === undefined) return;
    const { cursor, ledger } = progress;
    const { state, config } = await this.stream.info();
    this.#config = config;
    if (mayHaveWaited() || this.#waitedLast > state.last_seq) this.#waitedLast = state.last_seq;
    const nowMs = this.reading.context.clock.now();
    if (state.last_seq > cursor.sequence) {
      const { subjects } = ledger.source;
      const next = await this.stream.next(cursor.sequence + 1, subjects);
      // NATS 2.9.10 delivers nothing once a literal filter has become a wildcard. Kept messages can fill `max_ack_pending`.
      if (next !== undefined && isStalled)
        await this.readStored(cursor.sequence, Math.min(state.last_seq, next.seq + UNDELIVERED_MAX), subjects);
      if (next !== undefined) return;
      const isDue = nowMs - cursor.storedMs > IDLE_PASS_MS || cursor.sequence < (state.first_seq + state.last_seq) / 2;
      // With per-message TTLs, the next reader would have to record what this one knows to be harmless.
      if (isDue || config.allow_msg_ttl) await this.passTo(state.last_seq);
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
      const gone = last < next ? 0 : Math.min(last, await this.#lastGone(range, next, subjects));
      if (gone < next) return;
      await feed.runRequested(waiting.splice(0));
      await advance(gone, 'gone');
    };
    for await (const batch of this.#stored(range.first, range.last, subjects)) {
      for (const message of feed.requested(batch.map((stored) => this.#messageOf(stored)))) {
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
  async #lastGone(range: StreamRange, next: number, subjects: readonly string[]): Promise<number> {
    const { last, except } = range;
    const evidence = { ...(await this.#evidence()), unreadSinceMs: 0 };
    const { config, state } = evidence.info;
    // A work queue keeps what no filter has selected, unless NATS prunes it.
    const isKept = config.retention === 'workqueue' && except.length > 0;
    if (isKept && !(await mayBePruned(this.stream, config, range, subjects)))
      return mayHaveDiscarded({ sequence: next - 1, storedMs: 0 }, evidence) ? state.first_seq - 1 : 0;
    return config.retention === 'limits' ? state.first_seq - 1 : last;
  }

  /** A delivered message in a range is no duplicate, so the range runs from there on before it is acknowledged. */
  async #runRangesOf(batch: readonly (JsMsg | StoredMsg)[]): Promise<void> {
    const { progress } = this.feed;
    if (!progress?.ledger.ranges.length) return;
    const request = (range: StreamRange): StreamRange | readonly StreamRange[] => {
      // A redelivery has had its outcome, unless a filter left it out.
      const sequences = batch
        .filter((message) => range.except.length > 0 || !('ack' in message && message.redelivered))
        .filter((message) => contains(range, { ...positionOf(message), subject: message.subject }))
        .map(({ seq }) => seq);
      // The unread end of a replaced stream is recorded ahead of the cursor.
      const last = Math.min(range.last, progress.cursor.sequence);
      return replacePart(range, [Math.min(...sequences), last], (part) => [{ ...part, state: 'running' }]);
    };
    await this.feed.update(({ cursor, ledger }) => ({ cursor, ledger: mapRanges(ledger, request) }));
    await this.runRanges();
  }

  async *#stored(first: number, last: number, subjects: readonly string[]): AsyncGenerator<readonly StoredMsg[]> {
    const batch: StoredMsg[] = [];
    for (let sequence = first; sequence <= last;) {
      this.reading.signal.throwIfAborted();
      const message = await this.stream.next(sequence, subjects);
      if (message === undefined || message.seq > last) break;
      sequence = message.seq + 1;
      if (batch.push(message) === STORED_BATCH) yield batch.splice(0);
    }
    if (batch.length > 0) yield batch;
  }

  async #evidence(): Promise<GapEvidence> {
    const { context, history } = this.reading;
    const { progress } = this.feed;
    const info = await this.stream.info();
    const isWaiting = progress !== undefined && progress.cursor.sequence < this.#waitedLast;
    const mayExpire = isWaiting && info.config.allow_msg_ttl && !readsAll(info.config, progress.ledger.source.subjects);
    return {
      info: mayExpire ? await this.stream.withDeleted(info) : info,
      nowMs: context.clock.now(),
      unreadSinceMs: this.#unreadSinceMs,
      samples: history.samples,
      waitedLast: this.#waitedLast,
      // Each recorded gap costs a log entry, and a shared work queue can have one after every message.
      unwatchedLast: this.#recordedGaps < RANGES_MAX ? this.#opened.state.last_seq : 0,
    };
  }

  /** In a work queue or interest stream, an acknowledgement would delete a schedule, or a message that can still run. */
  #messageOf(given: JsMsg | StoredMsg): StreamMessage {
    const kind = controlKindOf(given, this.#config);
    const message = { ...streamMessageOf(this.reading, given), isControl: kind !== undefined };
    if (!('ack' in given) || this.#config.retention === 'limits') return message;
    const ranges = this.keepsRanges ? (this.feed.progress?.ledger.ranges ?? []) : [];
    const isInRange = ranges.some(
      (range) => range.stream === this.stream.name && range.state !== 'gone' && contains(range, message),
    );
    return kind === 'schedule' || isInRange ? { ...message, acknowledge: () => given.nak(KEPT_MS) } : message;
  }
}

function streamMessageOf({ view: { job }, drops }: Reading, message: JsMsg | StoredMsg): StreamMessage {
  const { subject, data: body, seq: sequence } = message;
  const stream = job.natsStream;
  const delivery = 'ack' in message ? message : undefined;
  return {
    subject,
    body,
    headers: messageHeaders({ subject, stream, sequence }, storedHeaders(message)),
    acknowledge: () => delivery?.ack(),
    terminate(error) {
      const reason = body.byteLength > PAYLOAD_BYTES_MAX ? 'too-large' : 'invalid';
      drops.add({ job: job.name, reason, subject, error: `message ${sequence} of stream ${stream}: ${error.message}` });
      delivery?.term();
    },
    ...positionOf(message),
  };
}
