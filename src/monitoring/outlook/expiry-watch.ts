/** Collects what expires on one node, and reports it in the metrics, in the log and to `carillon doctor`. */
import type { Clock } from '../../base/clock.ts';
import type { Log, Sample, SeriesSets } from '../../base/telemetry.ts';
import { DAY_MS } from '../../base/time-units.ts';
import { type DueExpiry, EXPIRY_KINDS, type Expiry, expiryText } from '../../api/expiry/expiry.ts';

export type ExpirySource = (nowMs: number) => Promise<readonly Expiry[]> | readonly Expiry[];

interface ExpiryWatchOptions {
  readonly sources: readonly ExpirySource[];
  readonly clock: Pick<Clock, 'now'>;
  readonly metrics: SeriesSets;
  readonly log: Pick<Log, 'warn'>;
}

/** For each source. Beyond it, those with a warning are kept, and then those whose date is nearest. */
const EXPIRIES_MAX = 100;

export class ExpiryWatch {
  readonly #options: ExpiryWatchOptions;
  readonly #bySource = new Map<ExpirySource, readonly Expiry[]>();
  #loggedMs: ReadonlyMap<string, number> = new Map();

  constructor(options: ExpiryWatchOptions) {
    this.#options = options;
  }

  /** Updates the metrics, and returns the warnings. Never rejects. */
  async refresh(): Promise<readonly DueExpiry[]> {
    const { sources, clock, metrics } = this.#options;
    const nowMs = clock.now();
    const isDue = ({ warnFromMs }: Expiry): boolean => warnFromMs <= nowMs;
    const byUrgency = (left: Expiry, right: Expiry): number =>
      Number(isDue(right)) - Number(isDue(left)) ||
      Math.abs(left.expiresMs - nowMs) - Math.abs(right.expiresMs - nowMs);
    // A failing source keeps its last result: a renewal may be replacing its file, or a snapshot the state.
    await Promise.allSettled(
      sources.map(async (source) =>
        this.#bySource.set(source, (await source(nowMs)).toSorted(byUrgency).slice(0, EXPIRIES_MAX)),
      ),
    );
    const expiries = [...this.#bySource.values()].flat();
    const series = (field: 'expiresMs' | 'warnFromMs'): readonly Sample[] =>
      expiries.map(({ kind, name, [field]: atMs }) => ({ labels: { kind, name }, value: Math.floor(atMs / 1_000) }));
    metrics.replace('carillon_expiry_timestamp_seconds', series('expiresMs'));
    metrics.replace('carillon_expiry_warning_timestamp_seconds', series('warnFromMs'));
    const due = expiries
      .filter(isDue)
      .map(({ kind, name, expiresMs }) => ({ kind, name, expiresMs, hasExpired: expiresMs <= nowMs }));
    this.#logDaily(due, nowMs);
    return due;
  }

  #logDaily(due: readonly DueExpiry[], nowMs: number): void {
    const loggedMs = new Map<string, number>();
    for (const expiry of due) {
      const text = expiryText(expiry);
      const lastMs = this.#loggedMs.get(text);
      const isRecent = lastMs !== undefined && Math.abs(nowMs - lastMs) < DAY_MS;
      if (!isRecent) this.#options.log.warn(`${text}. ${EXPIRY_KINDS[expiry.kind].advice}`);
      loggedMs.set(text, isRecent ? lastMs : nowMs);
    }
    this.#loggedMs = loggedMs;
  }
}
