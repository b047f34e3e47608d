/** Plans queue schedules by the rules for jobs (`chain.ts`). Nothing about a schedule is kept between two entries. */

import { definedFields } from '../../../base/defined-fields.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import type { Job } from '../../../jobs/job.ts';
import { type FireSource, nextDue } from '../../../jobs/schedule/catch-up.ts';
import { inheritedFrom } from '../../../jobs/schedule/inheritance.ts';
import { nextInstant } from '../../../jobs/schedule/next.ts';
import { zoneOf } from '../../../jobs/schedule/schedule-check.ts';
import { scheduleSettingsOf } from '../../../jobs/schedule/schedule-settings.ts';
import { currentVersions } from '../../state/cluster/records.ts';
import type { State } from '../../state/core/state.ts';
import { hasFeature } from '../../state/model/feature-level.ts';
import { scheduleName } from '../../state/model/key-parts.ts';
import type { JobRow } from '../../state/model/rows.ts';
import { findSchedule, idOfSchedule, scheduleSummary } from '../../state/model/schedule-lookup.ts';
import {
  jobOfSchedule,
  type KeyedStep,
  type NextTime,
  type QueueSchedule,
  SCHEDULES_PER_ENTRY,
  type ScheduleLink,
  type SchedulePut,
  type ScheduleRow,
  type ScheduleStep,
} from '../../state/model/schedule-rows.ts';
import { isPlanOutdated } from '../../state/stores/queue-edits.ts';
import { dueTimeOf, weightOf } from '../../state/stores/schedule-store.ts';
import { delayMs, isRecentTime, planDue, undecided, utcOffsetOf } from './chain.ts';
import type { Schedules } from './schedules.ts';

export interface Planning {
  readonly schedules: Schedules;
  readonly state: State;
  readonly queue: JobRow;
  readonly nowMs: number;
}

/**
 * Plans a schedule's times up to now. If a calendar or an inherited setting has changed, the step instead ends at the
 * time of that change and opens a generation, so the result does not depend on when the leader gets to the schedule.
 */
export function planStep(planning: Planning, row: ScheduleRow): KeyedStep {
  const { state, queue, nowMs } = planning;
  const { generation, cursorMs, timing, zone } = row;
  const job = jobOfSchedule(queue.job.name, row);
  const source = sourceOf(planning, job, row);
  const isEdited = !isSameJson(row.inherited, inheritedFrom(queue, timing));
  const editedMs = isEdited ? (scheduleSummary(state, queue.uid)?.edits?.lastMs ?? 0) : 0;
  // A calendar's version is the time of its change.
  const changes = isPlanOutdated(state, queue, timing, row)
    ? [editedMs, ...Object.values(currentVersions(state, job.calendars ?? []))]
    : null;
  const untilMs = changes === null ? nowMs : Math.min(nowMs, Math.max(cursorMs, ...changes));
  const { links, restMs } = linksUntil(planning, { job, source, row }, untilMs);
  const step = (next: NextTime): KeyedStep => ({ ...idOfSchedule(row), generation, cursorMs, links, ...next });
  if (changes === null) return step(nextTime(job, { ...source, cursorMs: links.at(-1)?.lastMs ?? source.cursorMs }));
  // It stays due even if the rest is skipped, because `apply` rejects a future time from the old calendar.
  if (restMs !== null) return step({ nextMs: restMs });
  return step(open(planning, row, row, Math.max(untilMs, source.cursorMs), zone));
}

/** Plans as many puts as fit one entry. None fits if the first has so many overdue times that it must fire first. */
export function planPuts(planning: Planning, wanted: readonly QueueSchedule[]): readonly SchedulePut[] {
  const { state, queue } = planning;
  const puts = new Map<string, SchedulePut>();
  let work = 0;
  for (const schedule of wanted) {
    const { key, terms: { type } = {} } = schedule;
    const id = scheduleName({ key, variant: hasFeature(state, 'typed-keys') ? type : undefined });
    if (work >= SCHEDULES_PER_ENTRY || puts.has(id)) break;
    const row = findSchedule(state, queue.uid, key, type);
    const step = hasTiming(planning, row, schedule) ? null : planTiming(planning, schedule, row);
    if (step === undefined) break;
    puts.set(id, step === null ? schedule : { step, ...schedule });
    work += workOf(row ?? schedule, step?.links ?? []);
  }
  return [...puts.values()];
}

/** The work of applying a step, in items of a command. */
export function workOf(schedule: QueueSchedule, links: readonly ScheduleLink[]): number {
  return weightOf(schedule) * (1 + links.length);
}

/** A schedule without a time zone gets its queue's current one whenever it is saved. */
function hasTiming({ schedules, queue }: Planning, row: ScheduleRow | undefined, wanted: QueueSchedule): boolean {
  if (row === undefined || !isSameJson(row.timing, wanted.timing)) return false;
  if ((wanted.anchorMs ?? row.anchorMs) !== row.anchorMs) return false;
  if (row.timing.inherit) return true;
  const job = jobOfSchedule(queue.job.name, wanted);
  return row.zone === zoneOf(schedules.of(job), job.timezone, queue.zone);
}

