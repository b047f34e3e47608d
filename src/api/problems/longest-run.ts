/** Reads what the rule needs to tell whether a job has a slow run. */

import { forbidsOverlap } from '../../jobs/job.ts';
import { jobRow } from '../../scheduler/state/core/apply-context.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { runCounts } from '../../scheduler/state/model/run-counts.ts';
import { idsIn, SECTION } from '../../scheduler/state/model/run-index.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';
import { findSchedule } from '../../scheduler/state/model/schedule-lookup.ts';
import { defaultSlowLimits, firstAssignedMs, type SlowLimits } from '../../scheduler/state/model/slow-limits.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { LongestRun } from './rule.ts';

/** Running runs are indexed by creation, so a hung one soon is among the first. */
const EXAMINED_MAX = 20;

export function longestRun(reader: DiskReader, uid: string, status: StatusRow): LongestRun | undefined {
  const counts = runCounts(status);
  const job = counts.running + counts.retrying === 0 ? undefined : jobRow(reader, uid)?.job;
  if (job === undefined) return undefined;
  const prefix = counts.running === 0 && forbidsOverlap(job) ? SECTION.started : SECTION.running;
  const ownLimitMs = job.notify?.slowerThanMs;
  const running: Pick<LongestRun, 'run' | 'sinceMs'>[] = [];
  for (const { run: id } of idsIn(reader, uid, { prefix })) {
    const run = findRun(reader, id);
    // By default, earlier attempts count only where the run blocks its job throughout.
    const attempt = ownLimitMs === undefined && !forbidsOverlap(job) ? run?.attempt : undefined;
    const sinceMs = attempt?.assignedMs ?? (run && firstAssignedMs(reader, run));
    if (sinceMs !== undefined && running.push({ run: id, sinceMs }) === EXAMINED_MAX) break;
  }
  const [longest] = running.sort((left, right) => left.sinceMs - right.sinceMs);
  if (longest === undefined) return undefined;
  let limits: SlowLimits | undefined;
  return {
    ...longest,
    ownLimitMs,
    hasCausedSkips: () => hasOverlapSince(reader, uid, status, longest),
    limits: () => (limits ??= defaultSlowLimits(reader, uid, job)),
  };
}

/** Whether an overlap has skipped the latest time of the run's job or queue schedule since the run started. */
export function hasOverlapSince(
  reader: DiskReader,
  uid: string,
  { fireHead }: StatusRow,
  { run, sinceMs }: Pick<LongestRun, 'run' | 'sinceMs'>,
): boolean {
  const { schedule: key, options } = findRun(reader, run) ?? {};
  const ofSchedule = key === undefined ? [] : (findSchedule(reader, uid, key, options?.type)?.fires ?? []);
  const ofJob = fireHead === null ? undefined : reader.get(keys.fire(uid, fireHead));
  return [ofJob, ...ofSchedule].some((fire) => fire?.reason === 'overlap' && fire.lastMs > sinceMs);
}
