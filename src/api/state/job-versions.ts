/** Reads the versions of a job, which outlive its deletion. */
import { fullJob, type Job } from '../../jobs/job.ts';
import { lastChangeOf } from '../../scheduler/state/audit/audit.ts';
import type { ChangeStamp, DeletionStamp } from '../../scheduler/state/model/audit-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { DiskReader } from './disk-reader.ts';
import type { JobScopeFields } from './job-filters.ts';

/** `index` is the log index that created the version, which clients use as its number. */
export interface VersionView extends ChangeStamp {
  readonly job: Job;
  readonly isCurrent: boolean;
  /** Set if this version ended with the job's deletion. */
  readonly deleted?: DeletionStamp;
}

/** The current and retained versions of an existing or recently deleted job, newest first. */
export function readVersions(reader: Pick<DiskReader, 'get'>, name: string): readonly VersionView[] {
  const uid = reader.get(keys.name(name))?.uid;
  const row = uid === undefined ? undefined : reader.get(keys.job(uid));
  const current = row === undefined ? [] : [{ ...lastChangeOf(row), job: row.job, isCurrent: true }];
  const { first, next } = reader.get(keys.versions(name)) ?? { first: 0, next: 0 };
  const earlier = Array.from({ length: next - first }, (_, place) => next - 1 - place).flatMap((number) => {
    const version = reader.get(keys.version(name, number));
    if (version === undefined) return [];
    const { type: _type, job, ...made } = version;
    return [{ ...made, job: fullJob(job), isCurrent: false }];
  });
  return [...current, ...earlier];
}

/** A deleted job as it was at `atMs`, whoever has used its name since. Once that version is pruned, only the name remains. */
export function deletedJobAt(name: string, versions: readonly VersionView[], atMs: number): JobScopeFields {
  const version = versions.find((one) => !one.isCurrent && one.atMs <= atMs);
  const existed = version !== undefined && atMs <= (version.deleted?.atMs ?? atMs);
  return existed ? version.job : { name, metadata: null, tags: null };
}
