import { integer, listOf, mapOf, object, optional, text, time, type ValueOf } from '../../../base/json/shape.ts';
import { RESOLVED_DUE_UNTIL, RESOLVED_UNTIL } from '../../resolved-ends.ts';
import { DROPPED_FAILURES, LISTED_RUN } from '../../runs/schemas.ts';
import { STEP_FIELDS } from '../schemas.ts';

const CHANGE_FIELDS = {
  matched: integer('the selected runs to which the action applies; add up all responses'),
  changed: integer('those that were changed; 0 in a preview'),
  skipped: mapOf(
    integer(),
    'those that were or would be skipped, by reason: `phase-changed`, `already-done`, `gone`, `job-unavailable`, or an error code',
  ),
  skipped_because: optional(text('the message of the first refusal')),
  sample: listOf(LISTED_RUN, 'up to 10 of the matched runs, as they were before the change'),
  until: optional(time('only in a preview: send it with the write, to spare runs that are created or finish later')),
  ...RESOLVED_UNTIL,
  ...RESOLVED_DUE_UNTIL,
  dropped: DROPPED_FAILURES,
  ...STEP_FIELDS,
};

export const CHANGED_RUNS = object(CHANGE_FIELDS, 'ChangedRuns');
export type ChangedRuns = ValueOf<typeof CHANGED_RUNS>;

export const DELETED_RUNS = object(
  {
    ...CHANGE_FIELDS,
    sample: listOf(LISTED_RUN, 'only in a preview: up to 10 of the runs that would be deleted'),
    open_failures: integer('how many of the deleted runs were open failures, which can no longer be retried'),
    purged_runs: integer('how many of them a purge had cancelled, which can no longer be undone'),
    active_runs: integer('the selected runs that have not finished; they are not deleted, and not in `matched`'),
  },
  'DeletedRuns',
);
export type DeletedRuns = ValueOf<typeof DELETED_RUNS>;
