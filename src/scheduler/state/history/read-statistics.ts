/** Reads a job's statistics. Works on the in-memory state and, in the API, on rows read from disk. */
import { DAY_MS } from '../../../base/time-units.ts';
import { type DayStatistics, dayOf, STATISTICS_DAYS, type StatisticsBegin } from '../../../jobs/statistics.ts';
import { hasFeature } from '../model/feature-level.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, MetaRow } from '../model/rows.ts';
import type { RowLookup } from '../model/state-row.ts';
import { dayFromStored, decodePage, pageOf } from '../model/statistics-rows.ts';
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
  if (openDay === null) return [];
  const days: DayStatistics[] = [];
  // The open day may have been closed since the status row was read.
  const lastClosedDay = Math.min(toDay, openDay[0] - 1);
  for (const page of statisticsPages ?? []) {
    if (page < pageOf(fromDay) || page > pageOf(lastClosedDay)) continue;
    const row = source.get(keys.statistics(uid, page));
    if (row === undefined) continue;
    for (const closed of decodePage(page, row))
      if (closed.day >= fromDay && closed.day <= lastClosedDay) days.push(closed);
  }
  if (openDay[0] >= fromDay && openDay[0] <= toDay) days.push(dayFromStored(openDay));
  return days;
}

/** Returns from when the job's statistics are complete. Until the cluster is upgraded, that is `nowMs`. */
export function statisticsBeginMs(
  meta: MetaRow,
  { createdMs }: Pick<JobRow, 'createdMs'>,
  { restoredStatistics }: Pick<StatusRow, 'restoredStatistics'>,
  nowMs: number,
): StatisticsBegin {
  if (!hasFeature({ meta }, 'job-statistics')) return { atMs: nowMs, reason: 'upgrade' };
  const { sinceMs = 0, firstDay = 0 } = meta.statistics ?? {};
  const own: StatisticsBegin =
    createdMs < sinceMs ? { atMs: sinceMs, reason: 'upgrade' } : { atMs: createdMs, reason: 'created' };
  const begins: readonly StatisticsBegin[] = [
    restoredStatistics ?? own,
    { atMs: (dayOf(nowMs) - STATISTICS_DAYS + 1) * DAY_MS, reason: 'age' },
    { atMs: firstDay * DAY_MS, reason: 'limit' },
  ];
  return begins.reduce((latest, begin) => (begin.atMs > latest.atMs ? begin : latest));
}
