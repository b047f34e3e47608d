import { previousInstant, type ScheduleContext } from './next.ts';
import { lineOf } from './promise.ts';
import { parseSchedule } from './schedule.ts';

/** Returns the start of a scheduled time's day in the job's time zone. Parent runs (`after`) count from then on. */
export function dayStartOf(context: ScheduleContext, nominalMs: number): number | null {
  const midnight = parseSchedule(lineOf('00:00'));
  if (midnight.type !== 'schedule') return null;
  // A DST transition may skip or repeat midnight.
  const clock = { ...context, clockChange: { missing: 'next', repeated: 'once' } } as const;
  return previousInstant(midnight.schedule, clock, nominalMs);
}
