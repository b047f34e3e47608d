/**
 * Plans outcomes for a job's scheduled times on the leader, since `apply` never evaluates schedules. The job's cursor
 * is the last time that has an outcome. Each "link" (`FireItem`) continues from the cursor and advances it, so the
 * links form a chain without gaps. A "generation" is the period between two edits of the job.
 */

import { dailyCronAt } from '../../../jobs/fields/run-fields.ts';
import type { Job } from '../../../jobs/job.ts';
import { pausedThroughMs, pausesOf } from '../../../jobs/pause.ts';
import {
  CATCH_UP_WINDOW_MS,
  decidedUntilMs,
  type FireSource,
  nextDue,
  type PlannedFire,
  planFires,
} from '../../../jobs/schedule/catch-up.ts';
import { hashedValue } from '../../../jobs/schedule/cron/parse-field.ts';
import { countInstants, dayStartOf, nextInstant, previousInstant } from '../../../jobs/schedule/next.ts';
import { parseSchedule } from '../../../jobs/schedule/schedule.ts';
import type { ScheduleSettings } from '../../../jobs/schedule/schedule-settings.ts';
import { offsetAt, UTC } from '../../../jobs/schedule/time/zone.ts';
import { statusRow } from '../../state/core/apply-context.ts';
import type { State } from '../../state/core/state.ts';
import { newestFire } from '../../state/history/fires.ts';
import { endMsOf, hasReachedMaxRuns } from '../../state/limits/max-runs.ts';
import type { BackfillPosition, Closing, FireItem, Opening, UtcOffset } from '../../state/model/command.ts';
import { hasFeature } from '../../state/model/feature-level.ts';
import { keys } from '../../state/model/row-keys.ts';
import type { FireRow, JobRow } from '../../state/model/rows.ts';
import type { StatusRow } from '../../state/model/status-row.ts';
import type { Origin, Schedules } from './schedules.ts';

type Chained = Pick<StatusRow, 'cursorMs' | 'startedRuns'>;

/** Maximum runs of one job per command. */
const RUNS_PER_PLAN = 100;

/** Returns the job's scheduled times that have no outcome yet, according to this server's time zone data. */
export function undecided(
  schedules: Schedules,
  row: ScheduleSettings & Pick<JobRow, 'job' | 'openedMs'>,
  status: Chained,
): FireSource {
  const source = { ...schedules.sourceOf(row, status.cursorMs), expiresAtMs: endMsOf(row.job, status) };
  return { ...source, cursorMs: decidedUntilMs(source, row.openedMs) };
}

/** Returns the next run's jitter. It is derived from the job's name and ends before the following scheduled time. */
export function delayMs({ name, jitterMs }: Pick<Job, 'name' | 'jitterMs'>, source: FireSource): number {
  const dueMs = jitterMs === null ? null : nextDue(source);
  if (jitterMs === null || dueMs === null) return 0;
  const afterMs = nextDue({ ...source, cursorMs: dueMs }) ?? Number.POSITIVE_INFINITY;
  return hashedValue(name, JITTER, Math.max(1, Math.min(jitterMs, afterMs - dueMs)));
}

/** Hash index for jitter, after those of the schedule's fields. */
const JITTER = 6;

/** Returns the job's due links, without targets. `backloggedSinceMs` is when the job entered the backlog. */
export function dueItems(
  schedules: Schedules,
  state: State,
  row: JobRow,
  nowMs: number,
  backloggedSinceMs: number | null = null,
): readonly FireItem[] {
  const { job } = row;
  const status = statusRow(state, row.uid);
  const { cursorMs, paused } = status;
  const source = undecided(schedules, row, status);
  const timed = { ...source, restoredUntilMs: state.meta.restored?.untilMs ?? 0 };
  const pauses = pausesOf(job, paused, state.pauses);
  const sinceMs = Math.min(...pauses.map((pause) => pause.sinceMs));
  // Times that found no slot before the pause still count as missed.
  const before =
    backloggedSinceMs === null || pauses.length === 0
      ? null
      : planBacklogged(job, timed, sinceMs - 1, backloggedSinceMs);
  const fromMs = before?.at(-1)?.lastMs ?? source.cursorMs;
  const isPaused = { ...timed, cursorMs: fromMs, pausedUntilMs: pausedThroughMs(pauses) };
  const items = link(row, source, cursorMs, [...(before ?? []), ...planDue(job, isPaused, nowMs, backloggedSinceMs)]);
  if (status.children.length === 0) return items;
  return items.map((item) => ({ ...item, ...utcOffsetOf(schedules, state, row, item.lastMs) }));
}

