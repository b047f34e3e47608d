/** JSON schemas of the requests and responses of the job operations. */

import {
  as,
  bool,
  extend,
  integer,
  listOf,
  object,
  oneOf,
  optional,
  orNull,
  type Schema,
  type Shape,
  text,
  time,
  type ValueOf,
  word,
} from '../base/json/shape.ts';
import type { Field } from '../jobs/fields/field.ts';
import { DOCUMENT_FIELDS, JOB_FIELDS, type JobDocument } from '../jobs/job-fields.ts';
import { CANCEL_OUTCOMES } from '../jobs/runs/cancel-outcome.ts';
import { CHANGE, JOB_PROBLEM, PAUSE, QUARANTINE, REASONS_OF_WARNINGS, TAKEN } from './common-schemas.ts';
import { ARRIVAL, RUN, RUN_STATES, STARTED_RUN } from './runs/schemas.ts';

export const JOB_CONTENTS = object(
  {
    active_runs: integer('its delayed, waiting, retrying and running runs'),
    finished_runs: integer('the runs in its history'),
    kept_failures: integer('its kept failures, whether or not they are still in the history'),
    schedules: integer('its queue schedules'),
  },
  'JobContents',
);
export type JobContents = ValueOf<typeof JOB_CONTENTS>;

const MISS = object(
  {
    first: time('the first scheduled time in the range'),
    last: time('the last scheduled time in the range'),
    count: integer('the number of scheduled times'),
    reason: text('why they did not run'),
  },
  'Miss',
);

const OWN_FIELDS = {
  id: text('the job name'),
  success_count: integer('attempts that succeeded'),
  error_count: integer('attempts that failed'),
  last_success: orNull(time('when the last successful attempt finished')),
  last_error: orNull(time('when the last failed attempt finished')),
  dependent_jobs: orNull(listOf(text(), 'the jobs that have this one as their parent')),
  status: word(
    ['', 'success', 'failed', 'partially_failed'],
    'the result of the latest run that affects the status; empty if there is none',
  ),
  next: time('the next scheduled time; `0001-01-01T00:00:00Z` if there is none'),
  uid: text('a unique ID that is never reused, even for a job of the same name'),
  zone: text('the time zone of the schedule'),
  created_at: time('creation time'),
  modified_index: integer('the log index of the last change, for use in `If-Match`'),
  missed: orNull(as(MISS, 'the latest scheduled times with an outcome, if they were missed')),
  paused: orNull(as(PAUSE, 'the pause in effect for the job')),
  parent_status: orNull(
    text(
      'for a job with one parent: `disabled`, `missing`, or the status of the parent if only its success triggers the job',
    ),
  ),
  arrived: optional(
    listOf(ARRIVAL, 'for a job with several parents (`after`): the parent runs already completed for its next run'),
  ),
  by: optional(text('who last changed the job, if known')),
  taken: optional(as(TAKEN, 'who has acknowledged the failure and is working on it, if anyone')),
  quarantine: optional(as(QUARANTINE, 'present while quarantined after an internal error')),
  webhook: optional(text('the path of its webhook on any server')),
  warnings: optional(listOf(text(), 'warnings about the job')),
  cancelled_runs: optional(
    as(
      object({ waiting: integer(), delayed: integer(), retrying: integer() }),
      'only after a deletion: the runs cancelled with it, if any',
    ),
  ),
  deleted_failures: optional(integer('only after a deletion: the kept failures deleted with it, if any')),
  queue_schedules: optional(
    as(
      object({ count: integer(), next: orNull(time('when the earliest is due')) }),
      'only on request, and if the job has queue schedules',
    ),
  ),
  waiting_since: optional(
    orNull(time('when its oldest active run started waiting for a slot; absent in responses to writes')),
  ),
};

function properties(fields: readonly Field<unknown>[]): NonNullable<Schema['properties']> {
  return Object.fromEntries(
    fields.map(({ json, kind, standard, meaning }) => {
      const { schema } = standard === null ? orNull(kind.shape) : kind.shape;
      return [json, { ...schema, description: meaning }];
    }),
  );
}

/** A job as clients submit it. Only the name is required. */
export const JOB_DOCUMENT: Shape<Partial<JobDocument> & { readonly name: string; readonly command?: string }> = {
  schema: { title: 'JobDocument', type: 'object', properties: properties(DOCUMENT_FIELDS), required: ['name'] },
};
export type { JobDocument };

const OWN = object(OWN_FIELDS);

/** Some fields are omitted at their default. */
export const JOB: Shape<JobDocument & ValueOf<typeof OWN>> = {
  schema: {
    title: 'Job',
    type: 'object',
    properties: { ...properties(Object.values(JOB_FIELDS) as readonly Field<unknown>[]), ...OWN.schema.properties },
    required: ['name', 'schedule', ...(OWN.schema.required ?? [])],
  },
};
export type Job = ValueOf<typeof JOB>;

