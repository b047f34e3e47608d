/** Records in the rows of runs what `model/owed-work.ts` decides by, so that its answers outlive the repairs. */

import { partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { isClaimed } from '../../../jobs/runs/work-state.ts';
import { type ApplyContext, findStatus, patchStatus, statusRow } from '../core/apply-context.ts';
import { patchRun } from '../core/run-store.ts';
import type { State } from '../core/state.ts';
import { reviewPayloadOf } from '../events/payload-quota.ts';
import { keptFailure } from '../failures/kept-failures.ts';
import { activeBackfills, keyOfPart, pendingPosition } from '../model/backfill-lookup.ts';
import { workOfRun } from '../model/owed-work.ts';
import { keys } from '../model/row-keys.ts';
import { hasExpired } from '../model/run-expiry.ts';
import { findRun } from '../model/run-lookup.ts';
import { type EndedRun, type Ending, isWithdrawn, type RunRow } from '../model/run-row.ts';
import { isOtherJoin, listedUnits, runOfUnit, timeOfUnit, unitNotes, unitOfTime } from '../model/unit-index.ts';
import { releaseFailure } from './retention.ts';

/** Per ended run. Each failure supersedes the one before, so only cancelled runs can add up to more. */
const SUPERSEDED_MAX = 3;

/** Passes a run's work to a new run. `supersededBy` leaves the earlier run its one retry. */
export function markRetried(
  applying: ApplyContext,
  run: string,
  repair: string,
  link: 'retriedAs' | 'supersededBy' = 'retriedAs',
): void {
  const { state } = applying;
  const [earlier, created] = [findRun(state, run), findRun(state, repair)];
  const isTracked = created !== undefined && earlier?.phase !== 'succeeded';
  const other = earlier?.supersededBy === undefined ? undefined : workOfRun(state, earlier);
  const isRedundant = other !== undefined && isClaimed(other) && other.run !== repair;
  if (created !== undefined && (isTracked || earlier?.failure !== undefined))
    patchRun(state, ...partsOfRun(repair), {
      ...(earlier?.failure !== undefined && { retriesFailure: true }),
      ...(isTracked && { isRepair: true, ...unitNotes(state, created, earlier) }),
      ...(isRedundant && { isRedundant }),
    });
  markSettled(applying, run, { [link]: repair, ...(isTracked && link === 'retriedAs' && { isRetryTracked: true }) });
  if (earlier === undefined || earlier.phase === 'cancelled') countPurgedRetry(state, partsOfRun(run)[0]);
}

/** The count outlives the retried run, so that undoing the purge does not repeat its work. */
export function countPurgedRetry(state: State, uid: string): void {
  const purge = findStatus(state, uid)?.purge;
  if (purge) patchStatus(state, uid, { purge: { ...purge, retries: (purge.retries ?? 0) + 1 } });
}

/** Lists a step's new run under the time of the step's earlier trigger, which started none. */
export function claimTrigger(state: State, repair: string, triggeredMs: number): void {
  const created = findRun(state, repair);
  if (created === undefined) return;
  const { aliases: _aliases, ...run } = created;
  patchRun(state, ...partsOfRun(repair), { isRepair: true, ...unitNotes(state, created, { ...run, triggeredMs }) });
}

/** Returns the row with which to cancel a run that a newer one replaces. */
export function asReplaced(run: RunRow): RunRow {
  return (run.isRepair ?? run.retriesFailure) ? { ...run, isRedundant: true } : run;
}

export function markSettled(
  applying: ApplyContext,
  id: string,
  mark: Pick<Ending, 'retriedAs' | 'supersededBy' | 'isRetryTracked' | 'isDiscarded'>,
): void {
  const { state } = applying;
  const [uid, key] = partsOfRun(id);
  // A retry can cancel a purged run that holds its key, and retention may then drop this run or its failure.
  if (!state.has(keys.run(uid, key)) || !state.has(keys.status(uid))) return;
  const run = patchRun(state, uid, key, mark);
  const { failure } = run;
  if (failure !== undefined && keptFailure(state, uid, statusRow(state, uid), failure) !== undefined)
    releaseFailure(applying, uid, failure);
  else if (run.wasPurged) reviewPayloadOf(applying, run);
}

/** Leaves the unit of an ended run with at most one open failure. Call before retention. Returns the run's row. */
export function settleUnit(applying: ApplyContext, ended: EndedRun): EndedRun {
  const { state } = applying;
  const { id, phase } = ended;
  if (phase === 'succeeded' && ended.unit === undefined) return ended;
  const [uid, key] = partsOfRun(id);
  const notes = unitNotes(state, ended);
  const units = listedUnits(notes);
  if (units.length === 0) return ended;
  if (phase === 'succeeded') for (const unit of units) markDoneInBackfills(state, uid, unit);
  const successes = phase === 'succeeded' ? [] : units.map((unit) => runOfUnit(state, uid, unit, 'done'));
  const done = successes.find((run) => (run?.finishedMs ?? 0) > ended.createdMs && !isOtherJoin(notes.unit, run));
  if (done !== undefined) return patchRun(state, uid, key, { supersededBy: done.id }) as EndedRun;
  if (ended.cause === CAUSE.schedule) return ended;
  const others =
    phase === 'cancelled' || isWithdrawn(ended) || hasExpired(ended)
      ? []
      : units.flatMap((unit) => supersedeOthers(applying, id, unit, notes.unit));
  if (phase === 'succeeded') return ended;
  const isKept = others.some(({ failure }) => failure !== undefined);
  return patchRun(state, uid, key, { ...notes, ...(isKept && { retriesFailure: true }) }) as EndedRun;
}

/** Retention may drop a successful run before a backfill of missing times reaches its time. */
function markDoneInBackfills(state: State, uid: string, unit: string): void {
  const atMs = timeOfUnit(unit);
  for (const row of activeBackfills(state, uid)) {
    const position = row.isMissingOnly ? pendingPosition(state, row, atMs) : undefined;
    if (position === undefined || unitOfTime(state, uid, atMs, row) !== unit) continue;
    const key = keyOfPart(row.id, position);
    const part = state.get(key);
    if (part !== undefined) state.put(key, { ...part, doneTimes: [...new Set(part.doneTimes).add(atMs)] });
  }
}

function supersedeOthers(applying: ApplyContext, id: string, unit: string, own?: string): readonly RunRow[] {
  const others: RunRow[] = [];
  while (others.length < SUPERSEDED_MAX) {
    const other = runOfUnit(applying.state, partsOfRun(id)[0], unit, 'owed', id);
    if (other === undefined || isOtherJoin(own, other)) break;
    markSettled(applying, other.id, { supersededBy: id });
    others.push(other);
  }
  return others;
}

/** Whether the run has ended without success, and has not passed on its work. */
export function isOpenFailure(state: State, id: string): boolean {
  const run = findRun(state, id);
  return (
    run?.finishedMs !== undefined && run.phase !== 'succeeded' && (run.retriedAs ?? run.supersededBy) === undefined
  );
}
