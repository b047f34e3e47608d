/** Response schemas for the audit log and job versions. */
import {
  as,
  extend,
  listOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
  whole,
  yesNo,
} from '../../base/shape.ts';
import { CHANGE, pageOf } from './answers.ts';
import { JOB_DOCUMENT } from './job-answers.ts';

export const AUDITED = object(
  {
    id: text('never changes'),
    at: time('when it was done'),
    by: orNull(text('who did it, as far as the server knows')),
    operation: text('by its name in the list of operations; empty: several'),
    about: text('the name of the job, node, limit, token, secret or server; may be empty'),
    run: optional(text('the run that was started or stopped')),
    changes: optional(listOf(CHANGE, 'what differs since then')),
    refused: optional(yesNo('the caller had no right to do it, and nothing was done')),
    count: optional(whole('so many refusals, beyond those that are listed one by one')),
  },
  'Audited',
);
export type Audited = ValueOf<typeof AUDITED>;

export const AUDIT_PAGE = extend(pageOf(AUDITED), { newest: text('the `after` of a later question') });
export type AuditPage = ValueOf<typeof AUDIT_PAGE>;

const VERSION_FIELDS = {
  version: whole('its number; later versions have greater ones'),
  at: time('when the job became so'),
  by: orNull(text('who made it so, as far as the server knows')),
  current: yesNo('the job is so now'),
  changes: listOf(CHANGE, 'what differs from the version before; empty for the oldest one that is kept'),
  deleted_at: optional(time('when the job was deleted, if this was its last version')),
  deleted_by: optional(orNull(text('who deleted it'))),
};
export const VERSION = object(VERSION_FIELDS, 'Version');
export type Version = ValueOf<typeof VERSION>;

export const WHOLE_VERSION = extend(VERSION, {
  compared_with: orNull(whole('the version that `changes` starts from; null: there is none')),
  job: as(JOB_DOCUMENT, 'as it can be put again, without what is at its default'),
});
export type WholeVersion = ValueOf<typeof WHOLE_VERSION>;
