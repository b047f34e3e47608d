/** Carillon's own job fields for jobs that serve as queues: backlog, ordering, delivery and kept failures. */

import { choice, count } from '../values/field-types.ts';
import { field } from './field.ts';

export const BACKLOG_MAX = 100_000_000;

export const QUEUE_FIELDS = {
  maxBacklog: field({
    json: 'max_backlog',
    kind: count(1, BACKLOG_MAX),
    standard: null,
    standardText: '90,000 waiting and 2,000,000 delayed runs',
    meaning:
      'how many runs of the job may be waiting or delayed. At this number new runs are rejected, and scheduled times are `missed: shed`',
    level: 10,
  }),
  priorityOrder: field({
    json: 'priority_order',
    kind: choice('aging', 'strict'),
    standard: 'aging',
    meaning:
      "how `priority` orders the job's waiting runs. `aging`: each level is worth one minute of waiting. `strict`: a higher priority always goes first",
    level: 10,
  }),
  onPause: field({
    json: 'on_pause',
    kind: choice('run', 'hold'),
    standard: 'run',
    meaning:
      'what happens to manual and enqueued runs that arrive during a pause. `run`: they start. `hold`: they are accepted, and wait until the pause ends',
    level: 10,
  }),
  releaseLimits: field({
    json: 'release_limits',
    kind: choice('after-run', 'after-attempt'),
    standard: 'after-run',
    meaning:
      'when a run releases its units of `limits`. With `after-attempt`, a run on one node holds none while it waits for a retry',
    level: 10,
  }),
} as const;
