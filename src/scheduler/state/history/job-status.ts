/** Updates a job's `status` and its consecutive failures (`pause_after`) when a run ends. */

import type { JobStatus } from '../../../jobs/job.ts';
import { hasPauseEnded } from '../../../jobs/pause.ts';
import { CAUSE, hasFailed, type RunEnd, type RunOverrides, type RunState } from '../../../jobs/run.ts';
import { isInMaintenance } from '../core/acknowledgements.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { newestMiss } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import type { EndedRun, RunRow } from '../model/run-row.ts';
import type { LastFailure, StatusRow } from '../model/status-row.ts';
import { findWorkflow } from '../model/workflow-views.ts';

/** Null leaves the status unchanged. */
const JOB_STATUS: Readonly<Record<RunEnd, JobStatus | null>> = {
  missed: null,
  succeeded: 'success',
  'partially-failed': 'partially_failed',
  failed: 'failed',
  cancelled: 'failed',
};

type StatusUpdate = Partial<
  Pick<StatusRow, 'status' | 'failures' | 'paused' | 'taken' | 'lastFailure' | 'missedDeadline'>
>;

export function statusAfterRun(
  applying: ApplyContext,
  { uid, job }: JobRow,
  status: StatusRow,
  run: EndedRun,
): StatusUpdate {
  const { state, loggedMs } = applying;
  const next = JOB_STATUS[run.phase];
  if (next === null || !affectsStatus(run)) return {};
  const counted = job.pauseAfter === null ? {} : countFailures(job.pauseAfter, status, run.phase, loggedMs);
  if (next !== 'success') return { status: next, ...counted, lastFailure: failureAfter(state, status, run) };
  if (isBefore(state, run, status.lastFailure?.logicalMs)) return { status: next, ...counted };
  const taken =
    status.taken !== null && (isInMaintenance(status, loggedMs) || isOutdated(state, uid, status, run))
      ? status.taken
      : null;
  const missedDeadline = isBefore(state, run, status.missedDeadline?.logicalMs) ? status.missedDeadline : null;
  return { status: next, lastFailure: null, missedDeadline, taken, ...counted };
}

/** Whether the run is for an earlier time than the job's latest missed time or workflow run. */
function isOutdated(state: State, uid: string, { fireHead }: StatusRow, run: RunRow): boolean {
  if (logicalTimeOf(run) === null) return false;
  const workflowMs = state.get(keys.workflows(uid))?.latest?.logicalMs;
  // The missed times of a dependent job are those of its triggers, not logical times.
  const missedMs = run.cause === CAUSE.backfill ? newestMiss(state, uid, fireHead)?.lastMs : undefined;
  return isBefore(state, run, workflowMs) || isBefore(state, run, missedMs);
}

/** Whether the run is a backfill or retry of a time before `atMs`. Other runs are current, even if they overlap later ones. */
export function isBefore(state: State, run: RunRow, atMs: number | undefined): boolean {
  const { cause, workflow } = run;
  if (atMs === undefined || cause === CAUSE.schedule || (logicalTimeOf(run) ?? atMs) >= atMs) return false;
  if (workflow === undefined || workflow.isBackfill === true) return true;
  return (findWorkflow(state, workflow.id)?.retries ?? 0) > 0;
}

/** Null for a manual or enqueued run, which is for no particular time. */
function logicalTimeOf({ workflow, scheduledAtMs, schedule }: RunRow): number | null {
  return workflow?.logicalMs ?? (schedule === undefined ? scheduledAtMs : null);
}

function failureAfter(state: State, { lastFailure: before }: StatusRow, run: EndedRun): LastFailure | null {
  if (isBefore(state, run, before?.logicalMs)) return before;
  return {
    run: run.id,
    // "Run now" can end a run before its logical time.
    logicalMs: Math.min(run.finishedMs, logicalTimeOf(run) ?? before?.logicalMs ?? run.createdMs),
    sinceMs: before?.sinceMs ?? run.finishedMs,
    isKept: findRun(state, run.id)?.failure !== undefined,
  };
}

export function affectsStatus({ phase: end, isStopped, change: overrides }: RunRow): boolean {
  const wasCancelled = isStopped === true && end !== 'succeeded';
  return !wasCancelled && isOwnWork(overrides);
}

/** A run with another payload, environment or tags still does the job's work; one with another command does not. */
export function isOwnWork(overrides: RunOverrides | undefined): boolean {
  return overrides?.executorConfig?.['command'] === undefined;
}

/** A success resets the count; a cancelled or missed run leaves it unchanged. */
function countFailures(pauseAfter: number, status: StatusRow, end: RunState, loggedMs: number): StatusUpdate {
  if (end === 'succeeded') return { failures: 0 };
  if (!hasFailed(end)) return {};
  const failures = status.failures + 1;
  if (failures < pauseAfter) return { failures };
  const reason = `${failures} failed runs in a row`;
  const isAlreadyPaused = status.paused !== null && !hasPauseEnded(status.paused, loggedMs);
  return { failures: 0, ...(isAlreadyPaused ? {} : { paused: { sinceMs: loggedMs, untilMs: null, reason } }) };
}
