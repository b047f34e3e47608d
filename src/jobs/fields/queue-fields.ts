/** Carillon's own job fields for jobs that serve as queues: backlog, ordering, delivery and kept failures. */

import { WORKER_TIMEOUT_MS } from '../execution.ts';
import { choice, count, duration, rate } from '../values/field-types.ts';
import { field } from './field.ts';

export const BACKLOG_MAX = 100_000_000;
/** A key's row lists the runs that may execute, and is rewritten for each of them. */
const KEY_CONCURRENCY_MAX = 100;
const KEEP_MAX = 10_000_000;
/** Ten years. */
export const KEEP_MS_MAX = 10 * 366 * 86_400_000;

const UP_TO_AN_HOUR = duration(3_600_000, '15s');
/** A shorter lease could expire during a long poll. */
const LEASE: typeof UP_TO_AN_HOUR = {
  ...UP_TO_AN_HOUR,
  read(value, name, errors) {
    const leaseMs = UP_TO_AN_HOUR.read(value, name, errors);
    if (leaseMs === undefined || leaseMs >= WORKER_TIMEOUT_MS) return leaseMs;
    errors.push({ field: name, value, allowed: '15s to 1h', message: 'is below 15s' });
    return undefined;
  },
};

export const QUEUE_FIELDS = {
  maxBacklog: field({
    json: 'max_backlog',
    kind: count(1, BACKLOG_MAX),
    standard: null,
    standardText: '90,000 waiting and 2,000,000 delayed runs',
    meaning:
      'how many runs of the job may be waiting or delayed. At this number new runs are rejected, and scheduled times are `missed: shed`',
  }),
  priorityOrder: field({
    json: 'priority_order',
    kind: choice('aging', 'strict'),
    standard: 'aging',
    meaning:
      "how `priority` orders the job's waiting runs. `aging`: each level is worth one minute of waiting. `strict`: a higher priority always goes first",
  }),
  onPause: field({
    json: 'on_pause',
    kind: choice('run', 'hold'),
    standard: 'run',
    meaning:
      'what happens to manual and enqueued runs that arrive during a pause. `run`: they start. `hold`: they are accepted, and wait until the pause ends',
  }),
  releaseLimits: field({
    json: 'release_limits',
    kind: choice('after-run', 'after-attempt'),
    standard: 'after-run',
    meaning:
      'when a run releases its units of `limits`. With `after-attempt`, a run on one node holds none while it waits for a retry',
  }),
  leaseMs: field({
    json: 'lease',
    kind: LEASE,
    standard: null,
    standardText: '15s',
    meaning:
      'for the `worker` executor: how long a worker may be silent, as when its event loop is blocked, before its attempts are lost; `15s` to `1h`',
  }),
  keyConcurrency: field({
    json: 'key_concurrency',
    kind: count(1, KEY_CONCURRENCY_MAX),
    standard: 1,
    meaning: 'how many runs with the same `concurrency_key` may execute at once',
  }),
  keyRate: field({
    json: 'key_rate',
    kind: rate,
    standard: null,
    meaning: 'how often runs with the same `concurrency_key` may start, such as `100/minute`',
  }),
  keepFailuresForMs: field({
    json: 'keep_failures_for',
    kind: duration(KEEP_MS_MAX),
    standard: null,
    standardText: '`keep_runs_for`, or else 14 days',
    meaning:
      'how long a failed or missed run that has a payload, key or parent is kept, unless it is retried or discarded',
  }),
  keepFailures: field({
    json: 'keep_failures',
    kind: count(1, KEEP_MAX),
    standard: 1_000_000,
    meaning: 'the maximum number of runs that `keep_failures_for` keeps; the oldest are dropped and counted',
  }),
  keepResultsForMs: field({
    json: 'keep_results_for',
    kind: duration(KEEP_MS_MAX),
    standard: null,
    standardText: '1 hour, or `keep_runs_for` if that is shorter',
    meaning: 'how long an enqueued, manual or event run and its result stay available, even beyond `keep_runs`',
  }),
  keepResults: field({
    json: 'keep_results',
    kind: count(1, KEEP_MAX),
    standard: 100_000,
    meaning: 'the maximum number of runs that `keep_results_for` keeps; the oldest are dropped and counted',
  }),
} as const;
