/** Decides what needs attention. The overview, the command line, health, notifications and metrics all use this rule. */

import { HOUR_MS, MINUTE_MS } from '../../base/time-units.ts';
import { ATTENTION_KINDS, type AttentionKind } from '../../jobs/attention.ts';
import { type Blocker, isHeldBy } from '../../jobs/runs/blockers.ts';
import { needsAttention, type StreamRange, sizeOf } from '../../jobs/runs/stream-ranges.ts';
import { type IncompleteTimes, isRecent } from '../../scheduler/state/model/backfill-rows.ts';
import { recentMisses } from '../../scheduler/state/model/schedule-misses.ts';
import { SLOW_MS_MIN, type SlowLimits } from '../../scheduler/state/model/slow-limits.ts';
import type { MissView } from '../../scheduler/state/model/views.ts';
import { LONG_WAIT_MS } from '../../scheduler/state/notifications/sla-deadlines.ts';
import type { WaitingType } from '../runs/waiting-types.ts';

export interface Symptom {
  readonly count: number;
  readonly sinceMs: number;
  readonly run?: string | undefined;
  /** The workflow run that has failed, or to which `run` belongs. */
  readonly workflow?: string | undefined;
  /** The name of the lost agent that causes the problem. */
  readonly lostNode?: string | undefined;
  /** If the job cannot run without an agent that is now lost, that agent is the cause. */
  readonly mayLackNode?: true;
}

/** The job's run that has been running longest. The functions read rows, so call them only for an old run. */
export interface LongestRun {
  readonly run: string;
  readonly sinceMs: number;
  /** The job's `notify.slower_than`. */
  readonly ownLimitMs: number | undefined;
  readonly limits: () => SlowLimits;
  readonly hasCausedSkips: () => boolean;
}

/** What a job's rows show, whether or not it is a problem yet. */
interface Backlog extends Symptom {
  readonly run: string;
  readonly types?: readonly WaitingType[];
  readonly lastExpiredMs?: number | null;
  readonly lastSuccessMs?: number | null;
}

export interface Symptoms {
  readonly quarantine?: Symptom | undefined;
  readonly source?: Symptom | undefined;
  /** Present while a run is being retried. For `excess`, see `FailureTrend`. */
  readonly attempts?: (Symptom & { readonly excess: number }) | undefined;
  readonly backlog?: Backlog | undefined;
  /** The runs that paused types hold, if one of these pauses has no end time. */
  readonly pausedType?: Symptom | undefined;
  readonly refusals?: (Symptom & { readonly lastMs: number; readonly isStillFull: boolean }) | undefined;
  readonly snoozes?: (Symptom & Pick<LongestRun, 'ownLimitMs'>) | undefined;
  readonly workflow?: Symptom | undefined;
  readonly running?: LongestRun | undefined;
  readonly deadline?: Symptom | undefined;
  readonly lastRun?: Symptom | undefined;
  readonly missed?: Symptom | undefined;
  readonly scheduleMisses?: readonly MissView[];
  readonly ranges?: readonly StreamRange[];
  readonly backfill?: IncompleteTimes | undefined;
  readonly kept?: Symptom | undefined;
  readonly approvals?: Symptom | undefined;
}

export interface Circumstances {
  readonly nowMs: number;
  readonly isDisabled: boolean;
  readonly isPaused: boolean;
  /** The start of a pause without an end time, which an operator may forget. */
  readonly openPauseMs?: number | undefined;
  /** Asked only about a backlog that is old enough to matter. */
  readonly blocker: (run: string) => Blocker | null;
  /** Selects the types that none of the job's workers takes. */
  readonly withoutWorker?: (types: readonly WaitingType[]) => readonly WaitingType[];
  /** The change in waiting runs per minute, over at most the last `spanMs`. */
  readonly growth: (spanMs: number) => number;
}

export interface Problem extends Symptom {
  readonly kind: AttentionKind;
  /** It is shown, but is no incident: a backlog that drains soon or at its rate limit, or a briefly full queue. */
  readonly isHarmless?: boolean;
  /** The job has workers, but none for these types. */
  readonly untakenTypes?: readonly WaitingType[];
}

