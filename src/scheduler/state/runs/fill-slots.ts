/**
 * Fills worker slots. Only the leader knows which workers are reachable, so it offers their free slots in a command.
 * `apply` chooses the runs, including those that the same entry has just made ready, such as the next of a key.
 */

import { declaredTypes, takesType } from '../../../jobs/placement/worker-types.ts';
import { executorOfRun, placementKey } from '../../../jobs/runs/run-executor.ts';
import { type ApplyContext, jobRow, statusRow } from '../core/apply-context.ts';
import { containUnlessSuspended } from '../core/quarantine.ts';
import type { State } from '../core/state.ts';
import type { SlotOffer, Target } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, NodeRow } from '../model/rows.ts';
import { firstIn, headsOf, lastLaneOf, SECTION, waitIdOfEntry } from '../model/run-index.ts';
import { findRun } from '../model/run-lookup.ts';
import type { ScheduleRow } from '../model/schedule-rows.ts';
import { LAST } from '../model/sorted-index.ts';
import { blockerOf } from '../queue/blocker.ts';
import { commonLaneOf, isMixedLane, typeOfLane } from '../queue/lanes.ts';
import { assignWaiting } from './apply-runs.ts';

/** Each offer reads the first run of every type. With more waiting types, the leader places the runs itself. */
export const OFFER_TYPES_MAX = 200;

interface TypeLane {
  readonly prefix: string;
  readonly type: string;
  /** The position of its first run, when it was last read. */
  order: string;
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
  let worker: NodeRow | undefined;
  let isExhausted = false;
  return free.filter((target, position) => {
    if (target !== free[position - 1]) [worker, isExhausted] = [state.get(keys.node(target.node)), false];
    const entry = isExhausted
      ? undefined
      : firstEntry(state, uid, lanes, worker && declaredTypes(worker, row.job.name));
    if (entry === undefined) isExhausted = true;
    else assignWaiting(applying, { run: waitIdOfEntry(uid, entry).run, ordinal: null, targets: [target] });
    return isExhausted;
  });
}

/** Returns the job's lanes, the one with the oldest run first, or none if there are too many to read for each offer. */
function lanesInOrder(state: State, uid: string): TypeLane[] {
  const lanes: TypeLane[] = [];
  for (let entry = firstIn(state, uid, SECTION.lanes); entry !== undefined; ) {
    const end = entry.indexOf('/', SECTION.lanes.length) + 1;
    const prefix = entry.slice(0, end);
    if (lanes.push({ prefix, type: typeOfLane(prefix.slice(0, -1)), order: entry.slice(end) }) > OFFER_TYPES_MAX + 1)
      return [];
    entry = firstIn(state, uid, SECTION.lanes, prefix + LAST);
  }
  return lanes.sort((left, right) => (left.order < right.order ? -1 : 1));
}

/** Returns the oldest waiting run of these types, and moves the lanes whose first run has started to their new place. */
function firstEntry(
  state: State,
  uid: string,
  lanes: TypeLane[],
  types: ReadonlySet<string> | undefined,
): string | undefined {
  for (let at = 0; at < lanes.length; ) {
    const lane = lanes[at] as TypeLane;
    if (types?.has(lane.type) === false) {
      at += 1;
      continue;
    }
    const entry = firstIn(state, uid, lane.prefix);
    if (entry === undefined) {
      lanes.splice(at, 1);
      continue;
    }
    if (at === lanes.length - 1) return entry;
    lane.order = entry.slice(lane.prefix.length);
    let to = at;
    for (; (lanes[to + 1]?.order ?? LAST) < lane.order; to += 1) lanes[to] = lanes[to + 1] as TypeLane;
    lanes[to] = lane;
    if (to === at) return entry;
  }
  return undefined;
}

/** Removes a slot from `free` for a new run, unless the run would overtake a waiting run or needs other nodes. */
export function takeSlot(
  state: State,
  { uid, job }: JobRow,
  { change, terms }: Pick<ScheduleRow, 'change' | 'terms'>,
  free: Target[],
): readonly Target[] {
  if (free.length === 0 || statusRow(state, uid).waitingRuns > 0) return [];
  const hasOwnNodes = (change?.node ?? change?.tags ?? change?.targets) !== undefined;
  if (hasOwnNodes || executorOfRun(job, change) !== job.executor) return [];
  const at = free.findIndex(({ node }) => takesType(state.get(keys.node(node)) ?? {}, job.name, terms?.type));
  return at === -1 ? [] : free.splice(at, 1);
}

/** Returns the job's common lane if it has only one, and if any worker that takes their types can start its runs now. */
export function fillableLane(state: State, row: JobRow, nowMs: number): string | undefined {
  const [head] = headsOf(state, row.uid, 'lanes');
  const lane = head?.ordinal === null && !isMixedLane(head.queue) ? commonLaneOf(head.queue) : undefined;
  // The lanes of one common lane are adjacent in the index.
  const run = head && lane === commonLaneOf(lastLaneOf(state, row.uid) ?? '') ? findRun(state, head.run) : undefined;
  if (run === undefined || placementKey(run.change, row.job) !== placementKey(undefined, row.job)) return undefined;
  return run.leftOut === undefined && blockerOf(state, run, run.wait, { nowMs }, row) === null ? lane : undefined;
}
