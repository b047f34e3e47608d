/** The stored history of a queue: what happened in each interval, at three resolutions. Idle intervals are not stored. */

import { HOUR_MS, MINUTE_MS } from '../../../base/time-units.ts';
import type { Job } from '../../../jobs/job.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { runCounts } from './run-counts.ts';
import type { StatusRow } from './status-row.ts';

export type Depth = readonly [waiting: number, delayed: number, retrying: number, running: number];
/** `expired` is absent if it is 0. */
export type Flow = readonly [enqueued: number, finished: number, failedAttempts: number, expired?: number];
export type Latency = readonly [count: number, sumMs: number, maxMs: number];

/** A tuple, because a queue has hundreds. `before` is also the depth of the idle time that precedes `firstMs`. */
export type Activity = readonly [
  firstMs: number,
  before: Depth,
  peak: Depth,
  flow: Flow,
  wait: Latency,
  duration: Latency,
];

/** `activity/<uid>`: the newest interval of each resolution. It does not include the finer ones yet. */
export interface ActivityRow {
  readonly type: 'activity';
  readonly sinceMs: number;
  readonly open: readonly Activity[];
  /** Runs that have ended, but whose results are not logged yet. */
  readonly unlogged?: number;
}

/** `activity/<uid>/<step in ms>/<slot>`: closed intervals, oldest first. The slots of a resolution form a ring. */
export interface ActivityPageRow {
  readonly type: 'activity-page';
  readonly intervals: readonly Activity[];
}

export interface Resolution {
  readonly stepMs: number;
  readonly keptMs: number;
  readonly pageMs: number;
  readonly slots: number;
}

const INTERVALS_PER_PAGE = 12;
export const HISTORY_MS = 14 * 24 * HOUR_MS;

/** Finest first. These are part of the data format. */
export const RESOLUTIONS: readonly Resolution[] = [
  resolution(MINUTE_MS, 3 * HOUR_MS),
  resolution(10 * MINUTE_MS, 48 * HOUR_MS),
  resolution(HOUR_MS, HISTORY_MS),
];

function resolution(stepMs: number, keptMs: number): Resolution {
  const pageMs = INTERVALS_PER_PAGE * stepMs;
  return { stepMs, keptMs, pageMs, slots: keptMs / pageMs + 1 };
}

export const NO_LATENCY: Latency = [0, 0, 0];

/** Queues, and jobs that run only on request. There may be a million others, and their fires are their history. */
export function recordsActivity(job: Job): boolean {
  if (job.ephemeral) return false;
  if (job.executor === 'worker' || job.onPause === 'hold') return true;
  return job.schedule === '@manually' && triggersOf(job).parents.length === 0;
}

export function depthOf(status: StatusRow, unlogged = 0): Depth {
  const { waiting, delayed, retrying, running } = runCounts(status);
  return [waiting, delayed, retrying, running - Math.min(unlogged, running)];
}

export function mergeActivity([firstMs, before, peak, flow, wait, duration]: Activity, later: Activity): Activity {
  const [, , laterPeak, [enqueued, finished, failed, expired = 0], laterWait, laterDuration] = later;
  const sum = flowOf(flow[0] + enqueued, flow[1] + finished, flow[2] + failed, (flow[3] ?? 0) + expired);
  return [
    firstMs,
    before,
    peakOf(peak, laterPeak),
    sum,
    mergeLatency(wait, laterWait),
    mergeLatency(duration, laterDuration),
  ];
}

export function flowOf(enqueued: number, finished: number, failedAttempts: number, expired: number): Flow {
  return expired === 0 ? [enqueued, finished, failedAttempts] : [enqueued, finished, failedAttempts, expired];
}

export function peakOf(one: Depth, other: Depth): Depth {
  const { max } = Math;
  return [max(one[0], other[0]), max(one[1], other[1]), max(one[2], other[2]), max(one[3], other[3])];
}

function mergeLatency(one: Latency, other: Latency): Latency {
  return [one[0] + other[0], one[1] + other[1], Math.max(one[2], other[2])];
}

export function startOfInterval(atMs: number, lengthMs: number): number {
  return Math.floor(atMs / lengthMs) * lengthMs;
}
