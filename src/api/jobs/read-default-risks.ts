/** Reads the recent runs of jobs to find the defaults that have affected them. */
import { pause } from '../../base/system-clock.ts';
import { type DefaultRisk, findDefaultRisks, type RecentRun } from '../../jobs/default-risks.ts';
import { EMPTY_META } from '../../scheduler/state/core/state.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import { retainedRuns } from '../../scheduler/state/model/run-history.ts';
import { hasDefaultTargets } from '../../scheduler/state/model/settings.ts';
import type { JobView } from '../../scheduler/state/model/views.ts';
import type { DiskReader } from '../state/disk-reader.ts';

const JOBS_PER_TURN = 50;

/** Keyed by job name. */
export async function readDefaultRisks(
  reader: DiskReader,
  jobs: readonly JobView[],
): Promise<ReadonlyMap<string, readonly DefaultRisk[]>> {
  const { settings } = reader.get(keys.meta) ?? EMPTY_META;
  const found = new Map<string, readonly DefaultRisk[]>();
  for (const { uid, job, successCount, errorCount } of jobs) {
    if (successCount + errorCount === 0) continue;
    found.set(job.name, findDefaultRisks(job, recentRuns(reader, uid), hasDefaultTargets(settings)));
    if (found.size % JOBS_PER_TURN === 0) await pause();
  }
  return found;
}

function* recentRuns(reader: DiskReader, uid: string): Iterable<RecentRun> {
  const status = reader.get(keys.status(uid));
  if (status === undefined) return;
  for (const { run } of retainedRuns(reader, uid, status))
    yield { targets: run?.targets ?? 0, reason: run?.attempt?.state === 'succeeded' ? run.attempt.reason : '' };
}
