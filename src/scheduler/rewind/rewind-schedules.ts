/** Forgets the outcomes of scheduled times in the false future, and plans jobs and queue schedules from the present. */

import { nextDue, type ScheduleInContext } from '../../jobs/schedule/catch-up.ts';
import { countInstants, previousInstant } from '../../jobs/schedule/next.ts';
import { delayMs, undecided } from '../leader/planning/chain.ts';
import type { Schedules } from '../leader/planning/schedules.ts';
import { jobRow, moveDue, patchStatus, statusRow, type Writing } from '../state/core/apply-context.ts';
import { newestFire } from '../state/history/fires.ts';
import { keys } from '../state/model/row-keys.ts';
import type { JobRow } from '../state/model/rows.ts';
import { jobOfSchedule, type ScheduleFire, type ScheduleRow } from '../state/model/schedule-rows.ts';
import { addCheck, takeChecks } from '../state/notifications/checks.ts';
import { storeSchedule } from '../state/stores/schedule-store.ts';
import type { FalseFuture } from './false-future.ts';
import { type ForgottenTimes, rewindStatistics } from './rewind-statistics.ts';

export interface Rewinding extends Writing {
  readonly future: FalseFuture;
  readonly schedules: Schedules;
}

export function rewindJob(rewinding: Rewinding, before: JobRow): void {
  const { state, future, schedules } = rewinding;
  const { nowMs } = future;
  const { uid } = before;
  const row = future.rewound(before);
  state.put(keys.job(uid), row);
  rewindStatistics(state, future, uid, rewindFires(rewinding, before));
  // A scheduled time gets its SLA deadlines again when it comes.
  for (const check of takeChecks(state, uid, ({ nominalMs }) => nominalMs > nowMs))
    if (check.what === 'summary' || check.what === 'waiting')
      addCheck(state, uid, { ...check, nominalMs: nowMs, atMs: future.deadline(check.atMs) });
  const { cursorMs: decidedMs, startedRuns, nextMs: dueMs } = statusRow(state, uid);
  if (decidedMs <= nowMs) return;
  const cursorMs = cursorAt(schedules.sourceOf(row, 0), row.openedMs, nowMs);
  const nextMs = nextDue(undecided(schedules, row, { cursorMs, startedRuns }));
  patchStatus(state, uid, { cursorMs, nextMs });
  moveDue(rewinding, uid, dueMs, nextMs);
}

function rewindFires({ state, future: { nowMs }, schedules }: Rewinding, row: JobRow): readonly ForgottenTimes[] {
  const { uid } = row;
  const forgotten: ForgottenTimes[] = [];
  let head = newestFire(state, uid);
  for (; head !== undefined && head.firstMs > nowMs; head = newestFire(state, uid)) {
    forgotten.push(head);
    state.delete(keys.fire(uid, head.firstMs));
    patchStatus(state, uid, { fireHead: head.older, ...(head.older === null && { fireTail: null }) });
    if (newestFire(state, uid)?.generation !== head.generation) state.delete(keys.generation(uid, head.generation));
  }
  if (head === undefined) return forgotten;
  const kept =
    head.isTrigger === true
      ? { ...head, lastMs: Math.min(head.lastMs, nowMs) }
      : truncated(head, schedules.timesOf(state, row, head.generation), nowMs);
  state.put(keys.fire(uid, head.firstMs), { ...kept, newer: null });
  return [...forgotten, { ...head, count: head.count - kept.count }];
}

export function rewindQueueSchedule({ state, future, schedules }: Rewinding, uid: string, before: ScheduleRow): void {
  const { nowMs } = future;
  const queue = jobRow(state, uid);
  if (queue === undefined || before.cursorMs <= nowMs) return;
  const job = jobOfSchedule(queue.job.name, before);
  const fires = before.fires
    .filter(({ firstMs }) => firstMs <= nowMs)
    .map((fire) => {
      const closed = before.earlier?.find(({ generation }) => generation === fire.generation);
      const timed = { ...(closed ?? before), job: { ...job, schedule: closed?.schedule ?? job.schedule } };
      return truncated(fire, schedules.sourceOf(timed, 0), nowMs);
    });
  const forgotten = before.fires.map((fire, at) => ({ ...fire, count: fire.count - (fires[at]?.count ?? 0) }));
  rewindStatistics(state, future, uid, forgotten);
  const row = future.rewound({ ...before, fires });
  const cursorMs = cursorAt(schedules.sourceOf({ ...row, job }, 0), row.openedMs, nowMs);
  const source = undecided(schedules, { ...row, job }, { cursorMs, startedRuns: 0 });
  storeSchedule(state, uid, before, {
    ...row,
    cursorMs,
    nextMs: nextDue(source),
    delayMs: delayMs(job, source) || undefined,
  });
}

/** A cron cursor between two scheduled times would count the nearer one as done (`decidedUntilMs`). */
function cursorAt({ schedule, context }: ScheduleInContext, openedMs: number, nowMs: number): number {
  return schedule.type === 'cron' ? Math.max(openedMs, previousInstant(schedule, context, nowMs) ?? 0) : nowMs;
}

function truncated<Fire extends ScheduleFire>(
  fire: Fire,
  times: ReturnType<Schedules['timesOf']>,
  nowMs: number,
): Fire {
  if (fire.lastMs <= nowMs) return fire;
  const later = countInstants(times.schedule, times.context, fire.firstMs, nowMs);
  return { ...fire, lastMs: later.lastMs ?? fire.firstMs, count: 1 + later.count };
}
