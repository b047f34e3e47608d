/**
 * What becomes of the instants that have come due, be it one or a million after a long night. Each instant between the
 * committed cursor and now is in exactly one item, and the items are in order. Where the timeline of the job says that it does not
 * run, they are skipped for that reason. Elsewhere:
 *
 *        older than the window   │  in the window
 *        missed: window-passed   │   a run each
 *
 * If nothing in the window runs, the newest of the older ones does, and the missed stretch ends before it. A job can say
 * otherwise by `catch_up`: that none of the older ones runs, or that the window reaches back to all of them.
 */
import type { FireReason } from './fire.ts';
import { isOneAtATime, type Job, standsInLine } from './job.ts';
import { countInstants, nextInstant, previousInstant, type ScheduleContext } from './next.ts';
import type { Schedule } from './schedule.ts';
import { type Stretch, stretchesOf, type Timeline, verdictAt } from './timeline.ts';

/** Each missed instant of the last minute runs on its own; of what is older, at most the newest. */
export const CATCH_UP_WINDOW_MS = 60_000;
/** Closed days or hours in a row, and years of them, that a search for the next time passes; beyond, the job never runs. */
const STRETCHES_MAX = 2_000;
const CLOSED_MS_MAX = 40 * 366 * 86_400_000;
/** About so many outcomes are in one plan: a calendar that closes each other hour makes thousands in a year. */
const ITEMS_MAX = 100;
/** Of a job that catches up with all. */
const CAUGHT_UP_MAX = 1_000;

/** Old times are due together, and all but the first meet a run of their job. */
export function catchUpWarnings(job: Job): readonly string[] {
  const { name, catchUp, concurrency } = job;
  if (catchUp !== 'all' || !(isOneAtATime(job) || standsInLine(job))) return [];
  const end = concurrency === 'replace' ? 'only the newest old time runs to its end' : 'most old times are skipped';
  const remedy = `carillon job backfill ${name} --from 24h --missing --skipped`;
  return [`catch_up: all with concurrency: ${concurrency}: ${end}; ${remedy} runs them one after another`];
}

export type CatchUp = Pick<Job, 'catchUp' | 'catchUpWithinMs'>;

/** How a schedule is read: it names the nominal times. */
export interface NamedTimes {
  readonly schedule: Schedule;
  readonly context: ScheduleContext;
}

/** What must be known of a job to say which of its instants come next. */
export interface FireSource extends NamedTimes, Timeline {
  /** The last instant that has an outcome, or when this generation began. */
  readonly cursorMs: number;
}

/** A run, or a stretch of instants without one. */
export interface PlannedFire {
  readonly plan: 'run' | 'skipped' | 'missed';
  readonly reason: FireReason;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
}

interface PlanRequest extends FireSource {
  readonly nowMs: number;
  /** How far back each instant runs on its own. */
  readonly windowMs: number;
  readonly max: number;
  readonly catchUp?: CatchUp;
  /** Why those that are older did not run. */
  readonly missedReason?: FireReason;
}

/**
 * Decides all instants in (cursor, now]. `max` bounds the runs of one plan, at least 1: if it or `ITEMS_MAX` cuts the plan, plan again. A run that was
 * missed while the job had not expired is caught up even when it has expired since.
 */
export function planFires(request: PlanRequest): readonly PlannedFire[] {
  const { schedule, context, cursorMs, nowMs, max, missedReason = 'window-passed' } = request;
  const stretches = stretchesOf(request, cursorMs, nowMs);
  const missedUntilMs = lastMissedMs(
    request,
    stretches.filter(({ verdict }) => verdict === 'runs'),
  );
  const items: PlannedFire[] = [];
  let runs = 0;
  for (const { fromMs, toMs, verdict } of stretches) {
    if (items.length >= ITEMS_MAX) return items;
    if (verdict !== 'runs') {
      append(items, together(request, fromMs, toMs, verdict === 'restored' ? 'missed' : 'skipped', verdict));
      continue;
    }
    const runFromMs = Math.min(toMs, Math.max(fromMs, missedUntilMs));
    items.push(...together(request, fromMs, runFromMs, 'missed', missedReason));
    let nominalMs = nextInstant(schedule, context, runFromMs);
    while (nominalMs !== null && nominalMs <= toMs) {
      if (runs === max) return items;
      items.push({ plan: 'run', reason: '', firstMs: nominalMs, lastMs: nominalMs, count: 1 });
      runs += 1;
      nominalMs = nextInstant(schedule, context, nominalMs);
    }
  }
  return items;
}

