/**
 * Turns the messages of a job's stream into runs, exactly once each. The log entry that creates the runs also advances the
 * job's cursor, and is refused unless the cursor is where this feed expects it. After any error, open a new feed.
 */

import { pauseOn } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import { RUN_OVERRIDES_BYTES_MAX, type RunOverrides } from '../../jobs/run.ts';
import { advanceCursor, isConsumed, type StreamCursor, type StreamPosition } from '../../jobs/runs/stream-cursor.ts';
import { isNoRoom } from '../../scheduler/state/events/stored-payloads.ts';
import { COMMAND_ITEMS_MAX } from '../../scheduler/state/model/command.ts';
import type { StreamRun } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { ApiContext } from '../request.ts';
import { messageOverrides } from '../runs/event-overrides.ts';
import { BATCH_BYTES_MAX, changeField } from '../runs/start-by-event.ts';
import { discardUpload } from '../runs/unused-uploads.ts';
import { expectResult, submit } from '../submit.ts';

export interface StreamMessage extends StreamPosition {
  readonly subject: string;
  readonly body: Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
  /** Its run is committed, or it needs none. */
  acknowledge(): void;
  /** It can never start a run. */
  terminate(error: CodedError): void;
}

export type FedJob = Pick<JobView, 'job' | 'modifiedIndex' | 'streamCursor'>;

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
  /** Includes the messages that are still being submitted, and those without a run. */
  #seen: StreamCursor | null;
  /** Kept between attempts, so that a payload is uploaded only once. */
  #overrides = new WeakMap<StreamMessage, RunOverrides>();

  constructor(context: ApiContext, view: FedJob, signal: AbortSignal) {
    this.#context = context;
    this.#view = view;
    this.#signal = signal;
    this.#cursor = view.streamCursor ?? null;
    this.#seen = this.#cursor;
  }

  /** Messages may repeat, but must not skip any. Waits without a time limit while the job accepts no runs. */
  async add(messages: readonly StreamMessage[]): Promise<void> {
    const { natsStream, startsAtMs } = this.#view.job;
    const waiting: StreamMessage[] = [];
    const skipped: StreamMessage[] = [];
    for (const message of messages) {
      const isNew = !isConsumed(this.#seen, natsStream, message) && message.storedMs >= (startsAtMs ?? 0);
      if (isNew) this.#seen = advanceCursor(this.#seen, natsStream, message);
      (isNew ? waiting : skipped).push(message);
    }
    try {
      await this.#drain(waiting);
    } finally {
      for (const message of waiting) discardUpload(this.#context, this.#view.job.name, this.#overrides.get(message));
    }
    // Not earlier: the first copy of a repeated message may have been among those that waited.
    for (const message of skipped) message.acknowledge();
  }

  /** Removes each message from `waiting` once it is settled. */
  async #drain(waiting: StreamMessage[]): Promise<void> {
    const { natsStream } = this.#view.job;
    let [countMax, waitMs] = [COMMAND_ITEMS_MAX, WAIT_MS_MIN];
    while (waiting.length > 0) {
      this.#signal.throwIfAborted();
      const runs = await this.#prepare(waiting, countMax);
      const accepted = runs.length === 0 ? 0 : await this.#submit(runs);
      for (const message of waiting.splice(0, accepted)) {
        this.#cursor = advanceCursor(this.#cursor, natsStream, message);
        message.acknowledge();
      }
      // Refused messages take up space in the log too.
      countMax = Math.min(COMMAND_ITEMS_MAX, 4 * accepted + 1);
      const isLarge = (waiting[0]?.body.byteLength ?? 0) > RUN_OVERRIDES_BYTES_MAX;
      waitMs = accepted > 0 ? WAIT_MS_MIN : Math.min(isLarge ? LARGE_WAIT_MS_MAX : WAIT_MS_MAX, 2 * waitMs);
      if (accepted < runs.length) await pauseOn(this.#context.clock, waitMs);
    }
  }

  /** Returns runs for as many of the first messages as fit in one entry, and removes the invalid ones among them. */
  async #prepare(waiting: StreamMessage[], countMax: number): Promise<readonly StreamRun[]> {
    const runs: StreamRun[] = [];
    let bytes = 0;
    while (runs.length < Math.min(countMax, waiting.length)) {
      const message = waiting[runs.length] as StreamMessage;
      const { body, subject, headers, sequence, storedMs } = message;
      // Preparing a large payload uploads it, so it must be sure to fit.
      if (runs.length > 0 && body.byteLength > RUN_OVERRIDES_BYTES_MAX) break;
      try {
        const change = this.#overrides.get(message) ?? (await messageOverrides(this.#context, this.#view.job, body));
        this.#overrides.set(message, change);
        const run: StreamRun = {
          sequence,
          storedMs,
          headers,
          by: { door: 'nats', name: subject.slice(0, 100) },
          ...changeField(change),
        };
        bytes += Buffer.byteLength(JSON.stringify(run));
        if (runs.length > 0 && bytes > BATCH_BYTES_MAX) break;
        runs.push(run);
      } catch (error) {
        if (!(error instanceof CodedError) || (error.code !== 'invalid' && error.code !== 'too-large')) throw error;
        waiting.splice(runs.length, 1)[0]?.terminate(error);
      }
    }
    return runs;
  }

  /** Returns how many of the first runs were accepted. */
  async #submit(events: readonly StreamRun[]): Promise<number> {
    const { job, modifiedIndex: checkedIndex } = this.#view;
    const intent = { type: 'run-jobs', name: job.name, runs: [], isLast: true, checkedIndex, events } as const;
    const result = await submit(this.#context, { by: { door: 'nats' } }, { ...intent, afterCursor: this.#cursor });
    const { runs } = expectResult(result, 'runs');
    if (runs.some((run) => run.type === 'refused' && isNoRoom(job.name, run.message))) this.#overrides = new WeakMap();
    return runs.filter((run) => run.type === 'run' || run.removedRun !== undefined).length;
  }
}
