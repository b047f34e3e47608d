/**
 * Converts the rows of a format-1 backup inside `apply`, until the level has `converted-backups`. They arrive in key
 * order, so a run is built in steps, and the state itself has all that a later step needs:
 *
 *   execution/ ──► held/ ──► job/ ──► open/ ──► run/ (takes its attempt) ──► status/ (queues it) ──► wait/
 */

import { parseAttemptId, partsOfRun } from '../../../jobs/ids.ts';
import type { Writing } from '../core/apply-context.ts';
import { storeRun, storeTargetWait } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { afterPrefix, keys } from '../model/row-keys.ts';
import type { AttemptRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import { isFannedOut } from '../model/run-row.ts';
import { reserveStatus, storeOldRow, uidInKey } from './convert-rows.ts';
import { asQueued, convertRun, convertWait, ordinalOfWait, withWait } from './convert-runs.ts';
import type { OldRow, OldRun, OldWait } from './old-rows.ts';

/** Emits no events, because the leader reads the whole state after a restore. */
export function restoreOldRow(state: State, key: string, old: OldRow): void {
  const writing: Writing = { state, events: [] };
  if (old.type === 'run') return storeRun(writing, convertRun(old, takeLatestAttempt(state, old)));
  if (old.type === 'wait') return restoreWait(writing, old);
  if (old.type === 'open' && !state.has(keys.held(parseAttemptId(afterPrefix(key))?.run ?? ''))) return;
  storeOldRow(writing, key, old);
  if (old.type === 'job') reserveStatus(state, old.uid);
  if (old.type !== 'status' || old.queued === null) return;
  const queued = findRun(state, `${uidInKey(key)}-${old.queued}`);
  if (queued !== undefined && ordinalOfWait(queued) === null) storeRun(writing, asQueued(queued));
}

function takeLatestAttempt(state: State, { id, targets, attempts }: OldRun): AttemptRow | undefined {
  for (let attempt = targets === 0 ? 0 : attempts; attempt > 0; attempt -= 1) {
    const key = keys.execution(...partsOfRun(id), 0, attempt);
    if (state.has(key)) return state.replace(key, null);
  }
  return undefined;
}

function restoreWait(writing: Writing, old: OldWait): void {
  const run = findRun(writing.state, old.run);
  if (run === undefined) return;
  if (old.ordinal === ordinalOfWait(run)) storeRun(writing, withWait(run, old));
  else if (isFannedOut(run) && old.ordinal !== null && old.ordinal < run.targets)
    storeTargetWait(writing, run, old.ordinal, convertWait(old));
}
