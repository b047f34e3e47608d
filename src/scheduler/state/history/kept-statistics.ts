/** Carries a job's statistics across its deletion: in its last version, or from a backup. */
import { dayOf } from '../../../jobs/statistics.ts';
import { type ApplyContext, patchStatus, statusRow } from '../core/apply-context.ts';
import type { StateSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { decodeDays, encodeDays, type KeptStatistics } from '../model/statistics-rows.ts';
import { beginOfCounting, readStatistics } from './read-statistics.ts';
import { mergeDays, putDays, takeDays } from './statistics-pages.ts';

/** Undefined if the job has had no outcome. */
export function keptStatisticsOf(source: Pick<StateSource, 'get' | 'meta'>, row: JobRow): KeptStatistics | undefined {
  const status = statusRow(source, row.uid);
  const days = readStatistics(source, row.uid, status, 0, Infinity);
  return days.length === 0
    ? undefined
    : { begin: beginOfCounting(source.meta, row, status), days: encodeDays(0, days) };
}

/** Moves to the job the statistics of the jobs of its name that were deleted since `sinceMs`. */
export function returnDeletedStatistics(applying: ApplyContext, row: JobRow, sinceMs: number): void {
  const { state } = applying;
  const { first = 0, next = 0 } = state.get(keys.versions(row.job.name)) ?? {};
  for (let number = next - 1; number >= first; number -= 1) {
    const key = keys.version(row.job.name, number);
    const version = state.get(key);
    if (version?.deleted?.statistics === undefined || version.deleted.atMs < sinceMs) continue;
    const { statistics, ...deleted } = version.deleted;
    if (addEarlierStatistics(applying, row, statistics, deleted.atMs)) state.put(key, { ...version, deleted });
  }
}

/** Adds statistics that end at `untilMs`. Returns false if they overlap the job's, which may then include them already. */
export function addEarlierStatistics(
  { state, loggedMs }: ApplyContext,
  { uid, createdMs }: JobRow,
  { begin, days }: KeptStatistics,
  untilMs: number,
): boolean {
  const ownMs = statusRow(state, uid).restoredStatistics?.atMs ?? createdMs;
  if (untilMs > ownMs) return false;
  putDays(state, uid, mergeDays([...decodeDays(0, days), ...takeDays(state, uid, 0)], dayOf(loggedMs)));
  patchStatus(state, uid, { restoredStatistics: begin });
  return true;
}
