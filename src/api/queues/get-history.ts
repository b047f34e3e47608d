import { DAY_MS, MINUTE_MS } from '../../base/time-units.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import {
  type Activity,
  HISTORY_MS,
  type Latency,
  mergeActivity,
  recordsActivity,
} from '../../scheduler/state/model/activity-rows.ts';
import { unknownJob } from '../problem.ts';
import { invalidField, readFields } from '../query.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, indexHeader, jobWallClock } from '../request.ts';
import { activityPeriod } from '../state/queue-activity.ts';
import { QUEUE_OPERATIONS } from './definitions.ts';
import type { QueueInterval, QueuePeriod } from './schemas.ts';

const POINTS_DEFAULT = 400;

export async function getHistory(context: ApiContext, { name, query }: ApiRequest): Promise<ApiResponse> {
  const { since, until, points = POINTS_DEFAULT } = readFields(QUEUE_OPERATIONS['queue-history'].query, query);
  const clock = await jobWallClock(context, name);
  const toMs = until?.(clock) ?? clock.nowMs;
  const fromMs = since?.(clock) ?? toMs - DAY_MS;
  if (fromMs > toMs)
    throw invalidField('since', query['since'], "a past time before 'until'", 'is after the end of the period');
  if (toMs < clock.nowMs - HISTORY_MS)
    throw invalidField('until', query['until'], 'a time in the last 14 days', 'is older than the history');
  const period = activityPeriod(fromMs, toMs, points, clock.nowMs);
  const queue = await context.backend.queues.get(name, period);
  if (queue === undefined) throw unknownJob(name);
  const { sinceMs, untilMs, stepMs } = period;
  const recorded = recordsActivity(queue.job.job);
  const intervals = recorded ? queue.activity : [];
  const body: QueuePeriod = {
    recorded,
    since: writeInstant(sinceMs),
    until: writeInstant(untilMs),
    step_ms: stepMs,
    items: intervals.map((interval) => writeInterval(interval, Math.min(interval[0] + stepMs, untilMs))),
    summary: intervals.length === 0 ? null : writeInterval(intervals.reduce(mergeActivity), untilMs),
  };
  return { status: 200, headers: indexHeader(queue.index), body };
}

function writeInterval([atMs, , peak, flow, wait, duration]: Activity, endMs: number): QueueInterval {
  const [waiting, delayed, retrying, running] = peak;
  const [enqueued, finished, failed] = flow;
  // The first seconds of an interval are not extrapolated.
  const rate = (count: number): number => Math.round((1_000 * count) / Math.max(1, (endMs - atMs) / MINUTE_MS)) / 1_000;
  return {
    ...{ at: writeInstant(atMs), waiting, delayed, retrying, running, enqueued, finished, failed_attempts: failed },
    ...{ in_per_minute: rate(enqueued), out_per_minute: rate(finished), failed_per_minute: rate(failed) },
    ...{ mean_wait_ms: meanOf(wait), max_wait_ms: maxOf(wait) },
    ...{ mean_duration_ms: meanOf(duration), max_duration_ms: maxOf(duration) },
  };
}

function meanOf([count, sumMs]: Latency): number | null {
  return count === 0 ? null : Math.round(sumMs / count);
}

function maxOf([count, , maxMs]: Latency): number | null {
  return count === 0 ? null : maxMs;
}
