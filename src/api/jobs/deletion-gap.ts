/**
 * Reports the times for which a job that was deleted and created again has no record. Only its versions survive.
 *
 *   ── the history is gone ──┤ deleted ── nothing ran ── created ├── every time has an outcome ──►
 */
import { pluralize } from '../../base/text/pluralize.ts';
import { fullJob, type Job } from '../../jobs/job.ts';
import { shellQuote } from '../../jobs/options/split-words.ts';
import type { Period } from '../../jobs/runs/backfill-rules.ts';
import { nextDue } from '../../jobs/schedule/catch-up.ts';
import { countInstants } from '../../jobs/schedule/next.ts';
import { unanchoredIntervalMs } from '../../jobs/schedule/schedule.ts';
import { writeInstant } from '../../jobs/schedule/time/instant.ts';
import { timelinePeriods } from '../../jobs/schedule/timeline.ts';
import { triggersOf } from '../../jobs/triggers.ts';
import type { BackfillRequest } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { countTimes } from '../fires/allowed-periods.ts';
import type { ApiContext } from '../request.ts';

interface Deletion {
  readonly atMs: number;
  readonly job: Job;
  /** No scheduled time after this instant had a run. */
  readonly gapAfterMs: number;
}

/** The warnings must fit in one header. */
const JOBS_SHOWN_MAX = 3;
/** Only its runs prove that a gap was backfilled, and by default a job keeps no more than this. */
const CHECKED_TIMES_MAX = 100;
const UNKNOWN_BACKFILL = 'it is unknown whether a backfill followed, because older runs are no longer retained';

export const UNTIMED_SCHEDULES: ReadonlySet<string> = new Set(['@manually', '@reboot']);

export function hasTimes(job: Job): boolean {
  return triggersOf(job).isScheduled && !UNTIMED_SCHEDULES.has(job.schedule);
}

export async function lastDeletion({ backend }: ApiContext, name: string): Promise<Deletion | undefined> {
  const version = (await backend.audit.versions(name)).versions.find(({ deleted }) => deleted !== undefined);
  if (version?.deleted === undefined) return undefined;
  const { atMs, dueMs } = version.deleted;
  return { atMs, job: version.job, gapAfterMs: dueMs === undefined ? atMs : dueMs - 1 };
}

export function describeDeletedTime(deletion: Deletion, atMs: number): string {
  if (atMs > deletion.atMs) return 'it did not exist then';
  return atMs > deletion.gapAfterMs ? 'it had not yet started a run for that time' : 'its history of that time is gone';
}

/** The suffix for `job why` about a time before the job's creation. */
export async function backfillText(context: ApiContext, name: string, atMs: number): Promise<string> {
  if ((await countBackfilled(context, name, [atMs])) > 0) return '; it has since been backfilled';
  return (await context.backend.backfills.hasDroppedRuns(name)) ? `; ${UNKNOWN_BACKFILL}` : '';
}

/** Whether a time before the job's creation may have had a run that is gone. Such a time has no recorded outcome. */
export async function hasForgottenTimes(
  context: ApiContext,
  { name, times }: BackfillRequest,
  doneTimes: readonly number[],
): Promise<boolean> {
  const { jobs, backfills } = context.backend;
  const done = new Set(doneTimes);
  const oldestMs = times.find((atMs) => !done.has(atMs)) ?? Infinity;
  const view = (await jobs.get(name))?.job;
  if (view === undefined || oldestMs >= view.createdMs) return false;
  if (await backfills.hasDroppedRuns(name)) return true;
  const deletion = await lastDeletion(context, name);
  return deletion !== undefined && oldestMs <= deletion.gapAfterMs;
}

async function countBackfilled({ backend }: ApiContext, name: string, times: readonly number[]): Promise<number> {
  return (await backend.backfills.reruns({ name, times, parallel: 1, waitsForWorkflows: false })).doneTimes.length;
}

