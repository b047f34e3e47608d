/** Operation definitions for the audit log and job versions. */
import { listOf } from '../../base/shape.ts';
import { auditCursor, numberUpTo, past, plain, wholeNumber, yesOrNo } from '../query-kinds.ts';
import { AUDIT_PAGE, VERSION, WHOLE_VERSION } from './audit-answers.ts';
import { PUT_JOB } from './job-answers.ts';
import { type OperationRow, param } from './row.ts';

export const AUDIT_OPERATIONS = {
  audit: {
    does: 'lists who did what, the newest first; without `job` it needs the role admin',
    role: 'operator',
    roleWithout: { job: 'admin' },
    http: ['GET /v1/audit'],
    nats: 'cluster.audit',
    query: {
      since: param(past, 'from when on; default: as long as it is kept'),
      until: param(past, 'until when; default: now'),
      job: param(plain, 'the whole name of a job'),
      by: param(plain, 'a part of who it was, in any case'),
      operation: param(plain, 'the names of operations, with commas'),
      refused: param(yesOrNo, '`true`: only what was refused; `false`: only what was done'),
      limit: param(numberUpTo(1_000), 'how many, at most 1000; default: 100'),
      cursor: param(auditCursor, 'the `next` of the page before'),
      after: param(auditCursor, 'the `newest` of an earlier answer: only what came later'),
    },
    answer: AUDIT_PAGE,
    level: 8,
    isRead: true,
  },
  versions: {
    does: 'lists the versions of a job, the newest first; also of one that was deleted',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/versions'],
    nats: 'job.versions',
    answer: listOf(VERSION),
    isRead: true,
  },
  version: {
    does: 'shows a version of a job, and what differs from another one',
    role: 'viewer',
    http: ['GET /v1/jobs/:job/versions/:id'],
    nats: 'job.version',
    query: { from: param(wholeNumber, 'the version to compare with; default: the one before') },
    answer: WHOLE_VERSION,
    isRead: true,
  },
  'version-restore': {
    does: 'puts a job again as it was in a version; also one that was deleted',
    role: 'operator',
    http: ['POST /v1/jobs/:job/versions/:id/restore'],
    nats: 'job.restore-version',
    answer: PUT_JOB,
    status: 201,
    changes: 'jobs',
    level: 8,
  },
} as const satisfies Record<string, OperationRow>;
