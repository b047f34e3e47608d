/** Emits notifications when runs start, end or are missed. */

import { definedFields } from '../../../base/defined-fields.ts';
import type { FireReason } from '../../../jobs/fire.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { fireTimeOf } from '../history/fires.ts';
import { affectsStatus, isBefore } from '../history/job-status.ts';
import type { Check, NotifiedEvent, Output } from '../model/notification-rows.ts';
import { attemptView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { AttemptRow, JobRow } from '../model/rows.ts';
import { hasExpired } from '../model/run-expiry.ts';
import { findRun } from '../model/run-lookup.ts';
import type { EndedRun, RunRow } from '../model/run-row.ts';
import { addCheck, takeChecks } from './checks.ts';
import { type ErrorReader, recordFailure, recordMisses, recordSuccess } from './incident-facts.ts';
import { queueNotification } from './notification-queue.ts';
import { endOfRun, summarizeRun } from './run-summary.ts';
import {
  hasSubscribers,
  mayHaveSubscribers,
  noteLoss,
  notificationStateOf,
  notifySubscribers,
  patchNotificationState,
  summarizeJob,
} from './subscribers.ts';

export function notifyStart(applying: ApplyContext, row: JobRow, run: RunRow): void {
  const { state, loggedMs } = applying;
  if (row.job.mustStartWithinMs === null && !mayHaveSubscribers(state, row.job)) return;
  meetDeadlines(state, row.uid, 'not-started', run, () => loggedMs);
  if (!hasSubscribers(state, row.job, 'started')) return;
  notifySubscribers(applying, row, {
    happening: 'started',
    ...(precedesProblem(state, row.uid, run) && { isOutdated: true }),
    nominalMs: run.scheduledAtMs,
    run: summarizeRun(state, run),
  });
}

/** Notifies about missed scheduled times, or a missed trigger, for which no run was created. */
export function notifyMiss(
  applying: ApplyContext,
  row: JobRow,
  { lastMs, count, reason }: { readonly lastMs: number; readonly count: number; readonly reason: FireReason },
  sequence?: number,
): void {
  const { state } = applying;
  if (!mayHaveSubscribers(state, row.job)) return;
  patchNotificationState(state, row.uid, { isTroubled: true });
  recordMisses(applying, row, count, reason);
  notifySubscribers(applying, row, {
    happening: 'missed',
    nominalMs: lastMs,
    reason,
    count,
    ...definedFields({ sequence }),
  });
}

/** Runs that do not affect the job's status (cancelled, or with an overridden command) cause no notification. */
export function notifyEnd(applying: ApplyContext, row: JobRow, run: EndedRun, errorOf: ErrorReader): void {
  const { state } = applying;
  const { uid, job } = row;
  if (run.phase === 'missed' && !hasExpired(run)) restoreStartDeadline(state, row, run);
  if (job.mustSucceedBy === null && !mayHaveSubscribers(state, job)) return;
  if (run.phase === 'succeeded' && affectsStatus(run))
    meetDeadlines(state, uid, 'not-succeeded', run, () => endOfRun(state, run));
  if (!mayHaveSubscribers(state, job)) return;
  if (run.phase !== 'succeeded') closeDeadlineIncident(state, uid);
  if (hasExpired(run)) return;
  const about = {
    nominalMs: run.scheduledAtMs,
    run: summarizeRun(state, run),
    reason: run.reason,
  };
  if (run.phase === 'missed') {
    if (missedTimeOf(run) === null) return noteExpiry(applying, uid, run);
    patchNotificationState(state, uid, { isTroubled: true });
    recordMisses(applying, row, 1, run.reason);
    return notifySubscribers(applying, row, { happening: 'missed', ...about, ...shortageFields(row, run) });
  }
  if (!affectsStatus(run)) return;
  const { failures: before, isTroubled } = notificationStateOf(state, uid);
  if (run.phase !== 'succeeded') {
    const failures = before + 1;
    const isEarly = failures < (job.notify?.after ?? 1);
    patchNotificationState(state, uid, { failures, isTroubled: isTroubled || !isEarly });
    if (!isEarly) recordFailure(applying, row, run, errorOf);
    return notifySubscribers(applying, row, { happening: 'failed', ...about, failures }, isEarly);
  }
  if (precedesProblem(state, uid, run))
    return notifySubscribers(applying, row, { happening: 'succeeded', isOutdated: true, ...about });
  recordSuccess(state, uid);
  if (before > 0 || isTroubled) patchNotificationState(state, uid, { failures: 0, isTroubled: false });
  // People are notified of a recovery only if they were notified of the problem.
  if (before > 0 || isTroubled)
    notifySubscribers(applying, row, { happening: 'recovered', ...about, failures: before }, !isTroubled);
  else if (run.isSlow === true) notifySubscribers(applying, row, { happening: 'recovered', endOf: 'slow', ...about });
  notifySubscribers(applying, row, { happening: 'succeeded', ...about });
}

/** Assignment has cleared the start deadline of a run that the nodes then refused. */
function restoreStartDeadline(state: State, { uid, job }: JobRow, run: EndedRun): void {
  const nominalMs = missedTimeOf(run);
  if (nominalMs === null || run.attempts === 0 || job.mustStartWithinMs === null) return;
  addCheck(state, uid, { what: 'not-started', nominalMs, atMs: nominalMs + job.mustStartWithinMs });
}

/** Once no late run is left, a missed deadline must not explain the job's next problem. */
function closeDeadlineIncident(state: State, uid: string): void {
  const { told, openRuns } = statusRow(state, uid);
  if (openRuns === 0 && told?.incidents?.['missed-deadline'] !== undefined)
    patchNotificationState(state, uid, { incidents: { ...told.incidents, 'missed-deadline': 'closed' } });
}

function noteExpiry(applying: ApplyContext, uid: string, { id }: EndedRun): void {
  const { state } = applying;
  const number = findRun(state, id)?.failure;
  if (number === undefined) return;
  const older = state.get(keys.failure(uid, number))?.older ?? null;
  noteLoss(applying, uid, 'unretried-failures', older === null ? 0 : state.get(keys.failure(uid, older))?.atMs);
}

/** Null for a manual or enqueued run, whose miss has no event of its own. */
function missedTimeOf(run: EndedRun): number | null {
  return run.schedule === undefined ? fireTimeOf(run) : run.scheduledAtMs;
}

/** Whether the run is for an earlier time than the job's failure, or than a missed time or deadline that was notified. */
function precedesProblem(state: State, uid: string, run: RunRow): boolean {
  const { lastFailure, told, fireHead } = statusRow(state, uid);
  if (lastFailure !== null) return isBefore(state, run, lastFailure.logicalMs);
  if (run.cause !== CAUSE.backfill || !told?.isTroubled || told.failures > 0 || fireHead === null) return false;
  return isBefore(state, run, state.get(keys.fire(uid, fireHead))?.lastMs);
}

/** A run meets the unexpired deadlines of all scheduled times up to its creation, and up to its logical time. */
function meetDeadlines(state: State, uid: string, what: Check['what'], run: RunRow, metMs: () => number): void {
  takeChecks(
    state,
    uid,
    (check) =>
      check.what === what &&
      check.nominalMs <= run.createdMs &&
      !isBefore(state, run, check.logicalMs) &&
      metMs() <= check.atMs,
  );
}

/** Returns why the run found no node, if that was recorded. */
export function shortageFields(
  { job }: JobRow,
  { lack, change: overrides }: RunRow,
): Pick<NotifiedEvent, 'lack' | 'tags'> {
  return lack === undefined ? {} : { lack, tags: overrides?.tags ?? job.tags };
}

/** Queues a finished attempt's output for its job's processors, like a notification. */
export function processOutput(applying: ApplyContext, row: JobRow, run: RunRow, ended: AttemptRow): void {
  const { id, attempt, nodeName, scheduledAtMs, startedMs, exitCode, outputTail, outputBytes } = attemptView(
    run,
    ended,
  );
  queueNotification(applying, {
    type: 'output',
    id,
    job: summarizeJob(row),
    run: run.id,
    scheduledAtMs,
    attempt,
    node: nodeName,
    startedMs,
    finishedMs: ended.finishedMs ?? applying.loggedMs,
    outcome: ended.state as Output['outcome'],
    exitCode,
    output: outputTail,
    outputBytes,
    processors: row.job.processors ?? {},
    ...(row.isByOperator && { isByOperator: true }),
  });
}
