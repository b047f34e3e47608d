/** The reads of one queue's schedules. A request obtains them through the backend, which checks the token's scope once. */

import type { Schedules } from '../../scheduler/leader/planning/schedules.ts';
import { jobView } from '../../scheduler/state/model/reader.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../scheduler/state/model/rows.ts';
import {
  findSchedule,
  scheduleAt,
  scheduleSummary,
  schedulesWithKey,
} from '../../scheduler/state/model/schedule-lookup.ts';
import type { ScheduleRow } from '../../scheduler/state/model/schedule-rows.ts';
import { hasTypedKeys } from '../../scheduler/state/model/typed-keys.ts';
import { type FireRange, readFires } from '../fires/read-fires.ts';
import { readScheduledTime } from '../fires/scheduled-time.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { StoredState } from '../state/stored-state.ts';
import { historyOfSchedule, listSchedules } from './list-schedules.ts';
import { listMissed, type MissedSelector, planBackfill } from './missed-schedules.ts';

export type ScheduleReads = ReturnType<typeof scheduleReads>;

export function queueScheduleReads({ reader, ofJob }: StoredState, schedules: Schedules) {
  return { of: (queue: string) => ofJob(queue, (row) => scheduleReads(reader, schedules, row)) };
}

function scheduleReads(reader: DiskReader, schedules: Schedules, queue: JobRow) {
  const summary = scheduleSummary(reader, queue.uid);
  const timesOf = (row: ScheduleRow, generation: number) =>
    historyOfSchedule(reader, schedules, queue, row).timesOf(generation);
  const timelineOf = (row: ScheduleRow) => historyOfSchedule(reader, schedules, queue, row).undecided().timeline;
  const source = { reader, uid: queue.uid, timesOf, timelineOf };
  return {
    queue: jobView(reader, queue),
    total: summary?.count ?? 0,
    isAllInheriting: summary !== undefined && summary.inheriting === summary.count,
    restoredMs: (): number => reader.get(keys.meta)?.restored?.untilMs ?? 0,
    fullSinceMs: summary?.fullSinceMs,
    hasTypedKeys: hasTypedKeys(reader),
    find: (key: string, type: string | undefined) => findSchedule(reader, queue.uid, key, type),
    withKey: (key: string) =>
      schedulesWithKey(reader, queue.uid, key).flatMap((id) => scheduleAt(reader, queue.uid, id) ?? []),
    list: (page: Parameters<typeof listSchedules>[2]) => listSchedules(reader, queue.uid, page),
    fires: (row: ScheduleRow, range: FireRange) =>
      readFires(reader, schedules, queue, range, historyOfSchedule(reader, schedules, queue, row)),
    missed: (selector: MissedSelector, limit: number) => listMissed(source, selector, limit),
    planBackfill: (selector: MissedSelector) => planBackfill(source, selector),
    /** Null selects the latest time with an outcome. */
    time: (row: ScheduleRow, askedMs: number | null) =>
      readScheduledTime(reader, schedules, queue, askedMs, historyOfSchedule(reader, schedules, queue, row)),
  };
}
