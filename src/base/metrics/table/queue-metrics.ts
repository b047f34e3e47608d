/** Metrics of queues, workflows and jobs that need attention. */
import { counter, gauge, type MetricDefinition, transientGauge } from './definition.ts';

export const QUEUE_METRICS: Readonly<Record<string, MetricDefinition>> = {
  carillon_queue_runs: transientGauge(
    'Runs of a queue, by state.',
    '`waiting`, `delayed`, `retrying`, `running`, or `failed` and kept. Like all queue metrics, reported by the leader, for as many queues as `--queue-metrics` allows',
    'job_name',
    'state',
  ),
  carillon_queue_oldest_waiting_seconds: transientGauge(
    'How long the oldest waiting run of a queue has waited.',
    "the queue's latency; 0 if no run is waiting. It also grows during a pause",
    'job_name',
  ),
  carillon_queue_drain_seconds: gauge(
    'Estimated time until no run of a queue is waiting.',
    'based on the last minute; absent if the backlog is not shrinking, or has runs that no worker takes',
    'job_name',
  ),
  carillon_queue_enqueued_total: {
    ...counter('Runs that a queue has accepted.', 'its `rate()` is the rate in', 'job_name'),
    isStored: true,
  },
  carillon_queue_finished_total: {
    ...counter('Finished runs of a queue, with any outcome.', 'its `rate()` is the rate out', 'job_name'),
    isStored: true,
  },
  carillon_queue_failed_attempts_total: {
    ...counter('Failed attempts of a queue.', 'includes those that are retried', 'job_name'),
    isStored: true,
  },
  carillon_queue_workers: transientGauge('Connected workers of a queue.', 'only for the `worker` executor', 'job_name'),
  carillon_queue_paused: transientGauge(
    '1 if a queue is paused or disabled, otherwise 0.',
    'use it to mute alerts',
    'job_name',
  ),
  carillon_queue_max_backlog: gauge(
    'The `max_backlog` of a queue, if set.',
    'new runs are rejected once this many are waiting or delayed',
    'job_name',
  ),
  carillon_queue_dropped_failures_total: {
    ...counter(
      'Failed runs that were deleted before anyone retried or discarded them.',
      '`limit`: the queue had too many failures; `age`: they were too old',
      'job_name',
      'reason',
    ),
    isStored: true,
  },
  carillon_queue_expired_total: {
    ...counter(
      'Runs that expired by their own `start_within` or `expires_in`.',
      'they are not kept as failures',
      'job_name',
    ),
    isStored: true,
  },
  carillon_queue_dropped_results_total: {
    ...counter(
      'Finished runs that were deleted early because the queue had too many.',
      'their results could no longer be fetched',
      'job_name',
    ),
    isStored: true,
  },
  carillon_queue_evicted_payloads_total: {
    ...counter(
      "Large payloads of finished runs that were deleted to stay within the queue's quota.",
      '`failed`: a retry of the run needs a new payload; `other`: the run had succeeded, or was cancelled or discarded',
      'job_name',
      'outcome',
    ),
    isStored: true,
  },
  carillon_queues_omitted: gauge(
    'Queues without metrics because of `--queue-metrics`.',
    'the queues with the fewest unfinished runs are omitted, unless they need attention',
  ),
  carillon_attention_jobs: gauge(
    'Jobs with a problem that nobody has acknowledged.',
    '0 on followers; `carillon run failures` lists them',
  ),
  carillon_nats_stream_lag_messages: transientGauge(
    "Messages that a job's JetStream consumer has not delivered yet, or that are not acknowledged.",
    'polled every 5 s; the largest, up to `--queue-metrics`',
    'job_name',
    'stream',
  ),
  carillon_job_attention: transientGauge(
    'A problem of a job that nobody has acknowledged: its number of attempts, runs, missed times or stream messages, or 1.',
    'the 5,000 most urgent; none with `--queue-metrics 0`',
    'job_name',
    'kind',
  ),
  carillon_cluster_problem: transientGauge(
    '1 for each current problem of the cluster itself.',
    'only on the leader; at most 100',
    'kind',
    'subject',
  ),
  carillon_workflow_runs_total: {
    ...counter(
      'Ended workflow runs, by root job.',
      'limited by `--queue-metrics`; a retried one counts again',
      'job_name',
      'state',
    ),
    isStored: true,
  },
};
