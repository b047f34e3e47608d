/** The rules for queue schedules that fall due. Times are from the wall clock. */
import { type Finding, groupBy } from './ledger.ts';

/** An attempt as its handler saw it. Older builds do not pass the key, so the payload identifies the schedule. */
export interface ScheduledDelivery {
  readonly run: string;
  readonly scheduledAtMs: number;
  readonly payload: string;
}

export interface QueueScheduleHistory {
  /** Fingerprints of the saved payloads, by key. */
  readonly payloads: ReadonlyMap<string, string>;
  readonly deliveries: readonly ScheduledDelivery[];
  readonly faultsEndMs: number;
}

export function checkQueueSchedules(history: QueueScheduleHistory): readonly Finding[] {
  const texts = silentSchedules(history).map((key) => `${key} did not fire after the faults`);
  const keys = new Map([...history.payloads].map(([key, payload]) => [payload, key]));
  for (const { run, payload } of history.deliveries)
    if (!keys.has(payload)) texts.push(`run ${run} has a payload that no schedule has: ${payload}`);
  const byTime = groupBy(
    history.deliveries,
    ({ payload, scheduledAtMs }) => `${keys.get(payload) ?? payload} at ${new Date(scheduledAtMs).toJSON()}`,
  );
  for (const [time, attempts] of byTime) {
    const runs = new Set(attempts.map(({ run }) => run));
    if (runs.size > 1) texts.push(`${time} ran as ${[...runs].join(', ')}`);
  }
  return texts.map((text) => ({ rule: 'schedules', text, circumstances: [] }));
}

/** The keys without a delivery for a scheduled time after the faults. */
export function silentSchedules({ payloads, deliveries, faultsEndMs }: QueueScheduleHistory): readonly string[] {
  const fired = new Set(
    deliveries.filter(({ scheduledAtMs }) => scheduledAtMs > faultsEndMs).map(({ payload }) => payload),
  );
  return [...payloads].filter(([, payload]) => !fired.has(payload)).map(([key]) => key);
}
