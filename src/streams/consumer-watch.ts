/**
 * Polls the leader's consumers for their lag, samples their backlogs, and keeps those that nobody pulls from expiring
 * (`inactive_threshold`).
 */
import type { ConsumerInfo } from '@nats-io/jetstream';
import type { Clock } from '../base/clock.ts';
import type { NatsJob } from '../api/state/job-entry.ts';
import { ConsumerHistory } from './consumer-history.ts';
import { controlKindOf } from './nats-features.ts';
import { positionAt } from './nats-gaps.ts';
import type { NatsStream } from './nats-requests.ts';

const POLL_MS = 5_000;
/** A consumer is pulled at every second poll at most. */
const POLLS_PER_THRESHOLD = 8;
/** Further consumers wait for a later call. */
const POLLS_MAX = 200;
/** Older samples of a consumer are forgotten. */
const SAMPLES_MAX = 16;

interface Watched {
  dueMs: number;
  deliveries?: number;
  lag?: number | undefined;
  isPaused?: boolean;
  readonly history: ConsumerHistory;
}

export class ConsumerWatch {
  readonly #clock: Clock;
  readonly #open: (job: NatsJob) => Promise<NatsStream>;
  readonly #onPause: (job: NatsJob) => void;
  #watched = new Map<string, Watched>();

  constructor(clock: Clock, open: (job: NatsJob) => Promise<NatsStream>, onPause: (job: NatsJob) => void) {
    this.#onPause = onPause;
    this.#clock = clock;
    this.#open = open;
  }

  /** Unread and unacknowledged messages, if the last poll succeeded. */
  lagOf(job: NatsJob): number | undefined {
    return this.#watched.get(consumerKey(job))?.lag;
  }

  historyOf(job: NatsJob): ConsumerHistory {
    return this.#watchedOf(job).history;
  }

  #watchedOf(job: NatsJob): Watched {
    return this.#watched.get(consumerKey(job)) ?? { dueMs: 0, history: new ConsumerHistory() };
  }

  /** Starts the polls that are due, and forgets all other jobs. */
  poll(jobs: readonly NatsJob[]): void {
    const nowMs = this.#clock.monotonic();
    const all = jobs.map((job) => ({ job, watched: this.#watchedOf(job) }));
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
    const { history } = watched;
    const askedMs = this.#clock.now();
    const info = await stream.consumer();
    if (info === undefined) history.noteMissing(this.#clock.now());
    else history.notePresent(info, askedMs);
    if (info?.paused && !watched.isPaused) this.#onPause(job);
    watched.isPaused = info?.paused === true;
    // A failure must not prevent the keep-alive.
    if (info !== undefined) await sampleBacklog(stream, info, watched, askedMs).catch(() => {});
    watched.lag = info && info.num_pending + info.num_ack_pending;
    // The reader may be creating it.
    if (info === undefined && isFirst) watched.dueMs = nowMs;
    if (!info?.config.inactive_threshold) return;
    watched.dueMs = nowMs + Math.min(POLL_MS, info.config.inactive_threshold / 1e6 / POLLS_PER_THRESHOLD);
    const deliveries = info.delivered.consumer_seq;
    const isInactive = info.num_waiting === 0 && deliveries === (watched.deliveries ?? deliveries);
    watched.deliveries = deliveries;
    if (!isInactive) return;
    await stream.keepAlive(info);
    history.noteActive(askedMs);
  }
}

async function sampleBacklog(
  stream: NatsStream,
  info: ConsumerInfo,
  { history, lag }: Watched,
  nowMs: number,
): Promise<void> {
  if (info.num_pending + info.num_ack_pending === 0) return;
  const streamInfo = await stream.info();
  const end = info.num_pending > 0 ? streamInfo.state.last_seq : info.delivered.stream_seq;
  if (end > (history.backlogEnd?.sequence ?? 0)) history.backlogEnd = positionAt(streamInfo, end, nowMs);
  const last = history.samples.at(-1);
  const isSampled = last !== undefined && last.sequence > info.delivered.stream_seq && lag;
  if (info.num_pending === 0 || isSampled) return;
  const message = await stream.nextUndelivered(info);
  if (message === undefined || controlKindOf(message, streamInfo.config) !== undefined) return;
  const sample = { sequence: message.seq, storedMs: message.time.getTime(), subject: message.subject };
  history.samples = [...history.samples, sample].slice(-SAMPLES_MAX);
}

export function consumerKey({ uid, stream }: NatsJob): string {
  return `${uid} ${stream}`;
}
