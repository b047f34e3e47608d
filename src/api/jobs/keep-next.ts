/** `keep_next`: an `@every` interval continues from the `next` of a saved job or queue schedule. */
import { levelOf } from '../../base/features.ts';
import type { Json } from '../../jobs/job.ts';
import { unanchoredIntervalMs } from '../../jobs/schedule/schedule.ts';
import { parseInstant } from '../../jobs/schedule/time/instant.ts';
import { invalidField } from '../query.ts';
import { type ApiContext, hasFeatureLevel, untilLevel } from '../request.ts';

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

/** Empty if the cluster can store anchors. */
export async function anchorWarnings(context: ApiContext): Promise<readonly string[]> {
  const level = levelOf('kept-intervals');
  if (await hasFeatureLevel(context, level)) return [];
  return [`a new @every interval counts from now, and cannot keep its next time ${untilLevel(context, level)}`];
}
