/** Reads backfills and their results. */

import { partsOfRun } from '../../jobs/ids.ts';
import { backfillsOf, findBackfill, keyOfPart } from '../../scheduler/state/model/backfill-lookup.ts';
import {
  type BackfillListRow,
  type BackfillRow,
  type BackfillTime,
  resultCount,
  TIMES_PER_PART,
} from '../../scheduler/state/model/backfill-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobScope, JobScopeFields } from '../state/job-filters.ts';
import type { StoredState } from '../state/stored-state.ts';

export interface BackfillFilter extends JobScope {
  readonly job: string | null;
  readonly isActiveOnly: boolean;
  readonly limit: number;
  /** The ID of the last backfill on the previous page. */
  readonly cursor: string | null;
}

export interface FoundBackfill {
  readonly row: BackfillRow;
  readonly job: JobScopeFields;
  readonly zone: string;
}

export type BackfillReads = ReturnType<typeof backfillReads>;

const RESULTS_MAX = 1_000;

export function backfillReads({ reader, stored }: StoredState) {
  const find = (id: string): FoundBackfill | undefined => {
    const row = findBackfill(reader, id);
    const owner = row && reader.get(keys.job(partsOfRun(id)[0]));
    return row && owner && { row, job: owner.job, zone: owner.zone };
  };
  return {
    /** Newest first. Undefined if the filter names an unknown job. */
    async list({ job, isActiveOnly, limit, cursor, fits }: BackfillFilter) {
      const index = await stored();
      const uid = job === null ? null : reader.get(keys.name(job))?.uid;
      if (uid === undefined) return undefined;
      let ids: string[] = [];
      const add = ({ active, ended }: BackfillListRow, ownerUid: string): void => {
        const owner = reader.get(keys.job(ownerUid));
        if (owner === undefined || fits?.(owner.job) === false) return;
        const wanted = isActiveOnly ? active : [...active, ...ended];
        ids.push(...wanted.filter((id) => cursor === null || newestFirst(cursor, id) < 0));
        if (ids.length > 2 * limit) ids = ids.sort(newestFirst).slice(0, limit + 1);
      };
      if (uid !== null) add(backfillsOf(reader, uid), uid);
      else await reader.each('backfills', (list, key) => add(list, keys.uidAtEnd(key)));
      const page = ids.sort(newestFirst).slice(0, limit);
      return {
        items: page.flatMap((id) => find(id) ?? []),
        next: ids.length > limit ? (page.at(-1) as string) : null,
        index,
      };
    },
    /** With up to 1000 results, without the first `skipped`. */
    async get(id: string, skipped = Number.POSITIVE_INFINITY) {
      const index = await stored();
      const found = find(id);
      if (found === undefined) return undefined;
      const end = Math.min(resultCount(found.row), skipped + RESULTS_MAX);
      const results: BackfillTime[] = [];
      for (let at = skipped; at < end; at += TIMES_PER_PART - (at % TIMES_PER_PART))
        results.push(...(reader.get(keyOfPart(id, at))?.results.slice(at % TIMES_PER_PART) ?? []));
      return { ...found, results: results.slice(0, end - skipped), index };
    },
  };
}

/** The key of an ID starts with its creation time, and includes a hash of its log index. */
function newestFirst(left: string, right: string): number {
  const [one, other] = [partsOfRun(left)[1], partsOfRun(right)[1]];
  return Number(one < other) - Number(one > other);
}
