/**
 * Applies the leader's steps to queue schedules. A step continues its schedule's chain from the cursor, and enqueues the
 * runs in the same entry, so no time is lost or repeated. While the queue's backlog is full, its schedules stay due.
 */

import { definedFields } from '../../../base/defined-fields.ts';
import { MISS_REASONS } from '../../../jobs/fire.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { isHoldingAt } from '../../../jobs/pause.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { withEnqueueDefaults } from '../../../jobs/runs/enqueue-options.ts';
import { scheduleSettingsOf } from '../../../jobs/schedule/schedule-settings.ts';
import { requiredInputs } from '../../../jobs/values/inputs.ts';
import { type ApplyContext, jobRow, statusRow } from '../core/apply-context.ts';
import { countTimes } from '../history/count-statistics.ts';
import type { Command, ScheduleSteps, Target } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { isStale } from '../model/run-expiry.ts';
import { findRun } from '../model/run-lookup.ts';
import { hasEnded } from '../model/run-row.ts';
import { idOfSchedule, scheduleAt, scheduleSummary } from '../model/schedule-lookup.ts';
import type {
  KeyedStep,
  ScheduleFire,
  ScheduleLink,
  ScheduleRow,
  ScheduleStep,
  Timing,
} from '../model/schedule-rows.ts';
import { notifyMiss } from '../notifications/run-notifications.ts';
import { MISSED_BY_RESTORE, policyOf } from '../runs/admission.ts';
import { submitRun } from '../runs/apply-enqueue.ts';
import { fillOffer, takeSlot } from '../runs/fill-slots.ts';
import { isPlanOutdated } from '../stores/queue-edits.ts';
import { compactHistory } from '../stores/schedule-history.ts';
import { armSchedules, dueTimeOf, storeSchedule } from '../stores/schedule-store.ts';

/** Each check of a full backlog costs an entry, so the delay doubles until there is progress. */
export const BACKOFF_MS_MIN = 25;
const BACKOFF_MS_MAX = 5_000;
const REFUSED = { outcome: 'missed', reason: 'no-target' } as const;

/** The timer has no steps if other queues have used up the entry. */
export function onSchedulesTimer(applying: ApplyContext, id: string, { schedules, offers }: ScheduleSteps): void {
  const { state, loggedMs, events } = applying;
  const [uid] = partsOfRun(id);
  const summary = scheduleSummary(state, uid);
  if (summary === undefined) return;
  const steps = schedules?.[id];
  if (steps === undefined) return void events.push({ type: 'later', id, atMs: summary.timerMs });
  const offer = offers?.find((one) => one.uid === uid);
  const { applied, isFull } = applySteps(applying, uid, steps, offer && fillOffer(applying, offer));
  const doubledMs = Math.min(BACKOFF_MS_MAX, 2 * (summary.backoffMs ?? BACKOFF_MS_MIN));
  armSchedules(applying, uid, {
    fullSinceMs: summary.fullSinceMs ?? (isFull ? loggedMs : undefined),
    backoffMs: applied === 0 ? doubledMs : isFull ? BACKOFF_MS_MIN : undefined,
  });
}

export function replanSchedules(
  applying: ApplyContext,
  { uid, steps, planned }: Extract<Command, { type: 'replan-schedules' }>,
): void {
  const { state } = applying;
  const summary = scheduleSummary(state, uid);
  if (summary === undefined) return;
  if (planned !== undefined) {
    const used = Object.entries(planned.calendars).filter(([name]) => Object.hasOwn(summary.calendars, name));
    const calendars = { ...summary.calendars, ...Object.fromEntries(used) };
    state.put(keys.schedules(uid), { ...summary, ...planned, calendars });
  }
  applySteps(applying, uid, steps);
  armSchedules(applying, uid);
}

function applySteps(
  applying: ApplyContext,
  uid: string,
  steps: readonly KeyedStep[],
  freeSlots: Target[] = [],
): { readonly applied: number; readonly isFull: boolean } {
  const { state } = applying;
  const queue = jobRow(state, uid) as JobRow;
  const recorded: ScheduleFire[] = [];
  let [applied, isFull] = [0, false];
  for (const step of steps) {
    const row = scheduleAt(state, uid, step);
    if (row === undefined || !isCurrent(applying, queue, row, step, row.timing)) continue;
    const fires: ScheduleFire[] = [];
    for (const link of step.links) {
      const fire = fireLink(applying, queue, row, link, fires, freeSlots);
      if (fire === undefined) break;
      fires.push(fire);
    }
    const held = step.links[fires.length];
    isFull = held !== undefined;
    // A schedule that has enqueued nothing keeps its place at the front.
    if (isFull && fires.every(({ run }) => run === undefined)) break;
    const next = held === undefined ? step : { nextMs: held.firstMs };
    storeSchedule(state, uid, row, advance(applying, uid, row, fires, next));
    recorded.push(...fires);
    applied += 1;
    if (isFull) break;
  }
  reportMisses(applying, queue, recorded);
  return { applied, isFull };
}

/** Whether the step continues the schedule's chain, and leaves no future time that was planned with old settings. */
export function isCurrent(
  { state, loggedMs }: ApplyContext,
  queue: JobRow,
  row: ScheduleRow | undefined,
  step: ScheduleStep,
  timing: Timing,
): boolean {
  if (step.generation !== (row?.generation ?? 0) || step.cursorMs !== (row?.cursorMs ?? 0)) return false;
  return dueTimeOf(step) <= loggedMs || !isPlanOutdated(state, queue, timing, step.opening ?? row);
}

