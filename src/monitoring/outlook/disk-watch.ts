/** Follows a node's free disk space, measures what uses it on demand, and logs that when space is or will be low. */
import type { Clock } from '../../base/clock.ts';
import { messageOf } from '../../base/errors.ts';
import type { Log, SeriesSets } from '../../base/telemetry.ts';
import { remainingText, sizesText } from '../../base/text/disk-text.ts';
import type { Disk } from '../../store/disk.ts';
import { DiskTrend } from '../../store/disk-trend.ts';
import type { DiskUsage } from '../../api/disk/schemas.ts';

type Sizes = Pick<DiskUsage, 'parts' | 'jobs'>;

export interface DiskWatchOptions {
  readonly nodeName: string;
  readonly disk: Pick<Disk, 'room'>;
  readonly minFreeBytes: number;
  readonly measure: () => Promise<Sizes>;
  readonly isLow: () => boolean;
  /** Whether the cluster refuses requests for lack of space. */
  readonly isRefusing: () => boolean;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly metrics: SeriesSets;
  readonly log: Pick<Log, 'warn'>;
}

/** A measurement is reused for this multiple of its duration, which limits the load that callers can cause. */
const REUSE_FACTOR = 20;
const REUSE_MS_MAX = 60_000;
const LOG_EVERY_MS = 3_600_000;
const LOGGED_JOBS = 5;

export class DiskWatch {
  readonly #options: DiskWatchOptions;
  readonly #trend = new DiskTrend();
  readonly #loggedMs = new Map<string, number>();
  #remainingSeconds: number | null = null;
  #sizes: Promise<Sizes> | undefined;
  #reuseUntilMs = 0;

  constructor(options: DiskWatchOptions) {
    this.#options = options;
  }

  /** 0 if space is low already, and null if that is not in sight. */
  get remainingSeconds(): number | null {
    return this.#options.isLow() ? 0 : this.#remainingSeconds;
  }

  /** Call every `TREND_SAMPLE_MS`. */
  async sample(): Promise<void> {
    const { disk, minFreeBytes, metrics } = this.#options;
    this.#trend.add((await disk.room()).freeBytes - minFreeBytes);
    const remainingMs = this.#trend.remainingMs();
    this.#remainingSeconds = remainingMs === null ? null : remainingMs / 1_000;
    const value = this.remainingSeconds;
    metrics.replace('carillon_disk_remaining_seconds', value === null ? [] : [{ labels: {}, value }]);
  }

  async usage(): Promise<DiskUsage> {
    const { nodeName, disk } = this.#options;
    const [sizes, { freeBytes }] = await Promise.all([this.#measure(), disk.room()]);
    return { server: nodeName, free_bytes: freeBytes, remaining_seconds: this.remainingSeconds, ...sizes };
  }

  /** Logs each kind of problem at most once an hour. */
  async warn(): Promise<void> {
    const { clock, log } = this.#options;
    const [problem, detail = ''] = this.#problem();
    if (problem === undefined) return;
    if (clock.monotonic() - (this.#loggedMs.get(problem) ?? Number.NEGATIVE_INFINITY) < LOG_EVERY_MS) return;
    this.#loggedMs.set(problem, clock.monotonic());
    const sizes = await this.#measure().then(
      ({ parts, jobs }) =>
        `${sizesText(parts)}${jobs.length === 0 ? '' : `. Largest jobs: ${sizesText(jobs.slice(0, LOGGED_JOBS))}`}`,
      (error: unknown) => `not measured (${messageOf(error)})`,
    );
    log.warn(`${problem}${detail}. Data directory: ${sizes}`);
  }

  #problem(): readonly [problem?: string, detail?: string] {
    if (this.#options.isRefusing()) return ['new jobs and runs are refused with 507 (storage-low)'];
    const seconds = this.remainingSeconds;
    if (seconds === null) return [];
    return seconds === 0
      ? ['disk space is low']
      : ['at the current rate, disk space runs low ', remainingText(seconds)];
  }

  #measure(): Promise<Sizes> {
    const { clock, measure } = this.#options;
    const startMs = clock.monotonic();
    if (this.#sizes !== undefined && startMs < this.#reuseUntilMs) return this.#sizes;
    this.#reuseUntilMs = Number.POSITIVE_INFINITY;
    this.#sizes = measure().finally(() => {
      const endMs = clock.monotonic();
      this.#reuseUntilMs = endMs + Math.min(REUSE_MS_MAX, (endMs - startMs) * REUSE_FACTOR);
    });
    return this.#sizes;
  }
}
