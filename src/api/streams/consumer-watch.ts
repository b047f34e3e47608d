/** Polls the leader's consumers for their lag, and keeps those that nobody pulls from expiring (`inactive_threshold`). */
import type { Clock } from '../../base/clock.ts';
import type { NatsJob } from '../state/job-entry.ts';
import type { NatsStream } from './nats-requests.ts';

const POLL_MS = 5_000;
/** A consumer is pulled at every second poll at most. */
const POLLS_PER_THRESHOLD = 8;
/** Further consumers wait for a later call. */
const POLLS_MAX = 200;

interface Watched {
  dueMs: number;
  deliveries?: number;
  lag?: number | undefined;
}

export class ConsumerWatch {
  readonly #clock: Clock;
  readonly #open: (job: NatsJob) => Promise<NatsStream>;
  #watched = new Map<string, Watched>();

  constructor(clock: Clock, open: (job: NatsJob) => Promise<NatsStream>) {
    this.#clock = clock;
    this.#open = open;
  }

  /** Unread and unacknowledged messages, if the last poll succeeded. */
  lagOf(job: NatsJob): number | undefined {
    return this.#watched.get(consumerKey(job))?.lag;
  }

  /** Starts the polls that are due, and forgets all other jobs. */
  poll(jobs: readonly NatsJob[]): void {
    const nowMs = this.#clock.monotonic();
    const all = jobs.map((job) => ({ job, watched: this.#watched.get(consumerKey(job)) ?? { dueMs: 0 } }));
    this.#watched = new Map(all.map(({ job, watched }) => [consumerKey(job), watched]));
    const due = all.filter(({ watched }) => watched.dueMs <= nowMs);
    due.sort((left, right) => left.watched.dueMs - right.watched.dueMs);
    for (const { job, watched } of due.slice(0, POLLS_MAX))
      this.#pollOne(job, watched, nowMs).catch(() => {
        // The job's reader reports the cause.
        watched.lag = undefined;
      });
  }

  async #pollOne(job: NatsJob, watched: Watched, nowMs: number): Promise<void> {
    const isFirst = watched.dueMs === 0;
    watched.dueMs = nowMs + POLL_MS;
    const stream = await this.#open(job);
    const info = await stream.consumer();
    watched.lag = info && info.num_pending + info.num_ack_pending;
    // The reader may be creating it.
    if (info === undefined && isFirst) watched.dueMs = nowMs;
    if (!info?.config.inactive_threshold) return;
    watched.dueMs = nowMs + Math.min(POLL_MS, info.config.inactive_threshold / 1e6 / POLLS_PER_THRESHOLD);
    const deliveries = info.delivered.consumer_seq;
    const isInactive = info.num_waiting === 0 && deliveries === (watched.deliveries ?? deliveries);
    watched.deliveries = deliveries;
    if (isInactive) await stream.keepAlive(info);
  }
}

export function consumerKey({ uid, stream }: NatsJob): string {
  return `${uid} ${stream}`;
}
