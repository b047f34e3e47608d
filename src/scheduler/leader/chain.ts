/**
 * From a job's rows to the next links of its cursor chain. Used by the leader only: `apply` gets the outcome stamped
 * into commands, and never computes an instant.
 */
import {
  CATCH_UP_WINDOW_MS,
  decidedUntilMs,
  type FireSource,
  nextDue,
  type PlannedFire,
  planFires,
} from '../../jobs/catch-up.ts';
import type { Job } from '../../jobs/job.ts';
import { dayStartOf, nextInstant } from '../../jobs/next.ts';
import { heldUntilMs, pausesOf } from '../../jobs/pause.ts';
import { lineOf } from '../../jobs/promise.ts';
import { parseSchedule } from '../../jobs/schedule.ts';
import { spreadNumber } from '../../jobs/spread.ts';
import { statusRow } from '../state/applying.ts';
import type { Closing, FireItem, Opening } from '../state/command.ts';
import { isAtLevel } from '../state/feature-level.ts';
import { endMsOf, isSpent } from '../state/max-runs.ts';
import type { JobRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import type { StatusRow } from '../state/status-row.ts';
import { newestFire } from '../state/triggers.ts';
import type { Origin, Schedules } from './schedules.ts';

type Chained = Pick<StatusRow, 'cursorMs' | 'startedRuns'>;

/** Runs of one job in one command; the rest follows with the next. */
const RUNS_PER_PLAN = 100;

/** The times of a job that have no outcome yet, as this server names them. */
export function undecided(schedules: Schedules, row: JobRow, status: Chained): FireSource {
  const source = { ...schedules.sourceOf(row, status.cursorMs), expiresAtMs: endMsOf(row.job, status) };
  return { ...source, cursorMs: decidedUntilMs(source, row.openedMs) };
}

/** How long after its nominal time a run starts: the name of the job chooses, and the next time is never reached. */
export function delayMs({ name, jitterMs }: Job, source: FireSource): number {
  const dueMs = jitterMs === null ? null : nextDue(source);
  if (jitterMs === null || dueMs === null) return 0;
  const afterMs = nextDue({ ...source, cursorMs: dueMs }) ?? Number.POSITIVE_INFINITY;
  return spreadNumber(name, JITTER, Math.max(1, Math.min(jitterMs, afterMs - dueMs)));
}

/** Behind the fields of a schedule. */
const JITTER = 6;

/**
 * What is due for a job until now, as links without targets yet. `heldSinceMs`: since then the job is held back for want of a slot.
 */
export function dueItems(
  schedules: Schedules,
  state: State,
  row: JobRow,
  nowMs: number,
  heldSinceMs: number | null = null,
): readonly FireItem[] {
  const { job } = row;
  const status = statusRow(state, row.uid);
  const { cursorMs, paused } = status;
  const source = undecided(schedules, row, status);
  const timed = { ...source, restoredUntilMs: state.meta.restored?.untilMs ?? 0 };
  const pauses = pausesOf(job, paused, state.pauses);
  const sinceMs = Math.min(...pauses.map((pause) => pause.sinceMs));
  // Times that had found no slot before the pause have missed it all the same.
  const before =
    heldSinceMs === null || pauses.length === 0 ? null : planWhileFull(job, timed, sinceMs - 1, heldSinceMs);
  const fromMs = before?.at(-1)?.lastMs ?? source.cursorMs;
  const isPaused = { ...timed, cursorMs: fromMs, pausedUntilMs: heldUntilMs(pauses) };
  return link(row, source, cursorMs, [...(before ?? []), ...planDue(job, isPaused, nowMs, heldSinceMs)]);
}

function planDue(job: Job, source: FireSource, nowMs: number, heldSinceMs: number | null): readonly PlannedFire[] {
  const plan = heldSinceMs === null ? null : planWhileFull(job, source, nowMs, heldSinceMs);
  // That it was held back is no downtime, nor is its own delay.
  const windowMs = CATCH_UP_WINDOW_MS + nowMs - (heldSinceMs ?? nowMs) + delayMs(job, source);
  return plan ?? planFires({ ...source, nowMs, windowMs, max: RUNS_PER_PLAN, catchUp: job });
}

/**
 * What is due and finds no slot misses its time as if it were in the line: by `start_within`, else when the next instant has come. All
 * of a job that have do so by one link, so however far behind a cluster is, a job costs it no more than a run. Null: none has yet.
 */
function planWhileFull(
  { startWithinMs, catchUp }: Job,
  source: FireSource,
  nowMs: number,
  heldSinceMs: number,
): readonly PlannedFire[] | null {
  if (catchUp === 'all') return null;
  const request = { ...source, nowMs, max: RUNS_PER_PLAN, missedReason: 'no-target' } as const;
  const heldForMs = nowMs - heldSinceMs;
  if (startWithinMs !== null) {
    const catchUpWithin = { catchUp: 'none', catchUpWithinMs: null } as const;
    return heldForMs < startWithinMs
      ? null
      : planFires({ ...request, windowMs: startWithinMs, catchUp: catchUpWithin });
  }
  const firstMs = nextDue(source);
  const secondMs = firstMs === null ? null : nextDue({ ...source, cursorMs: firstMs });
  if (firstMs === null || secondMs === null || secondMs > nowMs || heldForMs < secondMs - firstMs) return null;
  return planFires({ ...request, windowMs: 0 });
}

/**
 * The rest of the present generation up to now; undefined when so much is due that it must fire first. A run whose delay is not over
 * begins after it, or never if the job `isDisabling` now.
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

/** How a job reads its schedule from now on. */
export function openChain(schedules: Schedules, job: Job, origin: Origin): Opening {
  const reading = schedules.readingOf(job, origin);
  return { ...reading, nextMs: nextDue(schedules.sourceOf({ job, ...reading }, origin.nowMs)) };
}

/** Opens the next generation of a stored job, as `job`. */
export function reopenChain(
  schedules: Schedules,
  state: State,
  row: JobRow,
  job: Job,
  at: Pick<Origin, 'nowMs' | 'defaultZone'>,
): Opening {
  const origin = { ...at, anchorMs: row.anchorMs, before: isAtLevel(state, 10) ? row : undefined };
  const opening = openChain(schedules, job, origin);
  return isSpent(job, statusRow(state, row.uid)) ? { ...opening, nextMs: null } : opening;
}

/**
 * `@at` with a time of the last minute is due at once, since people write the present time. Not if the job has an outcome for that
 * time or a later one: files are put again after their jobs have run.
 */
export function withRecentTime(
  schedules: Schedules,
  state: State,
  job: Job,
  { opening, closing, nowMs }: { readonly opening: Opening; readonly closing: Closing | null; readonly nowMs: number },
): Opening {
  const schedule = schedules.of(job);
  if (schedule.type !== 'at' || job.disabled || !isAtLevel(state, 9)) return opening;
  const newest = closing && (closing.items.at(-1) ?? newestFire(state, closing.uid));
  const decidedMs = Math.max(nowMs - CATCH_UP_WINDOW_MS, newest?.lastMs ?? 0);
  if (schedule.atMs > nowMs || schedule.atMs <= decidedMs) return opening;
  const fromMs = schedule.atMs - 1;
  const nextMs = nextDue(schedules.sourceOf({ job, ...opening }, fromMs));
  return nextMs === null ? opening : { ...opening, fromMs, nextMs };
}

/** Chains planned fires: each names the cursor before it and the first instant after it. */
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

/** If a job waits for others at its times, these must have ended on the same day. */
function dayStart({ after }: Job, { context }: FireSource, nominalMs: number): Pick<FireItem, 'dayStartMs'> {
  const dayStartMs = after === null ? null : dayStartOf(context, nominalMs);
  return dayStartMs === null ? {} : { dayStartMs };
}

/** Where a job promises a time of day: `apply` reads no clocks. */
function succeedBy(job: Job, { context }: FireSource, nominalMs: number): Pick<FireItem, 'succeedByMs'> {
  if (typeof job.mustSucceedBy !== 'string') return {};
  const parsed = parseSchedule(lineOf(job.mustSucceedBy));
  const byMs = parsed.type === 'schedule' ? nextInstant(parsed.schedule, context, nominalMs) : null;
  return byMs === null ? {} : { succeedByMs: byMs };
}
