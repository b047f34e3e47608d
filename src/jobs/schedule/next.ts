/**
 * Computes the instants at which a schedule fires. By default, a cron expression fires exactly when the local time in
 * its zone matches: times in a DST gap are skipped, and times in a repeated hour fire twice. The search walks the
 * zone's periods of constant UTC offset. A job can override both DST rules:
 *
 *   missing: 'next'    all times in a gap fire once, at the first instant after it
 *   repeated: 'once'   a repeated local time fires only at its first occurrence
 *
 * Results depend only on the schedule and its context, never on where a search starts.
 */
import { unreachable } from '../../base/errors.ts';
import { type CronList, countWallSeconds, nextWallSecond, previousWallSecond } from './cron/match-list.ts';
import type { Schedule } from './schedule.ts';
import { parseSchedule } from './schedule.ts';
import { offsetPeriodAt, periodEndMs, periodOffsetMs, periodStartMs, type ZoneTable } from './time/zone.ts';

export type EffectiveSchedule = Schedule & {
  /** Instants that fire in addition to the schedule's own, in ascending order (`postponed-runs.ts`). */
  readonly postponedMs?: readonly number[];
};

export interface ScheduleContext {
  /** From the schedule's `TZ=` prefix, else from the job, else the cluster default. */
  readonly zone: ZoneTable;
  /** The origin of `@every` intervals; a whole second. */
  readonly anchorMs: number;
  /** Default: skip missing times, and fire repeated times twice. */
  readonly clockChange?: DstRule;
}

/** How cron expressions treat local times that a DST transition skips or repeats. */
export interface DstRule {
  readonly missing: 'skip' | 'next';
  readonly repeated: 'twice' | 'once';
}

export const DEFAULT_DST_RULE: DstRule = { missing: 'skip', repeated: 'twice' };

export interface InstantCount {
  readonly count: number;
  /** Null if the count is 0. */
  readonly firstMs: number | null;
  readonly lastMs: number | null;
}

/**
 * Returns the first scheduled time strictly after `afterMs`, or null if there is none within 100 years. Without a year
 * field, an expression that matches any date does so at least every 40 years (such as 29 February on a Monday).
 */
export function nextInstant(schedule: EffectiveSchedule, context: ScheduleContext, afterMs: number): number | null {
  const ownMs = nextOwnInstant(schedule, context, afterMs);
  const postponedMs = schedule.postponedMs?.find((atMs) => atMs > afterMs);
  return postponedMs === undefined ? ownMs : Math.min(postponedMs, ownMs ?? postponedMs);
}

function nextOwnInstant(schedule: Schedule, context: ScheduleContext, afterMs: number): number | null {
  switch (schedule.type) {
    case 'manual':
      return null;
    case 'at':
      return schedule.atMs > afterMs ? schedule.atMs : null;
    case 'every': {
      const { intervalMs, firstMs = context.anchorMs + intervalMs } = schedule;
      return firstMs + Math.max(0, Math.floor((afterMs - firstMs) / intervalMs) + 1) * intervalMs;
    }
    case 'cron':
      return nextCronTime(schedule.lines, context, afterMs);
    default:
      return unreachable(schedule);
  }
}

/** Returns the last scheduled time at or before `untilMs`, or null if there is none in the preceding 100 years. */
export function previousInstant(schedule: EffectiveSchedule, context: ScheduleContext, untilMs: number): number | null {
  const ownMs = previousOwnInstant(schedule, context, untilMs);
  const postponedMs = schedule.postponedMs?.findLast((atMs) => atMs <= untilMs);
  return postponedMs === undefined ? ownMs : Math.max(postponedMs, ownMs ?? postponedMs);
}

function previousOwnInstant(schedule: Schedule, context: ScheduleContext, untilMs: number): number | null {
  switch (schedule.type) {
    case 'manual':
      return null;
    case 'at':
      return schedule.atMs <= untilMs ? schedule.atMs : null;
    case 'every': {
      const { intervalMs, firstMs = context.anchorMs + intervalMs } = schedule;
      return untilMs < firstMs ? null : firstMs + Math.floor((untilMs - firstMs) / intervalMs) * intervalMs;
    }
    case 'cron':
      return previousCronTime(schedule.lines, context, untilMs);
    default:
      return unreachable(schedule);
  }
}

/** Counts the scheduled times in (from, to]. The cost is one step per month and per change of the UTC offset. */
export function countInstants(
  schedule: EffectiveSchedule,
  context: ScheduleContext,
  fromMs: number,
  toMs: number,
): InstantCount {
  const own = countOwnInstants(schedule, context, fromMs, toMs);
  const others = schedule.postponedMs?.filter(
    (atMs) => atMs > fromMs && atMs <= toMs && previousOwnInstant(schedule, context, atMs) !== atMs,
  );
  if (others === undefined || others.length === 0) return own;
  const ends = [...others, own.firstMs, own.lastMs].filter((atMs) => atMs !== null);
  return { count: own.count + others.length, firstMs: Math.min(...ends), lastMs: Math.max(...ends) };
}

