/** Interfaces for logging and metrics. Log lines share the field names `job`, `run`, `execution`, `node`, `term`. */
export type LogFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** In production, `pino-log.ts` implements this with JSON lines on stderr. */
export interface Log {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** Returns a child log that adds these fields to every line. */
  with(fields: LogFields): Log;
}

export type Labels = Readonly<Record<string, string>>;

/**
 * Records metrics. Names and labels come from `METRICS` in `metrics.ts`; an unknown name throws, so that tests catch
 * typos. In production, `prom-metrics.ts` implements this.
 */
export interface Metrics {
  count(name: string, labels?: Labels, by?: number): void;
  gauge(name: string, value: number, labels?: Labels): void;
  /** `value` is in seconds if the name ends in `_seconds`. */
  observe(name: string, value: number, labels?: Labels): void;
}

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** For metrics whose series come and go, such as those per node or job. */
export interface SeriesSets {
  /** Replaces all series of the metric. */
  replace(name: string, samples: readonly Sample[]): void;
}

export const silentLog: Log = {
  debug() {},
  info() {},
  warn() {},
  error() {},
  with: () => silentLog,
};

export const noMetrics: Metrics = { count() {}, gauge() {}, observe() {} };
