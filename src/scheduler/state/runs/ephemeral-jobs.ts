/**
 * An ephemeral job is deleted after its first success. If it has accepted other runs or kept a failure, it is "spent" instead:
 * its schedule and parents start nothing more, and it is deleted when those runs have ended and no failure is kept.
 */

import { parseRunId } from '../../../jobs/ids.ts';
import { isRequestedCause } from '../../../jobs/run.ts';
import { dropVersions } from '../audit/audit.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import { listAsPurging } from '../core/purged-runs.ts';
import { recordSelfDeletion } from '../core/response-expiry.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { partsOfTimer, waitIdOfEntry } from '../model/run-index.ts';
import { entriesOf } from '../model/sorted-index.ts';
import { removeJob } from './purge.ts';

/** After this many scheduled runs in a list, an accepted run is assumed to follow. That is checked again as they end. */
const VISITED_MAX = 1_000;

/** Called when a run of an ephemeral job has succeeded. */
export function spendJob(applying: ApplyContext, row: JobRow): void {
  const { state } = applying;
  patchStatus(state, row.uid, { isSpent: true });
  removeIfSpent(applying, row);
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
  const { openRuns, delayedRuns, batchHolds } = statusRow(state, uid);
  // A follow-up run may still need the results.
  if (batchHolds !== null) return true;
  const others = new Set<string>();
  let visited = 0;
  for (const index of openRuns + delayedRuns === 0 ? [] : (['runs', 'timers'] as const))
    for (const entry of entriesOf(state, keys[index](uid))) {
      const id = index === 'runs' ? waitIdOfEntry(uid, entry).run : partsOfTimer(entry)[0];
      const cause = parseRunId(id)?.cause;
      if (++visited > VISITED_MAX || (cause !== undefined && isRequestedCause(cause))) break;
      if (cause !== undefined) others.add(id);
    }
  return others.size < openRuns + delayedRuns;
}

function removeEphemeral(applying: ApplyContext, row: JobRow): void {
  // No audit row records this deletion, so audit retention would never drop the versions.
  if (row.generation > 1) dropVersions(applying.state, row.job.name, applying.index);
  removeJob(applying, row);
  recordSelfDeletion(applying, row.uid);
}
