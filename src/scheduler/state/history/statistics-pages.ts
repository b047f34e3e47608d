/** Stores the closed days of job statistics, and keeps their total size below the limit. */
import { type DayStatistics, sumStatistics } from '../../../jobs/statistics.ts';
import { patchStatus, statusRow } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { keys } from '../model/row-keys.ts';
import {
  bytesOfPage,
  decodeDays,
  encodeDays,
  PAGE_DAYS,
  PAGES_MAX,
  pageEntry,
  pageOf,
  partsOfPageEntry,
  STATISTICS_BYTES_MAX,
  storedDay,
} from '../model/statistics-rows.ts';
import { readStatistics } from './read-statistics.ts';

/** Even the smallest pages then free more than a closed day adds. */
const DROPPED_PER_WRITE = 4;

/** Appends days to one page. They must be later than the job's other closed days. */
export function closeDays(state: State, uid: string, page: number, days: readonly DayStatistics[]): void {
  const pages = statusRow(state, uid).statisticsPages ?? [];
  if (pages.at(-1) !== page) {
    for (const old of pages.slice(0, 1 - PAGES_MAX)) writePage(state, uid, old, '');
    patchStatus(state, uid, { statisticsPages: [...pages.slice(1 - PAGES_MAX), page] });
  }
  const text = (state.get(keys.statistics(uid, page))?.days ?? '') + encodeDays(page, days);
  const { firstDay = 0 } = state.meta.statistics ?? {};
  // If the newest pages alone exceed the limit, only this makes room.
  const kept = firstDay > page * PAGE_DAYS && decodeDays(page, text).filter(({ day }) => day >= firstDay);
  writePage(state, uid, page, kept ? encodeDays(page, kept) : text);
  dropOldest(state);
}

/** Removes and returns the job's open day, and its pages from that of `fromDay` on. */
export function takeDays(state: State, uid: string, fromDay: number): readonly DayStatistics[] {
  const status = statusRow(state, uid);
  const [pages, first] = [status.statisticsPages ?? [], pageOf(fromDay)];
  const taken = pages.filter((page) => page >= first);
  const days = readStatistics(state, uid, { ...status, statisticsPages: taken }, 0, Infinity);
  deletePages(state, uid, taken);
  const left = pages.filter((page) => page < first);
  patchStatus(state, uid, { openDay: null, statisticsPages: left.length === 0 ? null : left });
  return days;
}

/** The reverse of `takeDays`. The days must be in order. */
export function putDays(state: State, uid: string, days: readonly DayStatistics[]): void {
  const [closed, open] = [days.slice(0, -1), days.at(-1)];
  for (const page of [...new Set(closed.map(({ day }) => pageOf(day)))].slice(-PAGES_MAX))
    closeDays(
      state,
      uid,
      page,
      closed.filter(({ day }) => pageOf(day) === page),
    );
  if (open !== undefined) patchStatus(state, uid, { openDay: storedDay(open) });
}

/** Sorts days and adds up equal ones. Days after `today` come from a wrong clock, and are added to it. */
export function mergeDays(days: readonly DayStatistics[], today: number): DayStatistics[] {
  const merged: DayStatistics[] = [];
  for (const one of days) {
    const day = Math.min(one.day, today);
    const at = merged.findLastIndex((known) => known.day <= day);
    const known = merged[at];
    if (known?.day === day) merged[at] = { ...sumStatistics([known, one]), day };
    else merged.splice(at + 1, 0, { ...one, day });
  }
  return merged;
}

export function deletePages(state: State, uid: string, pages: readonly number[] | null): void {
  for (const page of pages ?? []) writePage(state, uid, page, '');
}

/** Drops the oldest pages of any jobs. Reads then start after them for all jobs, so that periods stay comparable. */
function dropOldest(state: State): void {
  for (let left = DROPPED_PER_WRITE; left > 0; left -= 1) {
    const { bytes = 0, firstDay = 0 } = state.meta.statistics ?? {};
    const entry = bytes > STATISTICS_BYTES_MAX ? state.index(keys.statisticsOrder).first('') : undefined;
    if (entry === undefined) return;
    const [uid, page] = partsOfPageEntry(entry);
    const lastDay = decodeDays(page, state.get(keys.statistics(uid, page))?.days ?? '').at(-1)?.day ?? 0;
    writePage(state, uid, page, '');
    state.setMeta('statistics', { ...state.meta.statistics, firstDay: Math.max(firstDay, lastDay + 1) });
  }
}

/** An empty text deletes the page. */
function writePage(state: State, uid: string, page: number, days: string): void {
  const row = days === '' ? undefined : ({ type: 'statistics', days } as const);
  const before = state.replace(keys.statistics(uid, page), row ?? null);
  if (row === undefined) state.index(keys.statisticsOrder).delete(pageEntry(uid, page));
  else if (before === undefined) state.index(keys.statisticsOrder).add(pageEntry(uid, page));
  const { statistics } = state.meta;
  state.setMeta('statistics', {
    ...statistics,
    bytes: (statistics?.bytes ?? 0) + bytesOfPage(row) - bytesOfPage(before),
  });
}
