/** Handlers that rank jobs by their statistics, and show those of one job. */

import { DAY_MS } from '../../base/time-units.ts';
import { timeLimitMs } from '../../jobs/executor-kinds/job-limits.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { UTC } from '../../jobs/schedule/time/zone.ts';
import { dayOf } from '../../jobs/statistics.ts';
import type { VersionView } from '../state/job-versions.ts';
import { jobChanges } from '../jobs/job-diff.ts';
import { unknownJob } from '../problem.ts';
import { invalidField, readFields, readMetadata } from '../query.ts';
import {
  type ApiContext,
  type ApiRequest,
  type ApiResponse,
  clusterNow,
  indexHeader,
  pageHeaders,
  type Query,
} from '../request.ts';
import { RANKED_JOBS_MAX, RANKED_JOBS_WITH_DAYS_MAX, STATISTICS_OPERATIONS } from './definitions.ts';
import { DESCENDING_SORTS, type JobEdit, type JobRanking, type JobStatistics } from './schemas.ts';
import type { DayPeriod } from './summary.ts';

export const STATISTICS_HANDLERS = { 'job-ranking': rankJobs, 'job-stats': getStatistics };

const PERIOD_DEFAULT_MS = 30 * DAY_MS;

async function rankJobs(context: ApiContext, { query }: ApiRequest): Promise<ApiResponse> {
  const fields = readFields(STATISTICS_OPERATIONS['job-ranking'].query, query);
  const { q: text = '', _sort: sort = 'success_rate', _order: order, _start: start = 0, _end: wantedEnd } = fields;
  const hasDays = fields.days === 'true';
  const pageMax = hasDays ? RANKED_JOBS_WITH_DAYS_MAX : RANKED_JOBS_MAX;
  const end = Math.min(wantedEnd ?? Number.POSITIVE_INFINITY, start + pageMax);
  const isDescending = order === undefined ? DESCENDING_SORTS.includes(sort) : order === 'DESC';
  const period = readDayPeriod(context, query);
  const filter = { period, metadata: readMetadata(query), text, hasDays, sort, isDescending, start, end };
  const page = await context.backend.statistics.rank(filter);
  const body: JobRanking = { ...writePeriod(period), total: page.total, items: page.items };
  return { status: 200, headers: pageHeaders(page), body, isPlain: true };
}

async function getStatistics(context: ApiContext, { name, query }: ApiRequest): Promise<ApiResponse> {
  const period = readDayPeriod(context, query);
  const found = await context.backend.statistics.ofJob(name, period);
  if (found === undefined) throw unknownJob(name);
  const { versions } = await context.backend.audit.versions(name);
  const body: JobStatistics = {
    ...writePeriod(period),
    ...found.summary,
    days: found.summary.days ?? [],
    timeout_ms: timeLimitMs(found.job) || null,
    edits: editsOf(versions, found.createdMs, period),
  };
  return { status: 200, headers: indexHeader(found.index), body };
}

/** Rounds outwards to whole days. A date is read in UTC, because midnight in another zone would add a day. */
function readDayPeriod(context: ApiContext, query: Query): DayPeriod {
  const { since, until } = readFields(STATISTICS_OPERATIONS['job-stats'].query, query);
  const clock = { nowMs: clusterNow(context), zone: UTC };
  const untilMs = Math.max(0, Math.min(until?.(clock) ?? clock.nowMs, clock.nowMs));
  const sinceMs = Math.max(0, since?.(clock) ?? untilMs - PERIOD_DEFAULT_MS);
  const [firstDay, lastDay] = [dayOf(sinceMs), dayOf(untilMs)];
  if (firstDay > lastDay)
    throw invalidField('since', query['since'], "a past time before 'until'", 'is after the end of the period');
  return { previousDay: Math.max(0, 2 * firstDay - lastDay - 1), firstDay, lastDay, nowMs: clock.nowMs };
}

function writePeriod(period: DayPeriod): Pick<JobRanking, 'since' | 'until' | 'previous_since'> {
  return {
    since: writeInstant(period.firstDay * DAY_MS),
    until: writeInstant((period.lastDay + 1) * DAY_MS - 1),
    previous_since: writeInstant(period.previousDay * DAY_MS),
  };
}

/** `versions` are newest first, and may include those of a deleted job with the same name. */
function editsOf(versions: readonly VersionView[], createdMs: number, period: DayPeriod): readonly JobEdit[] {
  return versions
    .flatMap(({ index, atMs, job }, position) => {
      if (atMs <= createdMs || dayOf(atMs) < period.firstDay || dayOf(atMs) > period.lastDay) return [];
      const before = versions[position + 1];
      const fields = before === undefined ? [] : jobChanges(before.job, job).map(({ field }) => field);
      return { version: index, at: writeInstant(atMs), fields };
    })
    .reverse();
}
