/** An edit of a queue reaches its inheriting schedules like a calendar edit: by a scan, or when they fall due. */

import { isSameJson } from '../../../base/json/same-json.ts';
import { isMigrated, OLD_DEFAULTS } from '../../../jobs/fields/defaults-field.ts';
import { inheritedFrom } from '../../../jobs/schedule/inheritance.ts';
import { isOutdated, nextCalendarVersion } from '../cluster/records.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { scheduleSummary } from '../model/schedule-lookup.ts';
import type { ScheduleRow, Timing } from '../model/schedule-rows.ts';

const EVERYTHING = { inherit: true } as const;

export function noteQueueEdit({ state, loggedMs }: ApplyContext, before: JobRow, after: JobRow): void {
  if (!isMigrated(before.job) && isMigrated(after.job)) markForMigration(state, before);
  if (isSameJson(inheritedFrom(before, EVERYTHING), inheritedFrom(after, EVERYTHING))) return;
  const summary = scheduleSummary(state, after.uid);
  if (summary?.inheriting === undefined) return;
  const edits = { count: (summary.edits?.count ?? 0) + 1, lastMs: loggedMs };
  state.put(keys.schedules(after.uid), { ...summary, edits });
  // This starts the leader's scan.
  state.meta = { ...state.meta, calendarsChanged: nextCalendarVersion(state.meta, loggedMs) };
}

/** A queue's schedules are converted after the queue, whether the leader has converted it or a user has saved it. */
function markForMigration(state: State, { uid, job }: JobRow): void {
  const summary = scheduleSummary(state, uid);
  if (summary === undefined) return;
  state.put(keys.schedules(uid), { ...summary, migration: job.defaults === OLD_DEFAULTS ? 'inherit' : 'dst' });
  state.meta = { ...state.meta, isMigrating: true };
}

/** Whether a calendar or an inherited setting has changed since a generation was planned. */
export function isPlanOutdated(
  state: State,
  queue: JobRow,
  timing: Timing,
  { exceptions, inherited }: Pick<ScheduleRow, 'exceptions' | 'inherited'> = {},
): boolean {
  return isOutdated(state, exceptions) || !isSameJson(inherited, inheritedFrom(queue, timing));
}
