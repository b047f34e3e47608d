/**
 * Looks up queue schedules. A key belongs to a run type. Whichever type has a key first gets the key's plain row, so a
 * schedule from before level 18 stays where it is. The others are *variants*, which `schedule-variants/<uid>` lists.
 */

import { NO_TYPE } from '../../../jobs/placement/worker-types.ts';
import { parseScheduleName, type ScheduleId, scheduleName } from './key-parts.ts';
import { keys } from './row-keys.ts';
import type { ScheduleRow, SchedulesRow } from './schedule-rows.ts';
import { entriesOf, type IndexSource } from './sorted-index.ts';
import type { RowLookup } from './state-row.ts';
import { hasTypedKeys } from './typed-keys.ts';
import type { MissView } from './views.ts';

/** Below level 18, all types share the key. */
export function findSchedule(source: RowLookup, uid: string, key: string, type?: string): ScheduleRow | undefined {
  const plain = source.get(keys.schedule(uid, key));
  if (plain !== undefined && (plain.terms?.type === type || !hasTypedKeys(source))) return plain;
  return source.get(keys.schedule(uid, key, type ?? NO_TYPE));
}

export function scheduleAt(source: RowLookup, uid: string, { key, variant }: ScheduleId): ScheduleRow | undefined {
  return source.get(keys.schedule(uid, key, variant));
}

/** Locates the schedules of all types that have this key, in the order of their rows. */
export function schedulesWithKey(source: IndexSource, uid: string, key: string): readonly ScheduleId[] {
  const variants = entriesOf(source, keys.scheduleVariants(uid), { prefix: scheduleName({ key, variant: '' }) });
  return [...(scheduleAt(source, uid, { key }) ? [{ key }] : []), ...Array.from(variants, parseScheduleName)];
}

/** Omits an absent variant, which rows and commands below level 18 must not have. */
export function idOfSchedule({ key, variant }: ScheduleId): ScheduleId {
  return variant === undefined ? { key } : { key, variant };
}

export function scheduleSummary(source: RowLookup, uid: string): SchedulesRow | undefined {
  return source.get(keys.schedules(uid));
}

/** Oldest first, including misses that are too old to need attention. */
export function scheduleMisses(source: RowLookup, uid: string): readonly MissView[] {
  const { missed, missedDays = [] } = scheduleSummary(source, uid) ?? {};
  return missed === undefined ? missedDays : [missed, ...missedDays];
}
