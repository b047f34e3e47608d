/**
 * The misfire policy: plans an outcome for every scheduled time that is due, whether one or a million after an outage.
 * The cursor is the last scheduled time that already has an outcome. Each time between it and now is in exactly one
 * item of the plan, in order. Times when the job may not run (paused, disabled, expired) are skipped. For the rest:
 *
 *        older than the window   │  in the window
 *        missed: window-passed   │   a run each
 *
 * If nothing in the window runs, the most recent older time does, and the missed range ends before it. A job can
 * override this with `catch_up`, to run none of the older times or all of them.
 */
import type { FireReason } from '../fire.ts';
import { forbidsOverlap, type Job, queuesAllRuns } from '../job.ts';
import { hasScheduledTimes } from '../triggers.ts';
import { countInstants, type EffectiveSchedule, nextInstant, previousInstant, type ScheduleContext } from './next.ts';
import { type Timeline, type TimelinePeriod, timelinePeriods, verdictAt } from './timeline.ts';

/** Every overdue time within this window gets its own run. By default, at most one older time does. */
export const CATCH_UP_WINDOW_MS = 60_000;
/** The search for the next time gives up after this many consecutive closed periods, or after 40 closed years. */
const CLOSED_PERIODS_MAX = 2_000;
const CLOSED_MS_MAX = 40 * 366 * 86_400_000;
/** Approximate cap on the items in one plan. A calendar that closes every other hour yields thousands per year. */
const ITEMS_MAX = 100;
/** The most overdue times that `catch_up: all` runs. */
const CAUGHT_UP_MAX = 1_000;

/** Overdue times become due together, so all but the first overlap with an active run. */
export function catchUpWarnings(job: Job): readonly string[] {
  const { name, catchUp, concurrency } = job;
  if (catchUp !== 'all' || !hasScheduledTimes(job) || !(forbidsOverlap(job) || queuesAllRuns(job))) return [];
  const end = concurrency === 'replace' ? 'only the most recent overdue run finishes' : 'most overdue runs are skipped';
  const remedy = `carillon job backfill ${name} --from 24h --missing --skipped`;
  return [`catch_up: all with concurrency: ${concurrency}: ${end}; ${remedy} runs them one after another`];
}

export type CatchUp = Pick<Job, 'catchUp' | 'catchUpWithinMs'>;

export interface ScheduleInContext {
  readonly schedule: EffectiveSchedule;
  readonly context: ScheduleContext;
}

/** Everything needed to compute a job's next scheduled times. */
export interface FireSource extends ScheduleInContext, Timeline {
  /** The last scheduled time that has an outcome or, if none has, when this version of the schedule took effect. */
  readonly cursorMs: number;
}

/** A single run, or a range of scheduled times that do not run. */
export interface PlannedFire {
  readonly plan: 'run' | 'skipped' | 'missed';
  readonly reason: FireReason;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
}

interface PlanRequest extends FireSource {
  readonly nowMs: number;
  /** Every scheduled time up to this age gets its own run. */
  readonly windowMs: number;
  readonly max: number;
  readonly catchUp?: CatchUp;
  /** The reason recorded for times older than the window. */
  readonly missedReason?: FireReason;
}

/**
 * Plans all scheduled times in (cursor, now]. `max` (at least 1) limits the runs in one plan; if it or `ITEMS_MAX`
 * truncates the plan, call again. A time that fell due before the job expired is caught up even if the job has expired
 * since.
 */
export function planFires(request: PlanRequest): readonly PlannedFire[] {
  const { schedule, context, cursorMs, nowMs, max, missedReason = 'window-passed' } = request;
  const periods = timelinePeriods(request, cursorMs, nowMs);
  const missedUntilMs = lastMissedMs(
    request,
    periods.filter(({ verdict }) => verdict === 'runs'),
  );
  const items: PlannedFire[] = [];
  let runs = 0;
  for (const { fromMs, toMs, verdict } of periods) {
    if (items.length >= ITEMS_MAX) return items;
    if (verdict !== 'runs') {
      append(items, planRange(request, fromMs, toMs, verdict === 'restored' ? 'missed' : 'skipped', verdict));
      continue;
    }
    const runFromMs = Math.min(toMs, Math.max(fromMs, missedUntilMs));
    items.push(...planRange(request, fromMs, runFromMs, 'missed', missedReason));
    let scheduledMs = nextInstant(schedule, context, runFromMs);
    while (scheduledMs !== null && scheduledMs <= toMs) {
      if (runs === max) return items;
      items.push({ plan: 'run', reason: '', firstMs: scheduledMs, lastMs: scheduledMs, count: 1 });
      runs += 1;
      scheduledMs = nextInstant(schedule, context, scheduledMs);
    }
  }
  return items;
}

/**
 * Merges adjacent items with the same plan and reason. Otherwise a job whose calendar excludes all its times would
 * exceed `ITEMS_MAX` without ever being due, and an edit of the job could not record the outcomes of all its past
 * times.
 */
function append(items: PlannedFire[], [added]: readonly PlannedFire[]): void {
  if (added === undefined) return;
  const last = items.at(-1);
  if (last?.plan !== added.plan || last.reason !== added.reason) items.push(added);
  else items[items.length - 1] = { ...last, lastMs: added.lastMs, count: last.count + added.count };
}

