/** Invariants of job statistics: days are in order, and each page is listed, indexed and counted. */
import { dayOf } from '../../jobs/statistics.ts';
import { keys } from '../state/model/row-keys.ts';
import {
  bytesOfPage,
  decodeDays,
  isDaysText,
  PAGE_DAYS,
  PAGES_MAX,
  pageEntry,
  pageOf,
  type StatisticsRow,
} from '../state/model/statistics-rows.ts';
import type { StatusRow } from '../state/model/status-row.ts';
import type { Inspection } from './inspection.ts';

export const STATISTICS_BYTES = 'bytes of statistics';

export function checkStatisticsPage(inspection: Inspection, row: StatisticsRow, uid: string): void {
  const page = Number(inspection.suffix);
  inspection.count(keys.meta, STATISTICS_BYTES, bytesOfPage(row));
  inspection.expectEntry(keys.statisticsOrder, pageEntry(uid, page));
  const days = decodeDays(page, row.days).map(({ day }) => day);
  const lastDay = days.at(-1) ?? Infinity;
  inspection.expect(
    isDaysText(row.days) && isAscending(days) && lastDay < (page + 1) * PAGE_DAYS,
    'is empty or out of order',
  );
  const status = inspection.get(keys.status(uid));
  if (status === undefined) return;
  inspection.expect(status.statisticsPages?.includes(page) === true, 'is an orphan: no row lists it');
  inspection.expect(lastDay < (status.openDay?.[0] ?? Infinity), "has a day that is not before the job's open day");
}

/** The size limit drops pages without changing the list, so a listed page need not exist. */
export function checkOpenDay(inspection: Inspection, { openDay, statisticsPages }: StatusRow): void {
  const pages = statisticsPages ?? [];
  inspection.expect(isAscending(pages) && pages.length <= PAGES_MAX, 'has an invalid list of statistics pages');
  if (openDay === null) return;
  const isInOrder =
    (pages.at(-1) ?? 0) <= pageOf(openDay[0]) && openDay[0] <= dayOf(inspection.get(keys.meta)?.loggedMs ?? Infinity);
  inspection.expect(
    isInOrder && openDay.every((figure) => Number.isInteger(figure) && figure >= 0),
    'has an invalid open day',
  );
}

function isAscending(numbers: readonly number[]): boolean {
  return numbers.every((number, at) => at === 0 || (numbers[at - 1] as number) < number);
}
