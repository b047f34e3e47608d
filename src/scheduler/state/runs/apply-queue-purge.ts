/**
 * Purges a job's backlog. The request only records which runs are selected, and from then on none of them starts
 * (`purged-runs.ts`). Each entry then cancels a bounded number, until the job's lists have been walked:
 *
 *   purge-queue ──► status.purge, meta.purging ──► the leader proposes continue-purge ──► … ──► cursor is null
 *
 * The list of delayed runs goes first, because runs move from there to the list of active runs and never back.
 */
import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { type PurgedKind, sizeOfBacklog } from '../../../jobs/runs/queue-purge.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  jobNamed,
  jobRow,
  patchStatus,
  refused,
  runRow,
  statusRow,
} from '../core/apply-context.ts';
import { containUnlessSuspended, refusedByQuarantine } from '../core/quarantine.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow } from '../model/rows.ts';
import { runCounts } from '../model/run-counts.ts';
import type { QueuePurge } from '../model/status-row.ts';
import { endBackoff, type WaitId } from '../queue/job-queue.ts';
import {
  activePurge,
  isPurged,
  listAsPurging,
  PURGES_MAX,
  spareFromPurge,
  unlistIfDone,
} from '../queue/purged-runs.ts';
import { cancelActiveRun } from './apply-ends.ts';
import { removeIfSpent } from './ephemeral-jobs.ts';

export const CANCELLED_PER_ENTRY = 80;
const VISITED_PER_ENTRY = 1_000;

export function purgeQueue(
  applying: ApplyContext,
  { name, only }: { readonly name: string; readonly only: PurgedKind | null },
): Applied {
  const { state, index, loggedMs, signature } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const quarantined = refusedByQuarantine(state, name);
  if (quarantined !== undefined) return { result: quarantined, answer: quarantined };
  const status = statusRow(state, row.uid);
  const earlier = status.purge?.cursor ? status.purge : undefined;
  // A new purge replaces the earlier one, so it must select all of that one's runs.
  if (earlier !== undefined && only !== null && only !== earlier.only)
    return refused('conflict', `job '${name}' is being purged of other runs: wait until that is done, or purge all`);
  if (!listAsPurging(state, row.uid))
    return refused('overloaded', `${PURGES_MAX} jobs are being purged: try again when one is done`);
  const purge: QueuePurge = {
    ...{ index, sinceMs: loggedMs, only, runs: sizeOfBacklog(runCounts(status), only), cancelled: 0 },
    lastGroup: `${status.groupMs}${String(status.groupOrdinal).padStart(6, '0')}`,
    cursor: { list: 'delayed', next: only === 'retrying' ? null : status.delayedHead },
    ...signature,
  };
  patchStatus(state, row.uid, { purge });
  cancelSome(applying, row.uid);
  // An ephemeral job stays listed, so that the next entry can delete it.
  if (!row.job.ephemeral) unlistIfDone(state, row.uid);
  return appliedToJob(state, row);
}

/** Applies one step, and moves the job to the end of the list, so that purges take turns. */
export function continuePurge(applying: ApplyContext, uid: string): void {
  const { state, events } = applying;
  events.push({ type: 'purge-continued' });
  if (state.meta.purging?.includes(uid) !== true) return;
  containUnlessSuspended(applying, uid, () => {
    const row = jobRow(state, uid);
    if (row !== undefined) cancelSome(applying, uid);
    if (row !== undefined) removeIfSpent(applying, row);
  });
  listAsPurging(state, uid);
  unlistIfDone(state, uid);
}

/**
 * Call before an active run changes its kind, as when its delay ends. Cancels a purged run and returns true. Any other
 * run is marked, so that a purge in progress does not select it for its new kind.
 */
export function settleWithPurge(applying: ApplyContext, run: RunRow): boolean {
  const { state } = applying;
  const isSelected = isPurged(state, run);
  if (isSelected) cancelPurged(applying, run);
  else spareFromPurge(state, run.id);
  return isSelected;
}

export function endBackoffUnlessPurged(applying: ApplyContext, wait: WaitId): void {
  const { state } = applying;
  const mayBeSelected = activePurge(state, wait.run) !== undefined && state.has(keys.wait(wait.run, wait.ordinal));
  if (!mayBeSelected || !settleWithPurge(applying, runRow(state, wait.run))) endBackoff(applying, wait);
}

/** The cursor is stored before each cancellation, since `transitions.ts` moves it past runs that leave their list. */
function cancelSome(applying: ApplyContext, uid: string): void {
  const { state } = applying;
  for (
    let [visited, cancelled] = [0, 0];
    visited < VISITED_PER_ENTRY && cancelled < CANCELLED_PER_ENTRY;
    visited += 1
  ) {
    const { purge, openHead } = statusRow(state, uid);
    if (!purge?.cursor) return;
    const { list, next } = purge.cursor;
    const run = next === null ? undefined : state.get<RunRow>(keys.run(uid, next));
    const following =
      list === 'delayed' && purge.only !== 'delayed' ? { list: 'active' as const, next: openHead } : null;
    patchStatus(state, uid, { purge: { ...purge, cursor: run === undefined ? following : { list, next: run.older } } });
    if (run === undefined || !isPurged(state, run)) continue;
    cancelPurged(applying, run);
    cancelled += 1;
  }
}

function cancelPurged(applying: ApplyContext, run: RunRow): void {
  const { state } = applying;
  const [uid] = partsOfRun(run.id);
  const purge = statusRow(state, uid).purge as QueuePurge;
  patchStatus(state, uid, { purge: { ...purge, cancelled: purge.cancelled + 1 } });
  cancelActiveRun(applying, purge.by === undefined ? run : { ...run, stoppedBy: purge.by });
}
