import { previousInstant, type ScheduleContext } from './next.ts';
import { lineOf } from './promise.ts';
import { parseSchedule } from './schedule.ts';

/** When the day of a nominal time began on the clock of its job: the ends of its parents (`after`) count from then on. */
export function dayStartOf(context: ScheduleContext, nominalMs: number): number | null {
  const midnight = parseSchedule(lineOf('00:00'));
  if (midnight.type !== 'schedule') return null;
  // The clock may leave midnight out, or show it twice.
  const clock = { ...context, clockChange: { missing: 'next', repeated: 'once' } } as const;
  return previousInstant(midnight.schedule, clock, nominalMs);
}
