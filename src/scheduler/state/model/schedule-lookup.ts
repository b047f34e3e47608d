/** Looks up queue schedules. */

import { keys } from './row-keys.ts';
import type { ScheduleRow, SchedulesRow } from './schedule-rows.ts';
import type { RowLookup } from './state-row.ts';
import type { MissView } from './views.ts';

export function findSchedule(source: RowLookup, uid: string, key: string): ScheduleRow | undefined {
  return source.get(keys.schedule(uid, key));
}

export function scheduleSummary(source: RowLookup, uid: string): SchedulesRow | undefined {
  return source.get(keys.schedules(uid));
}

/** Oldest first, including misses that are too old to need attention. */
export function scheduleMisses(source: RowLookup, uid: string): readonly MissView[] {
  const { missed, missedDays = [] } = scheduleSummary(source, uid) ?? {};
  return missed === undefined ? missedDays : [missed, ...missedDays];
}
