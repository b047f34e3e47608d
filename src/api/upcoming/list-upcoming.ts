/** Finds the jobs that are due in a window, from the job index. Jobs with the same times share one computation. */
import { CodedError } from '../../base/errors.ts';
import { pause } from '../../base/system-clock.ts';
import { pausedThroughMs, pausesOf, type SharedPause } from '../../jobs/pause.ts';
import type { FireSource } from '../../jobs/schedule/catch-up.ts';
import { previousInstant } from '../../jobs/schedule/next.ts';
import { NOT_SHOWN_REASONS, type NotShownReason } from '../../jobs/schedule/not-shown.ts';
import type { ScheduledJob } from '../../jobs/schedule/schedule-settings.ts';
import { dayOf, sumStatistics } from '../../jobs/statistics.ts';
import { delayMs } from '../../scheduler/leader/planning/chain.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { readStatistics } from '../../scheduler/state/history/read-statistics.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { hasMetadata, type JobScope } from '../state/job-filters.ts';
import { type Page, selectPage } from '../state/page.ts';
import { type DelayedWork, delayedWorkCounter } from './delayed-work.ts';
import { type DueTimes, dueTimes } from './due-times.ts';
import type { Upcoming } from './schemas.ts';

export interface UpcomingFilter extends JobScope {
  readonly metadata: Readonly<Record<string, string>>;
  readonly nowMs: number;
  readonly fromMs: number;
  /** Exclusive. */
  readonly toMs: number;
  readonly start: number;
  readonly end: number;
  /** See `DueRange`. */
  readonly gapMs: number;
  /** Default: `STEPS_MAX`. */
  readonly stepsMax?: number;
}

export interface DueJob {
  readonly job: JobEntry;
  readonly times: DueTimes;
  /** Absent without a recent success. */
  readonly meanDurationMs?: number | undefined;
}

export interface UpcomingJobs extends Page<DueJob> {
  /** The soonest first. */
  readonly delayed: readonly DelayedWork[];
  readonly notShown: Upcoming['not_shown'];
}

const JOBS_PER_TURN = 5_000;
const STEPS_PER_TURN = 500;
/** Compiling a schedule costs about as much as this many steps. */
const STEPS_PER_SCHEDULE = 2;
/** A request that needs more steps is refused. A job needs two for each period that its calendars close. */
const STEPS_MAX = 5_000_000;
/** Further results are not shared. */
const SHARED_MAX = 20_000;
const READS_PER_TURN = 50;
const DURATION_DAYS = 30;
const EXAMPLES_MAX = 5;
/** Further jobs with delayed runs are not shown. */
const DELAYED_JOBS_MAX = 200;

export async function listUpcoming(
  reader: DiskReader,
  schedules: Schedules,
  jobs: Iterable<JobEntry>,
  filter: UpcomingFilter,
): Promise<UpcomingJobs> {
  const { toMs, start, end, gapMs } = filter;
  const withSchedules = new Set<string>();
  await reader.each('schedules', ({ timerMs }, key) => {
    if (timerMs !== null && timerMs < toMs) withSchedules.add(key);
  });
  const timesOf = timeCounter(schedules, reader.pauses, filter);
  const delayedWorkOf = delayedWorkCounter(reader, filter);
  const delayed: DelayedWork[] = [];
  let due: DueJob[] = [];
  let total = 0;
  const ranked = (first: number) => selectPage(due, { fits: () => true, compare: rarestFirst, start: first, end });
  const omitted = new Map<NotShownReason, Upcoming['not_shown'][number]>();
  const omit = (reason: NotShownReason, { name }: JobEntry): void => {
    const { jobs: count = 0, examples = [] } = omitted.get(reason) ?? {};
    omitted.set(reason, { reason, jobs: count + 1, examples: [...examples, name].sort().slice(0, EXAMPLES_MAX) });
  };
  let visited = 0;
  for (const job of jobs) {
    visited += 1;
    if (visited % JOBS_PER_TURN === 0) await pause();
    if (!hasMetadata(job, filter.metadata) || filter.fits?.(job) === false) continue;
    if (job.isDependent && !job.disabled) omit('dependent', job);
    if (withSchedules.size > 0 && withSchedules.has(keys.schedules(job.uid))) omit('queue-schedules', job);
    const work = job.queue?.backlog ? await delayedWorkOf(job) : undefined;
    if (work !== undefined) delayed.push(work);
    const times = await timesOf(job, Number.POSITIVE_INFINITY);
    const skip = times.count > 0 ? undefined : NOT_SHOWN_REASONS.find((reason) => reason in times.skipped);
    if (skip !== undefined) omit(skip, job);
    else if (times.count > 0 && job.quarantinedMs !== undefined) omit('quarantined', job);
    else if (times.count > 0) {
      due.push({ job, times });
      total += 1;
      if (due.length > 2 * end + JOBS_PER_TURN) due = [...(await ranked(0)).items];
    }
  }
  const items: DueJob[] = [];
  for (const { job } of (await ranked(start)).items) {
    items.push({ job, times: await timesOf(job, gapMs), meanDurationMs: meanDurationMs(reader, job, filter.nowMs) });
    if (items.length % READS_PER_TURN === 0) await pause();
  }
  delayed.sort((left, right) => left.firstMs - right.firstMs || (left.job.name < right.job.name ? -1 : 1));
  for (const { job } of delayed.splice(DELAYED_JOBS_MAX)) omit('delayed', job);
  return { items, total, delayed, notShown: NOT_SHOWN_REASONS.flatMap((reason) => omitted.get(reason) ?? []) };
}

