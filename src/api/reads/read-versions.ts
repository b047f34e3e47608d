/** Reads the current and retained earlier versions of a job. */
import { fullJob, type Job } from '../../jobs/job.ts';
import { lastChangeOf } from '../../scheduler/state/audit/job-versions.ts';
import type { ChangeStamp, VersionRow, VersionsRow } from '../../scheduler/state/model/audit-rows.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { JobRow, NameRow } from '../../scheduler/state/model/rows.ts';
import type { DiskReader } from './disk-reader.ts';

/** `index` is the log index that created the version, which clients use as its number. */
export interface VersionView extends ChangeStamp {
  readonly job: Job;
  readonly isCurrent: boolean;
  /** Set if this version ended with the job's deletion. */
  readonly deleted?: ChangeStamp;
}

/** Newest first. Empty unless the job exists or was recently deleted. */
export function readVersions(reader: Pick<DiskReader, 'get'>, name: string): readonly VersionView[] {
  const uid = reader.get<NameRow>(keys.name(name))?.uid;
  const row = uid === undefined ? undefined : reader.get<JobRow>(keys.job(uid));
  const current = row === undefined ? [] : [{ ...lastChangeOf(row), job: row.job, isCurrent: true }];
  const { first, next } = reader.get<VersionsRow>(keys.versions(name)) ?? { first: 0, next: 0 };
  const earlier = Array.from({ length: next - first }, (_, place) => next - 1 - place).flatMap((number) => {
    const version = reader.get<VersionRow>(keys.version(name, number));
    if (version === undefined) return [];
    const { type: _type, job, ...made } = version;
    return [{ ...made, job: fullJob(job), isCurrent: false }];
  });
  return [...current, ...earlier];
}
