/**
 * Finds a job's scheduled times that did not run, each under the schedule that applied at the time. Both the list of
 * missed times and backfills use this, so a backfill runs exactly what the list shows.
 *
 * A dependent job has no scheduled times, only parent successes that started no run. One run catches up on all of them,
 * so only the latest counts.
 */

import { pause } from '../../base/system-clock.ts';
import { HOUR_MS } from '../../base/time-units.ts';
import type { FireReason, MissedKind } from '../../jobs/fire.ts';
import { CAUSE, hasFailed } from '../../jobs/run.ts';
import { isClaimed } from '../../jobs/runs/work-state.ts';
import type { ScheduleInContext } from '../../jobs/schedule/catch-up.ts';
import { countInstants, dayStartOf, previousInstant } from '../../jobs/schedule/next.ts';
import { missingParents, triggersOf } from '../../jobs/triggers.ts';
import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { fireTimeOf } from '../../scheduler/state/history/fires.ts';
import { activeBackfills, timesLeft } from '../../scheduler/state/model/backfill-lookup.ts';
import { RESTORED } from '../../scheduler/state/model/meta-fields.ts';
import { workOfRun, workOfTime } from '../../scheduler/state/model/owed-work.ts';
import { attemptViewsOf } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { FireRow, JobRow } from '../../scheduler/state/model/rows.ts';
import { hasEnded, type RunRow, stateOf } from '../../scheduler/state/model/run-row.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import { isPlainTime, unitOfTime, type Variant } from '../../scheduler/state/model/unit-index.ts';
import { runsOfJob } from '../runs/job-runs.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { allowedPeriods, countTimes } from './allowed-periods.ts';
import { newestFires } from './fire-history.ts';

export interface MissedRange {
  readonly fromMs: number;
  readonly toMs: number;
  readonly also: readonly MissedKind[];
  readonly isAsScheduled?: boolean;
  /** How many of the latest times to list individually. */
  readonly timesMax: number;
}

export interface MissedPeriod {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  /** `lost` means that the run started but was lost with its node. */
  readonly outcome: 'missed' | 'skipped' | 'lost';
  readonly reason: FireReason;
  /** The log index of the outcome; null if it was derived from the run. */
  readonly index: number | null;
}

export interface MissedTimes {
  /** Newest first, as are `times`. */
  readonly stretches: readonly MissedPeriod[];
  readonly times: readonly number[];
  /** `as_scheduled` would omit some of them. */
  readonly hasExcluded?: boolean;
  /** Counts of the kinds that were not requested. */
  readonly others: Readonly<Record<MissedKind, number>>;
  /** The job's parents (`after`) that have not finished as required since the day of the latest missed time began. */
  readonly lackingParents: readonly string[];
}

interface Found extends MissedPeriod {
  readonly kind: MissedKind | 'missed';
  /** The schedule that generated the times. Null if there is none, in which case the last time represents all. */
  readonly reading: ScheduleInContext | null;
}

