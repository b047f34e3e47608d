/** The JSON schema of the list of upcoming jobs. */
import {
  bool,
  integer,
  listOf,
  mapOf,
  object,
  optional,
  text,
  time,
  type ValueOf,
  word,
} from '../../base/json/shape.ts';
import { NOT_SHOWN_REASONS } from '../../jobs/schedule/not-shown.ts';

const TIMES = {
  count: integer('the number of scheduled times that will run'),
  first: time('the first of them'),
  last: time('the last of them'),
};

export const UPCOMING = object(
  {
    from: time('the start of the window'),
    to: time('the end of the window'),
    zone: text("the cluster's time zone, in which the window was read"),
    total: integer('the number of due jobs, on all pages'),
    items: listOf(
      object({
        job: text('the name of the job'),
        schedule: text('its schedule'),
        zone: text('the time zone of the schedule'),
        ...TIMES,
        jitter_ms: optional(integer('runs start up to this much later, so `first` may be before the window')),
        mean_duration_ms: optional(integer('the mean duration of its successful runs in the last 30 days')),
        skipped: mapOf(integer(), 'the number of other scheduled times in the window, by why they will be skipped'),
        periods: optional(listOf(object(TIMES), 'the times, merged if at most 1/150 of the window apart')),
      }),
      'the due jobs, those with the fewest runs first',
    ),
    delayed: listOf(
      object({
        job: text('the name of the job'),
        delayed: integer('the number of its delayed runs that fall due in the window'),
        retries: integer('the number of its retries whose backoff ends in the window'),
        first: time('when the first of them is due; a pause may hold it back'),
        last: time('when the last of them is due'),
        is_cut: optional(bool('`true`: the job has more, which were not counted')),
      }),
      'up to 200 jobs with delayed runs or retries in the window, the soonest first; the same on every page',
    ),
    not_shown: listOf(
      object({
        reason: word(NOT_SHOWN_REASONS, 'why all their times are skipped, or which of their runs are not predicted'),
        jobs: integer('the number of jobs'),
        examples: listOf(text(), 'the first five names'),
      }),
      'the jobs with times or runs that `items` and `delayed` omit',
    ),
  },
  'Upcoming',
);
export type Upcoming = ValueOf<typeof UPCOMING>;
