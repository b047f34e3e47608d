import {
  bool,
  decimal,
  integer,
  listOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { BLOCKERS } from '../../jobs/runs/blockers.ts';
import { PAUSE, PAUSED_TYPE } from '../common-schemas.ts';

const COUNTS = {
  waiting: integer('runs that are due but cannot start yet'),
  delayed: integer('runs whose start time is in the future'),
  retrying: integer('runs in the backoff before a retry'),
  running: integer('runs with an attempt in progress'),
  failed: integer('failed runs that are kept until they are retried or discarded'),
};

export const LISTED_TYPES_MAX = 20;

const QUEUE_FIELDS = {
  name: text('the name of its job'),
  displayname: text('its display name'),
  executor: text('its executor'),
  ...COUNTS,
  expired: optional(integer('runs that expired by their own `start_within` or `expires_in`, in total; absent if none')),
  demand: optional(
    integer(
      'for autoscalers: `waiting` without the runs of paused types, or 0 while the job is paused, disabled, in a blackout or quarantined',
    ),
  ),
  max_backlog: orNull(integer('the `max_backlog` of the job, if set')),
  waiting_since: orNull(time('when the oldest waiting run started waiting')),
  in_per_minute: orNull(decimal('new runs per minute, over the last minute; null until this server has measured it')),
  out_per_minute: orNull(decimal('finished runs per minute, likewise')),
  drain_ms: orNull(
    integer(
      'the time until no run waits, at these rates; null if the backlog is not shrinking, is held, or has runs that no worker takes',
    ),
  ),
  workers: integer('connected workers that handle the job; up to 5 s old with more than 1,000 nodes'),
  slots: integer('their slots in total'),
  types_without_worker: optional(
    listOf(
      text(),
      `up to ${LISTED_TYPES_MAX} types of waiting runs that none of these workers takes; \`""\` for runs without a type`,
    ),
  ),
  blocked_by: optional(word(BLOCKERS, 'what the oldest waiting run is waiting for')),
  why: optional(text('the same in words')),
  wait_phrase: optional(text('the same as a phrase to follow "waiting", without the runs that hold a limit')),
  paused: orNull(PAUSE, 'the pause that applies to the job, if any'),
  paused_types: optional(listOf(PAUSED_TYPE, 'the types that are paused individually; absent if none')),
  disabled: bool('whether the job is disabled'),
};

export const QUEUE = object(QUEUE_FIELDS, 'Queue');
export type Queue = ValueOf<typeof QUEUE>;

export const QUEUES = object(
  { items: listOf(QUEUE, 'one page of queues'), total: integer('the number of matching queues, on all pages') },
  'Queues',
);
export type Queues = ValueOf<typeof QUEUES>;

const QUEUE_SAMPLE = object(
  {
    at: time('when the sample was taken'),
    ...COUNTS,
    in_per_minute: decimal('new runs per minute since the previous sample'),
    out_per_minute: decimal('finished runs per minute, likewise'),
    failed_per_minute: decimal('failed attempts per minute, including those that are retried'),
  },
  'QueueSample',
);
export type QueueSample = ValueOf<typeof QUEUE_SAMPLE>;

const QUEUE_INTERVAL = object(
  {
    at: time('the start of the interval'),
    waiting: integer('the peak number of waiting runs'),
    delayed: integer('the peak number of delayed runs'),
    retrying: integer('the peak number of runs in backoff'),
    running: integer('the peak number of running runs'),
    enqueued: integer('new runs'),
    finished: integer('finished runs, with any outcome'),
    failed_attempts: integer('failed attempts, including those that were retried'),
    in_per_minute: decimal('`enqueued` per minute'),
    out_per_minute: decimal('`finished` per minute'),
    failed_per_minute: decimal('`failed_attempts` per minute'),
    mean_wait_ms: orNull(integer('the mean time from being due to the first attempt; null if no run started')),
    max_wait_ms: orNull(integer('the longest of these waits')),
    mean_duration_ms: orNull(integer('the mean duration of the attempts that finished; null if none did')),
    max_duration_ms: orNull(integer('the longest of these durations')),
  },
  'QueueInterval',
);
export type QueueInterval = ValueOf<typeof QUEUE_INTERVAL>;

export const QUEUE_PERIOD = object(
  {
    recorded: bool('false for ephemeral jobs, and for scheduled or dependent jobs that are not queues'),
    since: time('the start of the period, rounded down, and at most 14 days ago'),
    until: time('its end'),
    step_ms: integer('the length of an interval'),
    items: listOf(QUEUE_INTERVAL, 'oldest first, without gaps, from the first recorded activity of the queue'),
    summary: orNull(QUEUE_INTERVAL, 'all items as one interval; null if there are none'),
  },
  'QueuePeriod',
);
export type QueuePeriod = ValueOf<typeof QUEUE_PERIOD>;

const QUEUE_WORKER = object(
  {
    id: text('its node ID'),
    name: text('its name'),
    slots: integer('the maximum number of concurrent attempts'),
    running: integer('its attempts in progress, of all its jobs'),
    stalled: optional(bool('`true`: it is blocked by a handler, and receives no new work')),
    types: optional(listOf(text(), 'the run types that it has declared for this job; absent if it takes all')),
  },
  'QueueWorker',
);
export type QueueWorker = ValueOf<typeof QUEUE_WORKER>;

export const WHOLE_QUEUE = object(
  {
    ...QUEUE_FIELDS,
    schedules: integer('how many schedules it has'),
    worker_list: listOf(QUEUE_WORKER, 'the connected workers'),
    history: listOf(
      QUEUE_SAMPLE,
      'oldest first: every 5 s for the last 5 minutes, and every minute for 3 hours; kept in the memory of this server',
    ),
  },
  'WholeQueue',
);
export type WholeQueue = ValueOf<typeof WHOLE_QUEUE>;

export const SAVED_QUEUE = object(
  {
    name: text('the name of its job'),
    outcome: word(['created', 'updated', 'unchanged'], 'what the request did'),
    changed: listOf(text(), 'the fields of an existing job that were changed'),
  },
  'SavedQueue',
);
export type SavedQueue = ValueOf<typeof SAVED_QUEUE>;
