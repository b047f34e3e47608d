/** Invariants of queue schedules: their due index, summary and timer. */
import { NO_TYPE } from '../../jobs/placement/worker-types.ts';
import { scheduleName } from '../state/model/key-parts.ts';
import { keys } from '../state/model/row-keys.ts';
import { NEVER_MS } from '../state/model/rows.ts';
import { partsOfTimer } from '../state/model/run-index.ts';
import type { ScheduleRow, SchedulesRow } from '../state/model/schedule-rows.ts';
import { calendarsOfSchedule } from '../state/model/schedule-rows.ts';
import { timerId } from '../state/model/timer-kinds.ts';
import { dueEntry, dueTimeOf } from '../state/stores/schedule-store.ts';
import { countCalendarUse } from './cluster-checks.ts';
import type { Checks, Inspection } from './inspection.ts';

export const SCHEDULE_CHECKS = { schedule: checkSchedule, schedules: checkSummary } satisfies Checks;

function checkSchedule(inspection: Inspection, row: ScheduleRow, uid: string): void {
  const { fires, cursorMs, timing } = row;
  const isOrdered = fires.every(({ lastMs }, index) => lastMs < (fires[index + 1]?.firstMs ?? cursorMs + 1));
  inspection.expect(isOrdered && cursorMs < dueTimeOf(row), 'has times that are out of order');
  inspection.expectEntry(keys.schedulesDue(uid), dueEntry(row));
  if (row.variant !== undefined) {
    inspection.expectEntry(keys.scheduleVariants(uid), scheduleName(row));
    const plain = inspection.get(keys.schedule(uid, row.key));
    const isOnlyOne = plain === undefined || plain.terms?.type !== row.terms?.type;
    inspection.expect(
      isOnlyOne && row.variant === (row.terms?.type ?? NO_TYPE),
      'is not the one schedule of its key and type',
    );
  }
  if (!inspection.hasJob(uid)) return;
  inspection.count(keys.schedules(uid), 'schedules');
  if (timing.inherit) inspection.count(keys.schedules(uid), 'inheriting schedules');
  for (const name of calendarsOfSchedule(row)) inspection.count(keys.schedules(uid), `uses of calendar ${name}`);
}

function checkSummary(inspection: Inspection, summary: SchedulesRow, uid: string): void {
  const { count, calendarUses, timerMs, backoffMs = 0 } = summary;
  inspection.count(keys.meta, 'queues with schedules');
  inspection.claim('schedules', count);
  inspection.claim('inheriting schedules', summary.inheriting ?? 0);
  for (const [name, uses] of Object.entries(calendarUses)) {
    inspection.claim(`uses of calendar ${name}`, uses);
    countCalendarUse(inspection, name);
  }
  inspection.expectTimer(timerId('schedules', uid), timerMs);
  const first = inspection.firstEntry(keys.schedulesDue(uid));
  if (first === undefined) return inspection.report('has no schedule in its index');
  const latestMs = Math.max(partsOfTimer(first)[1], (inspection.get(keys.meta)?.loggedMs ?? NEVER_MS) + backoffMs);
  inspection.expect((timerMs ?? NEVER_MS) <= latestMs, 'has no timer for its earliest schedule');
}
