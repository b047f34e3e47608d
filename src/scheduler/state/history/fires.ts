/**
 * The fire history: a job's scheduled times and their outcomes, as a doubly linked list of rows. A row covers a range
 * of consecutive times with the same outcome, reason and generation. An open fire has its own row until it is resolved
 * and merged with its neighbours.
 *
 *   status.fireHead ─► [open 12:03] ─older─► [ran 11:00…12:02, 63] ─older─► [missed 10:58…10:59, 2] ◄─ status.fireTail
 */
import type { FireOutcome, FireReason } from '../../../jobs/fire.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { isAtLevel } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { FireRow } from '../model/rows.ts';

export interface NewFire {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly outcome: FireOutcome;
  readonly reason: FireReason;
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
      ...(isAtLevel(state, 8) ? { number: numberOf(head) + 1 } : {}),
      newer: null,
      older: fireHead,
    });
    patchStatus(state, uid, {
      fireHead: fire.firstMs,
      ...(head === undefined ? { fireTail: fire.firstMs } : {}),
    });
  }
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
  const open = state.get<FireRow>(keys.fire(uid, scheduledMs));
  if (open === undefined || open.outcome !== 'open') return;
  events.push({ type: 'fired', uid, firstMs: scheduledMs, count: 1, outcome: end.outcome, reason: end.reason });
  storeMerged(state, uid, { ...open, ...end, lastIndex: index });
}

/** Stores a row, merged with any matching neighbours. */
export function storeMerged(state: State, uid: string, alone: FireRow): void {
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
    const isOld = tail.lastMs < loggedMs - state.meta.settings.keepFiresMs;
    if (tail.outcome === 'open' || !(isOld || isTooMany)) return;
    state.delete(keys.fire(uid, tail.firstMs));
    const next = fireRow(state, uid, tail.newer as number);
    state.put(keys.fire(uid, next.firstMs), { ...next, older: null });
    patchStatus(state, uid, { fireTail: next.firstMs });
    // A closed generation is kept as long as its fires.
    for (let old = tail.generation; old < next.generation; old += 1) state.delete(keys.generation(uid, old));
  }
}

/** Rows written below feature level 8 have no number, and are the oldest. */
function numberOf(row: FireRow | undefined): number {
  return row?.number ?? 0;
}

type Kind = Pick<FireRow, 'outcome' | 'reason' | 'generation' | 'isMadeUp' | 'fills'>;

/** Whether two neighbouring rows can be merged. */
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
  const row = state.get<FireRow>(keys.fire(uid, firstMs));
  if (row === undefined) throw new Error(`job ${uid} has no fire row ${firstMs}`);
  return row;
}

function greatest(left: number | null, right: number | null): number | null {
  if (left === null || right === null) return left ?? right;
  return Math.max(left, right);
}
