/** Response schemas for jobs, schedules and schedule outcomes. */
import {
  as,
  extend,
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
  whole,
  word,
  yesNo,
} from '../../base/shape.ts';
import type { Field } from '../../jobs/field.ts';
import { DOCUMENT_FIELDS, JOB_FIELDS, type JobDocument } from '../../jobs/job-fields.ts';
import { CHANGE, PAUSE, PROBLEM, QUARANTINE, TAKEN } from './answers.ts';
import { ARRIVAL, RUN, RUN_STATES, STARTED_RUN } from './run-answers.ts';

const MISS = object(
  {
    first: time('the first nominal time of the stretch'),
    last: time('the last one'),
    count: whole('how many there are'),
    reason: text('why they did not run'),
  },
  'Miss',
);

const OWN_FIELDS = {
  id: text('the name'),
  success_count: whole('attempts that succeeded'),
  error_count: whole('attempts that failed'),
  last_success: orNull(time('the end of the newest attempt that succeeded')),
  last_error: orNull(time('the end of the newest attempt that failed')),
  dependent_jobs: orNull(listOf(text(), 'the jobs that have this one as their parent')),
  status: word(['', 'success', 'failed', 'partially_failed'], 'how the newest run that counts ended; empty: none did'),
  next: time('the next nominal time; `0001-01-01T00:00:00Z`: there is none'),
  uid: text('never used again, even by a job of the same name'),
  zone: text('the time zone in which the schedule is read'),
  created_at: time('when the job was put first'),
  modified_index: whole('the log index of the last change; `If-Match` takes it'),
  missed: orNull(as(MISS, 'the newest nominal times with an outcome, if they were missed')),
  paused: orNull(as(PAUSE, 'the pause that holds the job back')),
  parent_status: orNull(
    text(
      'of a job that one other starts: `disabled` or `missing`, or how that ended, if only its success starts the job',
    ),
  ),
  arrived: optional(
    listOf(ARRIVAL, 'of a job that waits for several others (`after`): the ends that its next run has already'),
  ),
  by: optional(text('who changed the job last, as far as the server knows')),
  taken: optional(as(TAKEN, 'who mends what is wrong with the job; missing: nobody')),
  quarantine: optional(as(QUARANTINE, 'present while the job is quarantined after an internal error')),
  webhook: optional(text('the path of its webhook; its URL is this behind the address of any server')),
  waiting_since: optional(
    orNull(time('since when its oldest open run waits for a place; missing in the answer to a change')),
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

/** Fields added after the first release are omitted at their default. */
export const JOB: Shape<JobDocument & ValueOf<typeof OWN>> = {
  schema: {
    title: 'Job',
    type: 'object',
    properties: { ...properties(Object.values(JOB_FIELDS) as readonly Field<unknown>[]), ...OWN.schema.properties },
    required: ['name', 'schedule', ...(OWN.schema.required ?? [])],
  },
};
export type Job = ValueOf<typeof JOB>;

/** One scheduled time with its run, or a range of times with the same outcome. */
const FIRE_FIELDS = {
  outcome: word(['open', 'ran', 'skipped', 'missed'], 'what became of the nominal time'),
  reason: text('why it did not run; may be empty'),
  index: whole('the log index of the outcome'),
  scheduled_at: optional(time('the nominal time')),
  run: optional(text('its run')),
  lateness_ms: optional(orNull(whole('how late the run began'))),
  merged: optional(whole('how many nominal times this one stands for')),
  first: optional(time('the first nominal time of a stretch')),
  last: optional(time('the last one')),
  count: optional(whole('how many there are in it')),
  made_up: optional(yesNo('a backfill has made up for it')),
};
export const FIRE = object(FIRE_FIELDS, 'Fire');
export type Fire = ValueOf<typeof FIRE>;

/** A fire with its run's state, while the run is retained. */
export const PAST_FIRE = object(
  {
    ...FIRE_FIELDS,
    state: optional(orNull(word(RUN_STATES, 'how far its run is; null: it is no longer kept'))),
    finished_at: optional(orNull(time('when its run ended'))),
    why: optional(text('the reason in words')),
  },
  'PastFire',
);

export const SCORE_LINE = object(
  {
    job: text('the name of the job'),
    past: listOf(PAST_FIRE, 'what became of its nominal times, the newest first'),
    unplanned: listOf(RUN, 'runs by hand, after a parent, or for a past time, the newest first'),
    next: listOf(time(), 'the next ones'),
  },
  'ScoreLine',
);
export type ScoreLine = ValueOf<typeof SCORE_LINE>;

export const MISSED_LINE = object(
  {
    job: text('the name of the job'),
    zone: text('the time zone of its schedule'),
    parent_job: text('the job whose successes start this one; may be empty'),
    parents: listOf(text(), 'the jobs that `parent_job` or `after` names'),
    lacking_parents: listOf(
      text(),
      'jobs in `after` whose end is missing since the day of the newest missed or skipped time',
    ),
    paused: orNull(as(PAUSE, 'the pause that holds the job back now')),
    count: whole('how many times there are'),
    first: orNull(time('the oldest of them')),
    last: orNull(time('the newest of them')),
    stretches: listOf(
      object({
        first: time('the first nominal time of the stretch'),
        last: time('the last one'),
        count: whole('how many there are in it'),
        outcome: word(['missed', 'skipped', 'lost'], '`lost`: its run was lost with its node'),
        reason: text('why; may be empty'),
        index: orNull(whole('the log index of the outcome')),
      }),
      'the newest first',
    ),
    times: listOf(time(), 'the newest times, one by one'),
    others: as(
      object({ paused: whole(), restored: whole(), skipped: whole() }),
      'how many more there are of each kind that `also` did not ask for',
    ),
  },
  'MissedLine',
);
export type MissedLine = ValueOf<typeof MISSED_LINE>;
export const MISSED = listOf(MISSED_LINE);

export const PAUSES = listOf(PAUSE, 'the pauses of several jobs that hold now');

export const PUT_OUTCOME = object(
  {
    name: orNull(text('as the document has it')),
    outcome: word(['created', 'changed', 'unchanged', 'refused'], 'what became of the job'),
    job: optional(as(JOB, 'as it is stored now')),
    warnings: optional(listOf(text(), 'what should not be overlooked')),
    problem: optional(as(PROBLEM, 'why the job was refused')),
  },
  'PutOutcome',
);
export type PutOutcome = ValueOf<typeof PUT_OUTCOME>;

const PREVIEWED = {
  local: text('on the clock of the zone'),
  utc: time('in UTC'),
  clock_change: orNull(text('how the clock changes on that day, such as `from 02:00 to 03:00`')),
};
const PREVIEW_FIELDS = {
  schedule: text('the text'),
  meaning: text('the schedule in words'),
  zone: text('the time zone in which it is read'),
  times: listOf(
    object({
      ...PREVIEWED,
      skipped: optional(text('`paused`: the job is paused until later')),
      moved_by: optional(text('calendars of the job, if the time comes from a day that they close')),
    }),
    'the next times',
  ),
  left_out: listOf(
    object({ ...PREVIEWED, count: whole('how many there would have been') }),
    'times that do not exist, since the clock is set forward',
  ),
};
export const PREVIEW = object(PREVIEW_FIELDS, 'Preview');
export type Preview = ValueOf<typeof PREVIEW>;
export const CHECK = object(
  {
    name: text('of the job'),
    exists: yesNo('whether there is a job of this name'),
    warnings: listOf(text(), 'what a put would warn of'),
    ...PREVIEW_FIELDS,
  },
  'Check',
);
export type Check = ValueOf<typeof CHECK>;

export const WHY = object(
  {
    job: text('the name of the job'),
    time: orNull(time('the nominal time that is explained')),
    zone: text('the time zone of the job'),
    outcome: text('what became of it'),
    reason: text('why; may be empty'),
    made_up: optional(yesNo('a backfill has made up for it')),
    answer: text('the same as a sentence'),
    steps: listOf(object({ at: time('when'), text: text('what happened') }), 'from due to done'),
    run: orNull(text('its run')),
    previous: orNull(time('the nominal time before')),
    next: orNull(time('the one after')),
  },
  'Why',
);
export type Why = ValueOf<typeof WHY>;

export const STARTS = object(
  {
    from: time('the beginning of the first step'),
    step_ms: whole('the length of each step'),
    counts: listOf(whole(), 'how many runs start in each step'),
  },
  'Starts',
);
export type Starts = ValueOf<typeof STARTS>;

/** The stored job, with any warnings. */
export const PUT_JOB = extend(JOB, { warnings: optional(listOf(text(), 'what should not be overlooked')) });
/** The job after the run, together with the run. */
export const RUN_OF_JOB = extend(JOB, {
  repeated: optional(yesNo('`true`: an earlier call with the same request id has begun the run')),
  run: STARTED_RUN,
});

/** The job, if one job was paused; otherwise the active shared pauses. */
export const PAUSE_RESULT = oneOf(JOB, PAUSES);
/** One timeline for a named job; otherwise a list. */
export const SCORE = oneOf(SCORE_LINE, listOf(SCORE_LINE));

export const PLANNED = object(
  {
    name: orNull(text('as the document has it')),
    outcome: word(['created', 'changed', 'unchanged', 'refused'], 'what would become of the job'),
    modified_index: optional(orNull(whole('the version of the job, for `apply`; null: no job has the name'))),
    disabled: optional(yesNo('`true`: the job is disabled and stays so, since the document says nothing of it')),
    parents: optional(listOf(text(), 'the parent, its parent and so on, as far as they are stored')),
    changes: optional(listOf(CHANGE, 'each field that would change')),
    next_before: optional(listOf(time(), 'the next nominal times as the job is now')),
    next_after: optional(listOf(time(), 'the next ones with the change')),
    zone: optional(text('the time zone in which the schedule would be read')),
    warnings: optional(listOf(text(), 'what a put would warn of')),
    problem: optional(as(PROBLEM, 'why the job would be refused')),
  },
  'PlannedJob',
);
export type PlannedJob = ValueOf<typeof PLANNED>;
