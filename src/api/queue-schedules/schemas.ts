/** The shapes of a queue's schedules. Their fields are those of jobs and of enqueue requests. */
import {
  anything,
  bool,
  integer,
  listOf,
  object,
  optional,
  orNull,
  type Shape,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { JOB_DOCUMENT, type JobDocument } from '../job-schemas.ts';
import { INHERITED_OPTIONS } from '../runs/inherited-options.ts';

/** In one request or page. */
export const SCHEDULES_MAX = 1_000;

function asInJob<Name extends keyof JobDocument>(name: Name): Shape<JobDocument[Name]> & { readonly isOptional: true } {
  return { schema: { ...JOB_DOCUMENT.schema.properties?.[name], description: 'as in a job' }, isOptional: true };
}

export const TIMING = {
  schedule: text('a cron expression, `@every` or `@at`; words such as `daily at 8am` are stored as one of these'),
  timezone: optional(text('default: the time zone of the queue')),
  calendars: asInJob('calendars'),
  on_closed: asInJob('on_closed'),
  clock_change: asInJob('clock_change'),
  jitter: asInJob('jitter'),
  starts_at: asInJob('starts_at'),
  expires_at: asInJob('expires_at'),
  catch_up: asInJob('catch_up'),
  catch_up_within: asInJob('catch_up_within'),
};

const INHERIT_MEANING =
  "follow the queue's time zone, calendars, DST rule, jitter and catch-up policy, except for those set here; if the queue's concurrency is forbid, skip a time while this schedule's previous run is active. On by default";

const KEY = text('identifies the schedule among those of its queue and type: any text of up to 255 bytes');

export const SCHEDULE_FIELDS = {
  key: KEY,
  ...TIMING,
  payload: optional(anything('the payload of each run, at most 64 KiB; it never refers to secrets')),
  ...INHERITED_OPTIONS,
  inherit: optional(bool(INHERIT_MEANING)),
};

const SCHEDULE_DOCUMENT = object(SCHEDULE_FIELDS, 'ScheduleDocument');
export type ScheduleDocument = ValueOf<typeof SCHEDULE_DOCUMENT>;

export const SCHEDULE_LIST = object({
  name: optional(text('over NATS, the name of the queue')),
  schedules: listOf(SCHEDULE_DOCUMENT, `1 to ${SCHEDULES_MAX} schedules that differ in key or type`),
  keep_next: optional(
    bool(
      'align each `@every` interval with the time in its `next`, as a listed schedule has it, and keep the days of each cycle',
    ),
  ),
});

export const SAVED_SCHEDULES = object(
  { schedules: listOf(object({ key: KEY, outcome: word(['created', 'updated', 'unchanged']) }), 'in request order') },
  'SavedSchedules',
);
export type SavedSchedules = ValueOf<typeof SAVED_SCHEDULES>;

const QUEUE_SCHEDULE = object(
  {
    ...SCHEDULE_FIELDS,
    timezone: text('the time zone in effect; empty if it is inherited'),
    zone: optional(text('with `inherit`, the time zone in effect')),
    next: orNull(time('the next scheduled time, without jitter; null if there is none')),
  },
  'QueueSchedule',
);
export type QueueSchedule = ValueOf<typeof QUEUE_SCHEDULE>;

export const QUEUE_SCHEDULES = object(
  {
    items: listOf(QUEUE_SCHEDULE, 'ordered by key'),
    next: orNull(text('the `cursor` of the next page; null on the last page')),
    total: integer('how many schedules the queue has, whatever the filter'),
  },
  'QueueSchedules',
);
export type QueueSchedules = ValueOf<typeof QUEUE_SCHEDULES>;

export const REMOVED_SCHEDULE = object(
  { key: KEY, removed: bool('false if there was no such schedule') },
  'RemovedSchedule',
);
export type RemovedSchedule = ValueOf<typeof REMOVED_SCHEDULE>;

const NEXT_STEP = orNull(text('the `cursor` of the next request, even if this one found nothing; null at the end'));

export const MISSED_SCHEDULES = object(
  {
    items: listOf(
      object({
        key: KEY,
        type: optional(text('the run type of the schedule')),
        first: time('the first scheduled time of the range'),
        last: time('its last scheduled time'),
        count: integer('the number of times'),
        outcome: word(['missed', 'skipped'], 'their outcome'),
        reason: text('why they did not run'),
      }),
      'ordered by key, then newest first',
    ),
    next: NEXT_STEP,
    from: time('the start of the period'),
    to: time('the end of the period'),
    held_since: optional(time('since when a full backlog has held back due times, which have no outcome yet')),
    others: object({
      paused: integer('times that `also=paused` would add to this page'),
      restored: integer('times that `also=restored` would add'),
      skipped: integer('times that `also=skipped` would add'),
      earlier: integer('missed times before the period'),
      dropped: integer('missed times that were dropped from histories that no longer cover the period'),
    }),
  },
  'MissedSchedules',
);
export type MissedSchedules = ValueOf<typeof MISSED_SCHEDULES>;

export const BACKFILLED_SCHEDULES = object(
  {
    enqueued: integer('the number of runs that this request enqueued'),
    next: NEXT_STEP,
    full: orNull(text('why there is no room for more runs now; wait before the next request')),
  },
  'BackfilledSchedules',
);
export type BackfilledSchedules = ValueOf<typeof BACKFILLED_SCHEDULES>;
