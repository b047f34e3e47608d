/**
 * The quota below feature level 17, which must not change: it covers all of a job's stored payloads. To stay within it,
 * those of the oldest ended runs are evicted, failures last. If active runs, and those that a restore has interrupted, use
 * the whole quota, new payloads are refused. From level 13, only an accepted payload evicts others.
 */

import { isProblem } from '../../../jobs/run.ts';
import { type ApplyContext, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keptFailure } from '../failures/kept-failures.ts';
import { hasFeature } from '../model/feature-level.ts';
import { FOLLOW_UP, type PayloadEntry } from '../model/payload-rows.ts';
import { keys } from '../model/row-keys.ts';
import { hasEnded, type RunRow } from '../model/run-row.ts';
import { type Excess, evict, excessOf, ifFailed, isAbandoned, isOver, lastRunOf, subtract } from './payload-quota.ts';
import { deletePayload, listedEntries } from './payload-store.ts';

/** Returns false if the quota has no room for the part. */
export function makeRoomInLegacyQuota(applying: ApplyContext, uid: string, index: number, bytes: number): boolean {
  const { state } = applying;
  const isLate = hasFeature(state, 'late-eviction');
  const excess = excessOf(listedEntries(state, uid), bytes, index === 0 ? 1 : 0);
  // An upload takes its place in the count with its first part.
  if (index > 0) excess.count = 0;
  for (const entry of evictionOrder(state, uid, excess, (upload) => isAbandoned(applying, upload)))
    if (!isLate || entry.runs.length === 0) deletePayload(applying, uid, entry.id);
  return !isOver(excess);
}

/** Brings the payloads of runs back within the quota, now that the payload `id` is among them. */
export function evictForLegacyQuota(applying: ApplyContext, uid: string, id: string): void {
  const { state } = applying;
  if (!hasFeature(state, 'late-eviction') || hasFeature(state, 'payload-backlogs')) return;
  const excess = excessOf(listedEntries(state, uid).filter((entry) => entry.runs.length > 0 || entry.id === id));
  for (const entry of evictionOrder(state, uid, excess, () => false))
    evict(applying, uid, entry, ifFailed(lastRunOf(state, uid, entry)));
}

/** Returns the payloads to delete, oldest first and failures last, and subtracts them from `excess`. */
function evictionOrder(
  state: State,
  uid: string,
  excess: Excess,
  mayDeleteUpload: (upload: PayloadEntry) => boolean,
): ReadonlySet<PayloadEntry> {
  const chosen = new Set<PayloadEntry>();
  for (const sparesFailures of [true, false]) {
    const isEvictable = (key: string): boolean => {
      const run = state.get(keys.run(uid, key));
      if (run === undefined) return key !== FOLLOW_UP;
      return hasEnded(run) && !(sparesFailures ? isProblem(run.phase) : isInterrupted(state, uid, run));
    };
    for (const entry of listedEntries(state, uid)) {
      if (!isOver(excess)) return chosen;
      if (chosen.has(entry) || !(entry.runs.length === 0 ? mayDeleteUpload(entry) : entry.runs.every(isEvictable)))
        continue;
      chosen.add(entry);
      subtract(excess, entry);
    }
  }
  return chosen;
}

function isInterrupted(state: State, uid: string, { failure }: RunRow): boolean {
  return keptFailure(state, uid, statusRow(state, uid), failure)?.isInterrupted === true;
}
