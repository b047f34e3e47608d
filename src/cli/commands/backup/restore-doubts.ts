/** Warns of runs that a restore returns, or omits, although the operator might expect otherwise. */
import type { Loss } from '../../../backup/archive/lost-runs.ts';
import type { RunDoubts } from '../../../backup/job-runs.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { readSource } from '../../../scheduler/state/model/job-restore.ts';
import type { JobRow } from '../../../scheduler/state/model/rows.ts';
import type { JobRestore } from '../../../scheduler/state/model/status-row.ts';
import type { Session } from '../common/session.ts';
import type { RestoreProgress } from './restore-runs.ts';

interface Evidence extends RunDoubts, Pick<Loss, 'fates'> {
  /** The job in the backup, and the restores that it has had. */
  readonly row: JobRow;
  readonly own: readonly JobRestore[];
  /** The restores of the live job. */
  readonly live: readonly RestoreProgress[];
}

export function warnOfDoubts({ warn }: Session, evidence: Evidence): void {
  const { row, running, updated, fates } = evidence;
  const job = `job ${row.job.name}`;
  const were = (count: number): string => `${job}: ${pluralize(count, 'run')} ${count === 1 ? 'was' : 'were'}`;
  if (running > 0) warn(`${were(running)} running then, and may have finished: check before you retry missed runs`);
  if (updated > 0)
    warn(
      `${were(updated)} updated after the state that was restored first. The latest payloads return as missed runs: cancel the active run with the same key before you retry one`,
    );
  if (fates?.wasRestored)
    warn(
      `${job} has been restored before, and then deleted again. The runs that were restored then belong to that later deletion: to undo it, omit --as-of`,
    );
  if (fates === undefined && mayHaveCopies(evidence))
    warn(
      `${job} has been deleted and restored more than once, so it may already have copies of these runs: look for duplicates before you resume it`,
    );
}

/** Runs can reach the live job twice: from their own job, and from a later one into which they were once restored. */
function mayHaveCopies({ row, own, live }: Evidence): boolean {
  const inherited = own.map(({ source }) => readSource(source).createdMs);
  return live.some(({ source, runs, skipped }) => {
    const { createdMs, isDeletion } = readSource(source);
    return isDeletion && runs > skipped && (createdMs > row.createdMs || inherited.includes(createdMs));
  });
}