function countOwnInstants(schedule: Schedule, context: ScheduleContext, fromMs: number, toMs: number): InstantCount {
  const firstMs = toMs > fromMs ? nextOwnInstant(schedule, context, fromMs) : null;
  if (firstMs === null || firstMs > toMs) return { count: 0, firstMs: null, lastMs: null };
  const lastMs = previousOwnInstant(schedule, context, toMs);
  switch (schedule.type) {
    case 'every':
      return { count: ((lastMs ?? firstMs) - firstMs) / schedule.intervalMs + 1, firstMs, lastMs };
    case 'cron':
      return { count: countCronTimes(schedule.lines, context, fromMs, toMs), firstMs, lastMs };
    case 'at':
    case 'manual':
      return { count: 1, firstMs, lastMs };
    default:
      return unreachable(schedule);
  }
}

const SEARCH_MS = 100 * 366 * 86_400_000;

function nextCronTime(lines: CronList, context: ScheduleContext, afterMs: number): number | null {
  const { zone } = context;
  const horizonMs = afterMs + SEARCH_MS;
  let fromMs = secondAfter(afterMs);
  for (let index = offsetPeriodAt(zone, fromMs); fromMs < horizonMs; index += 1) {
    const { offsetMs, startMs, shownMs, endMs } = periodOf(context, index);
    if (fromMs <= startMs && firesForGap(lines, context, index)) return startMs;
    const limitMs = Math.min(endMs, horizonMs);
    const second = nextWallSecond(lines, (Math.max(fromMs, shownMs) + offsetMs) / 1_000, (limitMs + offsetMs) / 1_000);
    if (second !== null) return second * 1_000 - offsetMs;
    fromMs = endMs;
  }
  return null;
}

function previousCronTime(lines: CronList, context: ScheduleContext, untilMs: number): number | null {
  const { zone } = context;
  const horizonMs = untilMs - SEARCH_MS;
  let toMs = secondAfter(untilMs) - 1_000;
  for (let index = offsetPeriodAt(zone, toMs); toMs > horizonMs; index -= 1) {
    const { offsetMs, startMs, shownMs } = periodOf(context, index);
    const limitMs = Math.max(shownMs, horizonMs);
    const second = previousWallSecond(lines, (toMs + offsetMs) / 1_000, (limitMs + offsetMs) / 1_000);
    if (second !== null) return second * 1_000 - offsetMs;
    if (startMs > horizonMs && firesForGap(lines, context, index)) return startMs;
    toMs = startMs - 1_000;
  }
  return null;
}

function countCronTimes(lines: CronList, context: ScheduleContext, fromMs: number, toMs: number): number {
  const endExclusiveMs = secondAfter(toMs);
  let atMs = secondAfter(fromMs);
  let count = 0;
  for (let index = offsetPeriodAt(context.zone, atMs); atMs < endExclusiveMs; index += 1) {
    const { offsetMs, startMs, shownMs, endMs } = periodOf(context, index);
    const limitMs = Math.min(endMs, endExclusiveMs);
    const first = (Math.max(atMs, shownMs) + offsetMs) / 1_000;
    count += countWallSeconds(lines, first, (limitMs + offsetMs) / 1_000);
    // If an expression matches the instant directly, it has been counted already.
    if (atMs <= startMs && firesForGap(lines, context, index) && nextWallSecond(lines, first, first + 1) === null)
      count += 1;
    atMs = endMs;
  }
  return count;
}

/** `shownMs` is the period's first instant that may fire. It is after `startMs` if repeated times fire only once. */
function periodOf({ zone, clockChange = DEFAULT_DST_RULE }: ScheduleContext, index: number) {
  const offsetMs = periodOffsetMs(zone, index);
  const startMs = periodStartMs(zone, index);
  const repeatedMs = clockChange.repeated === 'once' && index > 0 ? periodOffsetMs(zone, index - 1) - offsetMs : 0;
  return { offsetMs, startMs, shownMs: startMs + Math.max(0, repeatedMs), endMs: periodEndMs(zone, index) };
}

/** Whether the period's first instant fires on behalf of scheduled times in the DST gap before it. */
function firesForGap(
  lines: CronList,
  { zone, clockChange = DEFAULT_DST_RULE }: ScheduleContext,
  index: number,
): boolean {
  if (clockChange.missing === 'skip' || index === 0) return false;
  const startMs = periodStartMs(zone, index);
  const [beforeMs, afterMs] = [startMs + periodOffsetMs(zone, index - 1), startMs + periodOffsetMs(zone, index)];
  return beforeMs < afterMs && nextWallSecond(lines, beforeMs / 1_000, afterMs / 1_000) !== null;
}

/** Returns the first whole second strictly after an instant. */
function secondAfter(instantMs: number): number {
  return Math.floor(instantMs / 1_000) * 1_000 + 1_000;
}

/** Returns the start of a scheduled time's day in the job's time zone. Parent runs (`after`) count from then on. */
export function dayStartOf(context: ScheduleContext, scheduledMs: number): number | null {
  const midnight = parseSchedule('0 0 * * *');
  if (midnight.type !== 'schedule') return null;
  // A DST transition may skip or repeat midnight.
  const clock = { ...context, clockChange: { missing: 'next', repeated: 'once' } } as const;
  return previousInstant(midnight.schedule, clock, scheduledMs);
}
