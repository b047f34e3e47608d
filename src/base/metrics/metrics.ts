/** The table of all metrics. Names, labels and label values are a public contract, because alerts depend on them. */

import { CLUSTER_METRICS } from './table/cluster-metrics.ts';
import type { MetricDefinition } from './table/definition.ts';
import { JOB_METRICS } from './table/job-metrics.ts';
import { PROCESS_METRICS } from './table/process-metrics.ts';
import { QUEUE_METRICS } from './table/queue-metrics.ts';

export const METRICS: Readonly<Record<string, MetricDefinition>> = {
  ...JOB_METRICS,
  ...QUEUE_METRICS,
  ...CLUSTER_METRICS,
  ...PROCESS_METRICS,
};

/** Any thread may report these, so they always have a `thread` label, however many threads responded. */
export const PER_THREAD_METRICS: ReadonlySet<string> = new Set([
  'carillon_invalid_frames_total',
  'carillon_unsent_frames_total',
  'carillon_oversized_frames_total',
  'carillon_dead_letters_total',
  'carillon_mailbox_depth',
  'carillon_message_age_seconds',
]);