const FIRE_FIELDS = {
  outcome: word(['open', 'ran', 'skipped', 'missed'], 'the outcome of the scheduled time'),
  reason: text('why it did not run; may be empty'),
  index: integer('the log index of the outcome'),
  scheduled_at: optional(time('the scheduled time')),
  run: optional(text('its run')),
  lateness_ms: optional(orNull(integer('the start delay in milliseconds'))),
  merged: optional(integer('the number of scheduled times that this entry represents')),
  first: optional(time('the first scheduled time of a range')),
  last: optional(time('the last scheduled time in the range')),
  count: optional(integer('the number of scheduled times in the range')),
  made_up: optional(bool('the time has been backfilled')),
};
export const FIRE = object(FIRE_FIELDS, 'Fire');
export type Fire = ValueOf<typeof FIRE>;

/** The outcome of a past scheduled time (a "fire"), with the state of its run if that is still retained. */
export const PAST_FIRE = object(
  {
    ...FIRE_FIELDS,
    state: optional(orNull(word(RUN_STATES, 'the state of its run; null if the run is no longer retained'))),
    finished_at: optional(orNull(time('when its run finished'))),
    why: optional(text('a human-readable reason')),
  },
  'PastFire',
);

export const TIMELINE_ROW = object(
  {
    job: text('the name of the job'),
    past: listOf(PAST_FIRE, 'the outcomes of its scheduled times, newest first'),
    unplanned: listOf(RUN, 'manual, dependent and backfill runs, newest first'),
    next: listOf(time(), 'its upcoming scheduled times'),
  },
  'ScoreLine',
);
export type ScoreLine = ValueOf<typeof TIMELINE_ROW>;

export const JOB_MISSED_TIMES = object(
  {
    job: text('the name of the job'),
    zone: text('the time zone of its schedule'),
    parent_job: text('the job whose success triggers this one; may be empty'),
    parents: listOf(text(), 'the jobs in `parent_job` or `after`'),
    schedules: optional(integer('the number of its queue schedules, whose times `queue-schedule-missed` lists')),
    lacking_parents: listOf(
      text(),
      'jobs in `after` that have not completed as required since the day of the latest missed or skipped time',
    ),
    paused: orNull(as(PAUSE, 'the pause currently in effect for the job')),
    count: integer('the number of times that did not run'),
    first: orNull(time('the earliest of these times')),
    last: orNull(time('the latest of these times')),
    stretches: listOf(
      object({
        first: time('the first scheduled time in the range'),
        last: time('the last scheduled time in the range'),
        count: integer('the number of scheduled times in the range'),
        outcome: word(['missed', 'skipped', 'lost'], '`lost`: its run was lost with its node'),
        reason: text('the reason; may be empty'),
        index: orNull(integer('the log index of the outcome')),
      }),
      'ranges of times that did not run, newest first',
    ),
    times: listOf(time(), 'the latest of these times, listed individually'),
    others: as(
      object({ paused: integer(), restored: integer(), skipped: integer() }),
      'the number of further times of each kind that `also` did not select',
    ),
  },
  'MissedLine',
);
export type MissedLine = ValueOf<typeof JOB_MISSED_TIMES>;
export const MISSED = listOf(JOB_MISSED_TIMES);

export const PAUSES = listOf(PAUSE, 'the active pauses that cover several jobs');

export const PUT_OUTCOME = object(
  {
    name: orNull(text('the name in the submitted document')),
    outcome: word(['created', 'changed', 'unchanged', 'refused'], 'the outcome for this job'),
    job: optional(as(JOB, 'the stored job')),
    warnings: optional(listOf(text(), 'warnings about the job')),
    warning_reasons: REASONS_OF_WARNINGS,
    problem: optional(as(JOB_PROBLEM, 'why the job was rejected')),
  },
  'PutOutcome',
);
export type PutOutcome = ValueOf<typeof PUT_OUTCOME>;

const PREVIEWED = {
  local: text('the local time'),
  utc: time('in UTC'),
  clock_change: orNull(text('the daylight saving time (DST) change on that day, such as `from 02:00 to 03:00`')),
};
const PREVIEW_FIELDS = {
  schedule: text('the schedule expression'),
  meaning: text('the schedule in words'),
  zone: text('the time zone of the schedule'),
  times: listOf(
    object({
      ...PREVIEWED,
      skipped: optional(text('`paused` if the job is paused at that time')),
      moved_by: optional(text('the calendars of the job, if they moved the time from a closed day')),
    }),
    'the next times',
  ),
  left_out: listOf(
    object({ ...PREVIEWED, count: integer('the number of skipped times') }),
    'times skipped because daylight saving time (DST) starts',
  ),
};
export const PREVIEW = object(PREVIEW_FIELDS, 'Preview');
export type Preview = ValueOf<typeof PREVIEW>;

