/**
 * Turns the messages of a job's stream into runs, exactly once each. The log entry that creates the runs also advances the
 * job's cursor or its running ranges, and is refused unless they are as this feed expects. After any error, open a new feed.
 */

import { isUtf8 } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import type { ApiContext } from '../api/request.ts';
import { messageOverrides } from '../api/runs/event-overrides.ts';
import { overridesField } from '../api/runs/prepare-run.ts';
import { BATCH_BYTES_MAX } from '../api/runs/start-by-event.ts';
import { discardUpload, isUploadLost } from '../api/runs/unused-uploads.ts';
import { expectResult, submit } from '../api/submit.ts';
import { pauseOn } from '../base/clock.ts';
import { CodedError } from '../base/errors.ts';
import { RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../jobs/run.ts';
import {
  acceptMessage,
  advanceCursor,
  isConsumed,
  type StreamCursor,
  type StreamPosition,
} from '../jobs/runs/stream-cursor.ts';
import {
  addRange,
  advanceRanges,
  pass,
  runningRanges,
  type StreamLedger,
  type StreamProgress,
} from '../jobs/runs/stream-ledger.ts';
import { contains } from '../jobs/runs/stream-ranges.ts';
import { COMMAND_ITEMS_MAX } from '../scheduler/state/model/command.ts';
import type { StreamRun } from '../scheduler/state/model/intent.ts';
import type { JobView } from '../scheduler/state/model/views.ts';

export interface StreamMessage extends StreamPosition {
  readonly subject: string;
  readonly body: Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
  /** It is meant for NATS, or written by NATS, and starts no run. */
  readonly isControl?: boolean;
  /** Its run is committed, or it needs none. */
  acknowledge(): void;
  /** It cannot start a run of the job as it is. */
  terminate(error: CodedError): void;
}

export type FedJob = Pick<JobView, 'job' | 'modifiedIndex' | 'streamCursor' | 'streamLedger'>;

/** What a message's outcome advances. */
type Origin = 'cursor' | 'ranges';

/** The backoff while the job accepts no runs. */
const WAIT_MS_MIN = 20;
const WAIT_MS_MAX = 1_000;
/** Each attempt writes the last part of a large payload to the log. */
const LARGE_WAIT_MS_MAX = 10_000;

export class StreamFeed {
  readonly #context: ApiContext;
  readonly #view: FedJob;
  readonly #signal: AbortSignal;
  #cursor: StreamCursor | null;
  #ledger: StreamLedger | null;
  /** Kept between attempts, so that a payload is uploaded only once. */
  #overrides = new WeakMap<StreamMessage, RunOverrides>();

  constructor(context: ApiContext, view: FedJob, signal: AbortSignal) {
    this.#context = context;
    this.#view = view;
    this.#signal = signal;
    this.#cursor = view.streamCursor ?? null;
    this.#ledger = view.streamLedger ?? null;
  }

  get cursor(): StreamCursor | null {
    return this.#cursor;
  }

  /** Undefined until the first `write`. */
  get progress(): StreamProgress | undefined {
    return this.#cursor === null || this.#ledger === null ? undefined : { cursor: this.#cursor, ledger: this.#ledger };
  }

  /** Stores a change that starts no run. */
  async write({ cursor, ledger: changed }: StreamProgress): Promise<void> {
    const revision = this.#ledger?.revision ?? 0;
    if (isDeepStrictEqual({ cursor, ledger: { ...changed, revision } }, this.progress)) return;
    this.#signal.throwIfAborted();
    const { job, modifiedIndex: checkedIndex } = this.#view;
    const ledger = { ...changed, revision: revision + 1 };
    const note = { name: job.name, checkedIndex, afterCursor: this.#cursor, cursor, ledger };
    expectResult(await submit(this.#context, {}, { type: 'note-stream', ...note }), 'noted');
    this.#cursor = cursor;
    this.#ledger = ledger;
  }

  /** Does nothing without a ledger. */
  async update(change: (progress: StreamProgress) => StreamProgress): Promise<void> {
    if (this.progress !== undefined) await this.write(change(this.progress));
  }

  /** Messages may repeat, but must not skip any. Waits without a time limit while the job accepts no runs. */
  async add(messages: readonly StreamMessage[]): Promise<void> {
    const { natsStream, startsAtMs } = this.#view.job;
    const waiting: StreamMessage[] = [];
    const skipped: StreamMessage[] = [];
    let seen = this.#cursor;
    for (const message of messages) {
      const isNew =
        !message.isControl && !isConsumed(seen, natsStream, message) && message.storedMs >= (startsAtMs ?? 0);
      if (isNew) seen = advanceCursor(seen, natsStream, message);
      (isNew ? waiting : skipped).push(message);
    }
    await this.#run(waiting, 'cursor');
    if (skipped.length > 0) await this.update((progress) => skipped.reduce((last, to) => pass(last, to), progress));
    // Not earlier: the first copy of a repeated message may have been among those that waited.
    for (const message of skipped) message.acknowledge();
  }

  /** Selects the messages that are in a running range. */
  requested(messages: readonly StreamMessage[]): StreamMessage[] {
    const [ranges, fromMs] = [runningRanges(this.#ledger), this.#view.job.startsAtMs ?? 0];
    return messages.filter((message) => message.storedMs >= fromMs && ranges.some((range) => contains(range, message)));
  }

  /** Like `add`, for the next messages of the running ranges. */
  runRequested(messages: readonly StreamMessage[]): Promise<void> {
    return this.#run(
      this.requested(messages).filter(({ isControl }) => !isControl),
      'ranges',
    );
  }

  async #run(waiting: StreamMessage[], origin: Origin): Promise<void> {
    try {
      await this.#drain(waiting, origin);
    } finally {
      for (const message of waiting) discardUpload(this.#context, this.#view.job.name, this.#overrides.get(message));
    }
  }

  /** Removes each message from `waiting` once it is settled. */
  async #drain(waiting: StreamMessage[], origin: Origin): Promise<void> {
    const { natsStream } = this.#view.job;
    let [countMax, waitMs] = [COMMAND_ITEMS_MAX, WAIT_MS_MIN];
    while (waiting.length > 0) {
      this.#signal.throwIfAborted();
      const runs = await this.#prepare(waiting, countMax, origin);
      const accepted = runs.length === 0 ? 0 : await this.#submit(runs, origin);
      for (const message of waiting.splice(0, accepted)) {
        if (origin === 'cursor') this.#cursor = acceptMessage(this.#cursor, natsStream, message);
        else this.#ledger &&= advanceRanges(this.#ledger, message.sequence);
        message.acknowledge();
      }
      // Refused messages take up space in the log too.
      countMax = Math.min(COMMAND_ITEMS_MAX, 4 * accepted + 1);
      const isLarge = (waiting[0]?.body.byteLength ?? 0) > RUN_OVERRIDES_BYTES_MAX;
      waitMs = accepted > 0 ? WAIT_MS_MIN : Math.min(isLarge ? LARGE_WAIT_MS_MAX : WAIT_MS_MAX, 2 * waitMs);
      if (accepted === runs.length) continue;
      if (await isUploadLost(this.#context, this.#view.job.name, runs[accepted]?.change))
        this.#overrides.delete(waiting[0] as StreamMessage);
      await pauseOn(this.#context.clock, waitMs);
    }
  }

  /** Returns runs for as many of the first messages as fit in one entry, after rejecting any invalid ones before them. */
  async #prepare(waiting: StreamMessage[], countMax: number, origin: Origin): Promise<readonly StreamRun[]> {
    const runs: StreamRun[] = [];
    let bytes = 0;
    while (runs.length < Math.min(countMax, waiting.length)) {
      const message = waiting[runs.length] as StreamMessage;
      const { body, subject, headers, sequence, storedMs } = message;
      // Preparing a large payload uploads it, so it must be sure to fit.
      if (runs.length > 0 && body.byteLength > RUN_OVERRIDES_BYTES_MAX) break;
      try {
        const overrides = this.#overrides.get(message) ?? (await messageOverrides(this.#context, this.#view.job, body));
        this.#overrides.set(message, overrides);
        const run: StreamRun = {
          sequence,
          storedMs,
          headers,
          by: { door: 'nats', name: subject.slice(0, 100) },
          ...overridesField(overrides),
        };
        bytes += Buffer.byteLength(JSON.stringify(run));
        if (runs.length > 0 && bytes > BATCH_BYTES_MAX) break;
        runs.push(run);
      } catch (error) {
        if (!(error instanceof CodedError) || (error.code !== 'invalid' && error.code !== 'too-large')) throw error;
        if (runs.length > 0) break;
        await this.update((progress) => this.#withRejected(progress, message, origin));
        waiting.shift()?.terminate(error);
      }
    }
    return runs;
  }

  #withRejected({ cursor, ledger }: StreamProgress, message: StreamMessage, origin: Origin): StreamProgress {
    const { sequence, storedMs, body } = message;
    const reason = this.#view.job.natsEncoding === 'text' && !isUtf8(body) ? 'binary' : 'invalid';
    // Messages that are rejected in a row share a range, whatever other subjects lie between them.
    const next = origin === 'cursor' ? cursor.sequence + 1 : sequence;
    const isInRow =
      next < sequence && ledger.ranges.some((range) => range.reason === reason && range.last + 1 === next);
    const recordedMs = this.#context.clock.now();
    const range = { first: isInRow ? next : sequence, last: sequence, storedMs, reason, recordedMs } as const;
    if (origin === 'cursor')
      return { cursor: advanceCursor(cursor, cursor.stream, message), ledger: addRange(ledger, range) };
    // A range that is rejected again stays in one piece.
    const running = runningRanges(ledger).find((one) => contains(one, message));
    return {
      cursor,
      ledger: addRange(
        advanceRanges(ledger, sequence),
        running?.reason === reason ? { ...running, ...range, first: running.first, state: 'open' } : range,
      ),
    };
  }

  /** Returns how many of the first runs were accepted. */
  async #submit(prepared: readonly StreamRun[], origin: Origin): Promise<number> {
    const revision = this.#ledger?.revision ?? 0;
    const events = origin === 'cursor' ? prepared : prepared.map((run) => ({ ...run, revision }));
    const { job, modifiedIndex: checkedIndex } = this.#view;
    const intent = { type: 'run-jobs', name: job.name, runs: [], isLast: true, checkedIndex, events } as const;
    const result = await submit(this.#context, { by: { door: 'nats' } }, { ...intent, afterCursor: this.#cursor });
    const { runs } = expectResult(result, 'runs');
    return runs.filter((run) => run.type === 'run' || run.removedRun !== undefined).length;
  }
}
