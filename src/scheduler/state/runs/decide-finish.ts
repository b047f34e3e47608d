/** Decides what a reported result means for its attempt and its run. Writes nothing: `apply-finishes.ts` does. */

import { definedFields } from '../../../base/defined-fields.ts';
import { type AttemptOutcome, type Finish, mayHaveStarted, NODE_STOPPED } from '../../../jobs/execution.ts';
import { type AttemptIdParts, parseAttemptId, partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { decideRetry, RETRIES_MADE_MAX, SNOOZE_LIMIT } from '../../../jobs/runs/retry.ts';
import { withRunOptions } from '../../../jobs/runs/run-options.ts';
import { CATCH_UP_WINDOW_MS } from '../../../jobs/schedule/catch-up.ts';
import { type ApplyContext, jobRow, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { hasFeature } from '../model/feature-level.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import { type AttemptRow, type JobRow, NEVER_MS } from '../model/rows.ts';
import { expiryOf, isTooLate } from '../model/run-expiry.ts';
import { findAttempt } from '../model/run-lookup.ts';
import { isFannedOut, type RunRow, type Wait } from '../model/run-row.ts';
import { isOnAllNodes, retryUntilMs } from '../queue/start-deadlines.ts';
import { acceptsLateResult, type FreeAttempt, freeAttempt, isUndelivered } from './redelivery.ts';
import { lacksResult, settleResult } from './stored-results.ts';

export interface EndedAttempt {
  readonly type: 'ended';
  readonly job: JobRow;
  readonly run: RunRow;
  readonly row: AttemptRow;
  readonly parts: AttemptIdParts;
  /** The result to record, which may differ from the reported one. */
  readonly finish: Finish;
  readonly hasStarted: boolean;
  /** A lost attempt's late success replaces its outcome, and calls off the retry. */
  readonly isLate: boolean;
  readonly free: FreeAttempt | null;
}

/** `stale`: no attempt awaits the result. `incomplete`: parts of it are not stored yet. `orphaned`: its job is deleted. */
type Unrecorded =
  { readonly type: 'stale' } | { readonly type: 'incomplete' } | { readonly type: 'orphaned'; readonly run: string };

type NextStep =
  | { readonly type: 'settle'; readonly outcome: AttemptOutcome }
  /** A further attempt is due, but only after the end of the run's `expires_in`. */
  | { readonly type: 'expire' }
  | { readonly type: 'redeliver'; readonly fromMs: number; readonly untilMs: number }
  | { readonly type: 'retry' | 'place-again'; readonly wait: Wait };

export function classifyFinish(state: State, reported: Finish): EndedAttempt | Unrecorded {
  const { execution, reporter } = reported;
  const parts = parseAttemptId(execution);
  if (parts === undefined) return { type: 'stale' };
  const found = findAttempt(state, execution);
  if (reporter !== undefined && reporter !== (found?.row ?? state.get(keys.open(execution)))?.node)
    return { type: 'stale' };
  const job = jobRow(state, partsOfRun(parts.run)[0]);
  if (job === undefined) return { type: 'orphaned', run: parts.run };
  if (found === undefined) return { type: 'stale' };
  const { run, row } = found;
  const isLate = reported.outcome === 'succeeded' && acceptsLateResult(state, row);
  if (!isLate && row.state !== 'assigned') return { type: 'stale' };
  if (lacksResult(state, run, reported)) return { type: 'incomplete' };
  const free = isLate ? null : freeAttempt(job, run, row, reported);
  const finish = free?.finish ?? withSnoozeLimit(state, withShutdownOutcome(run, settleResult(run, reported)));
  // An attempt that was cancelled before it started reports no start time.
  const hasStarted = mayHaveStarted(finish.outcome) && (finish.outcome !== 'cancelled' || finish.startedAtMs !== null);
  return { type: 'ended', job, run, row, parts, finish, hasStarted, isLate, free };
}

export function decideNextStep(applying: ApplyContext, attempt: EndedAttempt, reported: Finish): NextStep {
  const { state, loggedMs } = applying;
  const { job, run, row, parts, finish, hasStarted, free } = attempt;
  if (run.isStopped === true) return { type: 'settle', outcome: hasStarted ? finish.outcome : 'cancelled' };
  if (finish.reasonCode === RESTORED) return { type: 'settle', outcome: finish.outcome };
  const tries = row.tries + (hasStarted && free === null ? 1 : 0);
  const retry = free?.retry ?? retryAfter(attempt, reported, Math.max(1, tries));
  if (retry.type === 'none') return { type: 'settle', outcome: finish.outcome };
  const isRetry = retry.type === 'retry';
  const fromMs = loggedMs + (isRetry ? retry.delayMs : reassignBackoffMs(parts.attempt - tries));
  // It ends now, so that it neither holds up its concurrency key nor absorbs new requests with its key.
  if (isRetry && isTooLate(hasStarted ? { ...run, hasStarted } : run, fromMs, loggedMs)) return { type: 'expire' };
  // A retry gets a new start deadline; a refused attempt keeps its existing one.
  const untilMs = isRetry ? retryUntilMs(applying, job, run, fromMs) : reassignDeadlineMs(applying, run, row);
  if (untilMs === null) return { type: 'settle', outcome: 'refused' };
  if (!hasStarted && isUndelivered(state, job, run, row, finish)) return { type: 'redeliver', fromMs, untilMs };
  const releasesUnits = job.job.releaseLimits === 'after-attempt' && run.targets === 1;
  // In an all-nodes run, each target is pinned to its node.
  const runsOnEveryNode = finish.outcome !== 'lost' && isOnAllNodes(state, job, run);
  const isPinned = runsOnEveryNode || (isRetry && retry.node === 'same');
  const wait: Wait = {
    run: parts.run,
    ordinal: parts.ordinal,
    fromMs,
    untilMs: isFannedOut(run) ? Math.min(untilMs, lastStartMs(run, loggedMs)) : untilMs,
    node: isPinned ? row.node : null,
    ...(isRetry && retry.node === 'other' && !isPinned ? { avoid: row.node } : {}),
    attempt: parts.attempt + 1,
    tries,
    ...(releasesUnits ? { needsUnits: true } : {}),
    ...(isRetry && applying.pendingJump && { pendingJump: applying.pendingJump }),
  };
  return { type: retry.type, wait };
}

/** A run on several nodes has no expiry timer, so its `expires_in` is a deadline for the wait of each target. */
function lastStartMs(run: RunRow, nowMs: number): number {
  return run.options?.expiresInMs === undefined ? NEVER_MS : (expiryOf({ ...run, hasStarted: true }, nowMs) as number);
}

/** A snooze that is not free has exceeded the limit, and is a failure with that cause. */
function withSnoozeLimit(state: State, reported: Finish): Finish {
  if (reported.excuse !== 'snooze' || reported.outcome !== 'failed' || !hasFeature(state, 'attempt-details'))
    return reported;
  return { ...reported, reason: SNOOZE_LIMIT, reasonCode: 'other', error: SNOOZE_LIMIT, fingerprint: SNOOZE_LIMIT };
}

/**
 * A stopping node kills its attempts and reports them as lost. They are known to be dead, so they count as failed, or
 * as cancelled if the run was being cancelled.
 */
function withShutdownOutcome({ isStopped }: RunRow, reported: Finish): Finish {
  if (reported.outcome !== 'lost' || reported.reasonCode !== NODE_STOPPED) return reported;
  return { ...reported, outcome: isStopped === true ? 'cancelled' : 'failed' };
}

function retryAfter({ job: row, run, finish }: EndedAttempt, reported: Finish, attempt: number) {
  if (finish.outcome === 'succeeded') return { type: 'none' } as const;
  const job = withRunOptions(row.job, run.options);
  const { onLost, retry } = job;
  const retries = Math.min(job.retries, RETRIES_MADE_MAX);
  const { execution, retryInMs, isExact } = finish;
  const fields = { execution, attempt, retries, onLost, retry, ...definedFields({ retryInMs, isExact }) };
  const decided = decideRetry({ ...fields, outcome: finish.outcome });
  // A job that retries only lost attempts also retries an attempt that its node killed on shutdown.
  if (decided.type !== 'none' || finish.outcome !== 'failed') return decided;
  return decideRetry({ ...fields, outcome: reported.outcome });
}

/** Returns the start deadline for reassigning a refused attempt, or null if it has passed. */
function reassignDeadlineMs(applying: ApplyContext, run: RunRow, { tries, startByMs }: AttemptRow): number | null {
  const { loggedMs } = applying;
  const { startByMs: runByMs = NEVER_MS } = run;
  // A target that waited for its node to return gets the run's full deadline back.
  const untilMs = tries > 0 ? startByMs : Math.max(startByMs, runByMs);
  if (untilMs > loggedMs) return untilMs;
  return tries === 0 && wouldCatchUp(applying, run) ? loggedMs + runByMs - run.createdMs : null;
}

/**
 * Whether catch-up would start this run if it had not been assigned yet. If so, an assignment that reached its node too
 * late (no leader, or a network partition) gets a new deadline. See docs/internals/decisions/0020.
 */
function wouldCatchUp({ state, loggedMs }: ApplyContext, { id, cause, scheduledAtMs, createdMs }: RunRow): boolean {
  const dueMs = cause === CAUSE.backfill ? createdMs : (scheduledAtMs ?? createdMs);
  if (loggedMs - dueMs <= CATCH_UP_WINDOW_MS) return true;
  const { cursorMs, nextMs } = statusRow(state, partsOfRun(id)[0]);
  return scheduledAtMs === cursorMs && (nextMs === null || nextMs > loggedMs);
}

/** Exponential backoff, so that a node that refuses everything does not flood the log. */
function reassignBackoffMs(refusals: number): number {
  return Math.min(10_000, 50 * 2 ** Math.min(8, Math.max(0, refusals - 1)));
}
