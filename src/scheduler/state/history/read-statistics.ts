/** Reads a job's statistics. Works on the in-memory state and, in the API, on rows read from disk. */
import { DAY_MS } from '../../../base/time-units.ts';
import { type DayStatistics, dayOf, STATISTICS_DAYS, type StatisticsBegin } from '../../../jobs/statistics.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, MetaRow } from '../model/rows.ts';
import type { RowLookup } from '../model/state-row.ts';
import { dayFromStored, decodeDays, pageOf } from '../model/statistics-rows.ts';
import type { StatusRow } from '../model/status-row.ts';

/**
 * Returns the days from `fromDay` to `toDay`, inclusive, on which the job had an outcome, oldest first. Start no earlier
 * than the day of `statisticsBeginMs`: some older days may still be stored, and others not.
 */
export function readStatistics(
  source: RowLookup,
  uid: string,
  { openDay, statisticsPages }: Pick<StatusRow, 'openDay' | 'statisticsPages'>,
  fromDay: number,
  toDay: number,
): readonly DayStatistics[] {
  const days: DayStatistics[] = [];
  // The open day may have been closed since the status row was read.
  const lastClosedDay = openDay === null ? toDay : Math.min(toDay, openDay[0] - 1);
  for (const page of statisticsPages ?? []) {
    if (page < pageOf(fromDay) || page > pageOf(lastClosedDay)) continue;
    const row = source.get(keys.statistics(uid, page));
    if (row === undefined) continue;
    for (const closed of decodeDays(page, row.days))
      if (closed.day >= fromDay && closed.day <= lastClosedDay) days.push(closed);
  }
  if (openDay !== null && openDay[0] >= fromDay && openDay[0] <= toDay) days.push(dayFromStored(openDay));
  return days;
}

/** Returns from when the job's statistics are complete. */
export function statisticsBeginMs(
  meta: MetaRow,
  job: Pick<JobRow, 'createdMs'>,
  status: Pick<StatusRow, 'restoredStatistics'>,
  nowMs: number,
): StatisticsBegin {
  return later(beginOfCounting(meta, job, status), {
    atMs: (dayOf(nowMs) - STATISTICS_DAYS + 1) * DAY_MS,
    reason: 'age',
  });
}

/** Like `statisticsBeginMs`, but ignores the age of days. */
export function beginOfCounting(
  { statistics: { sinceMs = 0, firstDay = 0 } = {} }: MetaRow,
  { createdMs }: Pick<JobRow, 'createdMs'>,
  { restoredStatistics }: Pick<StatusRow, 'restoredStatistics'>,
): StatisticsBegin {
  const own = later({ atMs: createdMs, reason: 'created' }, { atMs: sinceMs, reason: 'upgrade' });
  return later(restoredStatistics ?? own, { atMs: firstDay * DAY_MS, reason: 'limit' });
}

function later(first: StatisticsBegin, second: StatisticsBegin): StatisticsBegin {
  return second.atMs > first.atMs ? second : first;
}
