/** A queue is an ordinary job. These operations create one with queue defaults, and show any job as a queue. */

import { anything, mapOf } from '../../base/json/shape.ts';
import { LABELS, MISSING_QUEUE_PARAMS, type OperationDefinition, PAGE, param } from '../operation-definition.ts';
import { endOf, numberUpTo, oneOf, past, plain, yesOrNo } from '../query-parsers.ts';
import { QUEUE_PERIOD, QUEUES, SAVED_QUEUE, WHOLE_QUEUE } from './schemas.ts';

export const QUEUES_MAX = 1_000;

export const QUEUE_OPERATIONS = {
  queues: {
    does: 'lists queues: jobs with the `worker` executor or `on_pause: hold`, and jobs with a backlog or kept failures',
    role: 'viewer',
    http: ['GET /v1/queues'],
    nats: 'queue.list',
    query: {
      metadata: LABELS,
      q: param(plain, 'a case-insensitive substring of the name or display name'),
      idle_scheduled: param(yesOrNo, '`false`: omit scheduled jobs that are listed only for their `on_pause: hold`'),
      scheduled: param(yesOrNo, '`false`: omit all scheduled jobs and workflow steps that workers do not run'),
      _sort: param(
        oneOf('name', 'backlog', 'oldest', 'attention'),
        '`backlog`: the most unfinished runs first; `oldest`: the longest wait first; `attention`: queues with unacknowledged problems first, then by name; default: `name`',
      ),
      _start: PAGE._start,
      _end: { ...PAGE._end, meaning: 'index after the last item; a page has at most 1000' },
    },
    answer: QUEUES,
    isRead: true,
  },
  queue: {
    does: 'shows any job as a queue, with its workers and the recent history of its depth and throughput',
    role: 'viewer',
    http: ['GET /v1/queues/:job'],
    nats: 'queue.get',
    query: MISSING_QUEUE_PARAMS,
    answer: WHOLE_QUEUE,
    isRead: true,
  },
  'queue-history': {
    does: 'shows the depth, throughput, errors and latency of a queue: by minute for 3 hours, by 10 minutes for 2 days, and by hour for 14 days',
    role: 'viewer',
    http: ['GET /v1/queues/:job/history'],
    nats: 'queue.history',
    query: {
      since: param(past, 'the start of the period; default: 24 hours before its end'),
      until: param(endOf(past), 'the end of the period; default: now'),
      points: param(
        numberUpTo(1_000),
        'roughly the maximum number of intervals, each at most a day long; default: 400',
      ),
    },
    answer: QUEUE_PERIOD,
    isRead: true,
  },
  'queue-put': {
    does: 'creates a job with queue defaults, or sets the given fields of an existing job; any change needs the role `operator`',
    role: 'runner',
    http: ['PUT /v1/queues/:job'],
    nats: 'queue.put',
    body: mapOf(
      anything(),
      'job fields, all optional. Maps are merged entry by entry, and null resets a field or removes an entry',
    ),
    answer: SAVED_QUEUE,
    changes: 'jobs',
  },
} as const satisfies Record<string, OperationDefinition>;
