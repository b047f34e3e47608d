/** Implements `Metrics` with prom-client: one registry per thread, merged for each scrape. */
import assert from 'node:assert/strict';
import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import type { Labels, Metrics, SeriesSets } from '../telemetry.ts';
import { METRICS, PER_THREAD_METRICS } from './metrics.ts';
import { readFamilies } from './prom-text.ts';

export interface PromMetrics extends Metrics, SeriesSets {
  /** Returns this thread's metrics in the Prometheus text format. */
  text(): Promise<string>;
}

/** `process` adds process-wide metrics. Set it on one thread per process. */
export function createPromMetrics(options: { readonly process?: boolean } = {}): PromMetrics {
  const registry = new Registry();
  if (options.process === true) addProcess(registry);
  const counter = memoize((name) => new Counter(configOf(registry, name, 'counter')));
  const gauge = memoize((name) => new Gauge(configOf(registry, name, 'gauge')));
  const histogram = memoize((name) => {
    const buckets = [...(METRICS[name]?.buckets ?? [])];
    return new Histogram({ ...configOf(registry, name, 'histogram'), buckets });
  });
  return {
    count: (name, labels = NO_LABELS, by = 1) => counter(name).inc(labels, by),
    gauge: (name, value, labels = NO_LABELS) => gauge(name).set(labels, value),
    observe: (name, value, labels = NO_LABELS) => histogram(name).observe(labels, value),
    replace(name, samples) {
      if (METRICS[name]?.kind === 'counter') {
        counter(name).reset();
        for (const { labels, value } of samples) counter(name).inc(labels, value);
      } else {
        gauge(name).reset();
        // A reset leaves a gauge without labels at 0.
        gauge(name).remove(NO_LABELS);
        for (const { labels, value } of samples) gauge(name).set(labels, value);
      }
    },
    // prom-client lists metrics synchronously but reads their values later, so let the current actor turn finish first.
    text: () => Promise.resolve().then(() => registry.metrics()),
  };
}

/**
 * Merges the metrics of several threads, listing each family once. The samples of a family that several threads have,
 * or may have, get a `thread` label unless they already have one.
 */
export function mergePromTexts(texts: ReadonlyMap<string, string>): string {
  const families = new Map<string, { readonly head: string; readonly parts: { thread: string; lines: string[] }[] }>();
  for (const [thread, text] of texts) {
    for (const family of readFamilies(text)) {
      families.getOrInsert(family.name, { head: family.head, parts: [] }).parts.push({ thread, lines: family.lines });
    }
  }
  let merged = '';
  for (const [name, { head, parts }] of families) {
    const isShared = parts.length > 1 || PER_THREAD_METRICS.has(name);
    merged += head;
    for (const { thread, lines } of parts) {
      for (const line of lines) merged += `${isShared ? withThread(line, thread) : line}\n`;
    }
  }
  return merged;
}

const NO_LABELS: Labels = {};

function memoize<Metric>(make: (name: string) => Metric): (name: string) => Metric {
  const known = new Map<string, Metric>();
  return (name) => {
    const found = known.get(name);
    if (found !== undefined) return found;
    const made = make(name);
    known.set(name, made);
    return made;
  };
}

function configOf(registry: Registry, name: string, kind: 'counter' | 'gauge' | 'histogram') {
  const row = METRICS[name];
  assert(row !== undefined, `unknown metric ${name}: add it to METRICS`);
  assert(row.kind === kind, `metric ${name} is a ${row.kind}, not a ${kind}`);
  return { name, help: row.help, labelNames: [...row.labels], registers: [registry] };
}

function addProcess(registry: Registry): void {
  const add = (name: string, help: string, read: () => number): void => {
    const metric: Gauge = new Gauge({ name, help, registers: [registry], collect: () => metric.set(read()) });
  };
  add('process_resident_memory_bytes', 'Resident memory of the process.', () => process.memoryUsage.rss());
  add('process_start_time_seconds', 'Unix time at which the process started.', () => STARTED_SECONDS);
  const cpu: Counter = new Counter({
    name: 'process_cpu_seconds_total',
    help: 'User and system CPU time of the process.',
    registers: [registry],
    collect() {
      const { user, system } = process.cpuUsage();
      cpu.reset();
      cpu.inc((user + system) / 1e6);
    },
  });
}

const STARTED_SECONDS = Math.round(Date.now() / 1_000 - process.uptime());

function withThread(line: string, thread: string): string {
  if (/[{,]thread="/.test(line)) return line;
  const label = `thread="${thread.replace(/[\\"\n]/g, '_')}"`;
  const brace = line.indexOf('{');
  if (brace >= 0) return `${line.slice(0, brace + 1)}${label},${line.slice(brace + 1)}`;
  const space = line.indexOf(' ');
  return `${line.slice(0, space)}{${label}}${line.slice(space)}`;
}
