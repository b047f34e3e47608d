/** For the leader: where a past time lies in the record of its job, so that `apply` can set it apart (`made-up.ts`). */
import { countInstants, nextInstant, previousInstant } from '../../jobs/next.ts';
import { statusRow } from '../state/applying.ts';
import type { FillPlace } from '../state/command.ts';
import { keys } from '../state/row-keys.ts';
import type { FireRow, JobRow } from '../state/rows.ts';
import type { State } from '../state/state.ts';
import type { Schedules } from './schedules.ts';

/** Looked at from the newest on, for a time that begins none: one that lies further back is not marked. */
const ROWS_MAX = 1_000;

/** Undefined: the job has no record of the time, or its run is open. */
export function placeOf(schedules: Schedules, state: State, row: JobRow, nominalMs: number): FillPlace | undefined {
  const fire = fireAt(state, row.uid, nominalMs);
  if (fire === undefined || fire.outcome === 'open' || fire.lastMs < nominalMs) return undefined;
  const { firstMs, lastMs, count } = fire;
  if (count === 1) return firstMs === nominalMs ? { firstMs, count, before: null, after: null } : undefined;
  // No schedule names the times of triggers: the last one alone is known, beside the first.
  if (fire.isTrigger === true) {
    // Triggers of one millisecond cannot be split, because both parts would have the same key.
    if (firstMs === lastMs) return undefined;
    const before = { lastMs: count === 2 ? firstMs : nominalMs - 1, count: count - 1 };
    return nominalMs === lastMs ? { firstMs, count, before, after: null } : undefined;
  }
  const { schedule, context } = schedules.timesOf(state, row, fire.generation);
  if (previousInstant(schedule, context, nominalMs) !== nominalMs) return undefined;
  const before = countInstants(schedule, context, firstMs - 1, nominalMs - 1);
  const afterCount = count - before.count - 1;
  const afterMs = nextInstant(schedule, context, nominalMs);
  // Zone data may have changed since the stretch was written.
  if (afterCount < 0 || (afterCount === 0) !== (nominalMs === lastMs)) return undefined;
  return {
    firstMs,
    count,
    before: before.lastMs === null ? null : { lastMs: before.lastMs, count: before.count },
    after: afterCount === 0 || afterMs === null ? null : { firstMs: afterMs, count: afterCount },
  };
}

function fireAt(state: State, uid: string, nominalMs: number): FireRow | undefined {
  const own = state.get<FireRow>(keys.fire(uid, nominalMs));
  if (own !== undefined) return own;
  let key = statusRow(state, uid).fireHead;
  for (let looks = 0; key !== null && looks < ROWS_MAX; looks += 1) {
    const fire: FireRow | undefined = state.get<FireRow>(keys.fire(uid, key));
    if (fire === undefined || fire.firstMs <= nominalMs) return fire;
    key = fire.older;
  }
  return undefined;
}
