/** Reads whether a job's runs only snooze. A snooze is no failure and leaves no run waiting, so no counter shows it. */
import { SNOOZED } from '../../jobs/execution.ts';
import { parseAttemptId } from '../../jobs/ids.ts';
import { jobRow } from '../../scheduler/state/core/apply-context.ts';
import { openRunIds, SECTION } from '../../scheduler/state/model/run-index.ts';
import { attemptOf, findRun } from '../../scheduler/state/model/run-lookup.ts';
import type { RunRow } from '../../scheduler/state/model/run-row.ts';
import { firstAssignedMs } from '../../scheduler/state/model/slow-limits.ts';
import type { StatusRow } from '../../scheduler/state/model/status-row.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { Symptoms } from './rule.ts';

/** Per section of the run index, oldest first. */
const EXAMINED_MAX = 20;

export function snoozedRuns(reader: DiskReader, uid: string, status: StatusRow): Symptoms['snoozes'] {
  if (status.openRuns === 0) return undefined;
  const successMs = status.lastSuccessMs ?? 0;
  const [oldest] = [SECTION.started, SECTION.running]
    .flatMap((section) => firstSnoozing(reader, uid, section, successMs) ?? [])
    .sort((left, right) => left.createdMs - right.createdMs);
  if (oldest === undefined) return undefined;
  return {
    count: status.openRuns + status.behindRuns,
    sinceMs: Math.max(successMs, firstAssignedMs(reader, oldest) ?? oldest.createdMs),
    run: oldest.id,
    ownLimitMs: jobRow(reader, uid)?.job.notify?.slowerThanMs,
  };
}

function firstSnoozing(reader: DiskReader, uid: string, section: string, afterMs: number): RunRow | undefined {
  let left = EXAMINED_MAX;
  for (const id of openRunIds(reader, uid, [section])) {
    const run = findRun(reader, id);
    if (run !== undefined && hasSnoozedAgain(reader, run, afterMs)) return run;
    if (--left === 0) break;
  }
  return undefined;
}

/** A single snooze, however long, is only a delay. */
function hasSnoozedAgain(reader: DiskReader, run: RunRow, afterMs: number): boolean {
  if (run.attempt === undefined || run.attempts < 2) return false;
  const ended = (parseAttemptId(run.attempt.id)?.attempt ?? 1) - (run.attempt.state === 'assigned' ? 1 : 0);
  const last = attemptOf(reader, run, 0, ended);
  if (last?.reasonCode !== SNOOZED || last.assignedMs <= afterMs) return false;
  return attemptOf(reader, run, 0, ended - 1)?.reasonCode === SNOOZED;
}