/** Returns the catch-up cutoff: times up to it are missed, and later times within the `open` periods run. */
function lastMissedMs(request: PlanRequest, open: readonly TimelinePeriod[]): number {
  const { nowMs, windowMs, catchUp } = request;
  const windowFromMs = nowMs - windowMs - 1;
  if (catchUp?.catchUp === 'none') return windowFromMs;
  if (catchUp?.catchUp === 'all') return allFromMs(request, open, windowFromMs, catchUp);
  const newestMs = open.reduce((newest, { fromMs, toMs }) => countIn(request, fromMs, toMs).lastMs ?? newest, nowMs);
  return Math.min(windowFromMs, newestMs - 1);
}

/** The cutoff for `catch_up: all`: within `catch_up_within`, with at most `CAUGHT_UP_MAX` runs before the window. */
function allFromMs(
  request: PlanRequest,
  open: readonly TimelinePeriod[],
  windowFromMs: number,
  { catchUpWithinMs }: CatchUp,
): number {
  const { cursorMs, nowMs } = request;
  const isTooMany = (sinceMs: number) => {
    let count = 0;
    for (const { fromMs, toMs } of open)
      count += countIn(request, Math.max(fromMs, sinceMs), Math.min(toMs, windowFromMs)).count;
    return count > CAUGHT_UP_MAX;
  };
  const oldestMs = Math.max(cursorMs, nowMs - (catchUpWithinMs ?? Number.POSITIVE_INFINITY) - 1);
  if (oldestMs >= windowFromMs) return windowFromMs;
  if (!isTooMany(oldestMs)) return oldestMs;
  let [tooManyMs, fewMs] = [oldestMs, windowFromMs];
  while (fewMs - tooManyMs > 1) {
    const middleMs = Math.floor((tooManyMs + fewMs) / 2);
    if (isTooMany(middleMs)) tooManyMs = middleMs;
    else fewMs = middleMs;
  }
  return fewMs;
}

/**
 * Returns the next scheduled time that will run, or null. Skipped times before it are recorded together with it. If no
 * time will run, the skipped times are recorded later as one range, when this version of the schedule ends. An expired
 * job therefore costs nothing.
 */
export function nextDue(source: FireSource): number | null {
  const { schedule, context, cursorMs, pausedUntilMs } = source;
  if (pausedUntilMs === Number.POSITIVE_INFINITY) return null;
  let atMs = nextInstant(schedule, context, cursorMs);
  let closedFromMs = Number.POSITIVE_INFINITY;
  for (let steps = 0; atMs !== null && steps < CLOSED_PERIODS_MAX; steps += 1) {
    const { verdict, untilMs } = verdictAt(source, atMs);
    if (verdict === 'runs') return atMs;
    if (verdict === 'calendar') closedFromMs = Math.min(closedFromMs, atMs);
    if (atMs - closedFromMs > CLOSED_MS_MAX) return null;
    atMs = untilMs === Number.POSITIVE_INFINITY ? null : nextInstant(schedule, context, untilMs);
  }
  return null;
}

function countIn({ schedule, context }: ScheduleInContext, fromMs: number, toMs: number) {
  return countInstants(schedule, context, fromMs, toMs);
}

function planRange(
  source: ScheduleInContext,
  fromMs: number,
  toMs: number,
  plan: 'missed' | 'skipped',
  reason: FireReason,
): readonly PlannedFire[] {
  const { count, firstMs, lastMs } = countIn(source, fromMs, toMs);
  return firstMs === null || lastMs === null ? [] : [{ plan, reason, firstMs, lastMs, count }];
}

/**
 * Returns the time up to which all of a job's scheduled times have an outcome. This is normally the cursor. After a
 * time zone data update, however, the local time that last ran may map to a slightly later instant, and must not run
 * again:
 *
 *   03:00 local:   16:00Z (old data) ran      17:00Z (new data) counts as done      17:00Z next day runs
 */
export function decidedUntilMs({ schedule, context, cursorMs }: FireSource, openedMs: number): number {
  // At first the cursor is the time when the schedule took effect, which is not a scheduled time.
  if (schedule.type !== 'cron' || cursorMs === openedMs) return cursorMs;
  const beforeMs = previousInstant(schedule, context, cursorMs);
  if (beforeMs === cursorMs) return cursorMs;
  const afterMs = nextInstant(schedule, context, cursorMs);
  const isAfterNearer = afterMs !== null && afterMs - cursorMs < cursorMs - (beforeMs ?? Number.NEGATIVE_INFINITY);
  return isAfterNearer ? afterMs : cursorMs;
}

interface RemainingRuns {
  readonly fromMs: number;
  readonly toMs: number;
  /** The number of runs still allowed after `fromMs`; may be infinite. */
  readonly runs: number;
}

/** Returns the time (at most `toMs`) at which `max_runs` ends the schedule, by a binary search of about 40 steps. */
export function lastRunMs(source: FireSource, { fromMs, toMs, runs }: RemainingRuns): number {
  const isEnough = (untilMs: number) => countRuns(source, fromMs, untilMs) <= runs;
  if (runs === Number.POSITIVE_INFINITY || toMs <= fromMs || isEnough(toMs)) return toMs;
  let [low, high] = [fromMs, toMs];
  while (high - low > 1) {
    const middle = low + Math.floor((high - low) / 2);
    if (isEnough(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function countRuns(source: FireSource, fromMs: number, toMs: number): number {
  const { schedule, context } = source;
  return timelinePeriods(source, fromMs, toMs)
    .filter(({ verdict }) => verdict === 'runs')
    .reduce((sum, period) => sum + countInstants(schedule, context, period.fromMs, period.toMs).count, 0);
}
