/**
 * Counts, logs and audits denied requests with known tokens. Each server has one audit batch in flight at a time. Denials
 * beyond a per-minute limit are only counted, and the count is sent later.
 */

import type { Clock } from '../../base/clock.ts';
import { rateLimited } from '../../base/log/rate-limited.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { MINUTE_MS } from '../../base/time-units.ts';
import { type Caller, formatCaller } from '../../jobs/caller.ts';
import { REFUSALS_PER_MINUTE } from '../../scheduler/state/audit/audit.ts';
import type { AuditNote } from '../../scheduler/state/model/audit-rows.ts';
import type { Backend } from '../backend.ts';

const SUM_EVERY_MS = 10_000;
const RETRY_MS = 5_000;
const ABOUT_MAX = 255;

export interface RecorderOptions {
  readonly backend: Pick<Backend, 'submit'>;
  readonly clock: Clock;
  readonly makeRequestId: () => string;
}

export class DenialAuditor {
  readonly #options: RecorderOptions;
  #notes: AuditNote[] = [];
  #overflow = 0;
  /** End of the current one-minute window. */
  #untilMs = 0;
  #windowCount = 0;
  #isBusy = false;

  constructor(options: RecorderOptions) {
    this.#options = options;
  }

  add({ by, operation, about }: Denial): void {
    const { clock } = this.#options;
    const nowMs = clock.monotonic();
    if (nowMs >= this.#untilMs) [this.#untilMs, this.#windowCount] = [nowMs + MINUTE_MS, 0];
    // Record the denial individually only within the limit. Without a leader they pile up, and must fit in one entry.
    const isOne = this.#windowCount < REFUSALS_PER_MINUTE && this.#notes.length < REFUSALS_PER_MINUTE;
    this.#windowCount += 1;
    if (isOne) this.#notes.push({ operation, about: about.slice(0, ABOUT_MAX), by, isRefused: true });
    else this.#overflow += 1;
    if (!this.#isBusy) this.#sendAfter(isOne ? 0 : SUM_EVERY_MS);
  }

  #sendAfter(delayMs: number): void {
    this.#isBusy = true;
    this.#options.clock.after(delayMs, () => {
      const sum: AuditNote = { operation: '', about: '', isRefused: true, count: this.#overflow };
      const notes = this.#overflow === 0 ? this.#notes : [...this.#notes, sum];
      [this.#notes, this.#overflow] = [[], 0];
      void this.#send(notes, this.#options.makeRequestId());
    });
  }

  /** Retries with the same request ID, so nothing is recorded twice. */
  async #send(notes: readonly AuditNote[], requestId: string): Promise<void> {
    const { backend, clock } = this.#options;
    const submission = { requestId, bodyHash: '', intent: { type: 'note', notes } } as const;
    const isDone = await backend.submit(submission).then(
      ({ type }) => type !== 'failed',
      () => false,
    );
    if (!isDone) {
      clock.after(RETRY_MS, () => void this.#send(notes, requestId));
      return;
    }
    this.#isBusy = false;
    if (this.#notes.length + this.#overflow > 0) this.#sendAfter(this.#notes.length > 0 ? 0 : SUM_EVERY_MS);
  }
}

export interface Denial {
  readonly by: Caller;
  readonly operation: string;
  /** The name or ID in the request; may be empty. */
  readonly about: string;
}

const LINES_PER_MINUTE = 10;

export function createDenialLogger(context: {
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}): (refusal: Denial) => void {
  const log = rateLimited(context.log, context.clock, LINES_PER_MINUTE);
  return ({ by, operation, about }) => {
    context.metrics.count('carillon_forbidden_total', { operation });
    log.warn('a call was refused', { by: formatCaller(by), operation, about: about.slice(0, 100) });
  };
}
