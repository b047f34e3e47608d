/** Reads the audit log and job versions. */

import { readVersions } from '../state/job-versions.ts';
import type { StoredState } from '../state/stored-state.ts';
import { type AuditFilter, listAudit } from './list-audit.ts';
import { type DeletedFilter, listDeleted } from './list-deleted.ts';

export function auditReads({ reader, indexed }: StoredState) {
  return {
    list: (filter: AuditFilter) => indexed(() => listAudit(reader, filter)),
    deletedJobs: (filter: DeletedFilter) => indexed(() => listDeleted(reader, filter)),
    /** Versions of an existing or recently deleted job, newest first. */
    versions: (job: string) => indexed(() => ({ versions: readVersions(reader, job) })),
  };
}
