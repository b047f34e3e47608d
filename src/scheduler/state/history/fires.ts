/**
 * The fire history: a job's scheduled times and their outcomes ("fires"), as a doubly linked list of rows. A row covers
 * consecutive times with the same outcome, reason and generation (revision of the job). A fire is `open` until its run
 * is known to have started or ends; it has its own row until then, and is merged with its neighbours afterwards.
 *
 *   status.fireHead ─► [open 12:03] ─older─► [ran 11:00…12:02, 63] ─older─► [missed 10:58…10:59, 2] ◄─ status.fireTail
 */

import type { FireRange, FireReason } from '../../../jobs/fire.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import { retentionTimeMs } from '../core/retention-time.ts';
import type { State } from '../core/state.ts';
import type { BackfillPosition } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { FireRow, JobRow } from '../model/rows.ts';
import type { RunRequest, RunRow } from '../model/run-row.ts';
import { countTimes } from './count-statistics.ts';

export interface NewFire extends FireRange {
  readonly isTrigger?: true;
}

/** Maximum rows per job. An overrunning job alternates between `ran` and `skipped`, and needs a row for each time. */
const ROWS_MAX = 20_000;
/** Maximum rows that each new fire drops for exceeding `keep-fires` or `ROWS_MAX`. */
const EXPIRED_ROWS_PER_FIRE = 2;

/** Appends a fire, merging it into the newest row if possible. */
export function appendFire(applying: ApplyContext, uid: string, generation: number, fire: NewFire): void {
  const { state, index } = applying;
  const { fireHead } = statusRow(state, uid);
  const head = fireHead === null ? undefined : fireRow(state, uid, fireHead);
  if (head !== undefined && fire.outcome !== 'open' && canMerge(head, { ...fire, generation })) {
    state.put(keys.fire(uid, head.firstMs), {
      ...head,
      lastMs: fire.lastMs,
      count: head.count + fire.count,
      lastIndex: index,
    });
  } else {
    if (head !== undefined) state.put(keys.fire(uid, head.firstMs), { ...head, newer: fire.firstMs });
    state.create(keys.fire(uid, fire.firstMs), {
      type: 'fire',
      generation,
      ...fire,
      firstIndex: index,
      lastIndex: index,
      latenessMs: null,
      number: numberOf(head) + 1,
      newer: null,
      older: fireHead,
    });
    patchStatus(state, uid, {
      fireHead: fire.firstMs,
      ...(head === undefined ? { fireTail: fire.firstMs } : {}),
    });
  }
  countTimes(applying, uid, fire);
  dropExpired(applying, uid);
}

/** Sets the outcome of an open fire. Does nothing if the fire is not open. */
export function resolveFire(
  applying: ApplyContext,
  uid: string,
  scheduledMs: number,
  end: {
    readonly outcome: 'ran' | 'skipped' | 'missed';
    readonly reason: FireReason;
    readonly latenessMs: number | null;
  },
): void {
  const { state, index, events } = applying;
  const open = state.get(keys.fire(uid, scheduledMs));
  if (open === undefined || open.outcome !== 'open') return;
  events.push({ type: 'fired', uid, firstMs: scheduledMs, count: 1, outcome: end.outcome, reason: end.reason });
  storeMerged(state, uid, { ...open, ...end, lastIndex: index });
}

/** Stores a row, merged with any matching neighbours. */
function storeMerged(state: State, uid: string, alone: FireRow): void {
  let row = alone;
  const older = row.older === null ? undefined : fireRow(state, uid, row.older);
  if (older !== undefined && canMerge(older, row)) row = mergeRows(state, uid, older, row);
  const newer = row.newer === null ? undefined : fireRow(state, uid, row.newer);
  if (newer !== undefined && canMerge(row, newer)) row = mergeRows(state, uid, row, newer);
  state.put(keys.fire(uid, row.firstMs), row);
}

/** Merges two neighbours under the older one's key. The caller stores the result. */
function mergeRows(state: State, uid: string, older: FireRow, newer: FireRow): FireRow {
  state.delete(keys.fire(uid, newer.firstMs));
  const after = newer.newer === null ? undefined : fireRow(state, uid, newer.newer);
  if (after !== undefined) state.put(keys.fire(uid, after.firstMs), { ...after, older: older.firstMs });
  else patchStatus(state, uid, { fireHead: older.firstMs });
  return {
    ...older,
    lastMs: newer.lastMs,
    count: older.count + newer.count,
    lastIndex: Math.max(older.lastIndex, newer.lastIndex),
    latenessMs: greatest(older.latenessMs, newer.latenessMs),
    newer: newer.newer,
  };
}

