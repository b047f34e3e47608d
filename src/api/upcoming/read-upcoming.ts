/** `GET /v1/upcoming`: the jobs that are due in a window. */
import { DAY_MS, MINUTE_MS } from '../../base/time-units.ts';
import { readEndTime, UNTIL_SYNTAX } from '../../jobs/pause.ts';
import { type WallClock, writeInstant, writeInstantIn } from '../../jobs/schedule/time/instant.ts';
import { OPERATIONS } from '../operation-table.ts';
import { invalidField, readFields, readMetadata } from '../query.ts';
import { instant } from '../query-parsers.ts';
import { type ApiContext, type ApiRequest, type ApiResponse, wallClockIn } from '../request.ts';
import type { DelayedWork } from './delayed-work.ts';
import type { DueJob } from './list-upcoming.ts';
import type { Upcoming } from './schemas.ts';

const DAYS_DEFAULT = 7;
const DAYS_AHEAD_MAX = 366;
const JOBS_MAX = 1_000;
const JOBS_WITH_PERIODS_MAX = 200;
/** In a week, hourly times are then close enough to form one period. */
const PERIODS_MAX = 150;

export async function readUpcoming(context: ApiContext, { query }: ApiRequest): Promise<ApiResponse> {
  const { from, to, periods, _start: start = 0, _end } = readFields(OPERATIONS.upcoming.query, query);
  const clock = wallClockIn(context);
  const { fromMs, toMs } = readWindow(from, to, clock);
  const hasPeriods = periods === 'true';
  const { items, total, delayed, notShown, index } = await context.backend.fires.upcoming({
    ...{ metadata: readMetadata(query), nowMs: clock.nowMs, fromMs, toMs, start },
    end: Math.min(_end ?? Number.POSITIVE_INFINITY, start + (hasPeriods ? JOBS_WITH_PERIODS_MAX : JOBS_MAX)),
    gapMs: hasPeriods ? Math.ceil((toMs - fromMs) / PERIODS_MAX) : Number.POSITIVE_INFINITY,
  });
  const body: Upcoming = {
    ...{ from: writeInstant(fromMs), to: writeInstant(toMs), zone: clock.zone.zone, total },
    items: items.map((item) => writeDueJob(item, hasPeriods)),
    delayed: delayed.map(writeDelayedWork),
    not_shown: notShown,
  };
  return { status: 200, headers: { 'X-Carillon-Index': String(index) }, body, isPlain: true };
}

function readWindow(from: string | undefined, to: string | undefined, clock: WallClock) {
  const { nowMs, zone } = clock;
  const latestMs = nowMs + DAYS_AHEAD_MAX * DAY_MS;
  /** A duration, a time of day and a weekday count from `afterMs`. A day without a time is part of the window. */
  const read = (field: 'from' | 'to', text: string, afterMs: number): number => {
    const timeOf = (time: string) => instant.read(time)?.(clock) ?? readEndTime(time, { nowMs: afterMs, zone });
    const lastMinuteMs = field === 'to' ? timeOf(`${text} 23:59`) : undefined;
    const atMs = lastMinuteMs === undefined ? (timeOf(text) ?? timeOf(`${text} 00:00`)) : lastMinuteMs + MINUTE_MS;
    if (atMs === undefined) throw invalidField(field, text, UNTIL_SYNTAX, 'cannot be read as a time');
    // The end is exclusive, so it may be at the limit.
    if (field === 'to' ? atMs > latestMs : atMs >= latestMs)
      throw invalidField(field, text, `at most ${DAYS_AHEAD_MAX} days from now`, 'is too far ahead');
    return atMs;
  };
  const fromMs = from === undefined ? nowMs : Math.max(nowMs, read('from', from, nowMs));
  const toMs = to === undefined ? Math.min(fromMs + DAYS_DEFAULT * DAY_MS, latestMs) : read('to', to, fromMs);
  if (toMs > fromMs) return { fromMs, toMs };
  const start = `is not after the start of the window, ${writeInstantIn(fromMs, zone)}`;
  throw invalidField('to', to, 'a later time, or a duration', toMs < nowMs ? 'has passed' : start);
}

function writeDelayedWork({ job, delayed, retries, firstMs, lastMs, isCut }: DelayedWork): Upcoming['delayed'][number] {
  const times = { first: writeInstant(firstMs), last: writeInstant(lastMs) };
  return { job: job.name, delayed, retries, ...times, ...(isCut && { is_cut: true }) };
}

function writeDueJob({ job, times, meanDurationMs }: DueJob, hasPeriods: boolean): Upcoming['items'][number] {
  const periods = times.periods.map(({ count, firstMs, lastMs }) => ({
    count,
    first: writeInstant(firstMs),
    last: writeInstant(lastMs),
  }));
  return {
    ...{ job: job.name, schedule: job.timing.job.schedule, zone: job.timing.zone },
    ...{ count: times.count, first: periods[0]?.first ?? '', last: periods.at(-1)?.last ?? '' },
    ...(job.jitterMs === undefined ? {} : { jitter_ms: job.jitterMs }),
    ...(meanDurationMs === undefined ? {} : { mean_duration_ms: meanDurationMs }),
    skipped: times.skipped,
    ...(hasPeriods ? { periods } : {}),
  };
}
