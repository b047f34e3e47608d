/** The missed times of queue schedules: their tally in the queue's summary, and the intent that backfills them. */

import { DAY_MS } from '../../../base/time-units.ts';
import type { ScheduleId } from './key-parts.ts';
import type { MissView } from './views.ts';

/** A missed time needs attention for this many days. It can be backfilled for as long as its history is retained. */
export const ATTENTION_DAYS = 14;

/** The missed ranges that end on one UTC day. A backfill lowers the count, but does not narrow the period. */
export interface MissedDay extends MissView {
  readonly day: number;
}

/** Consecutive times of one range in a schedule's history. It applies only while that range is unchanged. */
export interface BackfillSlice extends ScheduleId {
  readonly range: Pick<MissView, 'firstMs' | 'lastMs' | 'count'> & { readonly generation: number };
  /** The range's times before the slice, if any. */
  readonly before?: Pick<MissView, 'lastMs' | 'count'> | undefined;
  readonly times: readonly (readonly [scheduledMs: number, offsetMs: number])[];
  /** The range's first time after the slice. */
  readonly nextMs: number | null;
}

export interface BackfillSchedules {
  readonly type: 'backfill-schedules';
  readonly name: string;
  readonly slices: readonly BackfillSlice[];
  /** The key at which to continue after these slices. It is stored with the response, for a repeated request. */
  readonly next: string | null;
}

export interface BackfillProgress extends Pick<BackfillSchedules, 'next'> {
  readonly enqueued: number;
  /** Why the next run was refused, if the backlog is full. */
  readonly full: string | null;
}

/** Sums the misses that still need attention. */
export function recentMisses(misses: readonly MissView[], nowMs: number): MissView | undefined {
  const recent = misses.filter(({ lastMs }) => lastMs > nowMs - ATTENTION_DAYS * DAY_MS);
  return recent.length === 0 ? undefined : recent.reduce(joinMisses);
}

export function joinMisses(earlier: MissView, later: MissView): MissView {
  return {
    firstMs: Math.min(earlier.firstMs, later.firstMs),
    lastMs: Math.max(earlier.lastMs, later.lastMs),
    count: earlier.count + later.count,
    reason: later.reason,
  };
}
