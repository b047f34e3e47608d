/** Creates, replaces and removes queue schedules. */

import { noSuch } from '../../../base/errors.ts';
import { isSameJson } from '../../../base/json/same-json.ts';
import { NO_TYPE } from '../../../jobs/placement/worker-types.ts';
import { unknownCalendar } from '../cluster/records.ts';
import { type Applied, type ApplyContext, jobNamed, refused, StaleCommand } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import type { Command } from '../model/command.ts';
import type { Refusal } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { findSchedule, scheduleAt, scheduleSummary, schedulesWithKey } from '../model/schedule-lookup.ts';
import {
  SCHEDULES_PER_KEY_MAX,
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

/** Without `runType`, removes the key's schedules of all types. Their histories go too; their runs stay in the queue. */
export function removeSchedule(
  applying: ApplyContext,
  { name, key, runType }: Extract<Command, { type: 'remove-schedule' }>,
): Applied {
  const { state } = applying;
  const queue = jobNamed(state, name);
  if (queue === undefined) return refused('not-found', noSuch('job', name));
  const { uid } = queue;
  const rows =
    runType === undefined
      ? schedulesWithKey(state, uid, key).map((id) => scheduleAt(state, uid, id) as ScheduleRow)
      : [findSchedule(state, uid, key, runType === NO_TYPE ? undefined : runType) ?? []].flat();
  for (const row of rows) deleteSchedule(applying, uid, row);
  return changed([rows.length === 0 ? 'unchanged' : 'removed']);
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
  const added = puts.filter(({ key, terms }) => findSchedule(state, uid, key, terms?.type) === undefined);
  for (const [key, same] of Map.groupBy(added, (put) => put.key)) {
    if (schedulesWithKey(state, uid, key).length + same.length <= SCHEDULES_PER_KEY_MAX) continue;
    const message = `at most ${SCHEDULES_PER_KEY_MAX} types can have a schedule with the key ${JSON.stringify(key)}: add the type to the key`;
    return { type: 'refused', code: 'conflict', message };
  }
  if ((scheduleSummary(state, uid)?.count ?? 0) + added.length <= SCHEDULES_PER_QUEUE_MAX) return undefined;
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
  const before = findSchedule(state, uid, wanted.key, wanted.terms?.type);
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
    ...(state.has(keys.schedule(uid, wanted.key)) && { variant: wanted.terms?.type ?? NO_TYPE }),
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
