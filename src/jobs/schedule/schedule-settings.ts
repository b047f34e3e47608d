import type { Job } from '../job.ts';
import type { TriggerFields } from '../triggers.ts';
import type { DstRule } from './next.ts';
import type { Pin } from './pinned-days.ts';
import type { PostponedRun } from './postponed-runs.ts';

/**
 * The settings that determine how a job's schedule is interpreted. They are stored with each version of the schedule (a
 * generation), so that past times are always computed as they were originally. Only the leader's `schedules.ts`
 * interprets them; rows, commands and the API treat them as opaque.
 */
export interface ScheduleSettings {
  readonly zone: string;
  readonly zoneVersion: string;
  /** The origin of `@every` intervals. */
  readonly anchorMs: number;
  /** Calendar and DST settings. */
  readonly exceptions?: ScheduleExceptions;
}

export interface ScheduleExceptions {
  /** The version of each calendar that closes times for the job, by calendar name. */
  readonly calendars?: Readonly<Record<string, number>>;
  /** The business day to which times on closed days move. If absent, they are skipped. */
  readonly movesTo?: 'next' | 'previous';
  /** If absent, the default DST rule applies. */
  readonly clockChange?: DstRule;
  /** Days that keep running when they did before a calendar change (`pinned-days.ts`). */
  readonly pins?: readonly Pin[];
  /** Runs of an earlier schedule that were still postponed when it was edited. From feature level 18. */
  readonly postponed?: readonly PostponedRun[];
}

/** Extracts the settings from a larger object such as a row. The property order is part of the row format. */
export function scheduleSettingsOf({ zone, zoneVersion, anchorMs, exceptions }: ScheduleSettings): ScheduleSettings {
  return { zone, zoneVersion, anchorMs, ...(exceptions === undefined ? {} : { exceptions }) };
}

export interface ScheduledJob extends ScheduleSettings {
  readonly job: Pick<Job, 'name' | 'schedule' | 'disabled' | 'startsAtMs' | 'expiresAtMs'> & TriggerFields;
}
