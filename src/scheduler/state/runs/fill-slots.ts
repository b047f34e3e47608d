/**
 * Fills worker slots. Only the leader knows which workers are reachable, so it offers their free slots in a command.
 * `apply` chooses the runs, including those that the same entry has just made ready, such as the next of a key.
 */

import type { RunOverrides } from '../../../jobs/run.ts';
import { executorOfRun, placementKey } from '../../../jobs/runs/run-executor.ts';
import { type ApplyContext, jobRow, statusRow } from '../core/apply-context.ts';
import { containUnlessSuspended } from '../core/quarantine.ts';
import type { State } from '../core/state.ts';
import type { SlotOffer, Target } from '../model/command.ts';
import type { JobRow } from '../model/rows.ts';
import { firstIn, headsOf, lanePrefix, waitIdOfEntry } from '../model/run-index.ts';
import { findRun } from '../model/run-lookup.ts';
import { blockerOf } from '../queue/blocker.ts';
import { assignWaiting } from './apply-runs.ts';

export function fillSlots(applying: ApplyContext, offers: readonly SlotOffer[] = []): void {
  for (const offer of offers) {
    containUnlessSuspended(applying, offer.uid, () => fillOffer(applying, offer));
    applying.events.push({ type: 'offer-ended', offer: offer.id });
  }
}

/** Returns the slots that no waiting run has taken. */
export function fillOffer(applying: ApplyContext, { uid, modifiedIndex, workers }: SlotOffer): Target[] {
  const { state, loggedMs } = applying;
  const row = jobRow(state, uid);
  // After an edit, the workers may no longer match.
  if (row?.modifiedIndex !== modifiedIndex) return [];
  const free: Target[] = [];
  for (const { slots, ...target } of workers) for (let slot = 0; slot < slots; slot += 1) free.push(target);
  const lane = fillableLane(state, row, loggedMs);
  if (lane === undefined) return free;
  const prefix = lanePrefix(lane);
  for (const [taken, target] of free.entries()) {
    const entry = firstIn(state, uid, prefix);
    if (entry === undefined) return free.slice(taken);
    assignWaiting(applying, { run: waitIdOfEntry(uid, entry).run, ordinal: null, targets: [target] });
  }
  return [];
}

/** Removes a slot from `free` for a new run, unless the run would overtake a waiting run or needs other nodes. */
export function takeSlot(
  state: State,
  { uid, job }: JobRow,
  change: RunOverrides | undefined,
  free: Target[],
): readonly Target[] {
  if (free.length === 0 || statusRow(state, uid).waitingRuns > 0) return [];
  const hasOwnNodes = (change?.node ?? change?.tags ?? change?.targets) !== undefined;
  return hasOwnNodes || executorOfRun(job, change) !== job.executor ? [] : free.splice(0, 1);
}

/** Returns the job's lane if it has only one, and if any worker of the job can start that lane's runs now. */
export function fillableLane(state: State, row: JobRow, nowMs: number): string | undefined {
  const [head, other] = headsOf(state, row.uid, 'lanes');
  const run = head?.ordinal === null && other === undefined ? findRun(state, head.run) : undefined;
  if (run === undefined || placementKey(run.change, row.job) !== placementKey(undefined, row.job)) return undefined;
  return run.leftOut === undefined && blockerOf(state, run, run.wait, { nowMs }, row) === null
    ? head?.queue
    : undefined;
}