/** Returns what `apply` needs to find the logical date of a workflow run that the job starts for this time. */
export function utcOffsetOf(
  schedules: Schedules,
  state: State,
  { uid, zone }: Pick<JobRow, 'uid' | 'zone'>,
  atMs: number,
): UtcOffset {
  if (statusRow(state, uid).children.length === 0) return {};
  const offsetMs = offsetAt(schedules.zones.table(zone) ?? UTC, atMs);
  return offsetMs === 0 ? {} : { offsetMs };
}

export function planDue(
  job: Job,
  source: FireSource,
  nowMs: number,
  backloggedSinceMs: number | null,
): readonly PlannedFire[] {
  const plan = backloggedSinceMs === null ? null : planBacklogged(job, source, nowMs, backloggedSinceMs);
  // Neither time in the backlog nor jitter counts as downtime.
  const windowMs = CATCH_UP_WINDOW_MS + nowMs - (backloggedSinceMs ?? nowMs) + delayMs(job, source);
  return plan ?? planFires({ ...source, nowMs, windowMs, max: RUNS_PER_PLAN, catchUp: job });
}

/**
 * Plans a backlogged job as if its runs had been waiting: they are missed after `start_within`, or else at the next
 * scheduled time. All missed times share one link, so a job costs no more than one run however far the cluster is
 * behind. Returns null if none is missed yet.
 */
function planBacklogged(
  { startWithinMs, catchUp }: Job,
  source: FireSource,
  nowMs: number,
  backloggedSinceMs: number,
): readonly PlannedFire[] | null {
  if (catchUp === 'all') return null;
  const request = { ...source, nowMs, max: RUNS_PER_PLAN, missedReason: 'no-target' } as const;
  const backloggedForMs = nowMs - backloggedSinceMs;
  if (startWithinMs !== null) {
    const catchUpWithin = { catchUp: 'none', catchUpWithinMs: null } as const;
    return backloggedForMs < startWithinMs
      ? null
      : planFires({ ...request, windowMs: startWithinMs, catchUp: catchUpWithin });
  }
  const firstMs = nextDue(source);
  const secondMs = firstMs === null ? null : nextDue({ ...source, cursorMs: firstMs });
  if (firstMs === null || secondMs === null || secondMs > nowMs || backloggedForMs < secondMs - firstMs) return null;
  return planFires({ ...request, windowMs: 0 });
}

/**
 * Returns the links that end the current generation now, or undefined if so many times are due that the job must fire
 * first. A run whose jitter has not elapsed is delayed, or skipped if `isDisabling`.
 */
export function closeChain(
  schedules: Schedules,
  state: State,
  row: JobRow,
  nowMs: number,
  isDisabling = false,
): Closing | undefined {
  const status = statusRow(state, row.uid);
  const { cursorMs } = status;
  const source = undecided(schedules, row, status);
  const items = dueItems(schedules, state, row, nowMs).map((item): FireItem => {
    const beginsMs = item.firstMs + delayMs(row.job, { ...source, cursorMs: item.previousMs });
    if (item.plan !== 'run' || beginsMs <= nowMs) return item;
    return isDisabling ? { ...item, plan: 'skipped', reason: 'disabled' } : { ...item, beginsMs };
  });
  const nextMs = nextInstant(source.schedule, source.context, items.at(-1)?.lastMs ?? source.cursorMs);
  if (nextMs !== null && nextMs <= nowMs) return undefined;
  return { uid: row.uid, generation: row.generation, cursorMs, items, nextMs };
}

/** Opens a generation: fixes the job's schedule settings and its first scheduled time. */
export function openChain(schedules: Schedules, job: Job, origin: Origin): Opening {
  const reading = schedules.readingOf(job, origin);
  return { ...reading, nextMs: nextDue(schedules.sourceOf({ job, ...reading }, origin.nowMs)) };
}

/** Opens the next generation of the stored job `row`, with the new definition `job`. */
export function reopenChain(
  schedules: Schedules,
  state: State,
  row: JobRow,
  job: Job,
  at: Pick<Origin, 'nowMs' | 'defaultZone'>,
): Opening {
  const origin = {
    ...at,
    anchorMs: row.anchorMs,
    before: row,
    dropsPostponed: !hasFeature(state, 'corrected-defaults'),
  };
  const opening = openChain(schedules, job, origin);
  return hasReachedMaxRuns(job, statusRow(state, row.uid)) ? { ...opening, nextMs: null } : opening;
}

/**
 * Makes an `@at` time within the last minute due immediately, since people enter the current time. This does not apply
 * if the job has an outcome for that time or later, because job files are reapplied after their jobs have run.
 */
export function withRecentTime(
  schedules: Schedules,
  state: State,
  job: Job,
  { opening, closing, nowMs }: { readonly opening: Opening; readonly closing: Closing | null; readonly nowMs: number },
): Opening {
  const schedule = schedules.of(job);
  if (schedule.type !== 'at' || job.disabled) return opening;
  const newest = closing && (closing.items.at(-1) ?? newestFire(state, closing.uid));
  if (!isRecentTime(schedule.atMs, nowMs, newest?.lastMs)) return opening;
  const fromMs = schedule.atMs - 1;
  const nextMs = nextDue(schedules.sourceOf({ job, ...opening }, fromMs));
  return nextMs === null ? opening : { ...opening, fromMs, nextMs };
}

