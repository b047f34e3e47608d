/** Decides which of the listed problems the leader reports to the subscribers of `problem`, and when they are over. */

import { ATTENTION_TITLES, type AttentionKind } from '../../jobs/attention.ts';
import type { Job } from '../../jobs/job.ts';
import { hasPauseEnded, pausesOf } from '../../jobs/pause.ts';
import { JOB_PROBLEM_KINDS } from '../../jobs/problems/job-kinds.ts';
import { stepKindOf } from '../../jobs/workflows/workflow.ts';
import { OWNER } from '../../messages/subscriptions.ts';
import { findStatus, jobRow } from '../../scheduler/state/core/apply-context.ts';
import type { AttentionNote } from '../../scheduler/state/model/notification-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { MetaRow } from '../../scheduler/state/model/rows.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { isNewIncident, isOfRuns } from '../../scheduler/state/notifications/incidents.ts';
import { INITIAL_STATE, subscriptionsOf } from '../../scheduler/state/notifications/subscribers.ts';
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import { stepRows } from '../../api/workflows/workflow-steps.ts';
import type { JobProblem } from '../../api/problems/select.ts';

const FAILURES: readonly AttentionKind[] = ['failing-attempts', 'failed-run', 'unretried-failures'];

/** How long a problem must be listed before it is sent. */
export function holdMsOf({ kind }: JobProblem): number {
  return JOB_PROBLEM_KINDS[kind].afterMs;
}

/** A worker in a crash loop makes its backlog alternate between two kinds, which therefore share their hold time. */
export function holdKeyOf({ job, kind }: JobProblem): string {
  return `${job.uid} ${kind === 'unattended-backlog' ? 'growing-backlog' : kind}`;
}

/** False while another incident explains the problem, or the job has fewer failures in a row than its `notify.after`. */
export function startsIncident(reader: DiskReader, problem: JobProblem): boolean {
  const told = findStatus(reader, problem.job.uid)?.told ?? INITIAL_STATE;
  return isNewIncident(told, problem.kind) && !isEarly(reader, problem);
}

export function isEarly(reader: DiskReader, { job: { uid, paused }, kind, run }: JobProblem): boolean {
  if (!FAILURES.includes(kind)) return false;
  const told = findStatus(reader, uid)?.told ?? INITIAL_STATE;
  const job = jobRow(reader, uid)?.job;
  // A job that has paused itself would never reach the number.
  const after =
    paused !== null && told.failures >= (job?.pauseAfter ?? Number.POSITIVE_INFINITY) ? 1 : (job?.notify?.after ?? 1);
  const isMiss = (): boolean => run !== undefined && findRun(reader, run)?.phase === 'missed';
  return after > 1 && told.failures < after && !isMiss();
}

/** Returns a note that sends nothing if the same subscribers hear of the workflow run's failure from one of its steps. */
export async function coveredByStep(
  reader: DiskReader,
  meta: MetaRow,
  { job: { uid }, kind, workflow = '' }: JobProblem,
): Promise<AttentionNote | undefined> {
  const root = kind === 'failed-workflow' ? jobRow(reader, uid)?.job : undefined;
  if (root === undefined) return undefined;
  for await (const step of stepRows(reader, workflow)) {
    if (stepKindOf(step) !== 'failed' || step.state === 'upstream-failed') continue;
    const job = jobRow(reader, step.uid)?.job;
    const ofStep = job === undefined ? [] : subscribersOf(meta, job);
    if (!subscribersOf(meta, root).every((one) => ofStep.includes(one))) continue;
    // The step's own incident reports the end too, but an expired approval has none.
    if (step.reason === 'unapproved') return { uid, kind, text: null, incident: 'open' };
    if (step.run !== undefined || findStatus(reader, step.uid)?.told?.incidents?.missed !== undefined)
      return { uid, kind, text: null, incident: 'closed' };
  }
  return undefined;
}

function subscribersOf(meta: MetaRow, job: Job): readonly string[] {
  return subscriptionsOf({ meta }, job, { happening: 'problem' }).map((one) =>
    one.to === OWNER ? job.ownerEmail : JSON.stringify(one),
  );
}

/** A pause, a quarantine or disabling can hide a problem without fixing it, so the text mentions them. */
export function endOfIncident(reader: DiskReader, meta: MetaRow, job: JobEntry, kind: AttentionKind): AttentionNote {
  const { uid } = job;
  if (kind !== 'unretried-failures' && isOfRuns(kind) && hasLostRuns(reader, job))
    return { uid, kind, text: null, incident: 'ended' };
  const condition = idleReasonOf(reader, meta, job);
  const text = `${ATTENTION_TITLES[kind]}${condition ? ` (the job is ${condition})` : ''}`;
  return { uid, kind, text, incident: 'ended' };
}

export function idleReasonOf(reader: DiskReader, meta: MetaRow, job: JobEntry): string | undefined {
  if (job.quarantinedMs !== undefined) return 'quarantined';
  if (job.disabled) return 'disabled';
  return pausesOf(job, job.paused, reader.pauses).some((one) => !hasPauseEnded(one, meta.loggedMs))
    ? 'paused'
    : undefined;
}

/** A backlog also disappears when its runs expire, or a restore ends them. The incident then continues with those runs. */
function hasLostRuns(reader: DiskReader, { uid, incidents, lastSuccessMs }: JobEntry): boolean {
  const newest = findStatus(reader, uid)?.newestFailure ?? null;
  if (newest === null || incidents?.['unretried-failures'] !== 'open') return false;
  return (reader.get(keys.failure(uid, newest))?.atMs ?? 0) > (lastSuccessMs ?? 0);
}
