/**
 * Reports the work that a job missed, without a record, until it was created again. Only its versions survive a deletion.
 * In another cluster, the gap starts at the backup from which the job was restored.
 *
 *   ── the history is gone ──┤ deleted ── nothing ran ── created ├── every time has an outcome ──►
 */

import { isDeepStrictEqual } from 'node:util';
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
import type { DeletionStamp } from '../../scheduler/state/model/audit-rows.ts';
import type { BackfillRequest } from '../../scheduler/state/model/intent.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import { countTimes } from '../fires/allowed-periods.ts';
import type { ApiContext } from '../request.ts';
import { missedTriggers } from './missed-triggers.ts';

interface Deletion {
  readonly atMs: number;
  readonly job: Job;
  /** No scheduled time after this instant had a run. */
  readonly gapAfterMs: number;
}

interface Gap extends Deletion {
  /** When the job had its triggers again. An application may have created it earlier, with defaults. */
  readonly endMs: number;
  /** When it had scheduled times again. */
  readonly scheduledMs: number;
  /** The cluster knows of no deletion, so the job may have continued elsewhere. `atMs` is the time of the backup. */
  readonly isSinceBackup: boolean;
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
  return deletionIn((await backend.audit.versions(name)).versions);
}

function deletionIn(
  versions: readonly { readonly job: Job; readonly deleted?: DeletionStamp }[],
): Deletion | undefined {
  const version = versions.find(({ deleted }) => deleted !== undefined);
  if (version?.deleted === undefined) return undefined;
  const { atMs, dueMs } = version.deleted;
  return { atMs, job: version.job, gapAfterMs: dueMs === undefined ? atMs : dueMs - 1 };
}

async function lastGap(
  { backend }: ApiContext,
  view: JobView,
  backupMs = lastBackupMs(view),
): Promise<Gap | undefined> {
  const { versions } = await backend.audit.versions(view.job.name);
  const deletion = deletionIn(versions);
  const isSinceBackup = backupMs > 0 && !(deletion && versions.some(({ atMs }) => atMs <= backupMs));
  const start = isSinceBackup ? { atMs: backupMs, gapAfterMs: backupMs, job: view.job } : deletion;
  if (start === undefined) return undefined;
  const firstMs = (fits: (job: Job) => boolean): number => {
    const first = versions.findLast(({ atMs, job }) => atMs >= view.createdMs && fits(job));
    // Older versions may have been pruned.
    return first === undefined || first === versions.at(-1) ? view.createdMs : first.atMs;
  };
  const endMs = firstMs((job) => isDeepStrictEqual(triggersOf(job), triggersOf(start.job)));
  return { ...start, isSinceBackup, endMs, scheduledMs: firstMs(hasTimes) };
}

/** The newest backup from before the job's creation that it was restored from, or 0. */
function lastBackupMs({ restores = [], createdMs }: JobView): number {
  return Math.max(0, ...restores.map(({ backupMs = 0 }) => backupMs).filter((backupMs) => backupMs < createdMs));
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
export async function restoreWarnings(
  context: ApiContext,
  name: string,
  backupMs?: number,
): Promise<readonly string[]> {
  try {
    const view = (await context.backend.jobs.get(name))?.job;
    const gap = view && (await lastGap(context, view, backupMs));
    return view && gap ? await gapWarnings(context, view, gap, { fromMs: 0, toMs: Infinity }) : [];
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
  for (const view of views.filter(({ createdMs }) => createdMs > period.fromMs)) {
    const gap = await lastGap(context, view);
    if (gap === undefined) continue;
    if (period.fromMs <= gap.gapAfterMs && hasTimes(view.job)) erased.push(view.job.name);
    const warnings = await gapWarnings(context, view, gap, period);
    if (warnings.length > 0) gaps.push(warnings.join('; '));
  }
  const names = `${erased.slice(0, JOBS_SHOWN_MAX).join(', ')}${erased.length > JOBS_SHOWN_MAX ? ' and others' : ''}`;
  const history = `the history of ${pluralize(erased.length, 'job')} (${names}) is gone up to a deletion or a backup, so earlier missed times are unknown`;
  const more = gaps.length - JOBS_SHOWN_MAX;
  return [
    ...(erased.length > 0 ? [history] : []),
    ...gaps.slice(0, JOBS_SHOWN_MAX),
    ...(more > 0 ? [`a deletion also left a gap in ${pluralize(more, 'more job')}: see carillon job missed NAME`] : []),
  ];
}

async function gapWarnings(context: ApiContext, view: JobView, gap: Gap, period: Period): Promise<readonly string[]> {
  if (gap.job.disabled) return [];
  const times = await timeWarnings(context, view, gap, period);
  if (gap.atMs > period.toMs) return times;
  const absence = { fromMs: gap.atMs, toMs: gap.endMs };
  const when = `${describeGap(gap)} (${writeInstant(gap.atMs)} to ${writeInstant(gap.endMs)})`;
  const triggers = await missedTriggers(context, gap.job, absence, gap.isSinceBackup);
  return [...times, ...triggers.map((text) => `${when}, ${text}`)];
}

function describeGap({ job, isSinceBackup }: Gap): string {
  return isSinceBackup ? `between the backup and the restore of job ${job.name}` : `while job ${job.name} was deleted`;
}

async function timeWarnings(context: ApiContext, view: JobView, gap: Gap, period: Period): Promise<readonly string[]> {
  const { job, zone, createdMs, anchorMs = createdMs } = view;
  const afterMs = Math.max(gap.gapAfterMs, period.fromMs - 1);
  const toMs = Math.min(gap.scheduledMs - 1, period.toMs);
  if (afterMs >= toMs || !hasTimes(gap.job)) return [];
  const hasRestarted = unanchoredIntervalMs(job.schedule) !== undefined && anchorMs > gap.atMs;
  if (hasRestarted || job.schedule !== gap.job.schedule || job.timezone !== gap.job.timezone)
    return [
      `job ${job.name} did not exist from ${writeInstant(gap.atMs)} to ${writeInstant(gap.scheduledMs)}, and any scheduled times in between cannot be listed, because its ${hasRestarted ? 'interval has restarted' : 'schedule has changed'}`,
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
  const passed = `${pluralize(count, 'scheduled time')} passed ${describeGap(gap)}${gap.isSinceBackup ? ', and the earlier cluster may have run some' : ''}`;
  if (job.maxRuns !== null)
    return [`${passed}, unless it had already reached max_runs; a backfill could exceed max_runs`];
  // The command would repeat every time whose run is gone.
  if (await context.backend.backfills.hasDroppedRuns(job.name)) return [`${passed}; ${UNKNOWN_BACKFILL}`];
  // `--missing` finds no times in the history of a job that existed without a schedule.
  const flags = toMs < createdMs ? ' --missing --skipped --refuse-unknown' : '';
  const command = `carillon job backfill ${shellQuote(job.name)}${flags} --from ${writeInstant(afterMs + 1)} --to ${writeInstant(toMs)}`;
  return [
    `${passed}; ${view.paused ? 'resume the job, then ' : ''}backfill that period, unless you already have: ${command}`,
  ];
}