export function isRecentTime(atMs: number, nowMs: number, decidedMs = 0): boolean {
  return atMs <= nowMs && atMs > Math.max(nowMs - CATCH_UP_WINDOW_MS, decidedMs);
}

function link(row: JobRow, source: FireSource, cursorMs: number, planned: readonly PlannedFire[]): readonly FireItem[] {
  const { uid, generation, job } = row;
  return planned.map(({ firstMs, lastMs, count, plan, reason }, at) => ({
    uid,
    generation,
    previousMs: planned[at - 1]?.lastMs ?? cursorMs,
    firstMs,
    lastMs,
    count,
    nextMs: nextDue({ ...source, cursorMs: lastMs }),
    plan,
    reason,
    targets: [],
    ...succeedBy(job, source, lastMs),
    ...dayStart(job, source, lastMs),
  }));
}

/** A scheduled job's parents must have ended on the same day. */
function dayStart({ after }: Job, { context }: FireSource, scheduledMs: number): Pick<FireItem, 'dayStartMs'> {
  const dayStartMs = after === null ? null : dayStartOf(context, scheduledMs);
  return dayStartMs === null ? {} : { dayStartMs };
}

/** Resolves a time-of-day `must_succeed_by`, since `apply` cannot evaluate time zones. */
function succeedBy(job: Job, { context }: FireSource, scheduledMs: number): Pick<FireItem, 'succeedByMs'> {
  if (typeof job.mustSucceedBy !== 'string') return {};
  const parsed = parseSchedule(dailyCronAt(job.mustSucceedBy));
  const byMs = parsed.type === 'schedule' ? nextInstant(parsed.schedule, context, scheduledMs) : null;
  return byMs === null ? {} : { succeedByMs: byMs };
}

// Locates a backfilled time in its job's fire history, so that `apply` can split it out (`fires.ts`).

/** Maximum rows searched, newest first. A time further back is not marked unless it starts a row. */
const ROWS_MAX = 1_000;

/** Returns undefined if the time is not in the history or its fire is still open. */
export function backfillPositionOf(
  schedules: Schedules,
  state: State,
  row: JobRow,
  scheduledMs: number,
  fireAt: FireFinder = fireFinder(state, row.uid),
): BackfillPosition | undefined {
  const fire = fireAt(scheduledMs);
  if (fire === undefined || fire.outcome === 'open' || fire.lastMs < scheduledMs) return undefined;
  const { firstMs, lastMs, count } = fire;
  if (count === 1) return firstMs === scheduledMs ? { firstMs, count, before: null, after: null } : undefined;
  // Runs triggered by a parent follow no schedule, so only a range's first and last times are known.
  if (fire.isTrigger === true) {
    // Triggers of one millisecond cannot be split, because both parts would have the same key.
    if (firstMs === lastMs) return undefined;
    const before = { lastMs: count === 2 ? firstMs : scheduledMs - 1, count: count - 1 };
    return scheduledMs === lastMs ? { firstMs, count, before, after: null } : undefined;
  }
  const { schedule, context } = schedules.timesOf(state, row, fire.generation);
  if (previousInstant(schedule, context, scheduledMs) !== scheduledMs) return undefined;
  const before = countInstants(schedule, context, firstMs - 1, scheduledMs - 1);
  const afterCount = count - before.count - 1;
  const afterMs = nextInstant(schedule, context, scheduledMs);
  // Time zone data may have changed since the range was written.
  if (afterCount < 0 || (afterCount === 0) !== (scheduledMs === lastMs)) return undefined;
  return {
    firstMs,
    count,
    before: before.lastMs === null ? null : { lastMs: before.lastMs, count: before.count },
    after: afterCount === 0 || afterMs === null ? null : { firstMs: afterMs, count: afterCount },
  };
}

type FireFinder = (scheduledMs: number) => FireRow | undefined;

/** Walks the history once, so ask for the newest time first. */
export function fireFinder(state: State, uid: string): FireFinder {
  let key = statusRow(state, uid).fireHead;
  let examined = 0;
  return (scheduledMs) => {
    const own = state.get(keys.fire(uid, scheduledMs));
    if (own !== undefined) return own;
    for (; key !== null && examined < ROWS_MAX; examined += 1) {
      const fire: FireRow | undefined = state.get(keys.fire(uid, key));
      if (fire === undefined || fire.firstMs <= scheduledMs) return fire;
      key = fire.older;
    }
    return undefined;
  };
}
