/** Records finished attempts, then schedules a retry or ends the run (`apply-ends.ts`), as `decide-finish.ts` decides. */

import type { Finish } from '../../../jobs/execution.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import { storeAttempt } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { trendAfterFailure, trendAfterSuccess } from '../failures/failure-trend.ts';
import { noteAttemptError } from '../failures/new-errors.ts';
import { tallyAttempt } from '../history/activity.ts';
import { fireTimeOf, resolveFire } from '../history/fires.ts';
import { isOwnWork } from '../history/job-status.ts';
import { endOrphan, releaseUnits } from '../limits/shared-limits.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { AttemptRow, JobRow } from '../model/rows.ts';
import { EXPIRED } from '../model/run-expiry.ts';
import { isFannedOut, type RunRow, type Wait } from '../model/run-row.ts';
import { processOutput } from '../notifications/run-notifications.ts';
import { watchWait } from '../notifications/sla-deadlines.ts';
import { endTargetWait, setWait } from '../queue/job-queue.ts';
import { withRecheck, withStartBy } from '../queue/start-deadlines.ts';
import { endRun, settleTarget } from './apply-ends.ts';
import { withoutCheckpoint } from './checkpoints.ts';
import { classifyFinish, decideNextStep, type EndedAttempt } from './decide-finish.ts';
import { redeliver } from './redelivery.ts';

export function applyFinish(applying: ApplyContext, reported: Finish): void {
  const { state, events } = applying;
  const { execution } = reported;
  const attempt = classifyFinish(state, reported);
  if (attempt.type === 'incomplete') return void events.push({ type: 'finish-deferred', execution });
  if (attempt.type === 'orphaned') endOrphan(state, attempt.run, reported);
  if (attempt.type !== 'ended') return lateFinish(applying, execution);
  const { job, parts } = attempt;
  const ended = finishedRow(state, attempt.row, attempt.finish);
  const next = decideNextStep(applying, attempt, reported);

  const run = recordAttempt(applying, attempt, ended);
  switch (next.type) {
    case 'settle':
      return settleTarget(applying, run, next.outcome, [parts.ordinal, parts.attempt], job);
    case 'expire':
      noteRetriedError(applying, attempt, run, ended);
      if (!isFannedOut(run)) return endRun(applying, run, 'missed', EXPIRED, job);
      return settleTarget(applying, { ...run, hasExpiredRetry: true }, 'failed', [parts.ordinal, parts.attempt], job);
    case 'redeliver':
      return redeliver(applying, job, withStartBy(run, next.untilMs), next.fromMs);
    case 'place-again':
      return queueTarget(applying, job, run, next.wait);
    case 'retry':
      queueTarget(applying, job, run, next.wait);
      watchWait(applying, job, next.wait.fromMs, next.wait.untilMs);
      noteRetriedError(applying, attempt, run, ended);
  }
}

function noteRetriedError(
  applying: ApplyContext,
  { job, parts, free }: EndedAttempt,
  run: RunRow,
  row: AttemptRow,
): void {
  if (free === null && isOwnWork(run.change))
    noteAttemptError(applying, job.uid, run, { row, ordinal: parts.ordinal, attempt: parts.attempt });
}

/** Returns the run with the ended attempt. The next step stores it. */
function recordAttempt(applying: ApplyContext, attempt: EndedAttempt, ended: AttemptRow): RunRow {
  const { state, events } = applying;
  const { job, run: before, parts, finish, hasStarted, isLate, free } = attempt;
  if (isLate) endTargetWait(applying, before, parts.ordinal);
  const kept = ended.state === 'succeeded' ? withoutCheckpoint(state, before, parts.ordinal) : (free?.run ?? before);
  const run = { ...kept, ...storeAttempt(state, before, ended, parts) };
  const latenessMs =
    run.scheduledAtMs === null || run.cause !== CAUSE.schedule || finish.startedAtMs === null
      ? null
      : Math.max(0, finish.startedAtMs - run.scheduledAtMs);
  const { execution, outcome, reason } = finish;
  // A lost attempt has had its `finished` event. The other one makes the leader acknowledge the result.
  if (isLate) events.push({ type: 'late-finish', execution });
  else events.push({ type: 'finished', execution, node: ended.node, outcome, latenessMs, reason });
  if (!hasStarted) return run;
  run.hasStarted = true;
  if (job.isProcessed === true && job.job.processors !== null) processOutput(applying, job, run, ended);
  if (!wasCancelled(run, finish) && free?.finish.outcome !== 'cancelled') countOutcome(applying, job.uid, run, finish);
  const fireMs = fireTimeOf(run);
  if (fireMs !== null) resolveFire(applying, job.uid, fireMs, { outcome: 'ran', reason: '', latenessMs });
  return run;
}

function queueTarget(applying: ApplyContext, job: JobRow, run: RunRow, wait: Wait): void {
  const { holds, ...withoutUnits } = run;
  if (wait.needsUnits) releaseUnits(applying.state, holds);
  setWait(applying, job, wait.needsUnits ? withoutUnits : run, withRecheck(applying, job, run, wait));
}

function finishedRow(state: State, before: AttemptRow, finish: Finish): AttemptRow {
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
  if (row.fingerprint !== undefined) {
    delete row.error;
    delete row.fingerprint;
  }
  if (finish.progress !== undefined && hasFeature(state, 'attempt-details')) row.progress = finish.progress;
  else if (row.progress !== undefined) delete row.progress;
  const { error, fingerprint } = finish;
  // An attempt that was reported as failed counts as cancelled if it was snoozed or its worker was closed.
  if (error !== undefined && fingerprint !== undefined && finish.outcome !== 'cancelled')
    if (hasFeature(state, 'recorded-errors')) Object.assign(row, { error, fingerprint });
  return row;
}

function wasCancelled(run: RunRow, { outcome }: Finish): boolean {
  return outcome === 'cancelled' && run.isStopped === true;
}

/** As in Dkron, the counters count attempts, except those that never started. */
function countOutcome(applying: ApplyContext, uid: string, { change: overrides }: RunRow, finish: Finish): void {
  const { state, loggedMs } = applying;
  tallyAttempt(applying, uid, finish);
  const status = state.editStatus(uid, statusRow(state, uid));
  if (finish.outcome === 'succeeded') {
    status.successCount += 1;
    if (status.trend !== null && isOwnWork(overrides)) status.trend = trendAfterSuccess(status);
    status.lastSuccessMs = finish.finishedAtMs;
  } else {
    status.errorCount += 1;
    if (isOwnWork(overrides)) status.trend = trendAfterFailure(status, loggedMs);
    status.lastErrorMs = finish.finishedAtMs;
  }
}

function lateFinish(applying: ApplyContext, execution: string): void {
  const { state, events } = applying;
  state.meta = { ...state.meta, lateFinishes: state.meta.lateFinishes + 1 };
  events.push({ type: 'late-finish', execution });
}
