/** Ends and cancels runs, then updates what depends on them: schedule history, queued runs, child jobs, retention. */

import { noSuch } from '../../../base/errors.ts';
import type { AttemptOutcome } from '../../../jobs/execution.ts';
import type { FireReason, NotRun } from '../../../jobs/fire.ts';
import { parseRunId, partsOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap } from '../../../jobs/job.ts';
import { CAUSE, finalRunState, isOwed, type RunEnd } from '../../../jobs/run.ts';
import {
  type Applied,
  type ApplyContext,
  jobRow,
  nextRunOrder,
  refused,
  runRow,
  statusRow,
} from '../core/apply-context.ts';
import { releaseResponse } from '../core/response-expiry.ts';
import type { State } from '../core/state.ts';
import { markEnded, markRunning } from '../core/transitions.ts';
import { recordedGroupOf } from '../failures/error-groups.ts';
import { acknowledgedRunError, noteRunError } from '../failures/new-errors.ts';
import { countRunEnd } from '../history/count-statistics.ts';
import { endBackfill, fireTimeOf, resolveFire } from '../history/fires.ts';
import { affectsStatus, statusAfterRun } from '../history/job-status.ts';
import { ATTEMPTS_PER_ENTRY_MAX, isLarge, lastOfTarget } from '../history/large-run.ts';
import { releaseUnits } from '../limits/shared-limits.ts';
import type { Command } from '../model/command.ts';
import type { StateEvent } from '../model/event.ts';
import { workOfRun } from '../model/owed-work.ts';
import { attemptViewsOf, finishedRun, jobView, runView } from '../model/reader.ts';
import { type JobRow, NEVER_MS } from '../model/rows.ts';
import { EXPIRED, expiryOf, isStale } from '../model/run-expiry.ts';
import { findRun, findUndeletedRun, waitOf } from '../model/run-lookup.ts';
import {
  type EndedRun,
  hasEnded,
  isFannedOut,
  isPlainSuccess,
  ONE_TARGET,
  type RunRow,
  stateOf,
} from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import { notifyEnd } from '../notifications/run-notifications.ts';
import { countInBatch } from '../queue/batches.ts';
import { endTargetWait, requeue, startWaiting } from '../queue/job-queue.ts';
import { leaveKey } from '../queue/key-turns.ts';
import { hasBlockingRun, hasSerialRetry, isSerialRetry } from '../queue/long-waits.ts';
import { releaseKey } from '../queue/run-keys.ts';
import { onBackfillRunEnded } from '../stores/backfill-store.ts';
import { correctFire } from '../stores/schedule-history.ts';
import { endStepOfRun } from '../workflows/end-steps.ts';
import { enterWorkflow, startsWorkflow } from '../workflows/membership.ts';
import { scheduleRemoval, spendJob } from './ephemeral-jobs.ts';
import { isOpenFailure, markSettled, settleUnit } from './record-repairs.ts';
import { retainRun } from './retention.ts';

const COUNTED_ELSEWHERE: ReadonlySet<AttemptOutcome | 'left-out'> = new Set(['succeeded', 'cancelled', 'left-out']);

/** Records that one target (one node's share of the run) has made its final attempt. The last target ends the run. */
export function settleTarget(
  applying: ApplyContext,
  before: RunRow,
  outcome: AttemptOutcome | 'left-out',
  last: RunRow['judgedBy'],
  job = jobRow(applying.state, partsOfRun(before.id)[0]) as JobRow,
): void {
  const hasFailed = !COUNTED_ELSEWHERE.has(outcome);
  const { open, succeeded, cancelled, failed } = isFannedOut(before) ? before.tally : ONE_TARGET;
  const tally = {
    open: open - 1,
    succeeded: succeeded + Number(outcome === 'succeeded'),
    cancelled: cancelled + Number(outcome === 'cancelled'),
    failed: failed + Number(hasFailed),
  };
  const run = hasFailed && last !== undefined && before.targets > 1 ? { ...before, judgedBy: last } : before;
  if (tally.open > 0) markRunning(applying, run, tally);
  else if (run.hasStarted === true || tally.cancelled > 0) endRun(applying, run, finalRunState(tally), '', job);
  else if (
    outcome !== 'lost' &&
    outcome !== 'refused' &&
    isOwed(run) &&
    (run.startByMs ?? NEVER_MS) > applying.loggedMs
  )
    requeue(applying, job, run, run.beginsMs ?? run.createdMs);
  else if ((expiryOf(run, applying.loggedMs) ?? NEVER_MS) <= applying.loggedMs)
    endRun(applying, run, 'missed', EXPIRED);
  else endRun(applying, run, 'missed', outcome === 'refused' ? 'window-passed' : 'no-target');
}

