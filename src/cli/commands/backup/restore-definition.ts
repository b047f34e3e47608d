/** The definition of a job in `carillon restore --job`: saves it, or reports that a recreated job keeps its own. */

import { isDeepStrictEqual } from 'node:util';
import type { Version } from '../../../api/audit/schemas.ts';
import type { Job } from '../../../api/job-schemas.ts';
import type { BackupState } from '../../../backup/job-runs.ts';
import { JOB_FIELDS } from '../../../jobs/job-fields.ts';
import { lastChangeOf } from '../../../scheduler/state/audit/audit.ts';
import { calendarsOf } from '../../../scheduler/state/cluster/records.ts';
import { placeholderName } from '../../../scheduler/state/model/job-restore.ts';
import type { RowSource } from '../../../scheduler/state/model/reader.ts';
import { keys } from '../../../scheduler/state/model/row-keys.ts';
import type { JobRow } from '../../../scheduler/state/model/rows.ts';
import type { Document, Session } from '../common/session.ts';
import type { Call } from '../common/typed-calls.ts';
import { restoreCommand } from '../job/delete.ts';
import { firstTime } from './first-time.ts';
import { documentOf, restoreCalendars, restoreLimits } from './restore-jobs.ts';

export interface LostJob {
  /** After a purge or a rollback to a disk snapshot, the job still exists, so only its runs return. */
  readonly cause: 'deletion' | 'purge' | 'rollback';
  readonly state: BackupState & RowSource;
  readonly row: JobRow;
  readonly live: Job | undefined;
  /** The versions that ended with a deletion, newest first. */
  readonly deletions: readonly Version[];
}

export function putCall({ state, row }: LostJob, changes: object = {}): Call<'put'> {
  const first = firstTime(row.job.schedule, row.anchorMs);
  return {
    operation: 'put',
    query: first ? { keep_next: 'true' } : {},
    body: JSON.stringify({ ...documentOf(state, row), ...first, ...changes }),
  };
}

/** Creates the limits and calendars that the job and its queue schedules refer to, unless they exist. */
export async function restoreDependencies(session: Session, { state, row: { job, uid } }: LostJob): Promise<void> {
  const limits = (state.meta.limits ?? []).filter(({ name }) => Object.hasOwn(job.limits ?? {}, name));
  const names = new Set([...calendarsOf(job), ...Object.keys(state.get(keys.schedules(uid))?.calendarUses ?? {})]);
  const calendars = [...names].flatMap((name) => state.get(keys.record('calendar', name)) ?? []);
  await restoreLimits(session, limits, false);
  await restoreCalendars(session, calendars, false);
}

/** The fields in which a recreated job differs from the deleted one. */
export function differingFields({ state, row, live, cause }: LostJob): readonly string[] {
  if (live === undefined || cause !== 'deletion' || live.displayname === placeholderName(row)) return [];
  const [before, now]: readonly [Document, Document] = [documentOf(state, row), live];
  return Object.values(JOB_FIELDS)
    .map(({ json }) => json)
    .filter((field) => !isDeepStrictEqual(before[field], now[field]));
}

export function warnAboutDefinition(session: Session, lost: LostJob): void {
  const fields = differingFields(lost);
  if (fields.length === 0) return;
  const { name } = lost.row.job;
  session.warn(`job ${name} keeps its current definition, which differs from the backup in ${fields.join(', ')}`);
  const { index, atMs } = lastChangeOf(lost.row);
  const isRetained = lost.deletions.some(({ version, at }) => version === index && Date.parse(at) === atMs);
  session.note(
    isRetained
      ? `to restore the definition: ${restoreCommand(session, name, index)}`
      : 'to restore the definition, repeat this command with --replace instead of --merge',
  );
}
