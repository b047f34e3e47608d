/** The typed options of a queue's schedules, and the requests that save them. */

import type { JobDocument } from '../api/job-schemas.ts';
import {
  type QueueSchedule,
  type SavedSchedules,
  SCHEDULES_MAX,
  type ScheduleDocument,
} from '../api/queue-schedules/schemas.ts';
import type { INHERITED_OPTIONS } from './inherited-options.ts';
import { type CallOptions, type Duration, type RunOptions, serializeRun, withUnits } from './options.ts';
import { checkedParts } from './request-parts.ts';
import type { OperationCaller } from './typed-call.ts';

export interface ScheduleOptions<Payload = unknown>
  extends Pick<RunOptions, (typeof INHERITED_OPTIONS)[number] | 'type'>,
    Partial<Pick<JobDocument, 'calendars' | 'on_closed' | 'clock_change' | 'catch_up'>> {
  /** Words such as `daily at 8am`, a cron expression such as `0 8 * * *`, or `@every 1h`, or `@at` and a time. */
  readonly schedule: string;
  /** Such as `Asia/Tokyo`. Default: the time zone of the queue. */
  readonly timezone?: string | undefined;
  /** Follow the queue's time zone, calendars, DST rule, jitter, catch-up policy and `concurrency: forbid`. Default: true. */
  readonly inherit?: boolean | undefined;
  /** The payload of each run. */
  readonly payload?: Payload;
  /** The maximum delay after the scheduled time. Each key gets a fixed delay. */
  readonly jitter?: Duration | null | undefined;
  readonly catch_up_within?: Duration | null | undefined;
  readonly starts_at?: Date | string | null | undefined;
  readonly expires_at?: Date | string | null | undefined;
}

/** One schedule for `scheduleMany`. */
export interface KeyedSchedule<Payload = unknown> extends ScheduleOptions<Payload> {
  readonly key: string;
}

export type ListedSchedule<Payload = unknown> = Omit<QueueSchedule, 'payload'> & { readonly payload?: Payload };

export type ScheduleOutcome = SavedSchedules['schedules'][number]['outcome'];

export async function saveSchedules(
  connection: OperationCaller,
  name: string,
  all: readonly KeyedSchedule[],
  { signal }: CallOptions,
): Promise<readonly ScheduleOutcome[]> {
  const outcomes: ScheduleOutcome[] = [];
  for (const schedules of checkedParts(all.map(serializeSchedule), SCHEDULES_MAX, 'schedules')) {
    const saved = await connection.call('queue-schedule', { name, body: { name, schedules }, signal });
    outcomes.push(...saved.schedules.map(({ outcome }) => outcome));
  }
  return outcomes;
}

/** Dates become text when the request is written as JSON. */
function serializeSchedule(schedule: KeyedSchedule): ScheduleDocument {
  return withUnits(serializeRun({ ...schedule }), ['jitter', 'catch_up_within']) as ScheduleDocument;
}
