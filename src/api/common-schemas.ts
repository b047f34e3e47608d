/**
 * Response schemas shared by several resources. The web UI's and the client's types, the OpenAPI document and the
 * reference are derived from the schemas, and tests validate real responses against them.
 */

import { ERROR_REASONS, type ErrorReason } from '../base/errors.ts';
import {
  anything,
  as,
  bool,
  integer,
  listOf,
  object,
  optional,
  orNull,
  type Shape,
  text,
  time,
  type ValueOf,
  word,
} from '../base/json/shape.ts';
import { WARNING_REASONS } from '../jobs/warning.ts';

export function pageOf<Item>(items: Shape<Item>) {
  return object({ items: listOf(items), next: orNull(text('the `cursor` for the next page; null on the last page')) });
}

export const PROBLEM = object(
  {
    type: text('`urn:carillon:problem:` followed by the code'),
    title: text('a short summary of the code'),
    status: integer('the HTTP status'),
    code: text('the machine-readable error code'),
    reason: optional(word(ERROR_REASONS, 'a more specific cause, for some errors')),
    subject: optional(
      as(
        object({ kind: text('such as `job` or `run`'), name: text('its name or ID') }),
        'what the error is about, for some errors',
      ),
    ),
    detail: text('a human-readable explanation, whose wording may change'),
    errors: optional(
      listOf(
        object({
          field: text('the invalid field'),
          value: anything('the submitted value'),
          allowed: text('the allowed values'),
          message: text('why the value is invalid'),
        }),
        'one validation error per invalid field',
      ),
    ),
    job: optional(anything('for the code `changed`: the stored job, or null')),
  },
  'Problem',
);
export type Problem = ValueOf<typeof PROBLEM>;

/** Why a job was rejected. Its type omits reasons that it never has. */
export const JOB_PROBLEM = PROBLEM as Shape<
  Omit<Problem, 'reason'> & {
    readonly reason?: Exclude<
      ErrorReason,
      'attempt-ended' | 'unknown-name' | 'time-not-missing' | 'cluster-not-new' | 'stale-job'
    >;
  }
>;

export const REASONS_OF_WARNINGS = optional(
  listOf(orNull(word(WARNING_REASONS)), 'the reason of each item of `warnings`, or null'),
);

export const PAUSE = object(
  {
    reason: text('the reason given; may be empty'),
    since: time('when the pause started'),
    until: orNull(time('when the pause ends; null if it lasts until resumed')),
    label: optional(
      orNull(text('the `name=value` label of the paused jobs; null for all jobs; absent for a single job')),
    ),
    hold: optional(bool('the pause holds manual and enqueued runs, whatever `on_pause` says')),
    hold_until: optional(time("in a job's shared pause: the end of its own, shorter pause with `hold`")),
    restore: optional(
      as(
        object({ earlier_reason: orNull(text('the reason of the pause that the restore replaced; null without one')) }),
        'present if `carillon restore --job NAME` has set the pause',
      ),
    ),
    by: optional(text('who paused, if known')),
  },
  'Pause',
);

export const PAUSED_TYPE = object({ type: text('a run type'), pause: PAUSE });
export type PausedType = ValueOf<typeof PAUSED_TYPE>;
export type Pause = ValueOf<typeof PAUSE>;

export const TAKEN = object(
  {
    since: time('when the problem was acknowledged'),
    until: time('when the acknowledgement expires, at the latest'),
    is_indefinite: optional(bool('it lasts as long as its problem; `until` is then in the year 9999')),
    is_maintenance: optional(bool('it is a maintenance period, which covers every problem until `until`')),
    by: optional(text('who acknowledged it, if known')),
  },
  'Taken',
);
export type Taken = ValueOf<typeof TAKEN>;

export const QUARANTINE = object(
  {
    since: time('when the first internal error occurred'),
    index: integer('the Raft log entry that failed, as in the server log'),
    commands: listOf(text('a command type'), 'the internal commands that failed, for a bug report'),
  },
  'Quarantine',
);

export const CHANGE = object(
  {
    field: text('the field name; executor options appear as `executor_config.command`'),
    before: anything('the old value; null if unset'),
    after: anything('the new value'),
    secret: optional(bool('the values are redacted because they may contain a secret')),
  },
  'FieldChange',
);
export type FieldChange = ValueOf<typeof CHANGE>;
