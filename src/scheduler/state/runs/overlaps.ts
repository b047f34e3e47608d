/** Applies a job's `concurrency` to a due run. Manual runs, backfills and boot runs ignore it. */

import { causeOfRun } from '../../../jobs/ids.ts';
import { forbidsOverlap, queuesAllRuns } from '../../../jobs/job.ts';
import type { Job } from '../../../jobs/job-fields.ts';
import { RUN_TARGETS_MAX } from '../../../jobs/placement/placement.ts';
import { CAUSE, isOwed, isRequestedCause } from '../../../jobs/run.ts';
import { type ApplyContext, runRow, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { JobRow } from '../model/rows.ts';
import { firstIn, openRunIds, SECTION } from '../model/run-index.ts';
import { type RunRequest, type RunRow, stateOf } from '../model/run-row.ts';
import type { StatusRow } from '../model/status-row.ts';
import { hasBlockingRun, isBootRun, isEventWaiting, longWaitingRuns, longWaits } from '../queue/long-waits.ts';
import { noteReplacement } from '../stores/backfill-skips.ts';
import { cancelActiveRun, overtakeLongWaits } from './apply-ends.ts';
import { abandonWait } from './apply-expiries.ts';
import { asReplaced } from './record-repairs.ts';

/** Maximum runs that `concurrency: replace` cancels per entry. The new run waits for any others to end. */
const REPLACED_MAX = 100;

/** Whether the job's active runs leave no room for this one. Runs in a long wait make room first. */
export function isOverlapping(applying: ApplyContext, row: JobRow, run: RunRequest, isAccepted: boolean): boolean {
  const { state } = applying;
  const { uid, job } = row;
  const { cause } = run;
  if (isRequestedCause(cause))
    return cause === CAUSE.event && !(isAccepted && isBootRun(run)) && isForbidden(state, row);
  // A scheduled run is delayed if its job was edited during the jitter.
  if (isAccepted) return takesOver(job, run, true) && statusRow(state, uid).queued !== null;
  if (cause === CAUSE.schedule) supersedeLongWaits(applying, row);
  if (job.concurrency !== 'replace') overtakeLongWaits(applying, row);
  return isBusyFor(state, row, run);
}

/** Whether active runs are in the way of a scheduled or dependent run. Changes nothing. */
export function isBusyFor(state: State, row: JobRow, run: RunRequest): boolean {
  return (
    !(isOwed(run) && row.job.concurrency === 'queue-all') && isBlockedByOverlap(state, row, statusRow(state, row.uid))
  );
}

/** Whether a scheduled time is skipped because of active runs. Backfills cause no skip: its run waits for them. */
function isBlockedByOverlap(state: State, { uid, job }: JobRow, { queued }: StatusRow): boolean {
  if (queuesAllRuns(job)) return firstIn(state, uid, SECTION.due) !== undefined;
  if (job.concurrency === 'queue') return queued !== null;
  return job.concurrency === 'forbid' && hasBlockingRun(state, uid, { ignoresBackfills: true });
}

/** Whether `concurrency: forbid` rejects an event that arrives now. */
function isForbidden(state: State, { uid, job }: JobRow): boolean {
  if (job.concurrency !== 'forbid') return false;
  return hasBlockingRun(state, uid, { ignoresBackfills: true }) || isEventWaiting(state, uid);
}

/** Whether the run replaces the job's other runs, or waits for their end. One accepted into a serial queue stays there. */
export function takesOver(job: Job, run: RunRequest, isAccepted: boolean): boolean {
  if (!forbidsOverlap(job) || (isAccepted && run.line !== undefined)) return false;
  return (
    !isRequestedCause(run.cause) ||
    (run.cause === CAUSE.event && !(isAccepted && isBootRun(run)) && job.concurrency === 'replace')
  );
}

/** Cancels active runs under `concurrency: replace`. Returns true if the new run must wait for runs to end. */
export function makeWay(applying: ApplyContext, { uid, job }: JobRow): boolean {
  const { state } = applying;
  if (job.concurrency === 'replace') {
    const { queued } = statusRow(state, uid);
    if (queued !== null) replaceRun(applying, runRow(state, `${uid}-${queued}`));
    // Listed first, because a cancellation can give a turn to a run that was not active yet.
    const ids: string[] = [];
    for (const id of openRunIds(state, uid)) if (ids.push(id) === REPLACED_MAX) break;
    let targets = 0;
    for (const id of ids.filter((one) => causeOfRun(one) !== CAUSE.backfill)) {
      const run = runRow(state, id);
      if (targets < RUN_TARGETS_MAX) replaceRun(applying, run);
      targets += run.targets;
    }
  }
  return hasBlockingRun(state, uid, {});
}

function replaceRun(applying: ApplyContext, run: RunRow): void {
  noteReplacement(applying.state, run);
  cancelActiveRun(applying, asReplaced(run));
}

/** Normally the leader has just expired these waits, unless it is new or the schedule has changed. */
function supersedeLongWaits(applying: ApplyContext, row: JobRow): void {
  const { state, work } = applying;
  if (!forbidsOverlap(row.job) || row.job.concurrency === 'replace' || work.scannedJob === row.uid) return;
  work.scannedJob = row.uid;
  for (const run of longWaitingRuns(state, row.uid)) {
    // Dropping the waiting target could make the run succeed, which would delete the job in the middle of this entry.
    if (isRequestedCause(run.cause) || (row.job.ephemeral && stateOf(run) === 'running')) continue;
    for (const wait of longWaits(state, run)) abandonWait(applying, { row, run: runRow(state, run.id), wait });
  }
}
