/** The rules for a queue schedule that falls due. Times are from the wall clock. */
import type { Fire } from '../../helpers/fires.ts';
import type { ScheduledJob } from '../workload/schedules.ts';
import { checkFires } from './check-fires.ts';
import { timesOf } from './check-misses.ts';
import type { Finding } from './ledger.ts';

/** An attempt as its handler saw it. */
export interface ScheduledDelivery {
  readonly run: string;
  readonly scheduledAtMs: number;
  readonly payload: string;
}

export interface QueueScheduleHistory extends ScheduledJob {
  /** The fingerprint of the saved payload. */
  readonly payload: string;
  /** Oldest first. They must cover the times from `firstMs` to `untilMs`. */
  readonly fires: readonly Fire[];
  readonly untilMs: number;
  readonly deliveries: readonly ScheduledDelivery[];
  /** The scheduled times of the runs that the cluster reports as failed, as it does after a lost attempt. */
  readonly failedTimes: readonly number[];
  readonly faultsEndMs: number;
}

export function checkQueueSchedule(history: QueueScheduleHistory): readonly Finding[] {
  const { name, fires, untilMs } = history;
  const own = [...checkDeliveries(history)].map((text) => `${name}: ${text}`);
  const chain = checkFires({ job: history, fires, starts: [], untilMs });
  return [...chain, ...own].map((text) => ({ rule: 'schedules', text, circumstances: [] }));
}

function* checkDeliveries(history: QueueScheduleHistory): Iterable<string> {
  const { deliveries, failedTimes, faultsEndMs } = history;
  if (deliveries.every(({ scheduledAtMs }) => scheduledAtMs <= faultsEndMs)) yield 'did not fire after the faults';
  for (const { run, payload } of deliveries)
    if (payload !== history.payload) yield `run ${run} has another payload: ${payload}`;
  const byTime = Map.groupBy(deliveries, ({ scheduledAtMs }) => new Date(scheduledAtMs).toJSON());
  for (const [time, attempts] of byTime) {
    const runs = new Set(attempts.map(({ run }) => run));
    if (runs.size > 1) yield `${time} ran as ${[...runs].join(', ')}`;
  }
  for (const [atMs, { outcome, made_up: isBackfilled }] of timesOf(history)) {
    const time = new Date(atMs).toJSON();
    if (outcome !== 'ran' && !isBackfilled) {
      if (byTime.has(time)) yield `${time} ran, but is recorded as ${outcome}`;
    } else if (!byTime.has(time) && !failedTimes.includes(atMs))
      yield `${time} is recorded as run, but has neither a delivery nor a failed run`;
  }
}
