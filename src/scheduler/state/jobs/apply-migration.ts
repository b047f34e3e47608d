/** Applies the leader's conversion of jobs and queue schedules to feature level 18 (`jobs/migration.ts`). */

import { CURRENT_DEFAULTS, isMigrated } from '../../../jobs/fields/defaults-field.ts';
import { lastChangeOf } from '../audit/audit.ts';
import { type ApplyContext, jobRow } from '../core/apply-context.ts';
import { containUnlessSuspended } from '../core/quarantine.ts';
import type { Command, JobMigration } from '../model/command.ts';
import { keys } from '../model/row-keys.ts';
import type { JobRow } from '../model/rows.ts';
import { scheduleAt, scheduleSummary } from '../model/schedule-lookup.ts';
import type { ScheduleFire } from '../model/schedule-rows.ts';
import { putSchedule } from '../schedules/apply-schedules.ts';
import { reportMisses } from '../schedules/fire-schedules.ts';
import { noteQueueEdit } from '../stores/queue-edits.ts';
import { armSchedules } from '../stores/schedule-store.ts';
import { replanJob } from './apply-jobs.ts';

/** Skips a job that has changed or fired since the leader read it. The leader's next pass finds it again. */
export function migrateJobs(
  applying: ApplyContext,
  { jobs, isLast }: Extract<Command, { type: 'migrate-jobs' }>,
): void {
  for (const job of jobs) containUnlessSuspended(applying, job.uid, () => migrateJob(applying, job));
  if (isLast !== true) return;
  const { isMigrating: _isMigrating, ...meta } = applying.state.meta;
  applying.state.meta = meta;
}

/** The job keeps its version number and its author, because no user has edited it. */
function migrateJob(applying: ApplyContext, { uid, modifiedIndex, changes, replan }: JobMigration): void {
  const { state, index } = applying;
  const before = jobRow(state, uid);
  if (before?.modifiedIndex !== modifiedIndex || isMigrated(before.job)) return;
  if (replan !== undefined) replanJob(applying, replan);
  const row = jobRow(state, uid) as JobRow;
  if (replan !== undefined && row.generation === before.generation) return;
  const job = { ...row.job, ...changes, defaults: CURRENT_DEFAULTS };
  const edited = Object.keys(changes).length > 0 && { modifiedIndex: index, made: lastChangeOf(before) };
  const after = { ...row, job, ...edited };
  state.put(keys.job(uid), after);
  noteQueueEdit(applying, row, after);
}

export function migrateSchedules(
  applying: ApplyContext,
  { uid, puts, isLast }: Extract<Command, { type: 'migrate-schedules' }>,
): void {
  const { state } = applying;
  const queue = jobRow(state, uid);
  if (queue === undefined) return;
  const recorded: ScheduleFire[] = [];
  for (const put of puts) {
    const row = scheduleAt(state, uid, put);
    if (row?.generation !== put.step.generation) continue;
    const { by, change: overrides, terms: options } = row;
    const asAuthor = { ...applying, signature: by === undefined ? {} : { by } };
    putSchedule(
      asAuthor,
      queue,
      { ...put, ...(overrides && { change: overrides }), ...(options && { terms: options }) },
      recorded,
    );
  }
  reportMisses(applying, queue, recorded);
  armSchedules(applying, uid);
  const summary = scheduleSummary(state, uid);
  if (isLast !== true || summary === undefined) return;
  const { migration: _migration, ...rest } = summary;
  state.put(keys.schedules(uid), rest);
}
