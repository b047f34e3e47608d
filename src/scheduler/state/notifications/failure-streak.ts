/**
 * Tells an outage from stray failures. A streak starts with a failed run, and lasts until as many runs have succeeded as have
 * failed. A job's status keeps its latest streak, so any change here needs a new feature level.
 */
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../base/time-units.ts';
import type { FailureStreak, RunError, StrayFailures } from '../model/incident-rows.ts';
import { talliesAfter } from './error-tallies.ts';

export interface Failure extends RunError {
  readonly atMs: number;
  /** The number of the job's runs that have ended so far. */
  readonly ended: number;
  /** Failures since the last success, including this one. */
  readonly inRow: number;
  readonly isSilenced: boolean;
}

/** "Most runs fail": this many more failures than successes, for this long. */
export const PERSISTENT = { excess: 3, afterMs: 10_000 };
/** If a job runs less often than this, each of its failures matters. */
export const SELDOM_MS = 15 * MINUTE_MS;
/** However long an outage was, this many successes end it. */
const EXCESS_MAX = 10;
const RECOVERED_MS = 5 * MINUTE_MS;
/** After this time without a failure, a single new error replaces the cause. The more errors have varied, the longer it takes. */
const NEW_CAUSE_MS = { second: 30_000, confirmed: SELDOM_MS, varied: DAY_MS / 2 };
const STRAY_ERRORS_MAX = 3;
const STRAYS_LAST = { gaps: 100, minMs: MINUTE_MS, maxMs: DAY_MS - HOUR_MS };

export function streakAfterFailure(before: FailureStreak | undefined, failure: Failure): FailureStreak {
  const { atMs, ended, inRow, isSilenced, ...latest } = failure;
  const isContinued = before !== undefined && before.excess > 0 && (inRow > 1 || atMs - before.lastMs < RECOVERED_MS);
  const streak = isContinued ? before : emptyStreak(before, failure);
  const excess = Math.min(EXCESS_MAX, Math.max(inRow, streak.excess + 1));
  const next = {
    ...streak,
    ...causeAfter(streak, latest, atMs),
    ...{ latest, ended, excess, isSilenced, lastMs: atMs },
    count: Math.max(inRow, streak.count + 1),
    ...(!isContinued && before !== undefined && { earlier: before.latest }),
    ...(isContinued && { isVerbatim: latest.error === before.latest.error }),
    tallies: isSilenced ? [] : talliesAfter(before?.tallies ?? [], latest, atMs, ended),
  };
  const hasLasted = suggestsOutage(next) && atMs - streak.sinceMs >= PERSISTENT.afterMs;
  return { ...next, isPersistent: streak.isPersistent || hasLasted || excess === EXCESS_MAX };
}

/** Two failures in a row suffice if their error is known to differ from those of the job's stray failures. */
export function suggestsOutage({ excess, sameInRow, latest, earlier, isVerbatim, strays }: FailureStreak): boolean {
  const errors = strays?.errors ?? [];
  // A text that repeats exactly is no chance variation of its group.
  const differs = ({ group, error }: RunError): boolean =>
    isVerbatim ? error !== latest.error : group !== latest.group;
  const isNew = earlier !== undefined && errors.length < STRAY_ERRORS_MAX && [earlier, ...errors].every(differs);
  return excess >= (isNew && sameInRow > 1 ? 2 : PERSISTENT.excess);
}

export function streakAfterSuccess(streak: FailureStreak): FailureStreak {
  return { ...streak, excess: Math.max(0, streak.excess - 1) };
}

/** The job's stray failures, including this streak if it is one. Null if there are none, or they have stayed away. */
export function straysOf(streak: FailureStreak, nowMs: number): StrayFailures | null {
  const { strays: earlier, gapMs, sinceMs, lastMs, count, latest } = streak;
  if (gapMs === null || streak.isPersistent || streak.isSilenced) return unlessOver(earlier, nowMs);
  const strays = {
    sinceMs: earlier?.sinceMs ?? sinceMs - gapMs,
    lastMs,
    count: (earlier?.count ?? 1) + count,
    longestGapMs: Math.max(gapMs, earlier?.longestGapMs ?? 0),
    errors: [latest, ...(earlier?.errors ?? []).filter(({ group }) => group !== latest.group)].slice(
      0,
      STRAY_ERRORS_MAX,
    ),
  };
  return unlessOver(strays, nowMs);
}

export function unlessOver(strays: StrayFailures | null, nowMs: number): StrayFailures | null {
  const { gaps, minMs, maxMs } = STRAYS_LAST;
  return strays && nowMs - strays.lastMs < Math.min(maxMs, Math.max(minMs, gaps * strays.longestGapMs)) ? strays : null;
}

function emptyStreak(before: FailureStreak | undefined, { atMs, ended, group, error, run }: Failure): FailureStreak {
  const gapMs = atMs - (before?.lastMs ?? 0);
  const strays = before === undefined ? null : straysOf(before, atMs);
  // A failure during maintenance was never reported, so the next one is still the first.
  const isKnown = before !== undefined && (!before.isSilenced || strays !== null);
  const isRelapse = before?.isPersistent === true && before.cause?.group === group;
  const isRepeat = isKnown && !isRelapse && gapMs < Math.min(DAY_MS, (ended - before.ended) * SELDOM_MS);
  return {
    ...{ sinceMs: atMs, lastMs: atMs, ended, count: 0, excess: 0, isPersistent: false, isSilenced: false },
    ...{ latest: { group, error, run }, sameInRow: 0, cause: null, isConfirmed: false },
    acknowledgedUntilMs: before?.acknowledgedUntilMs ?? 0,
    gapMs: isRepeat ? gapMs : null,
    strays,
  };
}

/** In a busy job, only an error that repeats replaces the cause. Otherwise a job whose errors all differ would open an incident with each run. */
function causeAfter(
  streak: FailureStreak,
  latest: RunError,
  atMs: number,
): Pick<FailureStreak, 'cause' | 'sameInRow' | 'isConfirmed'> {
  const { cause, isConfirmed } = streak;
  const sameInRow = latest.group === streak.latest.group ? streak.sameInRow + 1 : 1;
  if (cause?.group === latest.group) return { cause: latest, sameInRow, isConfirmed: true };
  const stage = streak.count === 1 ? 'second' : isConfirmed ? 'confirmed' : 'varied';
  const isSeldom = atMs - streak.lastMs >= NEW_CAUSE_MS[stage];
  const isReplaced = cause === null || sameInRow >= (isConfirmed ? 3 : 2) || isSeldom;
  return isReplaced ? { cause: latest, sameInRow, isConfirmed: sameInRow > 1 } : { cause, sameInRow, isConfirmed };
}
