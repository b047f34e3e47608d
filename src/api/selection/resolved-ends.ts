/** Responses to writes say how the ends of their selection were read, since that depends on the job's time zone. */
import { optional, time } from '../../base/json/shape.ts';
import { DAY_MS } from '../../base/time-units.ts';
import { dayNumberOf } from '../../jobs/schedule/time/civil-date.ts';
import { writeInstantIn } from '../../jobs/schedule/time/instant.ts';
import type { ZoneTable } from '../../jobs/schedule/time/zone.ts';

export const RESOLVED_UNTIL = {
  resolved_until: optional(time('with `until`: the last selected instant, in the time zone in which it was read')),
};

export const RESOLVED_DUE_UNTIL = { resolved_due_until: optional(time('the same for `due_until`')) };

export function writeResolvedEnd(untilMs: number | null | undefined, zone: ZoneTable): string | undefined {
  // Milliseconds since 1970 can exceed the years of RFC 3339.
  return typeof untilMs === 'number' ? writeInstantIn(Math.min(untilMs, LATEST_MS), zone) : undefined;
}

const LATEST_MS = dayNumberOf(9999, 12) * DAY_MS;
