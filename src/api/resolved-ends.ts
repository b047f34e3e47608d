/** Responses to writes say how the ends of their selection were read, since that depends on the job's time zone. */
import { optional, time } from '../base/json/shape.ts';
import { DAY_MS } from '../base/time-units.ts';
import { dayNumberOf } from '../jobs/schedule/time/civil-date.ts';
import { writeInstant } from '../jobs/schedule/time/instant.ts';

export const RESOLVED_UNTIL = {
  resolved_until: optional(time('with `until`: the last selected instant')),
};

export const RESOLVED_DUE_UNTIL = { resolved_due_until: optional(time('the same for `due_until`')) };

export function writeResolvedEnd(untilMs: number | null | undefined): string | undefined {
  // Milliseconds since 1970 can exceed the years of RFC 3339.
  return typeof untilMs === 'number' ? writeInstant(Math.min(untilMs, LATEST_MS)) : undefined;
}

const LATEST_MS = dayNumberOf(9999, 12) * DAY_MS;