/**
 * Merges equal neighbours. Otherwise a job whose every time falls in a closure would exceed `ITEMS_MAX` without ever being due, and no
 * edit could close its chain.
 */
function append(items: PlannedFire[], [added]: readonly PlannedFire[]): void {
  if (added === undefined) return;
  const last = items.at(-1);
  if (last?.plan !== added.plan || last.reason !== added.reason) items.push(added);
  else items[items.length - 1] = { ...last, lastMs: added.lastMs, count: last.count + added.count };
}

/** Up to then no instant runs; after it all do that the timeline allows, which `open` says. */
function lastMissedMs(request: PlanRequest, open: readonly Stretch[]): number {
  const { nowMs, windowMs, catchUp } = request;
  const windowFromMs = nowMs - windowMs - 1;
  if (catchUp?.catchUp === 'none') return windowFromMs;
  if (catchUp?.catchUp === 'all') return allFromMs(request, open, windowFromMs, catchUp);
  const newestMs = open.reduce((newest, { fromMs, toMs }) => countIn(request, fromMs, toMs).lastMs ?? newest, nowMs);
  return Math.min(windowFromMs, newestMs - 1);
}

/** As old as the job allows, and no more than `CAUGHT_UP_MAX`, beside those of the usual window. */
function allFromMs(
  request: PlanRequest,
  open: readonly Stretch[],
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
 * The next instant that runs. What is skipped before it is decided along with it. If there is none, nothing is planned for the sake of
 * those that are skipped: they become a stretch in the closing that comes next, so an expired job costs nothing.
 */
export function nextDue(source: FireSource): number | null {
  const { schedule, context, cursorMs, pausedUntilMs } = source;
  if (pausedUntilMs === Number.POSITIVE_INFINITY) return null;
  let atMs = nextInstant(schedule, context, cursorMs);
  let closedFromMs = Number.POSITIVE_INFINITY;
  for (let looks = 0; atMs !== null && looks < STRETCHES_MAX; looks += 1) {
    const { verdict, untilMs } = verdictAt(source, atMs);
    if (verdict === 'runs') return atMs;
    if (verdict === 'calendar') closedFromMs = Math.min(closedFromMs, atMs);
    if (atMs - closedFromMs > CLOSED_MS_MAX) return null;
    atMs = untilMs === Number.POSITIVE_INFINITY ? null : nextInstant(schedule, context, untilMs);
  }
  return null;
}

function countIn({ schedule, context }: NamedTimes, fromMs: number, toMs: number) {
  return countInstants(schedule, context, fromMs, toMs);
}

function together(
  source: NamedTimes,
  fromMs: number,
  toMs: number,
  plan: 'missed' | 'skipped',
  reason: FireReason,
): readonly PlannedFire[] {
  const { count, firstMs, lastMs } = countIn(source, fromMs, toMs);
  return firstMs === null || lastMs === null ? [] : [{ plan, reason, firstMs, lastMs, count }];
}

/**
 * Up to when the times of a job have their outcome. Usually that is the cursor. If other zone data have named the last time, the
 * present data may name the same time of the clock again, somewhat later:
 *
 *   03:00 in the zone:   16:00Z ran, by the old data       17:00Z by the new data: has its outcome       17:00Z next day: runs
 */
export function decidedUntilMs({ schedule, context, cursorMs }: FireSource, openedMs: number): number {
  // A generation begins between two times.
  if (schedule.type !== 'cron' || cursorMs === openedMs) return cursorMs;
  const beforeMs = previousInstant(schedule, context, cursorMs);
  if (beforeMs === cursorMs) return cursorMs;
  const afterMs = nextInstant(schedule, context, cursorMs);
  const isAfterNearer = afterMs !== null && afterMs - cursorMs < cursorMs - (beforeMs ?? Number.NEGATIVE_INFINITY);
  return isAfterNearer ? afterMs : cursorMs;
}
