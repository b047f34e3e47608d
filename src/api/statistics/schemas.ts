import {
  as,
  bool,
  decimal,
  integer,
  listOf,
  object,
  optional,
  orNull,
  text,
  time,
  type ValueOf,
} from '../../base/json/shape.ts';

export const RANKING_SORTS = ['success_rate', 'duration', 'change', 'success_rate_change', 'runs', 'name'] as const;
export type RankingSort = (typeof RANKING_SORTS)[number];
/** The others ascend by default. */
export const DESCENDING_SORTS: readonly RankingSort[] = ['duration', 'change', 'runs'];

const FIGURES = {
  runs: integer('the runs that succeeded, failed or were cancelled; a run counts on the day on which it ends'),
  succeeded: integer('the successful runs'),
  failed: integer('the runs that failed on at least one node'),
  cancelled: integer('the cancelled runs'),
  skipped: integer('the skipped scheduled times'),
  missed: integer('the missed scheduled times and runs'),
  success_rate: orNull(
    decimal('`succeeded` divided by the sum of `succeeded`, `failed` and `missed`; null if that is 0'),
  ),
  mean_duration_ms: orNull(integer('the mean duration of successful runs, with all their attempts; null without any')),
  max_duration_ms: orNull(integer('the longest of these durations')),
};

export const STATISTICS_TOTALS = object(FIGURES, 'StatisticsTotals');
export type StatisticsTotals = ValueOf<typeof STATISTICS_TOTALS>;

const STATISTICS_DAY = object({ date: text('the UTC day, such as `2027-01-04`'), ...FIGURES }, 'StatisticsDay');
export type StatisticsDay = ValueOf<typeof STATISTICS_DAY>;

const DAYS = listOf(STATISTICS_DAY, 'the days of the period with any activity, oldest first');

const PERIOD_FIELDS = {
  since: time('the start of the first UTC day of the period'),
  until: time('the last millisecond of its last UTC day'),
  previous_since: time('the start of the equally long period before it'),
};

const JOB_FIELDS = {
  name: text('the job name'),
  ...FIGURES,
  previous: as(STATISTICS_TOTALS, 'the totals of the period before'),
  duration_change: orNull(decimal('the mean duration divided by that of the period before; null unless both have one')),
  success_rate_change: orNull(decimal('the success rate minus that of the period before; null unless both have one')),
  begins_at: time("the time from which the job's statistics are complete"),
  begins_because: text('why they begin then: `created`, `upgrade`, `age` (400 days) or `limit` (of the total size)'),
  partial: bool('the statistics begin after the start of the period'),
  previous_partial: bool('they begin after the start of the period before, so the changes compare with only a part'),
};

const RANKED_JOB = object({ ...JOB_FIELDS, days: optional(DAYS) }, 'RankedJob');
export type RankedJob = ValueOf<typeof RANKED_JOB>;

export const JOB_RANKING = object(
  { ...PERIOD_FIELDS, total: integer('the jobs that match the filters'), items: listOf(RANKED_JOB) },
  'JobRanking',
);
export type JobRanking = ValueOf<typeof JOB_RANKING>;

const JOB_EDIT = object(
  {
    version: integer('the version that the edit created'),
    at: time('when it was saved'),
    fields: listOf(text(), 'the changed fields; empty if the version before is no longer retained'),
  },
  'JobEdit',
);
export type JobEdit = ValueOf<typeof JOB_EDIT>;

export const JOB_STATISTICS = object(
  {
    ...PERIOD_FIELDS,
    ...JOB_FIELDS,
    days: DAYS,
    timeout_ms: orNull(integer('the current time limit of an attempt; null for none')),
    edits: listOf(JOB_EDIT, 'the edits of the period whose versions are retained, oldest first'),
  },
  'JobStatistics',
);
export type JobStatistics = ValueOf<typeof JOB_STATISTICS>;

const DROPPED_RUNS = object(
  {
    job: text('the first job by name that has dropped runs of the period; the warning lists up to three'),
    has_more_jobs: bool('other jobs are affected too'),
    is_certain: bool('false if it is only known that the period overlaps the time from which runs were dropped'),
  },
  'DroppedRuns',
);
export type DroppedRuns = ValueOf<typeof DROPPED_RUNS>;

export const DROPPED_FIELD = {
  dropped_runs: optional(
    as(
      DROPPED_RUNS,
      'in the first response for a period, and the last of `run-find`: retention or a deletion has dropped runs of it, which may have matched',
    ),
  ),
};
