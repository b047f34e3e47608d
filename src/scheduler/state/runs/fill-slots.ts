/**
 * Fills worker slots. Only the leader knows which workers are reachable, so it offers their free slots in a command.
 * `apply` chooses the runs, including those that the same entry has just made ready, such as the next of a key.
 */

import { activeTypePauses } from '../../../jobs/pause.ts';
import { declaredTypes, takesType } from '../../../jobs/placement/worker-types.ts';
import { executorOfRun, placementKey } from '../../../jobs/runs/run-executor.ts';
import { type ApplyContext, jobRow, statusRow } from '../core/apply-context.ts';
import { containUnlessSuspended } from '../core/quarantine.ts';
import type { State } from '../core/state.ts';
import type { SlotOffer, Target } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { firstIn, headsOf, lastLaneOf, SECTION, waitIdOfEntry } from '../model/run-index.ts';
import { findRun } from '../model/run-lookup.ts';
import type { ScheduleRow } from '../model/schedule-rows.ts';
import { LAST } from '../model/sorted-index.ts';
import type { StatusRow } from '../model/status-row.ts';
import { blockerOf } from '../queue/blocker.ts';
import { commonLaneOf, isMixedLane, typeOfLane } from '../queue/lanes.ts';
import { assignWaiting } from './apply-runs.ts';

/** Each offer reads the first run of every type. With more waiting types, the leader places the runs itself. */
export const OFFER_TYPES_MAX = 200;

interface TypeLane {
  readonly prefix: string;
  readonly type: string;
  /** The rest of its first entry. */
  readonly order: string;
}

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
  if (fillableLane(state, row, loggedMs) === undefined) return free;
  const lanes = lanesInOrder(state, uid);
  let types: ReadonlySet<string> | undefined;
  return free.filter((target, position) => {
    if (target !== free[position - 1]) types = declaredTypes(state.get(keys.node(target.node)) ?? {}, row.job.name);
    const at = lanes.findIndex(({ type }) => types?.has(type) !== false);
    if (at === -1) return true;
    const { run } = waitIdOfEntry(uid, (lanes[at] as TypeLane).order);
    assignWaiting(applying, { run, ordinal: null, targets: [target] });
    advance(state, uid, lanes, at);
    return false;
  });
}

/** Returns the job's lanes, the one with the oldest run first, or none if there are too many to read for each offer. */
function lanesInOrder(state: State, uid: string): TypeLane[] {
  const lanes: TypeLane[] = [];
  for (let entry = firstIn(state, uid, SECTION.lanes); entry !== undefined;) {
    const end = entry.indexOf('/', SECTION.lanes.length) + 1;
    const prefix = entry.slice(0, end);
    if (lanes.length > OFFER_TYPES_MAX) return [];
    insert(lanes, { prefix, type: typeOfLane(prefix.slice(0, -1)), order: entry.slice(end) });
    entry = firstIn(state, uid, SECTION.lanes, prefix + LAST);
  }
  return lanes;
}

/** Moves the lane whose first run has just started to its new position, or removes it if it is empty. */
function advance(state: State, uid: string, lanes: TypeLane[], at: number): void {
  const [lane] = lanes.splice(at, 1) as [TypeLane];
  const entry = firstIn(state, uid, lane.prefix);
  if (entry !== undefined) insert(lanes, { ...lane, order: entry.slice(lane.prefix.length) });
}

function insert(lanes: TypeLane[], lane: TypeLane): void {
  let [low, high] = [0, lanes.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((lanes[middle] as TypeLane).order < lane.order) low = middle + 1;
    else high = middle;
  }
  lanes.splice(low, 0, lane);
}

/** Removes a slot from `free` for a new run, unless the run would overtake a waiting run or needs other nodes. */
export function takeSlot(
  state: State,
  { uid, job }: JobRow,
  { change: overrides, terms: options }: Pick<ScheduleRow, 'change' | 'terms'>,
  free: Target[],
): readonly Target[] {
  if (free.length === 0 || statusRow(state, uid).waitingRuns > 0) return [];
  const hasOwnNodes = (overrides?.node ?? overrides?.tags ?? overrides?.targets) !== undefined;
  if (hasOwnNodes || executorOfRun(job, overrides) !== job.executor) return [];
  const at = free.findIndex(({ node }) => takesType(state.get(keys.node(node)) ?? {}, job.name, options?.type));
  return at === -1 ? [] : free.splice(at, 1);
}

/** Returns the job's common lane if it has only one, and if any worker that takes their types can start its runs now. */
export function fillableLane(state: State, row: JobRow, nowMs: number): string | undefined {
  // The first run then says nothing about the runs of other types.
  if (holdsSomeTypes(statusRow(state, row.uid), nowMs)) return undefined;
  const [head] = headsOf(state, row.uid, 'lanes');
  const lane = head?.ordinal === null && !isMixedLane(head.queue) ? commonLaneOf(head.queue) : undefined;
  // The lanes of one common lane are adjacent in the index.
  const run = head && lane === commonLaneOf(lastLaneOf(state, row.uid) ?? '') ? findRun(state, head.run) : undefined;
  if (run === undefined || placementKey(run.change, row.job) !== placementKey(undefined, row.job)) return undefined;
  return run.leftOut === undefined && blockerOf(state, run, run.wait, { nowMs }, row) === null ? lane : undefined;
}

function holdsSomeTypes(status: StatusRow, nowMs: number): boolean {
  return (
    activeTypePauses(status, nowMs).length > 0 || (status.purge?.runType !== undefined && status.purge.cursor !== null)
  );
}
