/**
 * Records backfills in the fire history. `apply` cannot evaluate schedules, so the leader tells it where the time lies
 * within its range. The time has its own row while the run is active, and is marked as backfilled if the run succeeds.
 *
 *   [missed 10:00…10:05, 6]
 *      a run for 10:02 starts ──► [missed 10:00…10:01, 2] ─ [missed 10:02]             ─ [missed 10:03…10:05, 3]
 *      it succeeds ─────────────► [missed 10:00…10:01, 2] ─ [missed, backfilled 10:02] ─ [missed 10:03…10:05, 3]
 *      it fails ────────────────► [missed 10:00…10:05, 6]
 */
import { type ApplyContext, patchStatus } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { BackfillPosition } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { FireRow, RunRow } from '../model/rows.ts';
import { storeMerged } from './fires.ts';

/** Whether the range is still as the leader saw it. */
export function isRangeUnchanged(state: State, uid: string, { firstMs, count }: BackfillPosition): boolean {
  const fire = state.get<FireRow>(keys.fire(uid, firstMs));
  return fire !== undefined && fire.outcome !== 'open' && fire.count === count;
}

/** Splits the time out of its range when a backfill starts. */
export function splitForBackfill(
  { state }: ApplyContext,
  uid: string,
  scheduledMs: number,
  { firstMs, before, after }: BackfillPosition,
): void {
  const fire = state.get<FireRow>(keys.fire(uid, firstMs)) as FireRow;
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
  const newer = state.get<FireRow>(keys.fire(uid, fire.newer)) as FireRow;
  state.put(keys.fire(uid, fire.newer), { ...newer, older: newestMs });
}

/** Records an ended backfill, and merges its time with matching neighbours. */
export function endBackfill({ state, index }: ApplyContext, uid: string, { scheduledAtMs, state: end }: RunRow): void {
  const fire = scheduledAtMs === null ? undefined : state.get<FireRow>(keys.fire(uid, scheduledAtMs));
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