const EXCESS_FAILURES_MIN = 5;
/** Long enough for a queue's first retries, which repair the loss of a worker. */
const FAILING_MS = 10_000;
/** Long enough to restart a worker, or to scale up from zero. */
const UNATTENDED_MS = 60_000;
const GROWING_MS = 120_000;
const PAUSED_MS = 120_000;
/** A burst may fill a queue for less than `harmless`. The latest refusal stays listed for `shown`. */
const REFUSALS_MS = { harmless: MINUTE_MS, shown: 2 * MINUTE_MS };
/** Fewer snoozing runs are probably polling for something, so they get more time. */
const SNOOZING_RUNS_MIN = 3;
const HELD_BY_RUNS: ReadonlySet<Blocker | null> = new Set(['overlap', 'concurrency_key', 'limit', 'slot']);

/** Most urgent first. A pause explains a backlog, but not a failure: `pause_after` pauses a job because it fails. */
export function problemsOf(symptoms: Symptoms, circumstances: Circumstances): readonly Problem[] {
  const { quarantine, source, attempts, backlog, workflow, lastRun, kept } = symptoms;
  const { nowMs, isDisabled, isPaused } = circumstances;
  if (quarantine !== undefined) return [{ ...quarantine, kind: 'quarantined' }];
  if (isDisabled) return [];
  const isFailing =
    !isPaused &&
    attempts !== undefined &&
    attempts.excess >= EXCESS_FAILURES_MIN &&
    nowMs - attempts.sinceMs >= FAILING_MS;
  const behind = backlog && problemOfBacklog(backlog, circumstances);
  const found: Partial<Record<AttentionKind, Symptom | undefined>> = {
    'broken-source': source,
    'failing-attempts': isFailing ? attempts : undefined,
    'full-queue': fullQueue(symptoms, nowMs),
    'snoozed-runs': isPaused ? undefined : endlessSnoozes(symptoms, nowMs),
    'slow-run': slowRun(symptoms, circumstances),
    'failed-workflow': workflow,
    'failed-run': lastRun,
    'missed-deadline': symptoms.deadline,
    missed: missedTimes(symptoms, nowMs),
    'missed-messages': missedMessages(symptoms, nowMs),
    'incomplete-backfill': incompleteBackfill(symptoms, nowMs),
    'paused-backlog': pausedBacklog(symptoms, circumstances),
    'unretried-failures': kept,
    'pending-approval': symptoms.approvals,
    ...(behind && { [behind.kind]: behind }),
  };
  return ATTENTION_KINDS.flatMap((kind) => (found[kind] === undefined ? [] : { ...found[kind], kind }));
}

function pausedBacklog(
  { backlog, pausedType }: Symptoms,
  { nowMs, openPauseMs, blocker }: Circumstances,
): Symptom | undefined {
  if (backlog === undefined || openPauseMs === undefined)
    return pausedType !== undefined && nowMs - pausedType.sinceMs >= PAUSED_MS ? pausedType : undefined;
  const sinceMs = Math.max(backlog.sinceMs, openPauseMs);
  return nowMs - sinceMs >= PAUSED_MS && blocker(backlog.run) === 'paused' ? { ...backlog, sinceMs } : undefined;
}

function fullQueue({ refusals }: Symptoms, nowMs: number): Omit<Problem, 'kind'> | undefined {
  if (refusals === undefined) return undefined;
  const { count, sinceMs } = refusals;
  const untilMs = refusals.isStillFull ? nowMs : refusals.lastMs;
  if (nowMs - untilMs > REFUSALS_MS.shown) return undefined;
  return { count, sinceMs, isHarmless: untilMs - sinceMs < REFUSALS_MS.harmless };
}

function endlessSnoozes({ snoozes }: Symptoms, nowMs: number): Symptom | undefined {
  if (snoozes === undefined) return undefined;
  const { ownLimitMs, ...symptom } = snoozes;
  const limitMs = ownLimitMs ?? (symptom.count < SNOOZING_RUNS_MIN ? HOUR_MS : LONG_WAIT_MS);
  return nowMs - symptom.sinceMs >= limitMs ? symptom : undefined;
}