function dropExpired(applying: ApplyContext, uid: string): void {
  const { state, loggedMs } = applying;
  for (let dropped = 0; dropped < EXPIRED_ROWS_PER_FIRE; dropped += 1) {
    const { fireHead, fireTail } = statusRow(state, uid);
    if (fireTail === null || fireTail === fireHead) return;
    const tail = fireRow(state, uid, fireTail);
    const isTooMany = numberOf(fireRow(state, uid, fireHead as number)) - numberOf(tail) >= ROWS_MAX;
    const isOld = tail.lastMs < retentionTimeMs({ state, loggedMs }) - state.meta.settings.keepFiresMs;
    if (tail.outcome === 'open' || !(isOld || isTooMany)) return;
    state.delete(keys.fire(uid, tail.firstMs));
    const next = fireRow(state, uid, tail.newer as number);
    state.put(keys.fire(uid, next.firstMs), { ...next, older: null });
    patchStatus(state, uid, { fireTail: next.firstMs });
    // A closed generation is kept as long as its fires.
    for (let old = tail.generation; old < next.generation; old += 1) state.delete(keys.generation(uid, old));
  }
}

/** Rows stored before level 8 have no number, and are the oldest. */
function numberOf(row: FireRow | undefined): number {
  return row?.number ?? 0;
}

type Kind = Pick<FireRow, 'outcome' | 'reason' | 'generation' | 'isMadeUp' | 'fills'>;

export function canMerge(left: Kind, right: Kind): boolean {
  return (
    left.outcome !== 'open' &&
    left.fills === undefined &&
    right.fills === undefined &&
    left.isMadeUp === right.isMadeUp &&
    left.outcome === right.outcome &&
    left.reason === right.reason &&
    left.generation === right.generation
  );
}

function fireRow(state: State, uid: string, firstMs: number): FireRow {
  const row = state.get(keys.fire(uid, firstMs));
  if (row === undefined) throw new Error(`job ${uid} has no fire row ${firstMs}`);
  return row;
}

export function greatest(left: number | null, right: number | null): number | null {
  if (left === null || right === null) return left ?? right;
  return Math.max(left, right);
}

// Records backfills in the fire history. `apply` cannot evaluate schedules, so the leader tells it where the time lies
// within its range. The time has its own row while the run is active, and is marked as backfilled if the run succeeds.
//
//   [missed 10:00…10:05, 6]
//      a run for 10:02 starts ──► [missed 10:00…10:01, 2] ─ [missed 10:02]             ─ [missed 10:03…10:05, 3]
//      it succeeds ─────────────► [missed 10:00…10:01, 2] ─ [missed, backfilled 10:02] ─ [missed 10:03…10:05, 3]
//      it fails ────────────────► [missed 10:00…10:05, 6]

/** Whether the range is still as the leader saw it. */
export function isRangeUnchanged(state: State, uid: string, { firstMs, count }: BackfillPosition): boolean {
  const fire = state.get(keys.fire(uid, firstMs));
  return fire !== undefined && fire.outcome !== 'open' && fire.count === count;
}

/** Each retry of an entry splits a range into at most three. */
const SPLITS_MAX = 300;

/** Adjusts a position to the splits of its range since the leader saw it. Undefined after any other change. */
export function locateTime(
  state: State,
  uid: string,
  atMs: number,
  seen: BackfillPosition | undefined,
): { readonly fire: FireRow; readonly place: BackfillPosition } | undefined {
  if (seen === undefined) return undefined;
  let fire = state.get(keys.fire(uid, seen.firstMs));
  let earlier = seen.before?.count ?? 0;
  for (let left = SPLITS_MAX; fire?.newer && fire.lastMs < atMs && left > 0; left -= 1) {
    earlier -= fire.count;
    fire = fireRow(state, uid, fire.newer);
  }
  if (fire === undefined || fire.lastMs < atMs || atMs < fire.firstMs) return undefined;
  const { firstMs, lastMs, count } = fire;
  const later = count - earlier - 1;
  const before = seen.before && earlier > 0 ? { ...seen.before, count: earlier } : null;
  const after = seen.after && later > 0 ? { ...seen.after, count: later } : null;
  if ((before === null) !== (firstMs === atMs) || (after === null) !== (lastMs === atMs)) return undefined;
  return { fire, place: { firstMs, count, before, after } };
}