/** Never rejects, because the restore has succeeded. */
export async function restoreWarnings(context: ApiContext, name: string): Promise<readonly string[]> {
  try {
    const view = (await context.backend.jobs.get(name))?.job;
    const deletion = await lastDeletion(context, name);
    return view && deletion ? await gapWarnings(context, view, deletion, { fromMs: 0, toMs: view.createdMs }) : [];
  } catch {
    return [
      `to see the scheduled times that passed while the job was deleted: carillon job missed ${shellQuote(name)}`,
    ];
  }
}

/** Warns about the parts of a period that the list of missed times cannot cover. */
export async function unrecordedWarnings(
  context: ApiContext,
  views: readonly JobView[],
  period: Period,
): Promise<readonly string[]> {
  const erased: string[] = [];
  const gaps: string[] = [];
  for (const view of views.filter(({ job, createdMs }) => createdMs > period.fromMs && hasTimes(job))) {
    const deletion = await lastDeletion(context, view.job.name);
    if (deletion === undefined) continue;
    if (period.fromMs <= deletion.gapAfterMs) erased.push(view.job.name);
    gaps.push(...(await gapWarnings(context, view, deletion, period)));
  }
  const names = `${erased.slice(0, JOBS_SHOWN_MAX).join(', ')}${erased.length > JOBS_SHOWN_MAX ? ' and others' : ''}`;
  const history = `the history of ${pluralize(erased.length, 'job')} (${names}) is gone up to a deletion, so earlier missed times are unknown`;
  const more = gaps.length - JOBS_SHOWN_MAX;
  return [
    ...(erased.length > 0 ? [history] : []),
    ...gaps.slice(0, JOBS_SHOWN_MAX),
    ...(more > 0 ? [`a deletion also left a gap in ${pluralize(more, 'more job')}: see carillon job missed NAME`] : []),
  ];
}

async function gapWarnings(
  context: ApiContext,
  view: JobView,
  deletion: Deletion,
  period: Period,
): Promise<readonly string[]> {
  const { job, zone, createdMs, anchorMs = createdMs } = view;
  const afterMs = Math.max(deletion.gapAfterMs, period.fromMs - 1);
  const toMs = Math.min(createdMs - 1, period.toMs);
  if (afterMs >= toMs || deletion.job.disabled || !hasTimes(deletion.job)) return [];
  const hasRestarted = unanchoredIntervalMs(job.schedule) !== undefined && anchorMs > deletion.atMs;
  if (hasRestarted || job.schedule !== deletion.job.schedule || job.timezone !== deletion.job.timezone)
    return [
      `job ${job.name} did not exist from ${writeInstant(deletion.atMs)} to ${writeInstant(createdMs)}, and any scheduled times in between cannot be listed, because its ${hasRestarted ? 'interval has restarted' : 'schedule has changed'}`,
    ];
  const origin = { defaultZone: zone, nowMs: context.clock.now(), anchorMs, before: view };
  const source = { ...context.backend.schedules.preview(fullJob(job), origin, afterMs), disabled: false };
  const ranges = timelinePeriods(source, afterMs, toMs)
    .filter(({ verdict }) => verdict === 'runs')
    .map((range) => countInstants(source.schedule, source.context, range.fromMs, range.toMs));
  const count = countTimes(ranges);
  const times: number[] = [];
  while (count <= CHECKED_TIMES_MAX && times.length < count)
    times.push(nextDue({ ...source, cursorMs: times.at(-1) ?? afterMs }) ?? toMs);
  if (count === 0 || (await countBackfilled(context, job.name, times)) === count) return [];
  const passed = `${pluralize(count, 'scheduled time')} passed while job ${job.name} was deleted`;
  if (job.maxRuns !== null)
    return [`${passed}, unless it had already reached max_runs; a backfill could exceed max_runs`];
  // The command would repeat every time whose run is gone.
  if (await context.backend.backfills.hasDroppedRuns(job.name)) return [`${passed}; ${UNKNOWN_BACKFILL}`];
  const command = `carillon job backfill ${shellQuote(job.name)} --missing --skipped --refuse-unknown --from ${writeInstant(afterMs + 1)} --to ${writeInstant(toMs)}`;
  return [
    `${passed}; ${view.paused ? 'resume the job, then ' : ''}backfill that period, unless you already have: ${command}`,
  ];
}
