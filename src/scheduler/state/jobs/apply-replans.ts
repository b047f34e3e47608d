/**
 * Replans jobs after time zone data or calendars change. Each job starts a new generation and is otherwise unchanged.
 */
import { scheduleSettingsOf } from '../../../jobs/schedule/schedule-settings.ts';
import { type ApplyContext, jobRow, StaleCommand } from '../core/apply-context.ts';
import { containUnlessSuspended } from '../core/quarantine.ts';
import type { Command, Replan } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import { reopenJob } from './apply-jobs.ts';

export function replanJobs(
  applying: ApplyContext,
  { jobs, version, calendars }: Extract<Command, { type: 'renew-zones' }>,
): void {
  const { state } = applying;
  for (const job of jobs) containUnlessSuspended(applying, job.closing.uid, () => replanJob(applying, job));
  if (version !== undefined) state.meta = { ...state.meta, zoneVersion: version };
  if (calendars !== undefined) state.meta = { ...state.meta, calendarsPlanned: calendars };
}

function replanJob(applying: ApplyContext, { closing, opening }: Replan): void {
  const { state } = applying;
  const { uid } = closing;
  const before = jobRow(state, uid);
  if (before === undefined) return;
  try {
    reopenJob(applying, uid, before.job, closing, opening);
  } catch (error) {
    // The job has fired or changed since; the leader will find it again.
    if (error instanceof StaleCommand) return;
    throw error;
  }
  // Keep `modifiedIndex` and the author: a conditional put based on an earlier read must still succeed.
  const now = jobRow(state, uid) ?? before;
  const { generation, openedMs, made } = now;
  const since = made === undefined ? {} : { made };
  const { exceptions: _exceptions, ...as } = before;
  state.put(keys.job(uid), { ...as, ...scheduleSettingsOf(now), generation, openedMs, ...since });
}
