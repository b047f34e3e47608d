import { bool, integer, listOf, object, optional, orNull, text, time, word } from '../../base/json/shape.ts';
import { JOB, JOB_DOCUMENT, PUT_OUTCOME } from '../job-schemas.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { numberUpTo } from '../query-parsers.ts';

const IMPORTED_RESULTS = object({
  name: text('the name of an existing job'),
  success_count: optional(integer('successful runs')),
  error_count: optional(integer('failed runs')),
  last_success: optional(orNull(time('the end of the last successful run'))),
  last_error: optional(orNull(time('the end of the last failed run'))),
  status: optional(word(['', 'success', 'failed', 'partially_failed'], 'the result of the last run')),
});

const DAYS = object({
  date: text('the day in UTC, such as `2026-12-24`'),
  success_count: integer('runs that succeeded'),
  failed_count: integer('runs that failed on at least one node'),
});

export const DKRON_OPERATIONS = {
  'restore-jobs': {
    does: 'imports jobs with their counters and last results, from a JSON list in the body or in the form field `file`',
    role: 'admin',
    http: ['POST /v1/restore'],
    nats: null,
    body: listOf(JOB_DOCUMENT),
    answer: text('a JSON-encoded list with `success create <job>` or `fail create <job>: <reason>` for each job'),
    changes: 'jobs',
  },
  'note-results': {
    does: 'imports job counters and last results from another scheduler; higher counts and later times are kept',
    role: 'admin',
    http: ['POST /v1/results'],
    nats: 'job.results',
    body: listOf(IMPORTED_RESULTS),
    input: 'dkron',
    answer: listOf(PUT_OUTCOME),
    changes: 'jobs',
  },
  'delete-executions': {
    does: 'deletes the finished runs of a job and resets its counters; schedule outcomes are kept',
    role: 'operator',
    http: ['DELETE /v1/jobs/:job/executions'],
    nats: 'job.delete-executions',
    answer: JOB,
    changes: 'jobs',
  },
  stats: {
    does: 'counts the retained finished runs per day',
    role: 'viewer',
    http: ['GET /v1/stats'],
    nats: 'run.stats',
    query: { days: param(numberUpTo(365), 'number of days, at most 365; default: 30') },
    answer: object({ stats: listOf(DAYS, 'the oldest day first') }),
    isRead: true,
  },
  leave: {
    does: 'shuts down the responding server gracefully, like SIGTERM',
    role: 'admin',
    http: ['POST /v1/leave'],
    nats: null,
    answer: object({ leaving: bool('always true') }),
    changes: 'nodes',
  },
} as const satisfies Record<string, OperationDefinition>;
