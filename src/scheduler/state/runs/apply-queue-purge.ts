/**
 * Purges a job's backlog. The request only records which runs are selected, and from then on none of them starts
 * (`purged-runs.ts`). Each entry then cancels a bounded number, until the job's indexes have been walked:
 *
 *   purge-queue ──► status.purge, meta.purging ──► the leader proposes continue-purge ──► … ──► cursor is null
 */

import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { sizeOfBacklog } from '../../../jobs/runs/queue-purge.ts';
import {
  type Applied,
  type ApplyContext,
  appliedToJob,
  groupOf,
  jobNamed,
  jobRow,
  patchStatus,
  refused,
  statusRow,
} from '../core/apply-context.ts';
import { isPurged, listAsPurging, PURGES_MAX, unlistIfDone } from '../core/purged-runs.ts';
import { containUnlessSuspended, refusedByQuarantine } from '../core/quarantine.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { isPurgeUndoable } from '../events/payload-quota.ts';
import { entryOf } from '../events/payload-store.ts';
import { evictPayload } from '../events/stored-payloads.ts';
import { isFreeingSpace } from '../limits/backpressure.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { Intent } from '../model/intent.ts';
import { FOLLOW_UP } from '../model/payload-rows.ts';
import { keys } from '../model/row-keys.ts';
import { runCounts } from '../model/run-counts.ts';
import { partsOfTimer, waitIdOfEntry } from '../model/run-index.ts';
import { findRun } from '../model/run-lookup.ts';
import type { RunRow } from '../model/run-row.ts';
import type { QueuePurge } from '../model/status-row.ts';
import { cancelActiveRun } from './apply-ends.ts';
import { removeIfSpent } from './ephemeral-jobs.ts';
import { hasDropBudget } from './retention.ts';

export const CANCELLED_PER_ENTRY = 80;
const VISITED_PER_ENTRY = 1_000;
/** The stages of a purge, whose names sort in this order. The last one has the payloads kept to undo earlier purges. */
const INDEXES = { runs: keys.runs, timers: keys.timers, undo: keys.pinnedPayloads };
type Stage = keyof typeof INDEXES;

export function purgeQueue(
  applying: ApplyContext,
  { name, only, ofType, evictsPayloads }: Extract<Intent, { type: 'purge-queue' }>,
): Applied {
  const { state, index, loggedMs, signature } = applying;
  const row = jobNamed(state, name);
  if (row === undefined) return refused('not-found', noSuch('job', name));
  const quarantined = refusedByQuarantine(state, name);
  if (quarantined !== undefined) return { result: quarantined, answer: quarantined };
  const status = statusRow(state, row.uid);
  const earlier = status.purge?.cursor ? status.purge : undefined;
  // A new purge replaces the earlier one, so it must select all of that one's runs.
  const isOtherKind = only !== null && only !== earlier?.only;
  const isOtherType = ofType !== undefined && ofType.runType !== earlier?.runType;
  if (earlier !== undefined && (isOtherKind || isOtherType))
    return refused('conflict', `job '${name}' is being purged of other runs: wait until that is done, or purge all`);
  if (!listAsPurging(state, row.uid))
    return refused('overloaded', `${PURGES_MAX} jobs are being purged: try again when one is done`);
  const purge: QueuePurge = {
    ...{ index, sinceMs: loggedMs, only, runs: sizeOfBacklog(runCounts(status), only), cancelled: 0 },
    ...ofType,
    lastGroup: groupOf({ createdMs: status.groupMs, ordinal: status.groupOrdinal }),
    cursor: only === 'delayed' ? 'timers ' : 'runs ',
    ...(evictsPayloads && { evictsPayloads }),
    ...(isFreeingSpace(state) && { wasDiskLow: true }),
    ...(status.purge?.retries !== undefined && { retries: status.purge.retries }),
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

/** Cancels the run if a purge has selected it, and then returns true. Call before a run changes its phase by itself. */
export function cancelIfPurged(applying: ApplyContext, run: RunRow): boolean {
  const { state } = applying;
  if (!isPurged(state, run)) return false;
  const [uid] = partsOfRun(run.id);
  const purge = statusRow(state, uid).purge as QueuePurge;
  patchStatus(state, uid, { purge: { ...purge, cancelled: purge.cancelled + 1 } });
  const kept = purge.evictsPayloads ? evictPayload(applying, run) : run;
  cancelActiveRun(applying, { ...kept, wasPurged: true, ...(purge.by !== undefined && { stoppedBy: purge.by }) });
  return true;
}

/** The cursor is stored before each cancellation, which can move it back (`trackForPurge`). */
function cancelSome(applying: ApplyContext, uid: string): void {
  const { state } = applying;
  for (
    let [visited, cancelled] = [0, 0];
    visited < VISITED_PER_ENTRY && cancelled < CANCELLED_PER_ENTRY;
    visited += 1
  ) {
    const { purge } = statusRow(state, uid);
    if (!purge?.cursor) return;
    const [index, from] = purge.cursor.split(' ') as [Stage, string];
    const entry = state.index(INDEXES[index](uid)).first('', from);
    const cursor = entry === undefined ? cursorAfter(state, purge, index) : `${index} ${entry}\0`;
    const end = cursor === null && { endedMs: applying.loggedMs };
    patchStatus(state, uid, { purge: { ...purge, cursor, ...end } });
    if (index === 'undo' && entry !== undefined) {
      evictOfEarlierPurge(applying, uid, entry);
      if (!hasDropBudget(applying)) return;
      continue;
    }
    const id = entry && (index === 'runs' ? waitIdOfEntry(uid, entry).run : partsOfTimer(entry)[0]);
    const run = id === undefined ? undefined : findRun(state, id);
    if (run === undefined || !cancelIfPurged(applying, run)) continue;
    if (run.change?.storedPayload !== undefined && !hasDropBudget(applying)) return;
    cancelled += 1;
  }
}

function cursorAfter(state: State, { only, runType, evictsPayloads }: QueuePurge, stage: Stage): string | null {
  if (only !== null) return null;
  if (stage === 'runs') return 'timers ';
  // Earlier purges may have cancelled runs of other types.
  if (runType !== undefined) return null;
  return stage === 'timers' && evictsPayloads && hasFeature(state, 'purged-payloads') ? 'undo ' : null;
}

function evictOfEarlierPurge(applying: ApplyContext, uid: string, payload: string): void {
  const { state } = applying;
  for (const key of entryOf(state, uid, payload)?.runs ?? []) {
    const run = key === FOLLOW_UP ? undefined : state.get(keys.run(uid, key));
    if (run === undefined || !isPurgeUndoable(run)) continue;
    const { change } = evictPayload(applying, run);
    if (change === undefined || change === run.change) continue;
    patchRun(state, uid, key, { change });
    const purge = statusRow(state, uid).purge as QueuePurge;
    patchStatus(state, uid, { purge: { ...purge, earlierPayloads: (purge.earlierPayloads ?? 0) + 1 } });
  }
}
