/**
 * An ephemeral job is deleted after its first success. If it has accepted other runs by then, it is "spent" instead:
 * its schedule and parents start nothing more, and it is deleted when those runs have ended and no failure is kept.
 */
import { isRequestedCause } from '../../../jobs/run.ts';
import { dropVersions } from '../audit/audit.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';
import { listAsPurging } from '../queue/purged-runs.ts';
import { removeJob } from './purge.ts';

/** After this many scheduled runs in a list, an accepted run is assumed to follow. That is checked again as they end. */
const VISITED_MAX = 1_000;

/** Called when a run of an ephemeral job has succeeded. */
export function spendJob(applying: ApplyContext, row: JobRow): void {
  const { state } = applying;
  if (statusRow(state, row.uid).isSpent) return removeIfSpent(applying, row);
  if (hasAcceptedRuns(state, row.uid)) patchStatus(state, row.uid, { isSpent: true });
  else removeEphemeral(applying, row);
}

/** Called when any run has ended. The callers of a cancellation still need the job, so a later entry deletes it. */
export function scheduleRemoval(state: State, { uid, job }: JobRow): void {
  if (job.ephemeral && isDone(state, uid)) listAsPurging(state, uid);
}

export function removeIfSpent(applying: ApplyContext, row: JobRow): void {
  if (isDone(applying.state, row.uid)) removeEphemeral(applying, row);
}

function isDone(state: State, uid: string): boolean {
  const { isSpent, failedRuns } = statusRow(state, uid);
  return isSpent && failedRuns === 0 && !hasAcceptedRuns(state, uid);
}

function hasAcceptedRuns(state: State, uid: string): boolean {
  const { openHead, delayedHead, batchHolds } = statusRow(state, uid);
  // A follow-up run may still need the results.
  if (batchHolds !== null) return true;
  return [delayedHead, openHead].some((head) => {
    for (let [key, visited] = [head, 0]; key !== null; visited += 1) {
      const run: RunRow | undefined = state.get<RunRow>(keys.run(uid, key));
      if (visited === VISITED_MAX || (run !== undefined && isRequestedCause(run.cause))) return true;
      key = run?.older ?? null;
    }
    return false;
  });
}

function removeEphemeral(applying: ApplyContext, row: JobRow): void {
  // No audit row records this deletion, so audit retention would never drop the versions.
  if (row.generation > 1) dropVersions(applying.state, row.job.name, applying.index);
  removeJob(applying, row);
}
