/** Metrics per queue. Only the leader exports them, so each series appears once. */

import type { Clock } from '../../base/clock.ts';
import type { Sample, SeriesSets } from '../../base/telemetry.ts';
import { hasPauseEnded } from '../../jobs/pause.ts';
import type { Backend } from '../../api/backend.ts';
import type { QueueView } from '../../api/queues/list-queues.ts';
import { clusterNow } from '../../api/request.ts';

interface QueueMetricsOptions {
  readonly backend: Pick<Backend, 'queues' | 'cluster'>;
  readonly clock: Pick<Clock, 'now'>;
  readonly metrics: SeriesSets;
  readonly isLeader: () => boolean;
  /** How many queues get series, those with the most unfinished runs first. */
  readonly queuesMax: number;
  /** The UIDs of jobs that need attention. Their queues get series in addition. */
  readonly urgent?: ReadonlySet<string>;
}

const STATES = ['waiting', 'delayed', 'retrying', 'running', 'failed'] as const;

const SERIES: Readonly<Record<string, (queue: QueueView, nowMs: number, clusterMs: number) => readonly Sample[]>> = {
  carillon_queue_runs: ({ figures }) => STATES.map((state) => ({ labels: { state }, value: figures[state] })),
  carillon_queue_oldest_waiting_seconds: ({ oldest }, nowMs) =>
    only((nowMs - (oldest?.waitingSinceMs ?? nowMs)) / 1_000),
  carillon_queue_drain_seconds: ({ figures, flow }) => {
    const drainMs = figures.waiting === 0 ? 0 : (flow?.drainMs ?? null);
    return drainMs === null ? [] : only(drainMs / 1_000);
  },
  carillon_queue_enqueued_total: ({ figures }) => only(figures.enqueued),
  carillon_queue_finished_total: ({ figures }) => only(figures.finished),
  carillon_queue_failed_attempts_total: ({ figures }) => only(figures.errors),
  carillon_queue_workers: ({ job, workers }) => (job.job.executor === 'worker' ? only(workers.length) : []),
  carillon_queue_paused: ({ job: { job, paused } }, _nowMs, clusterMs) =>
    only(Number(job.disabled || (paused != null && !hasPauseEnded(paused, clusterMs)))),
  carillon_queue_max_backlog: ({ job: { job } }) => (job.maxBacklog == null ? [] : only(job.maxBacklog)),
  carillon_queue_dropped_failures_total: ({ status }) => [
    { labels: { reason: 'limit' }, value: status.droppedFailures },
    { labels: { reason: 'age' }, value: status.expiredFailures },
  ],
  carillon_queue_expired_total: ({ status }) => only(status.expiredRuns),
  carillon_queue_dropped_results_total: ({ status }) => only(status.droppedResults),
  carillon_queue_evicted_payloads_total: ({ status }) => [
    { labels: { outcome: 'failed' }, value: status.evictedFailedPayloads },
    { labels: { outcome: 'other' }, value: status.evictedOtherPayloads },
  ],
};

/** Called before each scrape. */
export async function refreshQueueMetrics(options: QueueMetricsOptions): Promise<void> {
  const { backend, clock, metrics, isLeader, queuesMax, urgent = new Set() } = options;
  const isExported = queuesMax > 0 && isLeader();
  const filter = { metadata: {}, text: '', sort: 'backlog', start: 0, end: queuesMax, isLasting: true } as const;
  const { items: busiest, total } = isExported ? await backend.queues.list(filter) : { items: [], total: 0 };
  const uids = new Set(urgent);
  for (const { job } of busiest) uids.delete(job.uid);
  const others =
    total > queuesMax && uids.size > 0 ? await backend.queues.list({ ...filter, uids, end: uids.size }) : undefined;
  const items = [...busiest, ...(others?.items ?? [])];
  const [nowMs, clusterMs] = [clock.now(), clusterNow(options)];
  for (const [name, samplesOf] of Object.entries(SERIES)) {
    const samples = items.flatMap((queue) =>
      samplesOf(queue, nowMs, clusterMs).map(({ labels, value }) => ({
        labels: { job_name: queue.job.job.name, ...labels },
        value,
      })),
    );
    metrics.replace(name, samples);
  }
  metrics.replace('carillon_queues_omitted', only(Math.max(0, total - items.length)));
}

/** Every server exports this total. The number of timers would also count reserved keys and finished batches. */
export async function refreshDelayedRuns(
  backend: { delayedRuns(): Promise<number> },
  metrics: SeriesSets,
): Promise<void> {
  metrics.replace('carillon_delayed_runs', only(await backend.delayedRuns()));
}

function only(value: number): readonly Sample[] {
  return [{ labels: {}, value }];
}
