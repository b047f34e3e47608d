import { hashKey } from '../../src/jobs/ids.ts';
import type { CAUSE, Cause } from '../../src/jobs/run.ts';

/** The ID of an unscheduled run, in the form that rows stored before level 10 have. */
export function hashedRunId(uid: string, cause: Exclude<Cause, typeof CAUSE.schedule>, key: string): string {
  return `${uid}-${cause}${hashKey(key)}`;
}
