/**
 * Converts the jobs and queue schedules that were stored below feature level 18. They get the corrected verdicts, but
 * keep running the same commands on the same nodes. The leader and the restores call these functions; `apply` does not.
 */
import { decidingFields, hasFixedHours, hasTagCount, RUN_ONCE, shellDefaultsOf, shellLineOf } from './defaults.ts';
import { CURRENT_DEFAULTS, isMigrated, OLD_DEFAULTS } from './fields/defaults-field.ts';
import type { Job } from './job.ts';
import { keptValuesOf } from './kept-values.ts';
import { changesOnlyVerdict } from './options/pipefail-effect.ts';

/** The cluster settings under which the job has run. */
export interface MigrationSettings {
  readonly defaultTargets: 'all' | number;
}

export function migratedJob(job: Job, settings: MigrationSettings): Job {
  return isMigrated(job) ? job : { ...job, ...migrationChanges(job, settings), defaults: CURRENT_DEFAULTS };
}

/** Identifies the values that a save would keep, whether or not the job has been migrated yet. */
export function keptFieldsOf(stored: Job | null | undefined, settings: MigrationSettings): string {
  return stored ? Object.keys(keptValuesOf(migratedJob(stored, settings))).join() : '';
}

/** Returns the fields to write. The stored defaults of `errexit` and `after_match` are their old meaning. */
export function migrationChanges(job: Job, { defaultTargets }: MigrationSettings): Partial<Job> {
  if (job.defaults !== OLD_DEFAULTS) return {};
  const document = decidingFields(job);
  const runsOnAllNodes = job.targets === null && defaultTargets === 'all' && !hasTagCount(document);
  return {
    ...(runsOnAllNodes && { targets: 'all' }),
    ...(hasFixedHours(document) && { clockChange: { ...RUN_ONCE, ...job.clockChange } }),
    ...(shellDefaultsOf(document).pipefail && changesOnlyVerdict(shellLineOf(document)) && { pipefail: true }),
  };
}

type Timing = Pick<Job, 'schedule'> & Partial<Pick<Job, 'timezone' | 'clockChange'>> & { readonly inherit?: true };

/** `startsInheriting` is true if the queue had the old defaults. Returns the same timing if there is nothing to change. */
export function migratedTiming<Own extends Timing>(
  { timing, zone }: { readonly timing: Own; readonly zone: string },
  queue: { readonly job: Job; readonly zone: string },
  startsInheriting: boolean,
): Own {
  const isNewHeir = startsInheriting && timing.inherit !== true;
  // The queue's zone may have changed since the schedule was saved.
  const keptZone = timing.timezone === undefined && zone !== queue.zone && { timezone: zone };
  const inheritsRule = (isNewHeir || timing.inherit === true) && queue.job.clockChange !== null;
  const lacksRule = timing.clockChange === undefined && !inheritsRule && hasFixedHours({ schedule: timing.schedule });
  if (!isNewHeir && !lacksRule) return timing;
  return {
    ...timing,
    ...(timing.inherit !== true && keptZone),
    ...(lacksRule && { clockChange: RUN_ONCE }),
    ...(isNewHeir && { inherit: true }),
  };
}