/** Splits the time out of its range when a backfill starts. */
export function splitForBackfill(
  { state }: ApplyContext,
  uid: string,
  scheduledMs: number,
  { firstMs, before, after }: BackfillPosition,
): void {
  const fire = state.get(keys.fire(uid, firstMs)) as FireRow;
  if (before !== null) {
    state.put(keys.fire(uid, firstMs), { ...fire, lastMs: before.lastMs, count: before.count, newer: scheduledMs });
  }
  state.put(keys.fire(uid, scheduledMs), {
    ...fire,
    firstMs: scheduledMs,
    lastMs: scheduledMs,
    count: 1,
    fills: (fire.fills ?? 0) + 1,
    older: before === null ? fire.older : firstMs,
    newer: after === null ? fire.newer : after.firstMs,
  });
  if (after !== null) state.put(keys.fire(uid, after.firstMs), { ...fire, ...after, older: scheduledMs });
  const newestMs = after?.firstMs ?? scheduledMs;
  if (newestMs === firstMs) return;
  if (fire.newer === null) {
    patchStatus(state, uid, { fireHead: newestMs });
    return;
  }
  const newer = state.get(keys.fire(uid, fire.newer)) as FireRow;
  state.put(keys.fire(uid, fire.newer), { ...newer, older: newestMs });
}

/** Records an ended backfill, and merges its time with matching neighbours. */
export function endBackfill({ state, index }: ApplyContext, uid: string, { scheduledAtMs, phase: end }: RunRow): void {
  const fire = scheduledAtMs === null ? undefined : state.get(keys.fire(uid, scheduledAtMs));
  if (fire?.fills === undefined) return;
  const { fills, ...rest } = fire;
  const isMadeUp = end === 'succeeded' || fire.isMadeUp === true;
  storeMerged(state, uid, {
    ...rest,
    ...(isMadeUp ? { isMadeUp } : {}),
    ...(fills > 1 ? { fills: fills - 1 } : {}),
    lastIndex: index,
  });
}

// Triggers: a parent's run produces one outcome for each child, just as a scheduled time does. They are stored in the
// child's fire history (`fires.ts`) under the cluster time at which the parent's run ended.

export type Decision = Pick<NewFire, 'outcome' | 'reason'>;

export const OPEN_FIRE: Decision = { outcome: 'open', reason: '' };

/** Records a trigger and returns its time in the fire history. */
export function recordTrigger(applying: ApplyContext, { uid, generation }: JobRow, decision: Decision): number {
  const { state, loggedMs, events } = applying;
  const head = newestFire(state, uid);
  // Several parent runs may end in the same ms, but a new row needs a distinct time. So does each notified miss.
  const isNotified = decision.outcome === 'missed';
  const isMerging = !isNotified && head !== undefined && canMerge(head, { ...decision, generation });
  const atMs = Math.max(loggedMs, (head?.lastMs ?? 0) + (isMerging ? 0 : 1));
  appendFire(applying, uid, generation, { firstMs: atMs, lastMs: atMs, count: 1, ...decision, isTrigger: true });
  events.push({ type: 'fired', uid, firstMs: atMs, count: 1, ...decision, isTrigger: true });
  return atMs;
}

/** Returns the newest trigger's time, possibly a few ms ahead of cluster time. A new schedule must start after it. */
export function lastTriggerMs(state: State, uid: string): number {
  const head = newestFire(state, uid);
  return head?.isTrigger === true ? head.lastMs : 0;
}

export function newestFire(state: State, uid: string): FireRow | undefined {
  const { fireHead } = statusRow(state, uid);
  return fireHead === null ? undefined : state.get(keys.fire(uid, fireHead));
}

/** Returns the run's time in the fire history, or null if it has none, as for a manual run. */
export function fireTimeOf({ cause, scheduledAtMs, triggeredMs }: RunRequest): number | null {
  return cause === CAUSE.schedule ? scheduledAtMs : (triggeredMs ?? null);
}
