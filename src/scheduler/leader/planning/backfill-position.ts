/** Locates a backfilled time in its job's fire history, so that `apply` can split it out (`backfills.ts`). */
import { countInstants, nextInstant, previousInstant } from '../../../jobs/schedule/next.ts';
import { statusRow } from '../../state/core/apply-context.ts';
import type { State } from '../../state/core/state.ts';
import type { BackfillPosition } from '../../state/model/command.ts';
import { keys } from '../../state/model/row-keys.ts';
import type { FireRow, JobRow } from '../../state/model/rows.ts';
import type { Schedules } from './schedules.ts';

/** Maximum rows searched, newest first. A time further back is not marked unless it starts a row. */
const ROWS_MAX = 1_000;

/** Returns undefined if the time is not in the history or its fire is still open. */
export function backfillPositionOf(
  schedules: Schedules,
  state: State,
  row: JobRow,
  scheduledMs: number,
): BackfillPosition | undefined {
  const fire = fireAt(state, row.uid, scheduledMs);
  if (fire === undefined || fire.outcome === 'open' || fire.lastMs < scheduledMs) return undefined;
  const { firstMs, lastMs, count } = fire;
  if (count === 1) return firstMs === scheduledMs ? { firstMs, count, before: null, after: null } : undefined;
  // Triggers follow no schedule, so only a range's first and last times are known.
  if (fire.isTrigger === true) {
    // Triggers of one millisecond cannot be split, because both parts would have the same key.
    if (firstMs === lastMs) return undefined;
    const before = { lastMs: count === 2 ? firstMs : scheduledMs - 1, count: count - 1 };
    return scheduledMs === lastMs ? { firstMs, count, before, after: null } : undefined;
  }
  const { schedule, context } = schedules.timesOf(state, row, fire.generation);
  if (previousInstant(schedule, context, scheduledMs) !== scheduledMs) return undefined;
  const before = countInstants(schedule, context, firstMs - 1, scheduledMs - 1);
  const afterCount = count - before.count - 1;
  const afterMs = nextInstant(schedule, context, scheduledMs);
  // Time zone data may have changed since the range was written.
  if (afterCount < 0 || (afterCount === 0) !== (scheduledMs === lastMs)) return undefined;
  return {
    firstMs,
    count,
    before: before.lastMs === null ? null : { lastMs: before.lastMs, count: before.count },
    after: afterCount === 0 || afterMs === null ? null : { firstMs: afterMs, count: afterCount },
  };
}

function fireAt(state: State, uid: string, scheduledMs: number): FireRow | undefined {
  const own = state.get<FireRow>(keys.fire(uid, scheduledMs));
  if (own !== undefined) return own;
  let key = statusRow(state, uid).fireHead;
  for (let examined = 0; key !== null && examined < ROWS_MAX; examined += 1) {
    const fire: FireRow | undefined = state.get<FireRow>(keys.fire(uid, key));
    if (fire === undefined || fire.firstMs <= scheduledMs) return fire;
    key = fire.older;
  }
  return undefined;
}
