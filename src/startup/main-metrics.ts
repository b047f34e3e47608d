/** The main thread's metrics. Sampled gauges are refreshed on each scrape. */
import type { PromMetrics } from '../base/metrics/prom-metrics.ts';
import { pushMetrics, type StatsdTarget } from '../base/metrics/statsd-push.ts';
import { reportLoopDelay } from '../base/system-clock.ts';
import type { Log } from '../base/telemetry.ts';
import type { RunningNode } from '../node/node.ts';
import { DataSize } from '../store/system-disk-space.ts';
import type { NodeSettings } from './settings/table.ts';

type PushSettings = Pick<NodeSettings, 'nodeName' | 'dkronMetrics' | 'statsd' | 'dogStatsd' | 'dogStatsdTags'>;

/** Updates metrics that are computed on demand. */
type Refresher = () => Promise<unknown>;

export class MainMetrics {
  readonly #metrics: PromMetrics;
  readonly #size: DataSize;
  #node: RunningNode | undefined;
  #refreshers: readonly Refresher[] = [];

  constructor(
    metrics: PromMetrics,
    { version, directory, cluster, kind }: Readonly<Record<'version' | 'directory' | 'cluster' | 'kind', string>>,
    log: Log,
  ) {
    this.#metrics = metrics;
    this.#size = new DataSize(directory, metrics, log);
    metrics.gauge('carillon_build_info', 1, { version });
    metrics.gauge('carillon_cluster_info', 1, { cluster_name: cluster, kind });
  }

  /** Call once the node is running. */
  begin(node: RunningNode, refreshers: readonly Refresher[]): void {
    this.#node = node;
    this.#size.refresh();
    this.#refreshers = refreshers;
  }

  /** Starts pushing to StatsD and returns a function that stops it. `read` returns the metrics of all threads. */
  push(settings: PushSettings, read: () => Promise<string>, log: Log): () => Promise<void> {
    const { nodeName: node, dkronMetrics: hasDkronNames, statsd, dogStatsd, dogStatsdTags } = settings;
    const targets: StatsdTarget[] = [];
    if (statsd !== null) targets.push({ ...statsd, format: { node, hasDkronNames, tags: null } });
    if (dogStatsd !== null) targets.push({ ...dogStatsd, format: { node, hasDkronNames, tags: dogStatsdTags } });
    return targets.length === 0 ? async () => {} : pushMetrics({ targets, read, metrics: this.#metrics, log });
  }

  async text(): Promise<string> {
    this.#size.refresh();
    this.#node?.system.sample();
    reportLoopDelay(this.#metrics, 'main');
    // Keep the last values if the state cannot be read. Other code stops the node on that error.
    await Promise.allSettled(this.#refreshers.map((refresh) => refresh()));
    return this.#metrics.text();
  }
}