export async function readMissed(
  reader: DiskReader,
  schedules: Schedules,
  row: JobRow,
  { fromMs, toMs, also, isAsScheduled, timesMax }: MissedRange,
): Promise<MissedTimes> {
  const { fireHead, lastErrorMs, arrived } = reader.get(keys.status(row.uid)) as StatusRow;
  const found: Found[] = [];
  /** Backfilled, but perhaps with other inputs. */
  const covered: Found[] = [];
  const tellsInputs = tellsInputsApart(row);
  const backfilledFires: FireRow[] = [];
  for await (const fire of newestFires(reader, row.uid, toMs)) {
    if (fire.lastMs < fromMs) break;
    if (fire.isMadeUp === true) backfilledFires.push(fire);
    const kind = kindOf(tellsInputs ? { outcome: fire.outcome, reason: fire.reason } : fire);
    const isPast = fire.isTrigger === true && fire.firstMs !== fireHead;
    if (kind === undefined || isPast) continue;
    const { firstMs, lastMs, count, reason, lastIndex: index } = fire;
    const outcome = fire.outcome === 'missed' ? 'missed' : 'skipped';
    const reading = fire.isTrigger === true ? null : schedules.timesOf(reader, row, fire.generation);
    const period = { firstMs, lastMs, count, outcome, reason, index, kind, reading } as const;
    (kindOf(fire) === undefined ? covered : found).push(...within(period, fromMs, toMs));
  }
  // Lost runs count as errors. Allow an hour for clock skew between nodes.
  const isAnyLost = lastErrorMs !== null && lastErrorMs + HOUR_MS >= fromMs;
  if (found.length + covered.length === 0 && !isAnyLost) return NOTHING;
  const { backfilled, lost, owed } = await readRuns(reader, row, fromMs, toMs);
  const isMadeUp = (atMs: number) => backfilledFires.some(({ firstMs, lastMs }) => firstMs <= atMs && atMs <= lastMs);
  const open = found.flatMap((period) => without(period, backfilled));
  for (const period of covered)
    for (const atMs of owed)
      if (period.firstMs <= atMs && atMs <= period.lastMs) open.push(...within(period, atMs, atMs));
  for (const atMs of lost) {
    if (owed.includes(atMs) || (!backfilled.includes(atMs) && !isMadeUp(atMs)))
      open.push({ ...LOST, firstMs: atMs, lastMs: atMs });
  }
  open.sort((left, right) => right.lastMs - left.lastMs);
  const selected = open.filter(({ kind }) => kind === 'missed' || also.includes(kind));
  const allowed = selected.flatMap((period) =>
    allowedPeriods(period, () => schedules.sourceOf(row, 0))
      .filter(([, lastMs]) => period.reading !== null || lastMs === period.lastMs)
      .flatMap((ends) => within(period, ...ends))
      .reverse(),
  );
  const wanted = isAsScheduled ? allowed : selected;
  const others = { paused: 0, restored: 0, skipped: 0 };
  for (const { kind, count } of open) if (kind !== 'missed' && !also.includes(kind)) others[kind] += count;
  return {
    stretches: wanted.map(({ kind: _, reading: __, ...period }) => period),
    times: timesIn(wanted, timesMax),
    ...(countTimes(wanted) > countTimes(allowed) && { hasExcluded: true }),
    others,
    lackingParents: lackingParents(row, arrived, wanted),
  };
}

/** Periods without a schedule (`reading`) are lost runs or triggers by a parent job; of these, only an expired join lacks parents. */
function lackingParents({ job }: JobRow, arrived: StatusRow['arrived'], stretches: readonly Found[]) {
  if (!triggersOf(job).isScheduled && stretches[0]?.reason === 'parents') return missingParents(job, arrived, 0);
  const newest = stretches.find(({ reading }) => reading !== null);
  if (!newest?.reading || job.after === null || !triggersOf(job).isScheduled) return [];
  const sinceMs = dayStartOf(newest.reading.context, newest.lastMs);
  return sinceMs === null ? [] : missingParents(job, arrived, sinceMs);
}

/** An active backfill behind this many newer active runs is overlooked. */
const ACTIVE_MAX = 100_000;
const TIMES_PER_TURN = 100;
const LOST = { count: 1, outcome: 'lost', reason: '', index: null, kind: 'missed', reading: null } as const;
const NOTHING: MissedTimes = {
  stretches: [],
  times: [],
  others: { paused: 0, restored: 0, skipped: 0 },
  lackingParents: [],
};

/** Undefined if the time ran, may still run, or has been or is being backfilled. */
export function kindOf({
  outcome,
  reason,
  isMadeUp,
  fills,
}: Pick<FireRow, 'outcome' | 'reason' | 'isMadeUp' | 'fills'>): Found['kind'] | undefined {
  if (isMadeUp === true || fills !== undefined || outcome === 'ran' || outcome === 'open') return undefined;
  // A backfill would run the job without its parent's result. Retrying the workflow run is the remedy.
  if (reason === 'upstream-failed') return undefined;
  if (reason === 'paused' || reason === RESTORED) return reason;
  return outcome;
}

function within(period: Found, fromMs: number, toMs: number): readonly Found[] {
  const { firstMs, lastMs, reading } = period;
  if (reading === null) return lastMs <= toMs ? [period] : [];
  return fromMs <= firstMs && lastMs <= toMs
    ? [period]
    : part(period, Math.max(fromMs, firstMs), Math.min(toMs, lastMs));
}

