/**
 * Keeps results for follow-up runs. A job's batches whose follow-up may still need them form a list, and retention
 * keeps the runs that have ended since the oldest was created, up to `keep_results`.
 */
import { type ApplyContext, jobRow, patchStatus, statusRow } from '../core/apply-context.ts';
import { setRetentionTimer } from '../core/retention-timer.ts';
import type { State } from '../core/state.ts';
import type { BatchHold, BatchRow } from '../model/queue-rows.ts';
import { keys } from '../model/row-keys.ts';

/** Appends a new batch to the list of the job `uid`, and returns the value for its row. */
export function holdResults({ state, loggedMs }: ApplyContext, uid: string, id: string): BatchHold {
  const { newest: older = null, sinceMs = loggedMs } = statusRow(state, uid).batchHolds ?? {};
  if (older !== null) relink(state, older, { newer: id });
  patchStatus(state, uid, { batchHolds: { newest: id, sinceMs } });
  return { uid, older, newer: null };
}

export function releaseResults(applying: ApplyContext, id: string): void {
  const { state, loggedMs } = applying;
  const { hold, ...row } = state.get(keys.batch(id)) as BatchRow;
  if (hold === undefined) return;
  const { uid, older, newer } = hold;
  state.put(keys.batch(id), row);
  if (older !== null) relink(state, older, { newer });
  const next = newer === null ? undefined : relink(state, newer, { older });
  const holds = jobRow(state, uid) && statusRow(state, uid).batchHolds;
  if (holds === undefined || holds === null) return;
  const newest = newer === null ? older : holds.newest;
  const sinceMs = older === null && next !== undefined ? next.createdMs : holds.sinceMs;
  patchStatus(state, uid, { batchHolds: newest === null ? null : { newest, sinceMs } });
  if (older === null) setRetentionTimer(applying, uid, loggedMs);
}

function relink(state: State, id: string, change: Partial<BatchHold>): BatchRow {
  const row = state.get(keys.batch(id)) as BatchRow;
  state.put(keys.batch(id), { ...row, hold: { ...(row.hold as BatchHold), ...change } });
  return row;
}
