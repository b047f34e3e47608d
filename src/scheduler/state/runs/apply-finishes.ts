/** Records finished executions, then schedules a retry or ends the run (`apply-ends.ts`). */

import { type Finish, mayHaveStarted, NODE_STOPPED } from '../../../jobs/execution.ts';
import { parseExecutionId, partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { decideRetry, RETRIES_MADE_MAX } from '../../../jobs/runs/retry.ts';
import { withRunOptions } from '../../../jobs/runs/run-options.ts';
import { CATCH_UP_WINDOW_MS } from '../../../jobs/schedule/catch-up.ts';
import { type ApplyContext, jobRow, statusRow } from '../core/apply-context.ts';
import { storeAttempt } from '../core/run-store.ts';
import { trendAfterFailure, trendAfterSuccess } from '../failures/failure-trend.ts';
import { noteAttemptError } from '../failures/new-errors.ts';
import { tallyAttempt } from '../history/activity.ts';
import { fireTimeOf, resolveFire } from '../history/fires.ts';
import { isOwnWork } from '../history/job-status.ts';
import { endOrphan, releaseUnits } from '../limits/shared-limits.ts';
import { hasFeature } from '../model/feature-level.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import { type ExecutionRow, type JobRow, NEVER_MS } from '../model/rows.ts';
import { findAttempt } from '../model/run-lookup.ts';
import type { RunRow, Wait } from '../model/run-row.ts';
import { processOutput } from '../notifications/run-notifications.ts';
import { watchWait } from '../notifications/sla-deadlines.ts';
import { endTargetWait, setWait } from '../queue/job-queue.ts';
import { isOnAllNodes, retryUntilMs, withRecheck, withStartBy } from '../queue/start-deadlines.ts';
import { settleTarget } from './apply-ends.ts';
import { acceptsLateResult, freeAttempt, isUndelivered, redeliver } from './redelivery.ts';
import { lacksResult, settleResult } from './stored-results.ts';

export function finishExecution(applying: ApplyContext, reported: Finish): void {
  const { state, events, loggedMs } = applying;
  const parts = parseExecutionId(reported.execution);
  if (parts === undefined) return lateFinish(applying, reported.execution);
  const [uid] = partsOfRun(parts.run);
  const found = findAttempt(state, reported.execution);
  const { execution, reporter } = reported;
  if (reporter !== undefined && reporter !== (found?.row ?? state.get(keys.open(execution)))?.node)
    return lateFinish(applying, execution);
  const job = jobRow(state, uid);
  if (job === undefined) endOrphan(state, parts.run, reported);
  if (job === undefined || found === undefined) return lateFinish(applying, execution);
  const { run: before, row } = found;
  // A lost attempt's late success replaces its outcome, and calls off the retry.
  const isLate = reported.outcome === 'succeeded' && acceptsLateResult(state, row);
  if (!isLate && row.state !== 'assigned') return lateFinish(applying, execution);
  if (lacksResult(state, before, reported)) return void events.push({ type: 'finish-deferred', execution });
  if (isLate) endTargetWait(applying, before, parts.ordinal);
  const free = isLate ? null : freeAttempt(job, before, row, reported);
  const finish = free?.finish ?? reclassifyFinish(before, settleResult(before, reported));
  const ended = finishedRow(row, finish);
  // An execution that was cancelled before it started reports no start time.
  const hasStarted = mayHaveStarted(finish.outcome) && (finish.outcome !== 'cancelled' || finish.startedAtMs !== null);
  const run = { ...(free?.run ?? before), ...storeAttempt(state, before, ended, parts) };
  if (hasStarted) run.hasStarted = true;
  const latenessMs =
    run.scheduledAtMs === null || run.cause !== CAUSE.schedule || finish.startedAtMs === null
      ? null
      : Math.max(0, finish.startedAtMs - run.scheduledAtMs);
  const { outcome, reason } = finish;
  // A lost attempt has had its `finished` event. The other one makes the leader acknowledge the result.
  if (isLate) events.push({ type: 'late-finish', execution });
  else events.push({ type: 'finished', execution, node: row.node, outcome, latenessMs, reason });
  if (hasStarted && job.isProcessed === true && job.job.processors !== null) processOutput(applying, job, run, ended);
  if (hasStarted) {
    if (!wasCancelled(run, finish) && free?.finish.outcome !== 'cancelled') countOutcome(applying, uid, run, finish);
    const fireMs = fireTimeOf(run);
    if (fireMs !== null) resolveFire(applying, uid, fireMs, { outcome: 'ran', reason: '', latenessMs });
  }

  const target = [parts.ordinal, parts.attempt] as const;
  if (run.isStopped === true)
    return settleTarget(applying, run, hasStarted ? finish.outcome : 'cancelled', target, job);
  if (finish.reasonCode === RESTORED) return settleTarget(applying, run, finish.outcome, target, job);
  const tries = row.tries + (hasStarted && free === null ? 1 : 0);
  const retry = free?.retry ?? retryAfter(withRunOptions(job.job, run.options), finish, reported, Math.max(1, tries));
  if (retry.type === 'none') return settleTarget(applying, run, finish.outcome, target, job);
  const isRetry = retry.type === 'retry';
  const fromMs = loggedMs + (isRetry ? retry.delayMs : reassignBackoffMs(parts.attempt - tries));
  // A retry gets a new start deadline; a refused attempt keeps its existing one.
  const untilMs = isRetry ? retryUntilMs(applying, job, run, fromMs) : reassignDeadlineMs(applying, run, row);
  if (untilMs === null) return settleTarget(applying, run, 'refused', target, job);
  if (isUndelivered(state, job, run, row, finish)) return redeliver(applying, job, withStartBy(run, untilMs), fromMs);
  const { holds, ...withoutUnits } = run;
  const releasesUnits = job.job.releaseLimits === 'after-attempt' && run.targets === 1;
  if (releasesUnits) releaseUnits(state, holds);
  // In an all-nodes run, each target is pinned to its node.
  const runsOnEveryNode = finish.outcome !== 'lost' && isOnAllNodes(state, job, run);
  const isPinned = runsOnEveryNode || (isRetry && retry.node === 'same');
  const wait: Wait = {
    run: parts.run,
    ordinal: parts.ordinal,
    fromMs,
    untilMs,
    node: isPinned ? row.node : null,
    ...(isRetry && retry.node === 'other' && !isPinned ? { avoid: row.node } : {}),
    attempt: parts.attempt + 1,
    tries,
    ...(releasesUnits ? { needsUnits: true } : {}),
    ...(isRetry && applying.pendingJump && { pendingJump: applying.pendingJump }),
  };
  setWait(applying, job, releasesUnits ? withoutUnits : run, withRecheck(applying, job, run, wait));
  if (isRetry) watchWait(applying, job, fromMs, untilMs);
  if (isRetry && free === null && isOwnWork(run.change))
    noteAttemptError(applying, uid, run, { row: ended, ordinal: parts.ordinal, attempt: parts.attempt });
}

function finishedRow(before: ExecutionRow, finish: Finish): ExecutionRow {
  const row = {
    ...before,
    state: finish.outcome,
    reason: finish.reason,
    startedMs: finish.startedAtMs,
    finishedMs: finish.finishedAtMs,
    exitCode: finish.exitCode,
    signal: finish.signal,
    result: finish.result,
    outputTail: finish.outputTail,
    outputBytes: finish.outputBytes,
    storedBytes: finish.storedBytes,
  };
  if (finish.resultParts !== undefined) row.resultParts = finish.resultParts;
  if (finish.reasonCode) row.reasonCode = finish.reasonCode;
  // A late result replaces a loss.
  else if (row.reasonCode !== undefined) delete row.reasonCode;
  return row;
}

/**
 * A stopping node kills its executions and reports them as lost. They are known to be dead, so they count as failed, or
 * as cancelled if the run was being cancelled.
 */
function reclassifyFinish({ isStopped }: RunRow, reported: Finish): Finish {
  if (reported.outcome !== 'lost' || reported.reasonCode !== NODE_STOPPED) return reported;
  return { ...reported, outcome: isStopped === true ? 'cancelled' : 'failed' };
}

function retryAfter(job: JobRow['job'], finish: Finish, reported: Finish, attempt: number) {
  if (finish.outcome === 'succeeded') return { type: 'none' } as const;
  const { onLost, retry } = job;
  const retries = Math.min(job.retries, RETRIES_MADE_MAX);
  const { retryInMs } = finish;
  const fields = { attempt, retries, onLost, retry, ...(retryInMs === undefined ? {} : { retryInMs }) };
  const decided = decideRetry({ ...fields, outcome: finish.outcome });
  // A job that retries only lost attempts also retries an attempt that its node killed on shutdown.
  if (decided.type !== 'none' || finish.outcome !== 'failed') return decided;
  return decideRetry({ ...fields, outcome: reported.outcome });
}

/** Returns the start deadline for reassigning a refused attempt, or null if it has passed. */
function reassignDeadlineMs(applying: ApplyContext, run: RunRow, { tries, startByMs }: ExecutionRow): number | null {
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

function wasCancelled(run: RunRow, { outcome }: Finish): boolean {
  return outcome === 'cancelled' && run.isStopped === true;
}

/** As in Dkron, the counters count executions. Attempts that never started are not counted. */
function countOutcome(applying: ApplyContext, uid: string, { change }: RunRow, finish: Finish): void {
  const { state, loggedMs } = applying;
  tallyAttempt(applying, uid, finish);
  const status = state.editStatus(uid, statusRow(state, uid));
  if (finish.outcome === 'succeeded') {
    status.successCount += 1;
    if (status.trend !== null && isOwnWork(change)) status.trend = trendAfterSuccess(status);
    status.lastSuccessMs = finish.finishedAtMs;
  } else {
    status.errorCount += 1;
    if (hasFeature(state, 'failure-trends') && isOwnWork(change)) status.trend = trendAfterFailure(status, loggedMs);
    status.lastErrorMs = finish.finishedAtMs;
  }
}

function lateFinish(applying: ApplyContext, execution: string): void {
  const { state, events } = applying;
  state.meta = { ...state.meta, lateFinishes: state.meta.lateFinishes + 1 };
  events.push({ type: 'late-finish', execution });
}

/** Exponential backoff, so that a node that refuses everything does not flood the log. */
function reassignBackoffMs(refusals: number): number {
  return Math.min(10_000, 50 * 2 ** Math.min(8, Math.max(0, refusals - 1)));
}