/** Ends a run whose expiry has passed, and returns true if it has. */
export function expireIfStale(applying: ApplyContext, run: RunRow): boolean {
  if (!isStale(run, applying.loggedMs)) return false;
  endRun(applying, run, 'missed', EXPIRED);
  return true;
}

export function endRun(
  applying: ApplyContext,
  before: RunRow,
  end: RunEnd,
  reason: FireReason,
  job = jobRow(applying.state, partsOfRun(before.id)[0]) as JobRow,
): void {
  const { state, events } = applying;
  const { uid } = job;
  const status = state.editStatus(uid, statusRow(state, uid));
  const { finishedNext: number, children } = status;
  status.finishedNext += 1;
  if (reason === EXPIRED) {
    status.expiredRuns += 1;
    status.lastExpiredMs = applying.loggedMs;
  }
  const ended = markEnded(applying, children.length === 0 ? before : withWorkflow(applying, before), end, {
    reason,
    number,
  });
  countRunEnd(applying, uid, status, ended);
  const acknowledgedError = acknowledgedRunError(state, status);
  const run = settleUnit(applying, ended);
  if (run.request !== undefined) releaseResponse(applying, run.request);
  releaseUnits(state, run.holds);
  releaseKey(applying, run);
  countInBatch(applying, run);
  if (run.cause === CAUSE.backfill) onBackfillRunEnded(applying, run);
  recordOutcome(applying, uid, run);
  retainRun(applying, job, status, run);
  Object.assign(state.editStatus(uid, status), statusAfterRun(applying, job, status, run));
  if (acknowledgedError !== undefined) noteRunError(state, uid, acknowledgedError);
  // The next serial retry takes its turn first, so that the queued run sees it.
  const isSerial = isSerialRetry(run) && forbidsOverlap(job.job);
  if (isSerial) leaveKey(applying, job, run);
  if (status.queued !== null) overtakeLongWaits(applying, job, true);
  if (!isSerial) leaveKey(applying, job, run);
  notifyEnd(applying, job, run, recordedGroupOf);
  events.push(endEvent(state, job, status, run));
  scheduleRemoval(state, job);
  endStepOfRun(applying, run);
  if (end === 'succeeded' && job.job.ephemeral && affectsStatus(run)) spendJob(applying, job);
}

/** Keeps the entry cheap: the views of a plain success, or of a large run, are built only if a client waits for it. */
function endEvent(state: State, row: JobRow, status: StatusRow, run: EndedRun): StateEvent {
  const { uid, job } = row;
  const rows = !job.ephemeral && isPlainSuccess(run) ? { run, job: row, status } : null;
  const isKept = !job.ephemeral && (isLarge(run) || status.children.length > ATTEMPTS_PER_ENTRY_MAX);
  const finished =
    rows !== null || isKept
      ? null
      : finishedRun(state, uid, run, attemptViewsOf(state, run), jobView(state, row, status));
  return { type: 'run-ended', run: run.id, job: job.name, state: run.phase, reason: run.reason, finished, rows };
}

/** A run that was created before its job had children, or was stored before level 10, becomes a root when it ends. */
function withWorkflow(applying: ApplyContext, run: RunRow): RunRow {
  const { state } = applying;
  const [uid] = partsOfRun(run.id);
  if (run.workflow !== undefined || !startsWorkflow(state, uid, run)) return run;
  const backfill = run.cause === CAUSE.backfill ? { isBackfill: true as const } : {};
  const lineage = { type: 'root', logicalMs: run.scheduledAtMs ?? run.createdMs, ...backfill } as const;
  const order = nextRunOrder(applying, uid);
  const workflow = enterWorkflow(applying, jobRow(state, uid) as JobRow, run, { lineage, order });
  return workflow === undefined ? run : { ...run, workflow };
}

