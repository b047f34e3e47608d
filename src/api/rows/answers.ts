/**
 * Response schemas shared by several resources. The web UI's and the client's types, the OpenAPI document and the
 * reference are derived from the schemas, and tests validate real responses against them.
 */
import {
  anything,
  listOf,
  object,
  optional,
  orNull,
  type Shape,
  text,
  time,
  type ValueOf,
  whole,
  yesNo,
} from '../../base/shape.ts';

/** A page of items with a cursor. */
export function pageOf<Item>(items: Shape<Item>) {
  return object({
    items: listOf(items),
    next: orNull(text('the `cursor` of the next page; null: this is the last one')),
  });
}

export const PROBLEM = object(
  {
    type: text('`urn:carillon:problem:` and the code'),
    title: text('what the code means'),
    status: whole('the HTTP status'),
    code: text('for programs; see the errors'),
    detail: text('what happened, to what, and what to do'),
    errors: optional(
      listOf(
        object({
          field: text('the field that is wrong'),
          value: anything('what it held'),
          allowed: text('what it may hold'),
          message: text('what is wrong with it'),
        }),
        'each field that is wrong',
      ),
    ),
    job: optional(anything('of `changed`: the job as it is stored, or null')),
  },
  'Problem',
);
export type Problem = ValueOf<typeof PROBLEM>;

export const PAUSE = object(
  {
    reason: text('as it was given, or ``'),
    since: time('when the pause began'),
    until: orNull(time('when the pause ends; null: when somebody resumes')),
    label: optional(orNull(text('`name=value` of the jobs that are paused; null: all jobs. Missing: this job alone'))),
    by: optional(text('who paused, as far as the server knows')),
  },
  'Pause',
);
export type Pause = ValueOf<typeof PAUSE>;

export const TAKEN = object(
  {
    since: time('since when'),
    until: time('until when, unless the job succeeds before'),
    by: optional(text('who it is, as far as the server knows')),
  },
  'Taken',
);
export type Taken = ValueOf<typeof TAKEN>;

export const QUARANTINE = object(
  {
    since: time('when the first internal error occurred'),
    index: whole('the Raft log entry that failed, as in the server log'),
    commands: listOf(text('a command type'), 'the internal commands that failed, for a bug report'),
  },
  'Quarantine',
);

export const CHANGE = object(
  {
    field: text('the field; options of the executor as `executor_config.command`'),
    before: anything('what it was; null: nothing was set'),
    after: anything('what it is since then'),
    secret: optional(yesNo('the values are not shown, since they may hold a secret')),
  },
  'FieldChange',
);
export type FieldChange = ValueOf<typeof CHANGE>;
