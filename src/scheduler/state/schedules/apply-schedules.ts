/** Creates, replaces and removes queue schedules. */

import { noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { unknownCalendar } from '../cluster/records.ts';
import { type Applied, type ApplyContext, jobNamed, refused, StaleCommand } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { Command } from '../model/command.ts';
import type { Refusal } from '../model/intent.ts';
import type { JobRow } from '../model/rows.ts';
import { findSchedule, scheduleSummary } from '../model/schedule-lookup.ts';
import {
  SCHEDULES_PER_QUEUE_MAX,
  type ScheduleFire,
  type ScheduleOutcome,
  type SchedulePut,
  type ScheduleRow,
  type ScheduleStep,
} from '../model/schedule-rows.ts';
import { armSchedules, deleteSchedule, storeSchedule } from '../stores/schedule-store.ts';
import { approvalRefusal } from '../workflows/approvals.ts';
import { advance, fireLink, isCurrent, reportMisses } from './fire-schedules.ts';

type PutSchedules = Extract<Command, { type: 'put-schedules' }>;

/** Stops before a schedule that has fired or changed since the leader planned it. */
export function putSchedules(applying: ApplyContext, command: PutSchedules): Applied {
  const { state } = applying;
  const queue = jobNamed(state, command.name);
  if (queue?.uid !== command.uid) throw new StaleCommand();
  const refusal = refusalOf(state, queue, command);
  if (refusal !== undefined) return { result: refusal, answer: refusal };
  const outcomes: ScheduleOutcome[] = [];
  const recorded: ScheduleFire[] = [];
  for (const put of command.puts) {
    const outcome = putSchedule(applying, queue, put, recorded);
    if (outcome === undefined && outcomes.length === 0) throw new StaleCommand();
    if (outcome === undefined) break;
    outcomes.push(outcome);
  }
  reportMisses(applying, queue, recorded);
  armSchedules(applying, queue.uid);
  return changed(outcomes);
}

/** Its history is removed with it. Its runs stay in the queue. */
export function removeSchedule(applying: ApplyContext, name: string, key: string): Applied {
  const queue = jobNamed(applying.state, name);
  if (queue === undefined) return refused('not-found', noSuch('job', name));
  const row = findSchedule(applying.state, queue.uid, key);
  if (row !== undefined) deleteSchedule(applying, queue.uid, row);
  return changed([row === undefined ? 'unchanged' : 'removed']);
}

function refusalOf(state: State, queue: JobRow, { name, uid, puts, checkedIndex }: PutSchedules): Refusal | undefined {
  if (checkedIndex !== undefined && checkedIndex !== queue.modifiedIndex)
    return { type: 'refused', code: 'conflict', message: `job '${name}' has changed since the request was validated` };
  if (queue.job.approveWithinMs !== null) return approvalRefusal(queue, undefined);
  if (queue.job.ephemeral)
    return {
      type: 'refused',
      code: 'conflict',
      message: `job '${name}' is ephemeral, so its first success would delete it`,
    };
  const calendars = puts.flatMap(({ timing }) => timing.calendars ?? []);
  const unknown = unknownCalendar(state, { calendars, blackout: null });
  if (unknown !== undefined) return { type: 'refused', code: 'invalid', message: unknown, field: 'calendars' };
  const added = puts.filter(({ key }) => findSchedule(state, uid, key) === undefined).length;
  if ((scheduleSummary(state, uid)?.count ?? 0) + added <= SCHEDULES_PER_QUEUE_MAX) return undefined;
  const message = `queue '${name}' may have at most ${SCHEDULES_PER_QUEUE_MAX} schedules: remove some, or use another queue`;
  return { type: 'refused', code: 'overloaded', message };
}

/** Adds the closed generation's last fires to `recorded`. Returns undefined, without a change, if the put is stale. */
export function putSchedule(
  applying: ApplyContext,
  queue: JobRow,
  { step, ...wanted }: SchedulePut,
  recorded: ScheduleFire[],
): ScheduleOutcome | undefined {
  const { state, signature, loggedMs, index } = applying;
  const { uid } = queue;
  const before = findSchedule(state, uid, wanted.key);
  const replace = ({ change: _change, terms: _terms, by: _by, lastRun, ...kept }: ScheduleRow): ScheduleOutcome => {
    storeSchedule(state, uid, before, {
      ...kept,
      ...(wanted.timing.inherit && lastRun !== undefined && { lastRun }),
      ...wanted,
      ...signature,
    });
    return 'updated';
  };
  const keepsZone = step === undefined || step.opening?.zone === before?.zone;
  const keepsAnchor = wanted.anchorMs === undefined || wanted.anchorMs === before?.anchorMs;
  if (before !== undefined && keepsZone && keepsAnchor && isSameJson(before.timing, wanted.timing)) {
    const isSame = isSameJson(before.change, wanted.change) && isSameJson(before.terms, wanted.terms);
    return isSame ? 'unchanged' : replace(before);
  }
  if (step?.opening === undefined || !isCurrent(applying, queue, before, step, wanted.timing)) return undefined;
  if (before !== undefined) {
    const fires = closeGeneration(applying, queue, before, step);
    recorded.push(...fires);
    return replace(advance(applying, uid, before, fires, step));
  }
  const { fromMs, ...settings } = step.opening;
  storeSchedule(state, uid, undefined, {
    type: 'schedule',
    createdMs: loggedMs,
    generation: index,
    openedMs: fromMs,
    cursorMs: fromMs,
    nextMs: step.nextMs,
    delayMs: step.delayMs,
    fires: [],
    ...settings,
    ...wanted,
    ...signature,
  });
  return 'created';
}

/** The overdue times of the old timing are not the caller's runs, and cannot wait for room in the backlog. */
function closeGeneration(applying: ApplyContext, queue: JobRow, row: ScheduleRow, step: ScheduleStep): ScheduleFire[] {
  const own = { ...applying, signature: {}, cap: undefined };
  const { generation } = row;
  const fires: ScheduleFire[] = [];
  for (const link of step.links) {
    const { firstMs, lastMs, count } = link;
    const fire = fireLink(own, queue, row, link, fires);
    fires.push(fire ?? { generation, firstMs, lastMs, count, outcome: 'missed', reason: 'shed' });
  }
  return fires;
}

function changed(outcomes: readonly ScheduleOutcome[]): Applied {
  const result = { type: 'schedules', outcomes } as const;
  return { result, answer: result };
}