/** Releases the queued run if the job's other runs have ended, or are in a long wait and so may not end soon. */
export function overtakeLongWaits(applying: ApplyContext, row: JobRow, isAfterEnd = false): void {
  const { state } = applying;
  const { uid, job } = row;
  const { queued } = statusRow(state, uid);
  if (queued === null) return;
  // If the job has come to allow overlap, the queued run still waits for one run to end.
  const mayOverlap = isAfterEnd && !forbidsOverlap(job);
  const ignoresBackfills = isAfterEnd && !hasSerialRetry(state, uid);
  if (mayOverlap || !hasBlockingRun(state, uid, { ignoresQueued: true, ignoresBackfills }))
    startWaiting(applying, row, runRow(state, `${uid}-${queued}`));
}

/** Cancels a run: waits end now, running attempts are signalled, and no retries or children follow. Idempotent. */
export function cancelActiveRun(applying: ApplyContext, before: RunRow): void {
  if (hasEnded(before) || before.isStopped === true) return;
  const { state, events } = applying;
  const stopped: RunRow = { ...before, isStopped: true };
  if (stopped.phase !== 'running')
    return endRun(applying, stopped, 'cancelled', stateOf(stopped) === 'running' ? '' : 'stopped');
  const run = markRunning(applying, stopped, stopped.tally);
  for (let ordinal = 0; ordinal < run.targets; ordinal += 1) {
    const row = lastOfTarget(state, run, ordinal);
    if (row?.state === 'assigned') events.push({ type: 'stopped', execution: row.id, node: row.node });
    else if (waitOf(state, run, ordinal) !== undefined) {
      endTargetWait(applying, run, ordinal);
      settleTarget(applying, runRow(state, run.id), 'cancelled', undefined);
    }
  }
}

export function stopRun(applying: ApplyContext, { run: id }: Extract<Command, { type: 'stop-run' }>): Applied {
  const { state } = applying;
  const uid = parseRunId(id)?.uid;
  const job = uid === undefined ? undefined : jobRow(state, uid);
  const run = job && findUndeletedRun(state, id);
  if (job === undefined || run === undefined) return refused('not-found', noSuch('run', id));
  const { by } = applying.signature;
  // The caller is told that the run is cancelled, so undoing a purge must not bring back the run or its latest copy.
  const latest = run.phase === 'cancelled' ? findRun(state, workOfRun(state, run).run ?? id) : undefined;
  if (latest?.wasPurged && isOpenFailure(state, latest.id)) markSettled(applying, latest.id, { isDiscarded: true });
  cancelActiveRun(applying, by === undefined ? run : { ...run, stoppedBy: by });
  return {
    result: {
      type: 'run',
      job: jobView(state, job),
      run: runView(runRow(state, id)),
      ...(hasEnded(run) && { hadEnded: true }),
    },
    answer: { type: 'run', run: id },
  };
}

/** Resolves the fire of a run that never started. A started run's fire was resolved by its first attempt. */
function recordOutcome(applying: ApplyContext, uid: string, run: EndedRun): void {
  const { phase: end, hasStarted, reason } = run;
  if (!hasStarted || (end === 'missed' && reason !== EXPIRED)) {
    // A missed time would need attention and a backfill.
    const outcome = end === 'missed' && reason !== EXPIRED ? 'missed' : 'skipped';
    const decision: NotRun = { outcome, reason: end === 'missed' ? reason : 'stopped' };
    const fireMs = fireTimeOf(run);
    if (fireMs !== null) resolveFire(applying, uid, fireMs, { ...decision, latenessMs: null });
    correctFire(applying, uid, run, decision);
  }
  if (run.isFilling === true) endBackfill(applying, uid, run);
}
