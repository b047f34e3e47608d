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
  word,
} from '../../base/json/shape.ts';
import { BACKFILL_STATES, SKIPPED_STEPS_MAX } from '../../jobs/runs/backfill.ts';
import { REASONS_OF_WARNINGS } from '../common-schemas.ts';

const COUNTS = object({
  succeeded: integer('times whose run succeeded, and with `wait_workflow` also its workflow run'),
  failed: integer('times that ended in any other way'),
  waiting: integer('with `wait_workflow`: times whose workflow run was left waiting for another parent'),
  active: integer('times that have started and have no result yet'),
  left: integer('times that have not started'),
});

const BACKFILL_FIELDS = {
  id: text('the ID of the backfill'),
  job: text('the name of its job'),
  zone: text('the time zone of the job'),
  state: word(BACKFILL_STATES, 'a `paused` or `blocked` backfill continues when its job accepts runs again'),
  problem: optional(
    as(
      object({ code: text('an error code'), detail: text('the explanation') }),
      'why it is blocked, or was cancelled by the cluster',
    ),
  ),
  first: time('its oldest time'),
  last: time('its newest time'),
  total: integer('the number of times'),
  skipped: optional(integer('with `missing`: the times that were done or in progress, and have left `total`')),
  counts: as(COUNTS, 'its times by outcome'),
  parallel: integer('how many times may be active at once'),
  wait_workflow: bool('whether a time is active until its workflow run has finished'),
  created_at: time('when it was accepted'),
  finished_at: orNull(time('when it finished; a cancelled backfill finishes with its active times')),
  by: optional(text('who started it, if known')),
  cancelled_by: optional(text('who cancelled it')),
  incomplete: optional(integer('how many times have `skipped_steps`; it can change after the backfill has finished')),
  warnings: optional(listOf(text(), 'when it is started or resumed: work that it will omit or repeat')),
};

export const BACKFILL = object(BACKFILL_FIELDS, 'Backfill');
export type Backfill = ValueOf<typeof BACKFILL>;

const BACKFILL_TIME = object(
  {
    scheduled_at: time('the time'),
    run: text('the ID of its run'),
    state: text('the final state of the run, or `active`'),
    workflow: optional(text('the ID of its workflow run')),
    workflow_state: optional(text('with `wait_workflow`: the state in which the workflow run was counted')),
    skipped_steps: optional(
      listOf(
        text(),
        `up to ${SKIPPED_STEPS_MAX} jobs that an overlap has skipped or cancelled, until they are retried or marked`,
      ),
    ),
  },
  'BackfillTime',
);
export type BackfillTimeJson = ValueOf<typeof BACKFILL_TIME>;

export const WHOLE_BACKFILL = object(
  {
    ...BACKFILL_FIELDS,
    active: listOf(BACKFILL_TIME, 'the active times, oldest first'),
    results: listOf(BACKFILL_TIME, 'the finished times, in the order in which they finished; at most 1000'),
  },
  'WholeBackfill',
);
export type WholeBackfill = ValueOf<typeof WHOLE_BACKFILL>;

export const BACKFILL_CHECK = object(
  {
    total: integer('the number of times'),
    warnings: listOf(text(), 'work that the backfill would omit or repeat'),
    warning_reasons: REASONS_OF_WARNINGS,
    refusal: orNull(text("why the job's settings do not allow it")),
  },
  'BackfillCheck',
);
export type BackfillCheck = ValueOf<typeof BACKFILL_CHECK>;
