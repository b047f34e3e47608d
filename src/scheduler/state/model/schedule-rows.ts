/**
 * Queue schedules: keyed schedules that enqueue runs of one job. Each is a single row, with its cursor and history.
 * Schedules of different run types may have the same key (`schedule-lookup.ts`).
 *
 *   schedule/<uid>/<key> ──► schedules-due/<uid> ──earliest──► one timer of the job ──► end-delays, with the leader's steps
 */

import type { Attributed } from '../../../jobs/caller.ts';
import { fullJob, type Job } from '../../../jobs/job.ts';
import type { RunOverrides } from '../../../jobs/run.ts';
import type { EnqueueOptions, RunOptions } from '../../../jobs/runs/enqueue-options.ts';
import type { PlannedFire } from '../../../jobs/schedule/catch-up.ts';
import type { Inherited } from '../../../jobs/schedule/inheritance.ts';
import type { ScheduleSettings } from '../../../jobs/schedule/schedule-settings.ts';
import type { ScheduleId } from './key-parts.ts';
import type { FireRow } from './rows.ts';
import type { BackfillProgress, MissedDay } from './schedule-misses.ts';
import type { MissView } from './views.ts';

export const SCHEDULES_PER_ENTRY = 200;
export const SCHEDULES_PER_QUEUE_MAX = 10_000_000;
/** One entry removes the schedules of all types that have a key. */
export const SCHEDULES_PER_KEY_MAX = 100;

/** The job fields that a schedule can set. */
export const TIMING_FIELDS = [
  'schedule',
  'timezone',
  'calendars',
  'onClosed',
  'clockChange',
  'jitterMs',
  'startsAtMs',
  'expiresAtMs',
  'catchUp',
  'catchUpWithinMs',
] as const satisfies readonly (keyof Job)[];

export type Timing = Pick<Job, 'schedule'> &
  Partial<Pick<Job, (typeof TIMING_FIELDS)[number]>> & { readonly inherit?: true };

export interface Inheriting {
  /** The queue's settings with which the generation was planned. Only with `inherit`. */
  readonly inherited?: Inherited;
}

export interface QueueSchedule {
  readonly key: string;
  readonly timing: Timing;
  /** In a request, it replaces the origin of `@every`. */
  readonly anchorMs?: number;
  /** Never has a stored payload. */
  readonly change?: RunOverrides;
  readonly terms?: RunOptions & Pick<EnqueueOptions, 'priority' | 'concurrencyKey'>;
}

export interface NextTime {
  readonly nextMs: number | null;
  /** The jitter of that time. Absent if 0. */
  readonly delayMs?: number | undefined;
}

/** `schedule/<uid>/<escaped key>[ <escaped variant>]`. `by` is the last editor. */
export interface ScheduleRow
  extends Omit<QueueSchedule, 'anchorMs'>,
    Pick<ScheduleId, 'variant'>,
    ScheduleSettings,
    Inheriting,
    NextTime,
    Attributed {
  readonly type: 'schedule';
  readonly createdMs: number;
  /** The index of the entry that last changed its timing or calendar versions, so a recreated key never repeats it. */
  readonly generation: number;
  readonly openedMs: number;
  /** Every scheduled time up to here is accounted for. */
  readonly cursorMs: number;
  /** Only with `inherit`. The history may forget a run that is still active. */
  readonly lastRun?: string;
  /** Oldest first. */
  readonly fires: readonly ScheduleFire[];
  /** The closed generations that still have fires. */
  readonly earlier?: readonly ClosedGeneration[] | undefined;
  /** The last time that retention has removed from `fires`. */
  readonly droppedUntilMs?: number | undefined;
  /** How many of the removed times were missed and not backfilled. */
  readonly droppedMisses?: number | undefined;
  /** How many times have left the history since a run first got a `HistoryPosition`. */
  readonly droppedTimes?: number | undefined;
  /** It has misses, and they are in the queue's `missedDays`. */
  readonly isTallied?: true | undefined;
}

/** An enqueued time is stored as `ran`, and corrected if its run never starts. */
export interface ScheduleFire
  extends Pick<FireRow, 'generation' | 'firstMs' | 'lastMs' | 'count' | 'outcome' | 'reason' | 'isMadeUp'> {
  /** The run of a single time, until that is merged into a range. */
  readonly run?: string;
}

export interface ClosedGeneration extends ScheduleSettings {
  readonly generation: number;
  readonly schedule: string;
}

/** The time zone data and calendar versions with which all of a queue's schedules have been planned. */
export interface PlannedWith {
  readonly zoneVersion: string;
  readonly calendars: Readonly<Record<string, number>>;
  /** How many of the queue's `edits` they reflect. */
  readonly plannedEdits?: number;
}

/** `schedules/<uid>`: exists while the job has schedules. */
export interface SchedulesRow extends PlannedWith {
  readonly type: 'schedules';
  readonly count: number;
  /** How many schedules have `inherit`. Absent if none. */
  readonly inheriting?: number;
  /** The schedules are being converted to feature level 18: they get the DST rule, and with `inherit` also that flag. */
  readonly migration?: 'inherit' | 'dst';
  /** The edits of settings that schedules inherit. */
  readonly edits?: { readonly count: number; readonly lastMs: number };
  /** How many schedules use each calendar. */
  readonly calendarUses: Readonly<Record<string, number>>;
  readonly timerMs: number | null;
  /** The latest misses that were stored before level 13, and are not in `missedDays`. */
  readonly missed?: MissView | undefined;
  /** The missed times that have not been backfilled, oldest first. */
  readonly missedDays?: readonly MissedDay[] | undefined;
  /** Since when a full backlog has held back due schedules. Absent once none is due. */
  readonly fullSinceMs?: number | undefined;
  /** The timer's current backoff, while it makes no progress. */
  readonly backoffMs?: number | undefined;
}

export interface ScheduleLink extends PlannedFire {
  /** Delays the run until its jitter ends, if the generation closes before then. */
  readonly beginsMs?: number;
  /** The UTC offset of the schedule's zone, if the queue has children. */
  readonly offsetMs?: number;
}

/** The leader's plan for one schedule. It applies only to the generation and cursor that the leader saw. */
export interface ScheduleStep extends NextTime {
  /** 0 for a new schedule, as is the cursor. */
  readonly generation: number;
  readonly cursorMs: number;
  readonly links: readonly ScheduleLink[];
  /** Starts a generation after the links. */
  readonly opening?: ScheduleSettings & Inheriting & { readonly fromMs: number };
}

export type KeyedStep = ScheduleStep & ScheduleId;

/** It has no `step` if its timing is unchanged. */
export type SchedulePut = QueueSchedule & { readonly step?: ScheduleStep };

export type ScheduleOutcome = 'created' | 'updated' | 'unchanged' | 'removed';

export interface SchedulesChanged {
  readonly type: 'schedules';
  /** In request order. Schedules that did not fit into the entry have no outcome. */
  readonly outcomes: readonly ScheduleOutcome[];
  readonly backfill?: BackfillProgress;
}

/** Returns a job with the same scheduled times. Its name spreads jitter and `H` over the keys. */
export function jobOfSchedule(
  queue: string,
  { key, timing, inherited }: Pick<ScheduleRow, 'key' | 'timing' | 'inherited'>,
): Job {
  const { inherit: _inherit, ...own } = timing;
  return fullJob({ name: `${queue}/${key}`, ...inherited, ...own });
}

export function calendarsOfSchedule({ timing, inherited }: ScheduleRow): readonly string[] {
  return timing.calendars ?? inherited?.calendars ?? [];
}