function holdsRuns({ state }: ApplyContext, { uid, job }: JobRow, atMs: number): boolean {
  return job.onPause === 'hold' || isHoldingAt(statusRow(state, uid).paused, atMs);
}

/** Returns the link's outcome, after enqueueing its run if it has one; undefined if the backlog is full. */
export function fireLink(
  applying: ApplyContext,
  queue: JobRow,
  row: ScheduleRow,
  link: ScheduleLink,
  earlierInStep: readonly ScheduleFire[],
  freeSlots: Target[] = [],
): ScheduleFire | undefined {
  const { generation } = row;
  const { firstMs, lastMs, count, plan, reason } = link;
  const fire = (end: Pick<ScheduleFire, 'outcome' | 'reason' | 'run'>): ScheduleFire => {
    return { generation, firstMs, lastMs, count, ...end };
  };
  if (plan !== 'run') return fire({ outcome: plan, reason });
  if (firstMs <= (applying.state.meta.restored?.untilMs ?? 0)) return fire(MISSED_BY_RESTORE.decision);
  // As with a parent's trigger, the leader's plan has not covered the job's own policy.
  const excluded = policyOf(applying, queue, { cause: CAUSE.parent, scheduledAtMs: firstMs });
  if (excluded !== undefined && !(excluded.reason === 'paused' && holdsRuns(applying, queue, firstMs)))
    return fire(excluded);
  // An edit has made the job require what a schedule cannot supply.
  if (queue.job.approveWithinMs !== null || requiredInputs(queue.job.inputs).length > 0) return fire(REFUSED);
  const previousId = queue.job.concurrency === 'forbid' ? lastRunOf(row, earlierInStep) : undefined;
  const previous = previousId === undefined ? undefined : findRun(applying.state, previousId);
  if (previous !== undefined && !hasEnded(previous) && !isStale(previous, applying.loggedMs))
    return fire({ outcome: 'skipped', reason: 'overlap' });
  // Unlike a backfill, the run was due at its time, even if it is enqueued late.
  const due = { ...link, dueMs: link.beginsMs ?? firstMs };
  const outcome = enqueueTime(applying, queue, row, due, takeSlot(applying.state, queue, row, freeSlots));
  if (outcome.type === 'run') return fire({ outcome: 'ran', reason: '', run: outcome.run.id });
  return outcome.code === 'overloaded' ? undefined : fire(REFUSED);
}

/** Undefined without `inherit`. A schedule that has just opted in has its last run only in its history. */
function lastRunOf({ timing, lastRun, fires }: ScheduleRow, added: readonly ScheduleFire[]): string | undefined {
  if (timing.inherit !== true) return undefined;
  return added.findLast(({ run }) => run)?.run ?? lastRun ?? fires.findLast(({ run }) => run)?.run;
}

/** Returns the row with the fires recorded, and in a new generation if the step opens one. */
export function advance(
  applying: ApplyContext,
  uid: string,
  row: ScheduleRow,
  added: readonly ScheduleFire[],
  { nextMs, delayMs, opening }: Pick<ScheduleStep, 'nextMs' | 'delayMs' | 'opening'>,
): ScheduleRow {
  const { generation, timing, earlier = [], droppedUntilMs, droppedMisses, droppedTimes } = row;
  for (const fire of added) {
    applying.events.push({ type: 'schedule-fired', uid, ...idOfSchedule(row), ...fire });
    countTimes(applying, uid, fire);
  }
  const history = compactHistory(applying, {
    fires: [...row.fires, ...added],
    earlier: opening ? [...earlier, { generation, schedule: timing.schedule, ...scheduleSettingsOf(row) }] : earlier,
    droppedMisses,
    droppedTimes,
    droppedUntilMs,
  });
  const moved = Object.assign({}, row, history, { nextMs, delayMs, cursorMs: added.at(-1)?.lastMs ?? row.cursorMs });
  const lastRun = lastRunOf(row, added);
  if (lastRun !== undefined) Object.assign(moved, { lastRun });
  if (opening === undefined) return moved;
  const { exceptions: _exceptions, inherited: _inherited, ...kept } = moved;
  const { fromMs, ...settings } = opening;
  return { ...kept, ...settings, generation: applying.index, openedMs: fromMs, cursorMs: fromMs };
}

export function enqueueTime(
  applying: ApplyContext,
  queue: JobRow,
  { key, change, terms: options }: ScheduleRow,
  { firstMs, beginsMs, offsetMs, dueMs }: Pick<ScheduleLink, 'firstMs' | 'beginsMs' | 'offsetMs'> & { dueMs?: number },
  targets: readonly Target[] = [],
): ReturnType<typeof submitRun> {
  // The queue's default key would merge the runs of different schedules.
  const defaults = { priority: queue.job.priority, key: '', delayMs: null };
  return submitRun(applying, queue, {
    targets,
    schedule: key,
    scheduledAtMs: firstMs,
    terms: withEnqueueDefaults(defaults, beginsMs === undefined ? options : { atMs: beginsMs, ...options }),
    ...definedFields({ change, offsetMs, dueMs }),
  });
}

/** One notification for each reason, however many schedules have missed a time. */
export function reportMisses(applying: ApplyContext, queue: JobRow, fires: readonly ScheduleFire[]): void {
  for (const reason of MISS_REASONS) {
    const missed = fires.filter((fire) => fire.reason === reason);
    const count = missed.reduce((sum, fire) => sum + fire.count, 0);
    const lastMs = Math.max(...missed.map((fire) => fire.lastMs));
    if (count > 0) notifyMiss(applying, queue, { lastMs, count, reason }, applying.state.meta.messages?.next ?? 0);
  }
}
