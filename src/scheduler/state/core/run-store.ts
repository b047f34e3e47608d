/**
 * Stores runs and waits. The indexes, timers, counters and the leader's events all follow from the difference between
 * the old row and the new one, so they cannot disagree with the rows.
 */

import { type AttemptIdParts, isOrderedRunId, parseAttemptId, partsOfRun, uidKey } from '../../../jobs/ids.ts';
import { type KeyOfKind, keys } from '../model/row-keys.ts';
import type { AttemptRow } from '../model/rows.ts';
import { countRun } from '../model/run-counts.ts';
import { historyEntry, historyText } from '../model/run-history.ts';
import { type Listing, lanePrefix, listingsOfRun, listingsOfWait } from '../model/run-index.ts';
import {
  type Ending,
  hasEnded,
  type Run,
  type RunNotes,
  type RunRow,
  type Wait,
  type WaitRow,
  waitsOn,
} from '../model/run-row.ts';
import { unitEntries } from '../model/unit-index.ts';
import { countInMeta, findStatus, type Writing } from './apply-context.ts';
import type { State } from './state.ts';
import { changeTimer } from './timers.ts';

/** For `transitions.ts`, and for the restore of format-1 rows. With `isNew`, throws if the run exists. */
export function storeRun(applying: Writing, run: RunRow, isNew = false): void {
  const { state } = applying;
  const key = keys.runById(run.id);
  if (isNew) state.create(key, run, hasUniqueId(run));
  reindex(applying, isNew ? undefined : state.replace(key, run), run);
}

/** The caller removes the run's further rows, and its entry in the job's history. */
export function deleteRun(applying: Writing, id: string): void {
  const before = applying.state.replace(keys.runById(id), null);
  if (before !== undefined) reindex(applying, before, undefined);
}

/** Sets or removes the wait of one target of a run on several nodes. */
export function storeTargetWait(applying: Writing, run: Run, ordinal: number, wait: Wait | undefined): void {
  const row: WaitRow | null = wait === undefined ? null : { type: 'wait', ...wait };
  const before = applying.state.replace(keys.wait(run.id, ordinal), row);
  const listings = (one: Wait | undefined): readonly Listing[] => (one === undefined ? [] : listingsOfWait(run, one));
  relist(applying, partsOfRun(run.id)[0], listings(before), listings(wait));
  announce(applying, before, wait);
}

type Patch = RunNotes &
  Partial<
    Pick<Run, 'targets' | 'attempts' | 'attempt' | 'change'> &
      Pick<Ending, 'failure' | 'retriedAs' | 'supersededBy' | 'isRetryTracked' | 'isDiscarded'>
  >;

/** Changes fields that no index but `units/<uid>` depends on. */
export function patchRun(state: State, uid: string, key: string, change: Patch): RunRow {
  const row = state.get(keys.run(uid, key));
  if (row === undefined) throw new Error(`job ${uidKey(uid)} has no run ${key}`);
  const listed = hasEnded(row) && row.number !== undefined ? historyEntry(state, uid, row.number) : undefined;
  if (listed?.seal !== undefined) {
    state.index(keys.history(uid)).delete(listed.text);
    state.index(keys.history(uid)).add(historyText({ number: listed.number, run: key }));
  }
  const changed = { ...row, ...change } as RunRow;
  state.put(keys.run(uid, key), changed);
  relistUnit(state, uid, row, changed);
  return changed;
}

/** Stores a new or ended attempt. Returns the run's fields that have changed with it, which the caller must store. */
export function storeAttempt(
  state: State,
  run: Run,
  row: AttemptRow,
  { ordinal, attempt }: Omit<AttemptIdParts, 'run'> = parseAttemptId(row.id) as AttemptIdParts,
): Pick<Run, 'attempts' | 'attempt'> {
  const keyOf = (number: number): KeyOfKind<'execution'> => keys.execution(...partsOfRun(run.id), ordinal, number);
  const attempts = Math.max(run.attempts, attempt);
  const isNew = row.state === 'assigned';
  if (ordinal === 0) {
    if (isNew && run.attempt !== undefined) state.create(keyOf(attempt - 1), run.attempt, hasUniqueId(run));
    return { attempts, attempt: row };
  }
  if (isNew) state.create(keyOf(attempt), row, hasUniqueId(run));
  else state.put(keyOf(attempt), row);
  if (isNew && attempt > 1) state.put(keyOf(1), { ...(state.get(keyOf(1)) as AttemptRow), attempts: attempt });
  return { attempts };
}

/** Whether the run's ID is unique by construction, so that no stored key can contain it yet. */
function hasUniqueId({ id, createdMs }: Run): boolean {
  return isOrderedRunId(id, createdMs);
}

function reindex(applying: Writing, before: RunRow | undefined, after: RunRow | undefined): void {
  const { state } = applying;
  const [uid, key] = partsOfRun(((after ?? before) as RunRow).id);
  relist(applying, uid, before ? listingsOfRun(before) : [], after ? listingsOfRun(after) : []);
  relistUnit(state, uid, before, after);
  announce(applying, before?.wait, after?.wait);
  const stored = findStatus(state, uid);
  // A deleted job has no counters.
  if (stored === undefined || !(isActive(before) || isActive(after))) return;
  const status = state.editStatus(uid, stored);
  if (before !== undefined) countRun(status, before, -1);
  if (after !== undefined) countRun(status, after, 1);
  if (after !== undefined && waitsOn(after, 'overlap')) status.queued = key;
  else if (status.queued === key) status.queued = null;
}

function relistUnit(state: State, uid: string, before: RunRow | undefined, after: RunRow | undefined): void {
  const removed = unitEntries(before);
  const added = unitEntries(after);
  for (const entry of added) if (!removed.includes(entry)) state.index(keys.units(uid)).add(entry);
  for (const entry of removed) if (!added.includes(entry)) state.index(keys.units(uid)).delete(entry);
}

function isActive(run: RunRow | undefined): boolean {
  return run !== undefined && !hasEnded(run);
}

function relist(applying: Writing, uid: string, before: readonly Listing[], after: readonly Listing[]): void {
  for (const one of after) if (!before.some(({ entry }) => entry === one.entry)) list(applying, uid, one, 1);
  for (const one of before) if (!after.some(({ entry }) => entry === one.entry)) list(applying, uid, one, -1);
}

function list(applying: Writing, uid: string, listing: Listing, sign: 1 | -1): void {
  const { state, events } = applying;
  const { entry } = listing;
  if (listing.index === 'timers') return changeTimer(applying, entry, sign);
  if (listing.index === 'deadline') return sign === 1 ? state.put(entry, { type: 'deadline' }) : state.delete(entry);
  const index = state.index(listing.index === 'ended' ? keys.ended : keys.runs(uid));
  if (sign === -1) index.delete(entry);
  if (listing.index === 'lane' && index.first(lanePrefix(listing.lane)) === undefined) {
    countInMeta(state, 'lanes', sign);
    if (sign === -1) events.push({ type: 'lane-closed', uid, lane: listing.lane });
  }
  if (sign === 1) index.add(entry);
}

function announce({ state, events }: Writing, before: Wait | undefined, wait: Wait | undefined): void {
  if (before !== undefined && before.ordinal !== wait?.ordinal)
    events.push({ type: 'wait-ended', run: before.run, ordinal: before.ordinal });
  if (wait !== undefined) events.push({ type: 'waiting', wait });
  if ((before === undefined) !== (wait === undefined)) countInMeta(state, 'waits', wait === undefined ? -1 : 1);
}