function slowRun({ running, backlog }: Symptoms, { nowMs, isPaused, blocker }: Circumstances): Symptom | undefined {
  if (running === undefined) return undefined;
  const { run, sinceMs, ownLimitMs } = running;
  const [symptom, ranMs] = [{ count: 1, sinceMs, run, mayLackNode: true } as const, nowMs - sinceMs];
  if (ranMs <= (ownLimitMs ?? SLOW_MS_MIN)) return undefined;
  if (ownLimitMs !== undefined || ranMs > running.limits().usualMs) return symptom;
  if (isPaused || ranMs <= running.limits().blockingMs) return undefined;
  const isBlocking = running.hasCausedSkips() || (backlog !== undefined && HELD_BY_RUNS.has(blocker(backlog.run)));
  return isBlocking ? symptom : undefined;
}

function missedTimes({ missed, scheduleMisses = [] }: Symptoms, nowMs: number): Symptom | undefined {
  const recent = recentMisses(scheduleMisses, nowMs);
  if (recent === undefined) return missed;
  const { count = 0, sinceMs = recent.firstMs } = missed ?? {};
  return { ...missed, count: count + recent.count, sinceMs: Math.min(sinceMs, recent.firstMs) };
}

function missedMessages({ ranges = [] }: Symptoms, nowMs: number): Symptom | undefined {
  const open = ranges.filter((range) => needsAttention(range, nowMs));
  if (open.length === 0) return undefined;
  return { count: sizeOf(open), sinceMs: Math.min(...open.map(({ recordedMs }) => recordedMs)) };
}

function incompleteBackfill({ backfill }: Symptoms, nowMs: number): Symptom | undefined {
  if (backfill === undefined || !isRecent(backfill, nowMs)) return undefined;
  return { count: backfill.hashes.length + backfill.omitted, sinceMs: backfill.sinceMs };
}

function problemOfBacklog(waiting: Backlog, circumstances: Circumstances): Problem | undefined {
  const { types = [], lastExpiredMs = null, lastSuccessMs = null, ...backlog } = waiting;
  const { count, sinceMs, run } = backlog;
  const waitedMs = circumstances.nowMs - sinceMs;
  // Runs with a short `start_within` expire before they have waited long.
  const isExpiring = lastExpiredMs !== null && circumstances.nowMs - lastExpiredMs < UNATTENDED_MS;
  if ((waitedMs < UNATTENDED_MS && !isExpiring) || circumstances.isPaused) return undefined;
  const untakenTypes = circumstances.withoutWorker?.(types) ?? [];
  const [first] = untakenTypes;
  const isOverdue = first !== undefined && (isExpiring || circumstances.nowMs - first.sinceMs >= UNATTENDED_MS);
  if (isOverdue && circumstances.blocker(first.run) === 'executor')
    return { kind: 'unattended-backlog', count, sinceMs: first.sinceMs, run: first.run, untakenTypes };
  // A worker that was working a moment ago may be restarting.
  const wasWorking = lastSuccessMs !== null && circumstances.nowMs - lastSuccessMs < UNATTENDED_MS;
  if (waitedMs < UNATTENDED_MS && wasWorking) return undefined;
  const blocker = circumstances.blocker(run) ?? undefined;
  if (isHeldBy(blocker) || blocker === 'purged' || blocker === 'parents') return undefined;
  if (blocker === 'node' || blocker === 'executor')
    return { ...backlog, kind: 'unattended-backlog', mayLackNode: true };
  if (waitedMs < UNATTENDED_MS) return undefined;
  // A rate limit releases runs in bursts, which the last minute may just miss. The longer span is slow to show a repair.
  const growth = Math.min(circumstances.growth(MINUTE_MS), circumstances.growth(waitedMs));
  const isGrowing = waitedMs >= GROWING_MS && growth > 0;
  const drainsWithin = (spanMs: number): boolean => count + (growth * spanMs) / MINUTE_MS < 0;
  const isBehind = waitedMs >= LONG_WAIT_MS && !drainsWithin(LONG_WAIT_MS);
  if (!isGrowing && !isBehind) return undefined;
  return {
    ...backlog,
    kind: 'growing-backlog',
    isHarmless: drainsWithin(HOUR_MS) || (blocker === 'rate' && !isGrowing),
  };
}
