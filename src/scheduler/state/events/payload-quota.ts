/**
 * Decides which stored payloads a job keeps. Those of active runs, follow-ups, kept failures and purged runs are pinned:
 * they are never evicted, and only disk space bounds them. The quota applies to the other finished runs, whose oldest
 * payloads are evicted, failures last, and separately to uploads in progress.
 *
 * An entry stored before level 17 stays in the list until its run ends, or until eviction reaches and pins it.
 */

import { partsOfRun } from '../../../jobs/ids.ts';
import { isProblem } from '../../../jobs/run.ts';
import { type ApplyContext, findStatus, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keptFailure } from '../failures/kept-failures.ts';
import { FOLLOW_UP, PAYLOAD_QUOTA, type PayloadEntry } from '../model/payload-rows.ts';
import { keys } from '../model/row-keys.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';
import { deletePayload, entryOf, isPinned, listedEntries, putEntry } from './payload-store.ts';

/** An upload that no run has claimed after this long was abandoned: its server could not discard it. */
const ABANDONED_MS = 300_000;

/** How far a job is above its quota. */
interface Excess {
  bytes: number;
  count: number;
}

/** Call when a run has ended, and when it has passed on its work or is no longer a kept failure. */
export function reviewPayloadOf(applying: ApplyContext, run: RunRow | undefined): void {
  if (run?.change?.storedPayload !== undefined)
    reviewPayload(applying, partsOfRun(run.id)[0], run.change.storedPayload.id);
}

/** Pins the payload if it is needed, and otherwise makes it subject to the quota. */
export function reviewPayload(applying: ApplyContext, uid: string, id: string): void {
  const { state } = applying;
  const entry = entryOf(state, uid, id);
  // The purge of a deleted job removes its payloads.
  if (entry === undefined || findStatus(state, uid) === undefined) return;
  const shouldPin = isNeeded(state, uid, entry);
  if (shouldPin === isPinned(state, uid, id)) return;
  putEntry(state, uid, entry, shouldPin);
  if (!shouldPin) evictExcess(applying, uid);
}

/** Returns false if the job's uploads in progress leave no room for the part. */
export function makeRoomForUpload(applying: ApplyContext, uid: string, index: number, bytes: number): boolean {
  const uploads = listedEntries(applying.state, uid).filter(({ runs }) => runs.length === 0);
  const excess = excessOf(uploads, bytes, index === 0 ? 1 : 0);
  for (const upload of uploads) {
    if (!isOver(excess) || !isAbandoned(applying, upload)) continue;
    deletePayload(applying, uid, upload.id);
    subtract(excess, upload);
  }
  return !isOver(excess);
}

export function isAbandoned({ loggedMs }: ApplyContext, { runs, createdMs }: PayloadEntry): boolean {
  return runs.length === 0 && createdMs + ABANDONED_MS <= loggedMs;
}

function isNeeded(state: State, uid: string, { runs }: PayloadEntry): boolean {
  return runs.some((key) => {
    const run = key === FOLLOW_UP ? undefined : state.get(keys.run(uid, key));
    // A new run takes its payload before its row is stored.
    if (run === undefined || !hasEnded(run) || isPurgeUndoable(run)) return true;
    return keptFailure(state, uid, statusRow(state, uid), run.failure) !== undefined;
  });
}

/** A purge can be undone by retrying its runs, for as long as retention keeps them. */
export function isPurgeUndoable({ wasPurged, retriedAs, supersededBy, isDiscarded }: RunRow): boolean {
  return wasPurged === true && (retriedAs ?? supersededBy ?? isDiscarded) === undefined;
}

function evictExcess(applying: ApplyContext, uid: string): void {
  const { state, work } = applying;
  const finished = (): readonly PayloadEntry[] => listedEntries(state, uid).filter(({ runs }) => runs.length > 0);
  const excess = excessOf(finished());
  for (const sparesFailures of [true, false])
    for (const entry of finished()) {
      if (!isOver(excess)) return;
      if ((sparesFailures && entry.isOfFailure) || entry.id === work.admittedPayload) continue;
      const failed = failedRunOf(state, uid, entry);
      if (isNeeded(state, uid, entry)) putEntry(state, uid, entry, true);
      else if (!sparesFailures || failed === undefined) evict(applying, uid, entry, failed);
      else {
        putEntry(state, uid, { ...entry, isOfFailure: true });
        continue;
      }
      subtract(excess, entry);
    }
}

/** Returns the payload's last run if it has failed and has not been discarded. */
function failedRunOf(state: State, uid: string, { runs }: PayloadEntry): RunRow | undefined {
  const run = state.get(keys.run(uid, runs.at(-1) as string));
  return run !== undefined && hasEnded(run) && isProblem(run.phase) && run.isDiscarded !== true ? run : undefined;
}

/** Deletes a payload that its runs still refer to, and counts that. */
function evict(applying: ApplyContext, uid: string, { id }: PayloadEntry, failed: RunRow | undefined): void {
  const { state, events } = applying;
  const counter = failed === undefined ? 'evictedOtherPayloads' : 'evictedFailedPayloads';
  deletePayload(applying, uid, id);
  patchStatus(state, uid, { [counter]: statusRow(state, uid)[counter] + 1 });
  if (failed !== undefined) events.push({ type: 'payload-evicted', job: failed.job, run: failed.id });
}

function excessOf(entries: readonly PayloadEntry[], addedBytes = 0, addedCount = 0): Excess {
  const bytes = entries.reduce((sum, { storedBytes }) => sum + storedBytes, addedBytes);
  return { bytes: bytes - PAYLOAD_QUOTA.bytes, count: entries.length + addedCount - PAYLOAD_QUOTA.count };
}

function isOver({ bytes, count }: Excess): boolean {
  return bytes > 0 || count > 0;
}

function subtract(excess: Excess, { storedBytes }: PayloadEntry): void {
  excess.bytes -= storedBytes;
  excess.count -= 1;
}
