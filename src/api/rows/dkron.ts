/** Operation definitions for Dkron compatibility and migration. */
import { listOf, object, optional, orNull, text, time, whole, word, yesNo } from '../../base/shape.ts';
import { numberUpTo } from '../query-kinds.ts';
import { JOB, JOB_DOCUMENT, PUT_OUTCOME } from './job-answers.ts';
import { type OperationRow, param } from './row.ts';

const EARLIER = object({
  name: text('of a job that is stored'),
  success_count: optional(whole('successful runs')),
  error_count: optional(whole('failed runs')),
  last_success: optional(orNull(time('the end of the last successful run'))),
  last_error: optional(orNull(time('the end of the last failed run'))),
  status: optional(word(['', 'success', 'failed', 'partially_failed'], 'of the last run')),
});

const DAYS = object({
  date: text('the day in UTC, such as `2026-12-24`'),
  success_count: whole('runs that succeeded'),
  failed_count: whole('runs that failed, also if only on some of their nodes'),
});

export const DKRON_OPERATIONS = {
  'restore-jobs': {
    does: 'stores the jobs of a file, with their counters and last results: a list of jobs, as it is or in the field `file` of a form',
    role: 'admin',
    http: ['POST /v1/restore'],
    nats: null,
    body: listOf(JOB_DOCUMENT),
    answer: text('a list as JSON, with `success create <job>` or `fail create <job>: <reason>` for each job'),
    changes: 'jobs',
    level: 8,
  },
  'note-results': {
    does: 'gives jobs the counters and last results that they had elsewhere; greater counts and later times stay',
    role: 'admin',
    http: ['POST /v1/results'],
    nats: 'job.results',
    body: listOf(EARLIER),
    answer: listOf(PUT_OUTCOME),
    changes: 'jobs',
    level: 8,
  },
  'delete-executions': {
    does: 'deletes the ended runs of a job, whose counters begin at 0; outcomes of nominal times stay',
    role: 'operator',
    http: ['DELETE /v1/jobs/:job/executions'],
    nats: 'job.delete-executions',
    answer: JOB,
    changes: 'jobs',
    level: 8,
  },
  stats: {
    does: 'counts the runs that have ended on each day, of those that are kept',
    role: 'viewer',
    http: ['GET /v1/stats'],
    nats: 'run.stats',
    query: { days: param(numberUpTo(365), 'how many days, at most 365; default: 30') },
    answer: object({ stats: listOf(DAYS, 'the oldest day first') }),
    isRead: true,
  },
  leave: {
    does: 'stops the server that answers, as SIGTERM does',
    role: 'admin',
    http: ['POST /v1/leave'],
    nats: null,
    answer: object({ leaving: yesNo('always true') }),
    changes: 'nodes',
  },
} as const satisfies Record<string, OperationRow>;
