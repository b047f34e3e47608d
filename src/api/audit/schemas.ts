import {
  as,
  bool,
  extend,
  integer,
  listOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
} from '../../base/json/shape.ts';
import { CHANGE, PAUSE, PAUSED_TYPE, pageOf } from '../common-schemas.ts';
import { JOB_DOCUMENT } from '../job-schemas.ts';

export const AUDITED = object(
  {
    id: text('a stable ID'),
    at: time('when it happened'),
    by: orNull(text('the caller, if known')),
    operation: text('the operation name; empty for a summary of several'),
    about: text('the name of the job, node, limit, token, secret or server; may be empty'),
    run: optional(text('the run that was started or cancelled')),
    changes: optional(listOf(CHANGE, 'the changed fields')),
    refused: optional(bool('the request was denied and had no effect')),
    count: optional(integer('the number of further denied requests that are not listed individually')),
  },
  'Audited',
);
export type Audited = ValueOf<typeof AUDITED>;

export const AUDIT_PAGE = extend(pageOf(AUDITED), { newest: text('pass this as `after` to get only newer entries') });
export type AuditPage = ValueOf<typeof AUDIT_PAGE>;

export const DELETED_JOB = object(
  {
    name: text('the job name'),
    version: integer('its last version, for `version-restore`'),
    deleted_at: time('when the job was deleted'),
    deleted_by: orNull(text('who deleted it, if known')),
  },
  'DeletedJob',
);
export type DeletedJob = ValueOf<typeof DELETED_JOB>;

const VERSION_FIELDS = {
  version: integer('the version number, which increases with each change'),
  at: time('when this version was saved'),
  by: orNull(text('who saved it, if known')),
  current: bool('whether this is the current version'),
  changes: listOf(CHANGE, 'differences from the previous version; empty for the oldest retained version'),
  deleted_at: optional(time('when the job was deleted, if this was its last version')),
  deleted_by: optional(orNull(text('who deleted it'))),
  paused: optional(as(PAUSE, "the job's own pause at its deletion")),
  paused_types: optional(listOf(PAUSED_TYPE, 'the types that were paused individually at its deletion')),
  rereads_stream: optional(
    text('a stream that the restored job would read from the start, because its deletion did not keep the position'),
  ),
};
export const VERSION = object(VERSION_FIELDS, 'Version');
export type Version = ValueOf<typeof VERSION>;

export const WHOLE_VERSION = extend(VERSION, {
  compared_with: orNull(integer('the version that `changes` is relative to, or null')),
  job: as(JOB_DOCUMENT, 'the job document, without default values'),
});
export type WholeVersion = ValueOf<typeof WHOLE_VERSION>;
