import { unanchoredIntervalMs } from '../../../jobs/schedule/schedule.ts';
import { writeInstant } from '../../../jobs/schedule/time/instant.ts';

/**
 * The `next` with which `keep_next` restores an interval; undefined for other schedules. It is the first time, because a
 * disabled job has no next one, and backfills need the earlier ones.
 */
export function firstTime(schedule: string, anchorMs: number): { readonly next: string } | undefined {
  const intervalMs = unanchoredIntervalMs(schedule);
  return intervalMs === undefined ? undefined : { next: writeInstant(anchorMs + intervalMs) };
}
