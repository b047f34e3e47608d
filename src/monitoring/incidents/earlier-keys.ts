/** Finds the key under which 0.16 reported an error, so that an incident that is open during the upgrade keeps its jobs. */
import type { DiskReader } from '../../api/state/disk-reader.ts';
import type { JobEntry } from '../../api/state/job-entry.ts';
import { sharedCauseOf } from '../../jobs/problems/shared-cause.ts';
import type { Alert } from '../../messages/incidents/alerts.ts';
import { errorGroupOf } from '../../scheduler/state/failures/error-groups.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { findRun } from '../../scheduler/state/model/run-lookup.ts';

const EARLIER_LEVEL = 16;

/** That level chose another line of some outputs, and took the timeout of an HTTP job to be the job's own problem. */
export function earlierKeyOf({ kind, key, run: id }: Alert, job: JobEntry, reader: DiskReader): string {
  const [run, meta] = [id === undefined ? undefined : findRun(reader, id), reader.get(keys.meta)];
  if (run === undefined || meta === undefined) return key;
  const { error: cause, errorId } = errorGroupOf(
    { ...reader.asSource(), meta: { ...meta, featureLevel: EARLIER_LEVEL } },
    run,
  );
  const isShared = sharedCauseOf({ kind, cause, errorId }) !== undefined;
  return (isShared && sharedCauseOf({ kind, cause, errorId, job })) || `job ${job.name} failed-run`;
}
