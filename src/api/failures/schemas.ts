import {
  as,
  bool,
  integer,
  listOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
} from '../../base/json/shape.ts';
import { mapAttributes } from '../../jobs/runs/run-attributes.ts';
import { RESOLVED_UNTIL } from '../resolved-ends.ts';

export const FAILURE_GROUP = object(
  {
    id: text('the value for the `group` filter'),
    type: optional(text('the type of its runs')),
    error: text('the fingerprint: the error, with placeholders for IDs, times and counts'),
    count: integer('the number of runs with this error'),
    messages: integer('the number of different error messages among these runs, counted up to 10'),
    has_more_messages: bool('some runs were not compared, so `messages` is a minimum'),
    first_at: time('when this error first occurred'),
    last_at: time('when it last occurred'),
  },
  'FailureGroup',
);
export type FailureGroup = ValueOf<typeof FAILURE_GROUP>;

const ATTRIBUTES = mapAttributes((_, name) => optional(text(`its ${name}`)));

export const KEPT_FAILURE = object(
  {
    run: text('the run ID'),
    ...ATTRIBUTES,
    group: text('the ID of its error group'),
    error: text('its own error, without placeholders'),
    failed_at: time('when the run finished'),
    expires_at: time('when it is dropped unless it is retried or discarded'),
    retry_obstacle: optional(
      text('with `check_retry`: why a bulk retry would skip it, such as `already-done` or `conflict`'),
    ),
    key: optional(text('its deduplication key')),
    concurrency_key: optional(text('its concurrency key')),
  },
  'KeptFailure',
);
export type KeptFailure = ValueOf<typeof KEPT_FAILURE>;

export const KEPT_FAILURES = object(
  {
    job: text('the name of the job'),
    count: integer('the number of kept failures that match the filter'),
    groups: listOf(FAILURE_GROUP, 'the matching failures by error, largest group first; empty on later pages'),
    items: listOf(KEPT_FAILURE, 'a page of the matching failures, newest first'),
    next: orNull(text('the `cursor` for the next page; null on the last page')),
    dropped: integer('failures of the job that `keep_failures` has dropped, in total'),
    expired: integer('failures of the job that were dropped because of their age, in total'),
    dropped_results: integer('results of the job that `keep_results` has dropped early, in total'),
    evicted_payloads: optional(
      integer("large payloads of failed runs that the job's quota has evicted, in total; absent if none"),
    ),
  },
  'KeptFailures',
);
export type KeptFailures = ValueOf<typeof KEPT_FAILURES>;

export const RETRYING_RUN = object(
  {
    run: text('the run ID'),
    ...ATTRIBUTES,
    group: text('the ID of its error group'),
    error: text('the error of its last attempt'),
    attempts: integer('its attempts so far'),
    failed_at: time('when its last attempt ended'),
    retry_at: time('when its backoff ends'),
    key: optional(text('its deduplication key')),
    concurrency_key: optional(text('its concurrency key')),
  },
  'RetryingRun',
);
export type RetryingRun = ValueOf<typeof RETRYING_RUN>;

export const RETRYING_RUNS = object(
  {
    job: text('the name of the job'),
    total: integer('all its runs in backoff'),
    count: integer('the examined runs that match the filter'),
    groups: listOf(FAILURE_GROUP, 'the matching runs by error: the 100 largest groups, largest first'),
    items: listOf(RETRYING_RUN, 'the newest matching runs'),
    is_cut: bool('only the newest 10,000 runs were examined, or fewer with `sample`'),
  },
  'RetryingRuns',
);
export type RetryingRuns = ValueOf<typeof RETRYING_RUNS>;

const PROGRESS = {
  ...RESOLVED_UNTIL,
  problem: optional(
    as(
      object({ code: text('the error code'), detail: text('a human-readable explanation') }),
      'why the request stopped early, such as a full backlog',
    ),
  ),
  remaining: integer('the number of failures that the job still keeps, whether or not they match the filter'),
  next: orNull(text('null if all matching failures were handled; otherwise repeat the request with this `cursor`')),
};

export const RETRIED_FAILURES = object(
  {
    job: text('the name of the job'),
    retried: integer('the number of new runs'),
    skipped: integer('failures that stay because they cannot be retried now, as when another run holds their key'),
    skipped_because: optional(text('why the first of them was skipped')),
    run: optional(text('with the filter `run`: the ID of the retry')),
    ...PROGRESS,
  },
  'RetriedFailures',
);
export type RetriedFailures = ValueOf<typeof RETRIED_FAILURES>;

export const DISCARDED_FAILURES = object(
  {
    job: text('the name of the job'),
    discarded: integer('the number of failures that were discarded'),
    ...PROGRESS,
  },
  'DiscardedFailures',
);
export type DiscardedFailures = ValueOf<typeof DISCARDED_FAILURES>;
