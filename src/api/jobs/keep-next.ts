import type { Json } from '../../jobs/job.ts';
import { unanchoredIntervalMs } from '../../jobs/schedule/schedule.ts';
import { parseInstant } from '../../jobs/schedule/time/instant.ts';
import { invalidField } from '../query.ts';

/** Undefined if the schedule's times do not depend on an anchor, or there is no `next`. */
export function anchorOfNext(schedule: string, next: Json | undefined, nowMs: number): number | undefined {
  const intervalMs = unanchoredIntervalMs(schedule);
  // A job without a next time shows Dkron's zero time.
  if (intervalMs === undefined || next === undefined || next === null) return undefined;
  if (typeof next === 'string' && next.startsWith('0001-')) return undefined;
  const nextMs = typeof next === 'string' ? parseInstant(next) : undefined;
  if (nextMs === undefined || nextMs < intervalMs || nextMs % 1_000 !== 0)
    throw invalidField(
      'next',
      next,
      'a time in whole seconds, such as 2030-01-31T08:00:00Z',
      'is not a scheduled time',
    );
  // A future anchor would also postpone any interval that is saved later.
  return nextMs - Math.max(1, Math.ceil((nextMs - nowMs) / intervalMs)) * intervalMs;
}