function meanDurationMs(reader: DiskReader, { uid, lastSuccessMs }: JobEntry, nowMs: number): number | undefined {
  const status = lastSuccessMs === null ? undefined : reader.get(keys.status(uid));
  if (status === undefined) return undefined;
  const today = dayOf(nowMs);
  const { durations, durationSumMs } = sumStatistics(
    readStatistics(reader, uid, status, today - DURATION_DAYS + 1, today),
  );
  return durations === 0 ? undefined : Math.round(durationSumMs / durations);
}

function rarestFirst(left: DueJob, right: DueJob): number {
  return (
    left.times.count - right.times.count ||
    (left.times.periods[0]?.firstMs ?? 0) - (right.times.periods[0]?.firstMs ?? 0) ||
    (left.job.name < right.job.name ? -1 : 1)
  );
}

function timeCounter(schedules: Schedules, pauses: readonly SharedPause[], filter: UpcomingFilter) {
  const { nowMs, fromMs, toMs, stepsMax = STEPS_MAX } = filter;
  const known = new Map<ScheduledJob, Map<string, DueTimes>>();
  let [steps, turnEnd, results] = [0, STEPS_PER_TURN, 0];
  const nextTurn = (): Promise<void> => {
    if (steps > stepsMax)
      throw new CodedError('invalid', 'there are too many schedules to examine: shorten the window, or select a label');
    turnEnd = steps + STEPS_PER_TURN;
    return pause();
  };
  return async (job: JobEntry, gapMs: number): Promise<DueTimes> => {
    const { timing, nextMs, jitterMs, runsLeft = Number.POSITIVE_INFINITY } = job;
    const runs = job.isEphemeral ? Math.min(runsLeft, 1) : runsLeft;
    const pausedUntilMs = pausedThroughMs(pausesOf(job, job.paused, pauses));
    // A time in the past has no run yet while it waits for its jitter.
    const cursorMs = Math.min(nowMs, (nextMs ?? Number.POSITIVE_INFINITY) - 1);
    const key = `${gapMs} ${pausedUntilMs} ${cursorMs} ${runs} ${jitterMs === undefined ? '' : job.name}`;
    const same = known.get(timing) ?? new Map<string, DueTimes>();
    const shared = same.get(key);
    if (shared !== undefined) return shared;
    const source = { ...schedules.sourceOf(timing, cursorMs), pausedUntilMs };
    const afterMs = Math.max(cursorMs, earliestMs(job, source, fromMs) - 1);
    const walk = dueTimes(source, { afterMs, untilMs: toMs - 1, runs, gapMs });
    for (steps += STEPS_PER_SCHEDULE; ; steps += 1) {
      if (steps >= turnEnd) await nextTurn();
      const { done, value } = walk.next();
      if (!done) continue;
      results += 1;
      if (results <= SHARED_MAX) known.set(timing, same.set(key, value));
      return value;
    }
  };
}

/** Returns the scheduled time before the window if jitter delays its run into the window, and otherwise `fromMs`. */
function earliestMs({ name, jitterMs }: JobEntry, source: FireSource, fromMs: number): number {
  if (jitterMs === undefined) return fromMs;
  const beforeMs = previousInstant(source.schedule, source.context, fromMs - 1);
  if (beforeMs === null || beforeMs + jitterMs < fromMs) return fromMs;
  return beforeMs + delayMs({ name, jitterMs }, { ...source, cursorMs: beforeMs - 1 }) < fromMs ? fromMs : beforeMs;
}
