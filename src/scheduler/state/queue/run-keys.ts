/**
 * Deduplication keys: a job has at most one active run per key and type. A key can stay reserved after its run ends.
 *
 *   key/<uid>/<hash of the key>[<hash of the type>]
 *
 * A row from before level 18 has no hash of the type. It counts under the type of its run.
 */

import { cacheLast } from '../../../base/cache-last.ts';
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
import { hasTypedKeys } from '../model/typed-keys.ts';
import type { RunView } from '../model/views.ts';

interface FoundKey {
  readonly hash: string;
  readonly row: RunKeyRow;
}

const hashOfType = cacheLast(hashKey);

/** Returns the run that holds the key, if any. Checks the expiry itself, since timers fire late under backpressure. */
export function runWithKey(
  { state, loggedMs }: { readonly state: RowLookup; readonly loggedMs: number },
  uid: string,
  key: string,
  type?: string,
): RunRow | RunView | undefined {
  const row = keyRowOf(state, uid, key, type);
  if (row === undefined || (row.ended !== undefined && reservedUntilMs(row, loggedMs) <= loggedMs)) return undefined;
  const run = state.get(keys.run(uid, row.run));
  // A stopped run will not do the work, although its process may take a while to exit.
  const isFreed = run?.isStopped === true && reservedUntilMs(row, loggedMs) <= loggedMs;
  return isFreed ? undefined : (run ?? row.ended);
}

export function keyRowOf(source: RowLookup, uid: string, key: string, type: string | undefined): RunKeyRow | undefined {
  const hash = hashKey(key);
  const own = type === undefined ? undefined : source.get(keys.key(uid, hash + hashOfType(type)));
  const plain = own === undefined ? source.get(keys.key(uid, hash)) : undefined;
  return own ?? (plain && (typeOfHolder(source, uid, plain) === type || !hasTypedKeys(source)) ? plain : undefined);
}

/** Returns the row of the run's key, unless another run has taken the key. */
export function keyHeldBy(source: RowLookup, { id, key, options }: RunRow): FoundKey | undefined {
  if (key === undefined) return undefined;
  const [uid, own] = partsOfRun(id);
  let hash = hashKey(key);
  let row = source.get(keys.key(uid, hash));
  if (row?.run !== own && options?.type !== undefined) {
    hash += hashOfType(options.type);
    row = source.get(keys.key(uid, hash));
  }
  return row?.run === own ? { hash, row } : undefined;
}

function typeOfHolder(source: RowLookup, uid: string, { run, ended }: RunKeyRow): string | undefined {
  return (ended ?? source.get(keys.run(uid, run)))?.options?.type;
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
  { key, type, keyForMs }: { readonly key: string; readonly type?: string | undefined; readonly keyForMs?: number },
): void {
  const { state, loggedMs, pendingJump } = applying;
  const [uid, own] = partsOfRun(run);
  let hash = hashKey(key);
  if (hasTypedKeys(state)) {
    moveToType(applying, uid, hash);
    if (type !== undefined) hash += hashOfType(type);
  }
  deleteKey(applying, uid, hash);
  if (keyForMs === undefined) return state.put(keys.key(uid, hash), { type: 'key', run: own });
  const untilMs = Math.min(loggedMs + keyForMs, pendingJump ? settleTimeOf(pendingJump) : Number.POSITIVE_INFINITY);
  const jump = pendingJump && { pendingJump: { ...pendingJump, keyForMs } };
  state.put(keys.key(uid, hash), { type: 'key', run: own, untilMs, ...jump });
  addTimer(applying, timerId('key-release', uid, hash), untilMs);
}

/** Moves a typed run's row from before level 18, so that its place is free for the runs without a type. */
function moveToType(applying: ApplyContext, uid: string, hash: string): void {
  const { state } = applying;
  const row = state.get(keys.key(uid, hash));
  const type = row && typeOfHolder(state, uid, row);
  if (row === undefined || type === undefined) return;
  deleteKey(applying, uid, hash);
  const typed = hash + hashOfType(type);
  state.put(keys.key(uid, typed), row);
  if (row.untilMs !== undefined) addTimer(applying, timerId('key-release', uid, typed), row.untilMs);
}

/** Releases the key of an ended or deleted run, unless another run has taken it or it is still reserved. */
export function releaseKey(applying: ApplyContext, run: RunRow): void {
  const { state } = applying;
  const held = keyHeldBy(state, run);
  if (held === undefined) return;
  const [uid] = partsOfRun(run.id);
  const { hash, row } = held;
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
