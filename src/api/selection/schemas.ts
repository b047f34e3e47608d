import { as, integer, listOf, object, optional, orNull, text, type ValueOf } from '../../base/json/shape.ts';
import { LISTED_RUN, OMITTED_RUNS } from '../runs/schemas.ts';
import { DROPPED_FIELD } from '../statistics/schemas.ts';

/** The fields in which `text` is searched. */
export const TEXT_FIELDS = [
  'key',
  'concurrency_key',
  'payload',
  'error',
  'output',
  'schedule_key',
  'header',
  'result',
] as const;

const SCAN_FIELDS = {
  scanned: integer('the runs that this request examined, whether or not they match'),
  skipped_payloads: optional(integer('with `text`: large or gathered payloads, which were not searched')),
  partial_outputs: optional(integer('with `text`: outputs of which only the end was searched')),
  unknown_job: optional(text('the name in `job`, if there is no such job; it then has no runs')),
};

/** The progress of a scan, in each of its responses. */
export const STEP_FIELDS = {
  ...SCAN_FIELDS,
  total: orNull(integer('an estimate of the runs to examine; only in the first response, and for up to 1,000 jobs')),
  next: orNull(text('the cursor that continues the scan; null when it is complete')),
};

export const FOUND_RUNS = object(
  {
    items: listOf(LISTED_RUN, 'the matching runs; may be empty although there is a `next`'),
    ...STEP_FIELDS,
    ...DROPPED_FIELD,
  },
  'FoundRuns',
);
export type FoundRuns = ValueOf<typeof FOUND_RUNS>;

export const RUN_PAGE = object(
  {
    items: listOf(LISTED_RUN, 'the matching runs from `offset` on'),
    total: integer('the number of matching runs, on all pages'),
    ...SCAN_FIELDS,
    ...DROPPED_FIELD,
  },
  'RunPage',
);
export type RunPage = ValueOf<typeof RUN_PAGE>;

export const RUN_LIST = object({
  items: listOf(LISTED_RUN),
  next: orNull(text('the `cursor` for the next page; null on the last page')),
  omitted: optional(as(OMITTED_RUNS, 'on the first page of a list with pending runs: the active runs that it omits')),
  ...DROPPED_FIELD,
});

const COUNT_GROUP = object(
  {
    value: orNull(text('the value of the field; null for the runs without one')),
    count: integer('the matching runs with this value. By `node`, a run counts for each node that attempted it'),
    failed_attempts: integer('their failed, timed-out and lost attempts; by `node`, only those on that node'),
    description: optional(text('the type and error of an error group, the version of a node, or the tags of a worker')),
  },
  'CountGroup',
);
export type CountGroup = ValueOf<typeof COUNT_GROUP>;

export const COUNTED_RUNS = object(
  {
    count: integer('the matching runs that this request found; add up all responses'),
    groups: listOf(COUNT_GROUP, 'the same runs grouped by the field `by`, largest first; empty without `by`'),
    ...STEP_FIELDS,
    ...DROPPED_FIELD,
  },
  'CountedRuns',
);
export type CountedRuns = ValueOf<typeof COUNTED_RUNS>;
