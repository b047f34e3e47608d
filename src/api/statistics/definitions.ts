import { JOB_FILTERS, LABELS, type OperationDefinition, PAGE, param } from '../operation-definition.ts';
import { oneOf, past, yesOrNo } from '../query-parsers.ts';
import { JOB_RANKING, JOB_STATISTICS, RANKING_SORTS } from './schemas.ts';

export const RANKED_JOBS_MAX = 1_000;
/** A job's days take up to 70 kB of JSON. */
export const RANKED_JOBS_WITH_DAYS_MAX = 100;

const PERIOD = {
  since: param(past, 'a time on the first UTC day of the period; default: 30 days before `until`'),
  until: param(past, 'a time on its last UTC day; default: now. Times without an offset are in UTC'),
};

export const STATISTICS_OPERATIONS = {
  'job-ranking': {
    does: 'ranks jobs by their daily statistics, which do not depend on retention, and compares with the period before',
    role: 'viewer',
    http: ['GET /v1/stats/jobs'],
    nats: 'job.ranking',
    query: {
      ...PERIOD,
      metadata: LABELS,
      q: JOB_FILTERS.q,
      days: param(yesOrNo, '`true`: add the `days` of each job'),
      _sort: param(
        oneOf(...RANKING_SORTS),
        'the sort field; `duration` is the mean, and `change` is its change. Default: `success_rate`',
      ),
      _order: param(oneOf('ASC', 'DESC'), 'default: the worst or busiest job first, or `ASC` by name'),
      _start: PAGE._start,
      _end: { ...PAGE._end, meaning: 'index after the last item; a page has at most 1000, or 100 with `days`' },
    },
    answer: JOB_RANKING,
    isRead: true,
  },
  'job-stats': {
    does: "shows a job's outcomes and durations by UTC day, for up to 400 days, and compares with the period before",
    role: 'viewer',
    http: ['GET /v1/jobs/:job/stats'],
    nats: 'job.stats',
    query: PERIOD,
    answer: JOB_STATISTICS,
    isRead: true,
  },
} as const satisfies Record<string, OperationDefinition>;
