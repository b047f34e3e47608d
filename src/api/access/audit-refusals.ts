/**
 * Counts, logs and audits denied requests with known tokens. Each server has one audit batch in flight at a time. Denials
 * beyond a per-minute limit are only counted, and the count is sent later.
 */

import { rateLimited } from '../../base/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import type { Clock } from '../../base/time.ts';
import { type Caller, callerText } from '../../jobs/caller.ts';
import { REFUSALS_PER_MINUTE } from '../../scheduler/state/audit.ts';
import type { Note } from '../../scheduler/state/audit-rows.ts';
import type { Backend } from '../backend/backend.ts';

const MINUTE_MS = 60_000;
const SUM_EVERY_MS = 10_000;
const AGAIN_MS = 5_000;
const ABOUT_MAX = 255;
/** The feature level that added the audit log. */
const LEVEL = 8;

interface Options {
  readonly backend: Pick<Backend, 'submit' | 'facts'>;
  readonly clock: Clock;
  readonly makeRequestId: () => string;
}

export class RefusalNotes {
  readonly #options: Options;
  #notes: Note[] = [];
  #more = 0;
  /** End of the current one-minute window. */
  #untilMs = 0;
  #noted = 0;
  #isBusy = false;

  constructor(options: Options) {
    this.#options = options;
  }

  add({ by, operation, about }: Refusal): void {
    const { backend, clock } = this.#options;
    if (backend.facts().level < LEVEL) return;
    const nowMs = clock.monotonic();
    if (nowMs >= this.#untilMs) [this.#untilMs, this.#noted] = [nowMs + MINUTE_MS, 0];
    // Without a leader, denials accumulate here, and they must fit in one log entry.
    const isOne = this.#noted < REFUSALS_PER_MINUTE && this.#notes.length < REFUSALS_PER_MINUTE;
    this.#noted += 1;
    if (isOne) this.#notes.push({ operation, about: about.slice(0, ABOUT_MAX), by, isRefused: true });
    else this.#more += 1;
    if (!this.#isBusy) this.#sendAfter(isOne ? 0 : SUM_EVERY_MS);
  }

  #sendAfter(delayMs: number): void {
    this.#isBusy = true;
    this.#options.clock.after(delayMs, () => {
      const sum: Note = { operation: '', about: '', isRefused: true, count: this.#more };
      const notes = this.#more === 0 ? this.#notes : [...this.#notes, sum];
      [this.#notes, this.#more] = [[], 0];
      void this.#send(notes, this.#options.makeRequestId());
    });
  }

  /** Retries with the same request ID, so nothing is recorded twice. */
  async #send(notes: readonly Note[], requestId: string): Promise<void> {
    const { backend, clock } = this.#options;
    const submission = { requestId, bodyHash: '', intent: { type: 'note', notes } } as const;
    const isDone = await backend.submit(submission).then(
      ({ type }) => type !== 'failed',
      () => false,
    );
    if (!isDone) {
      clock.after(AGAIN_MS, () => void this.#send(notes, requestId));
      return;
    }
    this.#isBusy = false;
    if (this.#notes.length + this.#more > 0) this.#sendAfter(this.#notes.length > 0 ? 0 : SUM_EVERY_MS);
  }
}

/** A denied request. */
export interface Refusal {
  readonly by: Caller;
  readonly operation: string;
  /** The name or ID in the request; may be empty. */
  readonly about: string;
}

const LINES_PER_MINUTE = 10;

export function noteRefusals(context: {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}): (refusal: Refusal) => void {
  const log = rateLimited(context.log, context.clock, LINES_PER_MINUTE);
  return ({ by, operation, about }) => {
    context.metrics.count('carillon_forbidden_total', { operation });
    log.warn('a call was refused', { by: callerText(by), operation, about: about.slice(0, 100) });
  };
}