/** Removes the times in `leftOut`, which must be in ascending order, by splitting the period around them. */
function without(period: Found, leftOut: readonly number[]): readonly Found[] {
  const { firstMs, lastMs, reading } = period;
  if (reading === null) return leftOut.includes(lastMs) ? [] : [period];
  const inside = leftOut.filter((atMs) => firstMs <= atMs && atMs <= lastMs);
  if (inside.length === 0) return [period];
  const starts = [firstMs, ...inside.map((atMs) => atMs + 1)];
  const ends = [...inside.map((atMs) => atMs - 1), lastMs];
  return starts.flatMap((startMs, position) => part(period, startMs, ends[position] as number));
}

function part(period: Found, fromMs: number, toMs: number): readonly Found[] {
  const { schedule, context } = period.reading as ScheduleInContext;
  const { count, firstMs, lastMs } = countInstants(schedule, context, fromMs - 1, toMs);
  return firstMs === null || lastMs === null ? [] : [{ ...period, firstMs, lastMs, count }];
}

function timesIn(stretches: readonly Found[], timesMax: number): readonly number[] {
  const times: number[] = [];
  for (const { firstMs, lastMs, reading } of stretches) {
    let atMs: number | null = lastMs;
    while (atMs !== null && atMs >= firstMs && times.length < timesMax) {
      times.push(atMs);
      atMs = reading === null ? null : previousInstant(reading.schedule, reading.context, atMs - 1);
    }
  }
  return times;
}

function tellsInputsApart({ job }: JobRow): boolean {
  return job.inputs !== null && triggersOf(job).isScheduled;
}

/** Returns the backfilled times, those whose run was lost, and those `owed` despite a backfill, each in ascending order. */
async function readRuns(reader: DiskReader, row: JobRow, fromMs: number, toMs: number) {
  const { uid } = row;
  const tellsInputs = tellsInputsApart(row);
  const hasOtherInputs = ({ change: { inputValues } = {} }: Variant): boolean =>
    tellsInputs &&
    inputValues !== undefined &&
    !isPlainTime(reader, uid, unitOfTime(reader, uid, 0, { change: { inputValues } }));
  const varied = new Set<number>();
  const backfilled = new Set<number>();
  const lost = new Set<number>();
  const note = (times: Set<number>, atMs: number | null) => {
    if (atMs !== null && atMs >= fromMs && atMs <= toMs) times.add(atMs);
  };
  for (const backfill of activeBackfills(reader, uid).filter((one) => !hasOtherInputs(one)))
    for (const atMs of timesLeft(reader, backfill)) note(backfilled, atMs);
  // Of the active runs, only backfills matter.
  const hasBackfills = (reader.get(keys.status(uid))?.backfills ?? 0) > 0;
  for await (const run of runsOfJob(reader, uid, hasBackfills ? ACTIVE_MAX : 0)) {
    // A run never finishes before its scheduled time.
    if (hasEnded(run) && run.finishedMs < fromMs) break;
    if (run.cause === CAUSE.backfill && run.phase !== 'missed' && run.phase !== 'cancelled')
      note(run.unit !== undefined && hasOtherInputs(run) ? varied : backfilled, run.scheduledAtMs);
    else if ((run.retriedAs ?? run.supersededBy) !== undefined && isClaimed(workOfRun(reader, run)))
      note(backfilled, fireTimeOf(run));
    else if (isLost(reader, run)) note(lost, fireTimeOf(run));
  }
  const inOrder = (times: ReadonlySet<number>) => [...times].sort((left, right) => left - right);
  const owed: number[] = [];
  for (const [position, atMs] of inOrder(varied).entries()) {
    if (position % TIMES_PER_TURN === TIMES_PER_TURN - 1) await pause();
    if (!backfilled.has(atMs) && !isClaimed(workOfTime(reader, uid, unitOfTime(reader, uid, atMs, {}))))
      owed.push(atMs);
  }
  return { backfilled: inOrder(backfilled), lost: inOrder(lost), owed };
}

/** Whether an attempt was lost on some node and not retried there. */
function isLost(reader: DiskReader, run: RunRow): boolean {
  if (!hasFailed(stateOf(run))) return false;
  const attempts = attemptViewsOf(reader, run);
  return attempts.some(({ state }, position) => state === 'lost' && (attempts[position + 1]?.attempt ?? 1) === 1);
}
