/** Groups a job's runs in backoff by their last error. Groups are computed on demand, and have the IDs of failure groups. */

import { definedFields } from '../../base/defined-fields.ts';
import { pause } from '../../base/system-clock.ts';
import { attributesOf } from '../../jobs/runs/run-attributes.ts';
import { findStatus } from '../../scheduler/state/core/apply-context.ts';
import { countMessage, errorGroupOf, GROUPS_MAX } from '../../scheduler/state/failures/error-groups.ts';
import { keysOfRun } from '../../scheduler/state/failures/kept-failures.ts';
import type { ErrorGroup } from '../../scheduler/state/model/failure-rows.ts';
import { openRunIds, SECTION } from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { RunSelector } from '../runs/selector.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import { type FoundFailure, matchesFailure } from './kept-failures.ts';

export interface RetryingQuery {
  readonly filter: RunSelector;
  readonly limit: number;
  /** Stop at `limit` matches, instead of counting the others too. */
  readonly isSample: boolean;
}

export interface FoundRetry extends FoundFailure {
  readonly error: string;
  readonly attempts: number;
  readonly retryMs: number;
}

export interface RetryingPage {
  /** All runs in backoff, whether or not they match. */
  readonly total: number;
  readonly count: number;
  /** Largest first. */
  readonly groups: readonly ErrorGroup[];
  readonly items: readonly FoundRetry[];
  /** Older runs were not examined. */
  readonly isCut: boolean;
}

const RUNS_MAX = 10_000;
const RUNS_PER_TURN = 100;

export async function readRetrying(
  reader: DiskReader,
  uid: string,
  { filter, limit, isSample }: RetryingQuery,
): Promise<RetryingPage> {
  const total = findStatus(reader, uid)?.backoffRuns ?? 0;
  const groups = new Map<string, ErrorGroup>();
  const items: FoundRetry[] = [];
  // A run that moves in the index meanwhile must not be counted twice.
  const examined = new Set<string>();
  let [count, isCut] = [0, false];
  for (const id of total === 0 ? [] : openRunIds(reader, uid, [SECTION.started, SECTION.pending])) {
    if (examined.has(id)) continue;
    isCut = examined.size === RUNS_MAX || (isSample && count === limit);
    if (isCut) break;
    if (examined.add(id).size % RUNS_PER_TURN === 0) await pause();
    const run = findRun(reader, id);
    if (run?.phase !== 'retrying') continue;
    const { group, pattern, error } = errorGroupOf(reader, run);
    const atMs = run.attempt?.finishedMs ?? run.createdMs;
    const type = run.options?.type;
    const found = {
      run: id,
      group,
      error,
      atMs,
      attempts: run.attempts,
      retryMs: run.wait.fromMs,
      ...keysOfRun(run),
      ...definedFields({ runType: type }),
      attributes: attributesOf(run.options),
    };
    if (!matchesFailure(reader, id, found, filter)) continue;
    if (++count <= limit) items.push(found);
    const { count: before = 0, firstMs = atMs, lastMs = atMs } = groups.get(group) ?? {};
    const { messages } = countMessage(groups.get(group)?.messages, error);
    const times = { firstMs: Math.min(firstMs, atMs), lastMs: Math.max(lastMs, atMs) };
    groups.set(group, { id: group, error: pattern, ...definedFields({ type }), count: before + 1, messages, ...times });
  }
  const largest = [...groups.values()].sort((left, right) => right.count - left.count).slice(0, GROUPS_MAX);
  return { total, count, groups: largest, items, isCut };
}
