/**
 * Decides which waiting runs a pause defers: all runs older than the pause, including their retries. A manual run
 * started during the pause proceeds. Disabling a job defers its runs in the same way.
 */
import { causeOfRun, partsOfRun } from '../../../jobs/ids.ts';
import { hasPauseEnded, pausesOf } from '../../../jobs/pause.ts';
import { CAUSE, isRequestedCause } from '../../../jobs/run.ts';
import { longestPause, type RowSource } from '../model/reader.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow, RunRow } from '../model/rows.ts';
import type { StatusRow } from '../model/status-row.ts';
import type { PauseView } from '../model/views.ts';

/** Returns the job's active pauses. */
export function activePauses(source: RowSource, uid: string, nowMs: number): readonly PauseView[] {
  const row = source.get<JobRow>(keys.job(uid));
  const status = source.get<StatusRow>(keys.status(uid));
  if (row === undefined || status === undefined) return [];
  const disabled: PauseView = { sinceMs: row.openedMs, untilMs: null, reason: 'the job is disabled' };
  const pauses = pausesOf(row.job, status.paused, source.pauses).filter((pause) => !hasPauseEnded(pause, nowMs));
  return row.job.disabled ? [...pauses, disabled] : pauses;
}

/** Returns the pause that defers the run longest, out of those from `activePauses`. */
export function deferringPause(source: RowSource, run: string, pauses: readonly PauseView[]): PauseView | null {
  if (pauses.length === 0) return null;
  const cause = causeOfRun(run);
  // Scheduled and child runs always predate the pause, and event runs always wait, so the run's row is not needed.
  if (!isRequestedCause(cause) || cause === CAUSE.event) return longestPause(pauses);
  const createdMs = source.get<RunRow>(keys.run(...partsOfRun(run)))?.createdMs ?? 0;
  return longestPause(pauses.filter(({ sinceMs }) => createdMs < sinceMs));
}