const EFFECTS = object(
  {
    targets: as(oneOf(integer(), word(['all'])), 'on how many of the matching nodes a run would execute'),
    node_count: integer('how many nodes match and accept work now'),
    nodes: listOf(text(), 'the first ten of them'),
    timeout_ms: optional(integer('the time limit of an attempt, if the job sets one; 0 for none')),
    recipients: listOf(
      object({
        name: orNull(
          text('a receiver or an email address; null unless the job lists it or the caller is an unscoped operator'),
        ),
        events: listOf(text(), 'the event types of the problems that it would get'),
        undeliverable: optional(text('why this server could not notify it')),
      }),
      'who would be notified of a problem',
    ),
    receivers: listOf(text(), 'the receivers that `notify` can list; empty unless the caller is an unscoped operator'),
  },
  'JobEffects',
);
export type Effects = ValueOf<typeof EFFECTS>;

export const CHECK = object(
  {
    name: text('the job name'),
    exists: bool('whether a job with this name exists'),
    warnings: listOf(text(), 'the warnings that saving the job would return'),
    ...PREVIEW_FIELDS,
    effects: optional(as(EFFECTS, 'only with `effects=true`')),
  },
  'Check',
);
export type Check = ValueOf<typeof CHECK>;

const REFUSED_DELIVERY = object(
  {
    reason: text('an error code, or `ignored` for a ping or an event that is not in `webhook_events`'),
    event: optional(text('the name of the event, if the delivery was authenticated')),
    count: integer('the number of deliveries'),
    first: time('when the first one arrived'),
    last: time('when the newest one arrived'),
    message: text('why the newest one started no run'),
    address: optional(text('the address that the newest one came from')),
  },
  'RefusedDelivery',
);

export const WHY = object(
  {
    job: text('the name of the job'),
    time: orNull(time('the scheduled time being explained')),
    zone: text('the time zone of the job'),
    outcome: text('its outcome'),
    reason: text('the reason; may be empty'),
    made_up: optional(bool('the time has been backfilled')),
    answer: text('a human-readable explanation'),
    steps: listOf(
      object({
        at: time('when'),
        text: text('what happened'),
        is_wait: optional(bool('whether the step is a wait before the start')),
      }),
      'the steps of the run, in chronological order',
    ),
    run: orNull(text('its run')),
    previous: orNull(time('the previous scheduled time')),
    next: orNull(time('the next scheduled time')),
    refused_deliveries: optional(
      listOf(
        REFUSED_DELIVERY,
        'the webhook deliveries of the last week that started no run, by reason and event, newest first',
      ),
    ),
  },
  'Why',
);
export type Why = ValueOf<typeof WHY>;

export const STARTS = object(
  {
    from: time('the start of the first step'),
    step_ms: integer('the length of each step'),
    counts: listOf(integer(), 'how many runs start in each step'),
  },
  'Starts',
);
export type Starts = ValueOf<typeof STARTS>;

export const PUT_JOB = extend(JOB, { warnings: optional(listOf(text(), 'warnings about the job')) });
const RUN_OF_JOB = {
  repeated: optional(bool('`true`: an earlier request with the same request ID started the run')),
  run: STARTED_RUN,
};
export const JOB_WITH_RUN = extend(JOB, RUN_OF_JOB);
export const JOB_WITH_CANCELLED_RUN = extend(JOB, {
  cancel_outcome: word(
    CANCEL_OUTCOMES,
    'what the request did. `cancelled`: no attempt was running, and none will start; `stopping`: the running attempt is told to stop; `already-finished`: nothing',
  ),
  ...RUN_OF_JOB,
});

/** The paused job or, for a pause by label or of all jobs, the list of such pauses that are in effect. */
export const PAUSE_RESULT = oneOf(JOB, PAUSES);
/** One timeline for a named job; otherwise a list. */
export const JOB_TIMELINES = oneOf(TIMELINE_ROW, listOf(TIMELINE_ROW));

export const PLANNED = object(
  {
    name: orNull(text('the name in the submitted document')),
    outcome: word(['created', 'changed', 'unchanged', 'refused'], 'what would happen to the job'),
    modified_index: optional(orNull(integer('the version of the job, for `apply`; null if the job does not exist'))),
    disabled: optional(bool('`true`: the job stays disabled because the document does not set `disabled`')),
    parents: optional(listOf(text(), 'the stored ancestors of the job')),
    changes: optional(listOf(CHANGE, 'each field that would change')),
    next_before: optional(listOf(time(), 'the next scheduled times before the change')),
    next_after: optional(listOf(time(), 'the next scheduled times after the change')),
    zone: optional(text('the time zone of the schedule after the change')),
    warnings: optional(listOf(text(), 'the warnings that saving the job would return')),
    problem: optional(as(JOB_PROBLEM, 'why the job would be rejected')),
  },
  'PlannedJob',
);
export type PlannedJob = ValueOf<typeof PLANNED>;
