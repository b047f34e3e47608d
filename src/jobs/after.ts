/** Dkron's `@after 2030-01-31T09:30:00Z <PT2H`: run once, up to two hours late. It maps to `@at` and `catch_up`. */
import { parseInstant } from './instant.ts';
import type { Job } from './job.ts';

/** Converts Dkron's `@after <time> <grace period>` to `@at` with `catch_up`. Returns undefined for any other text. */
export function readAfter(schedule: string): Pick<Job, 'schedule' | 'catchUp' | 'catchUpWithinMs'> | undefined {
  const [, time = '', grace = ''] = /^\s*@after\s+(\S+)\s+<?(\S+)\s*$/i.exec(schedule) ?? [];
  const catchUpWithinMs = readPeriod(grace);
  if (parseInstant(time) === undefined || catchUpWithinMs === undefined) return undefined;
  const late = catchUpWithinMs > 0 ? ({ catchUp: 'all', catchUpWithinMs } as const) : LATE_NEVER;
  return { schedule: `@at ${time}`, ...late };
}

const LATE_NEVER = { catchUp: 'none', catchUpWithinMs: null } as const;

/** Parses an ISO 8601 duration such as `PT2H` into milliseconds. */
function readPeriod(text: string): number | undefined {
  const [found, ...numbers] =
    /^P(?=\d|T\d)(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/i.exec(text) ?? [];
  if (found === undefined) return undefined;
  const units = [604_800_000, 86_400_000, 3_600_000, 60_000, 1_000];
  return numbers.reduce((total, number, place) => total + Number(number ?? 0) * (units[place] ?? 0), 0);
}