/** Returns undefined if the schedule must fire its overdue times first. */
export function planTiming(
  planning: Planning,
  wanted: QueueSchedule,
  row: ScheduleRow | undefined,
): ScheduleStep | undefined {
  const { queue, nowMs } = planning;
  if (row === undefined) return openAfter(planning, wanted, row, []);
  const job = jobOfSchedule(queue.job.name, row);
  // A time that a calendar has closed since must not run just because the schedule was not replanned yet.
  const isOld = isPlanOutdated(planning.state, queue, row.timing, row);
  if (isOld && dueTimeOf(row) <= nowMs) return undefined;
  const { links, restMs } = linksUntil(planning, { job, source: sourceOf(planning, job, row), row }, nowMs);
  return restMs === null ? openAfter(planning, wanted, row, links) : undefined;
}

/** As in a job, an `@at` time within the last minute is due immediately. */
function openAfter(
  planning: Planning,
  wanted: QueueSchedule,
  row: ScheduleRow | undefined,
  links: readonly ScheduleLink[],
): ScheduleStep {
  const { schedules, queue, nowMs } = planning;
  const { generation = 0, cursorMs = 0, fires = [] } = row ?? {};
  const job = jobOfSchedule(queue.job.name, wanted);
  const schedule = schedules.of(job);
  const isRecent = schedule.type === 'at' && isRecentTime(schedule.atMs, nowMs, (links.at(-1) ?? fires.at(-1))?.lastMs);
  const fromMs = isRecent ? schedule.atMs - 1 : Math.max(nowMs, cursorMs);
  return { generation, cursorMs, links, ...open(planning, wanted, row, fromMs, queue.zone) };
}

function sourceOf({ schedules }: Planning, job: Job, row: ScheduleRow): FireSource {
  const { openedMs, cursorMs } = row;
  return undecided(schedules, { job, openedMs, ...scheduleSettingsOf(row) }, { cursorMs, startedRuns: 0 });
}

/** `restMs` is the first time up to `untilMs` that did not fit. */
function linksUntil(
  { schedules, state, queue, nowMs }: Planning,
  { job, source, row }: { readonly job: Job; readonly source: FireSource; readonly row: ScheduleRow },
  untilMs: number,
): { readonly links: readonly ScheduleLink[]; readonly restMs: number | null } {
  const { uid } = queue;
  const fullSinceMs = scheduleSummary(state, uid)?.fullSinceMs;
  const heldSinceMs = fullSinceMs === undefined ? null : Math.min(untilMs, Math.max(fullSinceMs, dueTimeOf(row)));
  const restoredUntilMs = state.meta.restored?.untilMs ?? 0;
  const planned = planDue(job, { restoredUntilMs, ...source }, untilMs, heldSinceMs);
  // One step of a schedule with a large payload must not copy it a hundred times.
  const links = planned.slice(0, Math.ceil(SCHEDULES_PER_ENTRY / weightOf(row) / 2)).map((fire): ScheduleLink => {
    if (fire.plan !== 'run') return fire.reason === 'no-target' ? { ...fire, reason: 'shed' } : fire;
    const beginsMs = fire.firstMs + delayMs(job, { ...source, cursorMs: fire.firstMs - 1 });
    const offset = utcOffsetOf(schedules, state, { uid, zone: row.zone }, fire.firstMs);
    // A run's `start_within` counts from the end of its jitter, even if that has passed.
    const isNeeded = beginsMs > nowMs || beginsMs > fire.firstMs;
    return Object.assign(isNeeded ? { beginsMs } : {}, fire, offset);
  });
  const leftMs = nextInstant(source.schedule, source.context, links.at(-1)?.lastMs ?? source.cursorMs);
  return { links, restMs: leftMs !== null && leftMs <= untilMs ? leftMs : null };
}

function open(
  { schedules, state, queue }: Planning,
  { key, timing, anchorMs }: QueueSchedule,
  before: ScheduleRow | undefined,
  fromMs: number,
  defaultZone: string,
): NextTime & Pick<ScheduleStep, 'opening'> {
  const inheriting = definedFields({ inherited: inheritedFrom(queue, timing) });
  const job = jobOfSchedule(queue.job.name, { key, timing, ...inheriting });
  const settings = schedules.readingOf(job, {
    nowMs: fromMs,
    anchorMs: anchorMs ?? before?.anchorMs,
    defaultZone,
    before: before && { ...before, job: jobOfSchedule(queue.job.name, before) },
    dropsPostponed: !hasFeature(state, 'corrected-defaults'),
  });
  return {
    opening: { fromMs, ...settings, ...inheriting },
    ...nextTime(job, schedules.sourceOf({ job, ...settings }, fromMs)),
  };
}

function nextTime(job: Job, source: FireSource): NextTime {
  return { nextMs: nextDue(source), delayMs: delayMs(job, source) || undefined };
}
