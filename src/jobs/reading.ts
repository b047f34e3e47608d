import type { Job } from './job.ts';
import type { ClockRule } from './next.ts';
import type { Pin } from './pinned-days.ts';
import type { Starting } from './starts-by.ts';

/**
 * How a job reads its schedule: stored with each of its generations, since past times are read as they were decided. Rows, commands and
 * entries of the API pass it on whole; only `Schedules` opens it.
 */
export interface Reading {
  readonly zone: string;
  readonly zoneVersion: string;
  /** What `@every` counts from. */
  readonly anchorMs: number;
  /** Absent: none. Known from level 9 on. */
  readonly exceptions?: Exceptions;
}

/** Where times are other ones than the schedule says, or do not run. */
export interface Exceptions {
  /** Versions of calendars by their names, those of all times in which the job may not run. */
  readonly calendars?: Readonly<Record<string, number>>;
  /** The business day to which the times of closed days move. Absent: they are skipped. */
  readonly movesTo?: 'next' | 'previous';
  /** Absent: the standard rule. */
  readonly clockChange?: ClockRule;
  /** Scheduled days that an earlier generation has placed. Absent: none. Known from level 10 on. */
  readonly pins?: readonly Pin[];
}

/** Out of what holds it, such as a row. The order is part of the format of rows. */
export function readingIn({ zone, zoneVersion, anchorMs, exceptions }: Reading): Reading {
  return { zone, zoneVersion, anchorMs, ...(exceptions === undefined ? {} : { exceptions }) };
}

/** What says when a job is due. */
export interface Timed extends Reading {
  readonly job: Pick<Job, 'name' | 'schedule' | 'disabled' | 'startsAtMs' | 'expiresAtMs'> & Starting;
}
