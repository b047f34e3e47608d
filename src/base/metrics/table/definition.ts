/** What describes a metric, and the constructors that the tables use. */

export interface MetricDefinition {
  readonly kind: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  /** How to interpret the metric. Shown in the reference. */
  readonly advice: string;
  readonly labels: readonly string[];
  /** Upper bounds of a histogram's buckets. */
  readonly buckets?: readonly number[];
  /** The counter is stored in the replicated state, so it does not restart at 0 with the process. */
  readonly isStored?: true;
  /** StatsD keeps a gauge's last value, so it is sent a 0 when the series disappears. */
  readonly endsAtZero?: true;
}

export const FAST = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10];
export const SLOW = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 30, 60, 300, 1_800, 3_600];

export function counter(help: string, advice: string, ...labels: string[]): MetricDefinition {
  return { kind: 'counter', help, advice, labels };
}

export function gauge(help: string, advice: string, ...labels: string[]): MetricDefinition {
  return { kind: 'gauge', help, advice, labels };
}

export function transientGauge(help: string, advice: string, ...labels: string[]): MetricDefinition {
  return { ...gauge(help, advice, ...labels), endsAtZero: true };
}

export function histogram(
  buckets: readonly number[],
  help: string,
  advice: string,
  ...labels: string[]
): MetricDefinition {
  return { kind: 'histogram', help, advice, labels, buckets };
}
