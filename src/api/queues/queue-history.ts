/**
 * Recent samples of each queue's counters, from which rates, the time to drain and charts are derived. They live in the
 * memory of one server: they are finer than the stored history (`queue-activity.ts`), and a restart loses them.
 */
import type { Clock } from '../../base/clock.ts';
import { MINUTE_MS } from '../../base/time-units.ts';
import { type RunCounts, runCounts } from '../../scheduler/state/model/run-counts.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';

export interface QueueFigures extends RunCounts {
  /** Kept failures. */
  readonly failed: number;
  /** Totals since the job was created. */
  readonly enqueued: number;
  readonly finished: number;
  /** Failed attempts, not runs. */
  readonly errors: number;
}

export interface Rates {
  readonly inPerMinute: number;
  readonly outPerMinute: number;
  readonly failedPerMinute: number;
}

export interface Flow extends Rates {
  /** Null if the number of waiting runs is not falling. */
  readonly drainMs: number | null;
}

export interface HistoryPoint {
  readonly atMs: number;
  readonly figures: QueueFigures;
  /** Since the previous point. */
  readonly rates: Rates;
}

interface Sample {
  readonly monotonicMs: number;
  readonly figures: QueueFigures;
}

/** Samples move from `recent` to `older`, which keeps one per minute. */
interface Series {
  readonly older: Sample[];
  readonly recent: Sample[];
}

export const SAMPLE_MS = 5_000;
/** Further queues have no rates and no history. A full series takes about 30 KB. */
export const SAMPLED_QUEUES_MAX = 1_000;
const RECENT_MAX = 60;
const OLDER_MAX = 180;
/** A rate over a shorter time would be noise. */
const SPAN_MS_MIN = 1_000;

export function figuresOf(status: StatusRow): QueueFigures {
  const { failedRuns: failed, finishedNext: finished, errorCount: errors, openRuns, delayedRuns } = status;
  return { ...runCounts(status), failed, enqueued: finished + openRuns + delayedRuns, finished, errors };
}

export class QueueHistory {
  readonly #clock: Pick<Clock, 'now' | 'monotonic'>;
  readonly #series = new Map<string, Series>();

  constructor(clock: Pick<Clock, 'now' | 'monotonic'>) {
    this.#clock = clock;
  }

  /** Starts sampling a job, if there is room. */
  track(uid: string, figures: QueueFigures): void {
    if (this.#series.has(uid) || this.#series.size >= SAMPLED_QUEUES_MAX) return;
    this.#series.set(uid, { older: [], recent: [{ monotonicMs: this.#clock.monotonic(), figures }] });
  }

  /** Forgets other jobs, as far as that is needed to track all of `wanted`. */
  makeRoom(wanted: ReadonlySet<string>): void {
    const missing = [...wanted].filter((uid) => !this.#series.has(uid)).length;
    for (const uid of this.#series.keys()) {
      if (this.#series.size + missing <= SAMPLED_QUEUES_MAX) return;
      if (!wanted.has(uid)) this.#series.delete(uid);
    }
  }

  /** Call every `SAMPLE_MS`. `read` returns undefined for a deleted job. */
  sample(read: (uid: string) => QueueFigures | undefined): void {
    const monotonicMs = this.#clock.monotonic();
    for (const [uid, { older, recent }] of this.#series) {
      const figures = read(uid);
      if (figures === undefined) this.#series.delete(uid);
      else if (monotonicMs - (recent.at(-1) as Sample).monotonicMs >= SPAN_MS_MIN)
        recent.push({ monotonicMs, figures });
      const aged = recent.length > RECENT_MAX ? recent.shift() : undefined;
      const lastMs = older.at(-1)?.monotonicMs ?? Number.NEGATIVE_INFINITY;
      if (aged !== undefined && aged.monotonicMs - lastMs > MINUTE_MS - SAMPLE_MS / 2) older.push(aged);
      if (older.length > OLDER_MAX) older.shift();
    }
  }

  /** The flow over the last minute, up to the current `figures`. Null if there are no samples yet. */
  flow(uid: string, figures: QueueFigures): Flow | null {
    const now = { monotonicMs: this.#clock.monotonic(), figures };
    const window = this.#window(uid, now.monotonicMs, MINUTE_MS);
    const [first] = window;
    if (first === undefined) return null;
    // Measure from the peak, or a queue would seem to grow for a whole minute after a single burst.
    const peak = window.reduce((most, one) => (one.figures.waiting >= most.figures.waiting ? one : most));
    const drained = peak.figures.waiting - figures.waiting;
    const drainMs = drained > 0 ? Math.round((figures.waiting * (now.monotonicMs - peak.monotonicMs)) / drained) : null;
    return { ...ratesBetween(first, now), drainMs };
  }

  /** The change in waiting runs per minute, over the last `spanMs` or five minutes at most. 0 without samples. */
  growth(uid: string, { waiting }: QueueFigures, spanMs: number): number {
    const nowMs = this.#clock.monotonic();
    const [first] = this.#window(uid, nowMs, spanMs);
    return first === undefined ? 0 : ((waiting - first.figures.waiting) * MINUTE_MS) / (nowMs - first.monotonicMs);
  }

  #window(uid: string, nowMs: number, spanMs: number): readonly Sample[] {
    const { recent = [] } = this.#series.get(uid) ?? {};
    return recent.filter(({ monotonicMs }) => nowMs - monotonicMs >= SPAN_MS_MIN && nowMs - monotonicMs <= spanMs);
  }

  /** Oldest first. */
  points(uid: string): readonly HistoryPoint[] {
    const { older = [], recent = [] } = this.#series.get(uid) ?? {};
    const samples = [...older, ...recent];
    const offsetMs = this.#clock.now() - this.#clock.monotonic();
    return samples.slice(1).map((sample, at) => ({
      atMs: 1_000 * Math.round((sample.monotonicMs + offsetMs) / 1_000),
      figures: sample.figures,
      rates: ratesBetween(samples[at] as Sample, sample),
    }));
  }
}

function ratesBetween(from: Sample, to: Sample): Rates {
  // Totals can fall, for example when a job's counts are imported.
  const rate = (total: keyof QueueFigures): number =>
    (Math.max(0, to.figures[total] - from.figures[total]) * MINUTE_MS) / (to.monotonicMs - from.monotonicMs);
  return { inPerMinute: rate('enqueued'), outPerMinute: rate('finished'), failedPerMinute: rate('errors') };
}
