/** Records finished executions, then schedules a retry or ends the run (`apply-ends.ts`). */

import { type Finish, mayHaveStarted, NODE_STOPPED } from '../../../jobs/execution.ts';
import { parseExecutionId, partsOfRun } from '../../../jobs/ids.ts';
import { runsOnAllNodes } from '../../../jobs/placement/placement.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { decideRetry, RETRIES_MADE_MAX } from '../../../jobs/runs/retry.ts';
import { CATCH_UP_WINDOW_MS } from '../../../jobs/schedule/catch-up.ts';
import { type ApplyContext, jobRow, patchStatus, runRow, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { fireTimeOf, resolveFire } from '../history/fires.ts';
import { endOrphan, releaseUnits } from '../limits/shared-limits.ts';
import { RESTORED } from '../model/meta-fields.ts';
import { keys } from '../model/row-keys.ts';
import type { ExecutionRow, JobRow, OpenRow, RunRow } from '../model/rows.ts';
import { processOutput } from '../notifications/run-notifications.ts';
import { watchWait } from '../notifications/sla-deadlines.ts';
import { addWait, endWait } from '../queue/job-queue.ts';
import { retryUntilMs, waitDeadlines } from '../queue/start-deadlines.ts';
import { settleTarget } from './apply-ends.ts';
import { acceptsLateResult, freeAttempt, isUndelivered, requeue } from './redelivery.ts';

export function finishExecution(applying: ApplyContext, reported: Finish): void {
  const { state, events, loggedMs } = applying;
  const parts = parseExecutionId(reported.execution);
  if (parts === undefined) return lateFinish(applying, reported.execution);
  const [uid, runKey] = partsOfRun(parts.run);
  const key = keys.execution(uid, runKey, parts.ordinal, parts.attempt);
  const row = state.get<ExecutionRow>(key);
  const { execution, reporter } = reported;
  if (reporter !== undefined && reporter !== (row ?? state.get<OpenRow>(keys.open(execution)))?.node)
    return lateFinish(applying, execution);
  const job = jobRow(state, uid);
  if (job === undefined) endOrphan(state, parts.run, key, row, reported);
  const mayBeLate = reported.outcome === 'succeeded';
  if (row !== undefined && job !== undefined && mayBeLate && acceptsLateResult(state, row))
    return acceptLateResult(applying, job, row, reported);
  if (row === undefined || job === undefined || row.state !== 'assigned')
    return lateFinish(applying, reported.execution);

  const before = runRow(state, parts.run);
  const free = freeAttempt(job, before, row, reported);
  const finish = free?.finish ?? reclassifyFinish(before, reported);
  state.put(key, finishedRow(row, finish));
  state.delete(keys.open(finish.execution));
  // An execution that was cancelled before it started reports no start time.
  const hasStarted = mayHaveStarted(finish.outcome) && (finish.outcome !== 'cancelled' || finish.startedAtMs !== null);
  const run = { ...(free?.run ?? before), hasStarted: before.hasStarted || hasStarted };
  const latenessMs =
    run.scheduledAtMs === null || run.cause === CAUSE.backfill || finish.startedAtMs === null
      ? null
      : Math.max(0, finish.startedAtMs - run.scheduledAtMs);
  events.push({
    type: 'finished',
    execution: finish.execution,
    node: row.node,
    outcome: finish.outcome,
    latenessMs,
    reason: finish.reason,
  });
  if (hasStarted && job.isProcessed === true && job.job.processors !== null) processOutput(applying, job, run, key);
  if (hasStarted) {
    if (!wasCancelled(run, finish) && free?.finish.outcome !== 'cancelled') countOutcome(state, uid, finish);
    const fireMs = fireTimeOf(run);
    if (fireMs !== null) resolveFire(applying, uid, fireMs, { outcome: 'ran', reason: '', latenessMs });
  }

  const target = [parts.ordinal, parts.attempt] as const;
  if (run.isStopped === true) return settleTarget(applying, run, hasStarted ? finish.outcome : 'cancelled', target);
  if (finish.reason === RESTORED) return settleTarget(applying, run, finish.outcome, target);
  const tries = row.tries + (hasStarted && free === null ? 1 : 0);
  const retry = free?.retry ?? retryAfter(job, finish, reported, Math.max(1, tries));
  if (retry.type === 'none') return settleTarget(applying, run, finish.outcome, target);
  const isRetry = retry.type === 'retry';
  const fromMs = loggedMs + (isRetry ? retry.delayMs : reassignBackoffMs(parts.attempt - tries));
  // A retry gets a new start deadline; a refused attempt keeps its existing one.
  const untilMs = isRetry ? retryUntilMs(applying, job, run, fromMs) : reassignDeadlineMs(applying, run, row);
  if (untilMs === null) return settleTarget(applying, run, 'refused', target);
  if (isUndelivered(state, job, run, row, finish)) return requeue(applying, job, run, fromMs, untilMs);
  const { holds, ...withoutUnits } = run;
  const releasesUnits = job.job.releaseLimits === 'after-attempt' && run.targets === 1;
  if (releasesUnits) releaseUnits(state, holds);
  state.put(keys.run(uid, runKey), releasesUnits ? withoutUnits : run);
  // In an all-nodes run, each target is pinned to its node.
  const runsOnEveryNode =
    finish.outcome !== 'lost' && runsOnAllNodes({ ...job.job, ...run.change }, state.meta.settings.defaultTargets);
  const isPinned = runsOnEveryNode || (isRetry && retry.node === 'same');
  addWait(applying, {
    run: parts.run,
    ordinal: parts.ordinal,
    fromMs,
    ...waitDeadlines(applying, parts, untilMs),
    node: isPinned ? row.node : null,
    ...(isRetry && retry.node === 'other' && !isPinned ? { avoid: row.node } : {}),
    attempt: parts.attempt + 1,
    tries,
    ...(releasesUnits ? { needsUnits: true } : {}),
  });
  if (isRetry) watchWait(applying, job, fromMs, untilMs);
}

function finishedRow(row: ExecutionRow, finish: Finish): ExecutionRow {
  return {
    ...row,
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
}

/** Replaces a lost attempt's outcome with its late success, and calls off the retry. */
function acceptLateResult(applying: ApplyContext, job: JobRow, row: ExecutionRow, finish: Finish): void {
  const { state, events } = applying;
  const { run, ordinal, attempt } = parseExecutionId(row.id) as NonNullable<ReturnType<typeof parseExecutionId>>;
  const key = keys.execution(...partsOfRun(run), ordinal, attempt);
  state.put(key, finishedRow(row, finish));
  endWait(applying, run, ordinal);
  // The attempt has had its `finished` event. This one makes the leader acknowledge the result.
  events.push({ type: 'late-finish', execution: row.id });
  if (job.isProcessed === true && job.job.processors !== null) processOutput(applying, job, runRow(state, run), key);
  countOutcome(state, job.uid, finish);
  settleTarget(applying, runRow(state, run), 'succeeded', [ordinal, attempt]);
}

/**
 * A stopping node kills its executions and reports them as lost. They are known to be dead, so they count as failed, or
 * as cancelled if the run was being cancelled.
 */
function reclassifyFinish({ isStopped }: RunRow, reported: Finish): Finish {
  if (reported.outcome !== 'lost' || reported.reason !== NODE_STOPPED) return reported;
  return { ...reported, outcome: isStopped === true ? 'cancelled' : 'failed' };
}

function retryAfter({ job }: JobRow, finish: Finish, reported: Finish, attempt: number) {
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
  // A target that waited for its node to return gets the run's full deadline back.
  const untilMs = tries > 0 ? startByMs : Math.max(startByMs, run.startByMs);
  if (untilMs > loggedMs) return untilMs;
  return tries === 0 && wouldCatchUp(applying, run) ? loggedMs + run.startByMs - run.createdMs : null;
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
function countOutcome(state: State, uid: string, finish: Finish): void {
  const status = statusRow(state, uid);
  if (finish.outcome === 'succeeded') {
    patchStatus(state, uid, { successCount: status.successCount + 1, lastSuccessMs: finish.finishedAtMs });
  } else {
    patchStatus(state, uid, { errorCount: status.errorCount + 1, lastErrorMs: finish.finishedAtMs });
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
