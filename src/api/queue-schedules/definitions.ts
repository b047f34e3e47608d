/** Operations on the schedules of a queue. A key is arbitrary text, such as `..` or `a/b`, so it is never in a path. */

import { pageOf } from '../common-schemas.ts';
import { PAST_FIRE, WHY } from '../job-schemas.ts';
import { JOB_OPERATIONS } from '../jobs/definitions.ts';
import { MISSING_QUEUE_PARAMS, type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo, plain, runKey, runType, yesOrNo } from '../query-parsers.ts';
import {
  BACKFILLED_SCHEDULES,
  MISSED_SCHEDULES,
  QUEUE_SCHEDULES,
  REMOVED_SCHEDULE,
  SAVED_SCHEDULES,
  SCHEDULE_LIST,
  SCHEDULES_MAX,
} from './schemas.ts';

export const SCHEDULE_KEY = { key: param(runKey, 'the key of the schedule; required') };
export const ONE_SCHEDULE = {
  ...SCHEDULE_KEY,
  type: param(runType, 'its run type; required if several types have the key, and no schedule without a type has it'),
};
const OF_TYPE = param(runType, 'only schedules of this run type');

const { from, to, also, as_scheduled } = JOB_OPERATIONS.missed.query;
export const MISSED_SELECTOR = {
  key: param(runKey, 'only the schedules with this key'),
  type: OF_TYPE,
  from,
  to,
  also,
  as_scheduled,
  cursor: param(runKey, 'the `next` of the previous response'),
};

export const QUEUE_SCHEDULE_OPERATIONS = {
  'queue-schedule': {
    does: 'creates or replaces schedules that enqueue runs, by key and type; if one is invalid, none is saved',
    role: 'runner',
    http: ['PUT /v1/queues/:job/schedules'],
    nats: 'queue.schedule',
    body: SCHEDULE_LIST,
    answer: SAVED_SCHEDULES,
    changes: 'jobs',
  },
  'queue-schedules': {
    does: 'lists the schedules of a queue, ordered by key',
    role: 'viewer',
    http: ['GET /v1/queues/:job/schedules'],
    nats: 'queue.schedules',
    query: {
      key: param(runKey, 'only the schedules with this key'),
      type: OF_TYPE,
      prefix: param(runKey, 'only keys that start with this text'),
      limit: param(numberUpTo(SCHEDULES_MAX), 'page size, at most 1000; default: 100'),
      cursor: param(plain, 'the `next` of the previous page'),
      ...MISSING_QUEUE_PARAMS,
    },
    answer: QUEUE_SCHEDULES,
    isRead: true,
  },
  'queue-unschedule': {
    does: 'removes the schedules with a key, and their outcomes; the runs that they have enqueued continue',
    role: 'runner',
    http: ['DELETE /v1/queues/:job/schedules'],
    nats: 'queue.unschedule',
    query: {
      ...SCHEDULE_KEY,
      type: param(runType, 'only the schedule of this run type; default: those of all types'),
      untyped: param(yesOrNo, '`true`: only the schedule without a type'),
    },
    answer: REMOVED_SCHEDULE,
    changes: 'jobs',
  },
  'queue-schedule-fires': {
    does: "lists the outcomes of a queue's schedule, newest first",
    role: 'viewer',
    http: ['GET /v1/queues/:job/schedules/fires'],
    nats: 'queue.schedule-fires',
    query: { ...ONE_SCHEDULE, ...JOB_OPERATIONS.fires.query },
    answer: pageOf(PAST_FIRE),
    isRead: true,
  },
  'queue-schedule-why': {
    does: "explains what happened at a scheduled time of a queue's schedule",
    role: 'viewer',
    http: ['GET /v1/queues/:job/schedules/why'],
    nats: 'queue.schedule-why',
    query: { ...ONE_SCHEDULE, ...JOB_OPERATIONS.why.query },
    answer: WHY,
    isRead: true,
  },
  'queue-schedule-missed': {
    does: "lists the times of a queue's schedules that did not run and have not been backfilled",
    role: 'viewer',
    http: ['GET /v1/queues/:job/schedules/missed'],
    nats: 'queue.schedule-missed',
    query: {
      ...MISSED_SELECTOR,
      limit: param(numberUpTo(SCHEDULES_MAX), 'a page ends with the key that reaches this many ranges; default: 100'),
    },
    answer: MISSED_SCHEDULES,
    isRead: true,
  },
  'queue-schedule-backfill': {
    does: 'enqueues up to 100 of the times that `queue-schedule-missed` lists, each once; repeat it until `next` is null',
    role: 'runner',
    http: ['POST /v1/queues/:job/schedules/backfill'],
    nats: 'queue.schedule-backfill',
    query: MISSED_SELECTOR,
    answer: BACKFILLED_SCHEDULES,
    changes: 'jobs',
  },
} as const satisfies Record<string, OperationDefinition>;
