/** Parses the queries for listing runs and for waiting on one run. */

import type { WallClock } from '../jobs/instant.ts';
import type { RunFilter } from './backend/list-runs.ts';
import type { RunPlace } from './backend/run-place.ts';
import { OPERATIONS } from './operation-table.ts';
import { fault, type Query, readFields, readMetadata } from './query.ts';

const RUNS_DEFAULT = 100;

export function readRunsQuery(query: Query, clock: WallClock): RunFilter {
  const { since, until, group, key, ...fields } = readFields(OPERATIONS['run-list'].query, query);
  const { state: states = null, job = null, q: text = '', node = null, limit = RUNS_DEFAULT, cursor = null } = fields;
  const [sinceMs, untilMs] = [since?.(clock) ?? null, until?.(clock) ?? null];
  if (sinceMs !== null && untilMs !== null && sinceMs > untilMs)
    throw fault('since', query['since'], 'a time before until', 'is after until');
  const isByJob = group === 'job';
  const own = key === undefined ? {} : { key };
  return { ...own, states, sinceMs, untilMs, job, text, node, metadata: readMetadata(query), isByJob, limit, cursor };
}

export function writeRunPlace({ list, at, run }: RunPlace): string {
  return [list, at, run].join('.');
}

/** Returns null if the request does not wait. */
export function readRunWait(query: Query): number | null {
  return readFields(OPERATIONS['run-get'].query, query).wait ?? null;
}
