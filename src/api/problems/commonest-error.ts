/** Finds the error of most of a job's kept failures or retrying runs, from a bounded number of rows. */

import { errorGroupOf, groupIdOf, groupsOf, OTHER_ERRORS } from '../../scheduler/state/failures/error-groups.ts';
import type { ErrorGroup } from '../../scheduler/state/model/failure-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { openRunIds, SECTION } from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { Description } from './reads.ts';

type CommonError = Pick<Description, 'cause' | 'group' | 'errorId' | 'run' | 'isMinority'>;

const ROWS_MAX = 100;
const RETRYING_MAX = 10_000;
/** Its multiples spread evenly, and unlike a fixed stride never follow a pattern in the runs. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/** The stored counts are exact. If no recent failure is an example, the group's pattern stands for the error. */
export function commonestFailure(reader: DiskReader, uid: string, status: StatusRow): CommonError | undefined {
  const groups = groupsOf(reader, uid)
    .filter(({ error }) => error !== OTHER_ERRORS)
    .reverse();
  const ofError = ({ error }: ErrorGroup) => groups.filter((other) => other.error === error);
  // An error has a group for each type.
  const totals = groups.map(ofError).map((same) => ({ same, count: same.reduce((sum, { count }) => sum + count, 0) }));
  const largest = largestOf(largestOf(totals)?.same ?? []);
  if (largest === undefined) return undefined;
  const ids = { group: largest.id, errorId: groupIdOf(largest.error) };
  let number = status.newestFailure;
  for (let rows = 0; number !== null && rows < ROWS_MAX; rows += 1) {
    const row = reader.get(keys.failure(uid, number));
    const run = row?.group === largest.id ? reader.get(keys.run(uid, row.run)) : undefined;
    if (run !== undefined) return { cause: errorGroupOf(reader, run).error, ...ids, run: run.id };
    number = row?.older ?? null;
  }
  return { cause: largest.error, ...ids };
}

/** No counts are stored for retrying runs, so many of them are sampled. */
export function commonestRetry(reader: DiskReader, uid: string): CommonError | undefined {
  const ids: string[] = [];
  for (const id of openRunIds(reader, uid, [SECTION.started])) if (ids.push(id) === RETRYING_MAX) break;
  const groups = new Map<string, { readonly example: CommonError; readonly count: number }>();
  for (const id of ids.filter((_, at) => (at * GOLDEN_RATIO) % 1 < ROWS_MAX / ids.length)) {
    const run = findRun(reader, id);
    if (run === undefined) continue;
    const { group, errorId, error } = errorGroupOf(reader, run);
    const { example = { cause: error, group, errorId, run: id }, count = 0 } = groups.get(errorId) ?? {};
    groups.set(errorId, { example, count: count + 1 });
  }
  const largest = largestOf([...groups.values()]);
  const sampled = [...groups.values()].reduce((sum, { count }) => sum + count, 0);
  return largest && { ...largest.example, isMinority: largest.count <= sampled / 2 };
}

function largestOf<Group extends { readonly count: number }>(groups: readonly Group[]): Group | undefined {
  return groups.toSorted((left, right) => right.count - left.count)[0];
}
