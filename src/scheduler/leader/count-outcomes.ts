/** Counts fires and runs by outcome, from state machine events. */
import type { Metrics } from '../../base/telemetry.ts';
import { MISS_REASONS, SKIP_REASONS } from '../../jobs/fire.ts';
import type { RunState } from '../../jobs/run.ts';
import type { StateEvent } from '../state/model/event.ts';

/** Longer than replication takes, and shorter than an alert's window. */
const OLD_MS = 60_000;
const REASONS = { ran: [''], skipped: SKIP_REASONS, missed: MISS_REASONS } as const;
const RUN_OUTCOMES = ['succeeded', 'partially-failed', 'failed', 'cancelled', 'missed'] satisfies RunState[];

/** Metric names of the two counters. */
export interface OutcomeNames {
  readonly fires: string;
  readonly runs: string;
}

export class OutcomeCounter {
  readonly #metrics: Metrics;
  readonly #names: OutcomeNames;

  constructor(metrics: Metrics, names: OutcomeNames) {
    this.#metrics = metrics;
    this.#names = names;
    // Initialise to 0 so that `increase()` sees the first occurrence.
    for (const [outcome, reasons] of Object.entries(REASONS)) {
      for (const reason of reasons) metrics.count(names.fires, { outcome, reason }, 0);
    }
    for (const outcome of RUN_OUTCOMES) metrics.count(names.runs, { outcome }, 0);
  }

  count(event: StateEvent): void {
    const { fires, runs } = this.#names;
    if (event.type === 'run-ended') this.#metrics.count(runs, { outcome: event.state });
    if (event.type !== 'fired' || event.outcome === 'open') return;
    this.#metrics.count(fires, { outcome: event.outcome, reason: event.reason }, event.count);
  }

  /** Counts an entry's events unless it is old, since entries replayed after a restart would be counted again. */
  countEntry(events: readonly StateEvent[], ageMs: number): void {
    if (ageMs <= OLD_MS) for (const event of events) this.count(event);
  }
}
