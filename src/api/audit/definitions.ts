import { listOf } from '../../base/json/shape.ts';
import { pageOf } from '../common-schemas.ts';
import { PUT_JOB } from '../job-schemas.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { auditCursor, endOf, numberUpTo, past, plain, wholeNumber, yesOrNo } from '../query-parsers.ts';
import { AUDIT_PAGE, DELETED_JOB, VERSION, WHOLE_VERSION } from './schemas.ts';

export const AUDIT_OPERATIONS = {
  audit: {
    does: 'lists the audit log, newest first; requires the admin role unless `job` is set',
    role: 'operator',
    roleWithout: { job: 'admin' },
    http: ['GET /v1/audit'],
    nats: 'cluster.audit',
    query: {
      since: param(past, 'start time; default: the oldest retained entry'),
      until: param(endOf(past), 'end time; default: now'),
      job: param(plain, 'an exact job name'),
      by: param(plain, 'a case-insensitive substring of the caller'),
      operation: param(plain, 'comma-separated operation names'),
      refused: param(yesOrNo, '`true`: only denied requests; `false`: only allowed requests'),
      limit: param(numberUpTo(1_000), 'page size, at most 1000; default: 100'),
      cursor: param(auditCursor, 'the `next` of the previous page'),
      after: param(auditCursor, 'the `newest` of an earlier response, to list only later entries'),
    },
    answer: AUDIT_PAGE,
    isRead: true,
  },
  'deleted-jobs': {
    does: 'lists the deleted jobs that can be restored and whose names are unused, most recently deleted first',
    role: 'viewer',
    http: ['GET /v1/deleted-jobs'],
    nats: 'job.list-deleted',
    query: {
      find: param(plain, 'a case-insensitive substring of the name'),
      limit: param(numberUpTo(1_000), 'page size, at most 1000; default: 100'),
      cursor: param(wholeNumber, 'the `next` of the previous page'),
    },
    answer: pageOf(DELETED_JOB),
    isRead: true,
  },
  versions: {
    does: 'lists the versions of a job, newest first, even if it was deleted',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/versions'],
    nats: 'job.versions',
    answer: listOf(VERSION),
    isRead: true,
  },
  version: {
    does: 'shows a job version and its differences from another version',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/versions/:id'],
    nats: 'job.version',
    query: { from: param(wholeNumber, 'the version to compare with; default: the previous one') },
    answer: WHOLE_VERSION,
    isRead: true,
  },
  'version-restore': {
    does: 'restores a job to an earlier version, even if it was deleted',
    role: 'operator',
    http: ['POST /v1/jobs/:job/versions/:id/restore'],
    nats: 'job.restore-version',
    answer: PUT_JOB,
    status: 201,
    changes: 'jobs',
  },
} as const satisfies Record<string, OperationDefinition>;
