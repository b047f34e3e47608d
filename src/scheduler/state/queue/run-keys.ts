/** Deduplication keys: a job has at most one active run per key. A key can stay reserved after its run ends. */

import { hashKey, partsOfRun } from '../../../jobs/ids.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { settleTimeOf, shiftOf } from '../model/pending-jump.ts';
import type { RunKeyRow } from '../model/queue-rows.ts';
import { runView } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';
import type { RowLookup } from '../model/state-row.ts';
import { partsOfTimerId, timerId } from '../model/timer-kinds.ts';
import type { RunView } from '../model/views.ts';

/** Returns the run that holds the key, if any. Checks the expiry itself, since timers fire late under backpressure. */
export function runWithKey(
  { state, loggedMs }: { readonly state: RowLookup; readonly loggedMs: number },
  uid: string,
  key: string,
): RunRow | RunView | undefined {
  const row = state.get(keys.key(uid, hashKey(key)));
  if (row === undefined || (row.ended !== undefined && reservedUntilMs(row, loggedMs) <= loggedMs)) return undefined;
  const run = state.get(keys.run(uid, row.run));
  // A stopped run will not do the work, although its process may take a while to exit.
  const isFreed = run?.isStopped === true && reservedUntilMs(row, loggedMs) <= loggedMs;
  return isFreed ? undefined : (run ?? row.ended);
}

/** Returns 0 for a key without a reservation. */
export function reservedUntilMs({ untilMs = 0, pendingJump }: RunKeyRow, loggedMs: number): number {
  if (pendingJump === undefined) return untilMs;
  const endMs = pendingJump.sinceMs + pendingJump.keyForMs;
  return endMs + (shiftOf(pendingJump, endMs, loggedMs) ?? 0);
}

export function acquireKey(
  applying: ApplyContext,
  run: string,
  { key, keyForMs }: { readonly key: string; readonly keyForMs?: number },
): void {
  const { state, loggedMs, pendingJump } = applying;
  const [uid, own] = partsOfRun(run);
  const hash = hashKey(key);
  deleteKey(applying, uid, hash);
  if (keyForMs === undefined) return state.put(keys.key(uid, hash), { type: 'key', run: own });
  const untilMs = Math.min(loggedMs + keyForMs, pendingJump ? settleTimeOf(pendingJump) : Number.POSITIVE_INFINITY);
  const jump = pendingJump && { pendingJump: { ...pendingJump, keyForMs } };
  state.put(keys.key(uid, hash), { type: 'key', run: own, untilMs, ...jump });
  addTimer(applying, timerId('key-release', uid, hash), untilMs);
}

/** Releases the key of an ended or deleted run, unless another run has taken it or it is still reserved. */
export function releaseKey(applying: ApplyContext, run: RunRow): void {
  if (run.key === undefined) return;
  const { state } = applying;
  const [uid, own] = partsOfRun(run.id);
  const hash = hashKey(run.key);
  const row = state.get(keys.key(uid, hash));
  if (row?.run !== own) return;
  if (row.untilMs === undefined || !hasEnded(run)) return deleteKey(applying, uid, hash);
  const { change: _change, ...ended } = runView(run);
  state.put(keys.key(uid, hash), { ...row, ended });
}

/** Ends a key's reservation. A run that is still active keeps the key until it ends. */
export function onKeyTimer(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events } = applying;
  const [uid, hash] = partsOfTimerId(id);
  const key = keys.key(uid, hash);
  const row = state.get(key);
  const { untilMs = null, pendingJump: _pendingJump, ...rest } = row ?? {};
  if (row === undefined || untilMs === null || untilMs > loggedMs)
    return void events.push({ type: 'later', id, atMs: untilMs });
  removeTimer(applying, id, untilMs);
  const settledMs = reservedUntilMs(row, loggedMs);
  if (settledMs > loggedMs) {
    state.put(key, { ...rest, untilMs: settledMs } as RunKeyRow);
    return addTimer(applying, id, settledMs);
  }
  const run = state.get(keys.run(uid, row.run));
  if (run === undefined || hasEnded(run)) state.delete(key);
  else state.put(key, rest as RunKeyRow);
}

function deleteKey(applying: ApplyContext, uid: string, hash: string): void {
  const row = applying.state.get(keys.key(uid, hash));
  if (row === undefined) return;
  applying.state.delete(keys.key(uid, hash));
  if (row.untilMs !== undefined) removeTimer(applying, timerId('key-release', uid, hash), row.untilMs);
}
