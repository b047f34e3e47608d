/** Refuses a full restore into a used cluster before the backup is read, which can take an hour. */
import { readSpans } from '../../../backup/archive/span.ts';
import { openStore } from '../../../backup/system-backup-location.ts';
import { CodedError } from '../../../base/errors.ts';
import { shellQuote } from '../../../jobs/options/split-words.ts';
import { answerOf, type Session } from '../common/session.ts';
import { type ArchiveFlags, isArchive } from './backup-argument.ts';

export async function requireNewCluster(session: Session, argument: string, flags: ArchiveFlags): Promise<void> {
  if (!(await isArchive(argument, flags))) return;
  const cluster = await session.ask({ operation: 'cluster' }).then(answerOf, (error: unknown) => {
    // A new cluster may still be electing its first leader.
    if (error instanceof CodedError && error.code === 'no-leader') return undefined;
    throw error;
  });
  if (cluster?.had_jobs !== true) return;
  const others = (await readSpans(openStore(argument))).filter(({ timeline }) => timeline.name.uuid !== cluster.uuid);
  if (others.length === 0 || cluster.restored === true)
    throw new CodedError(
      'conflict',
      `the cluster ${cluster.restored ? 'was restored already' : 'has jobs, or has had some'}, and a full restore needs a new one: --job restores one job into this cluster`,
    );
  const isOneCluster = new Set(others.map(({ timeline }) => timeline.name.cluster)).size === 1;
  const newest = isOneCluster ? others.sort((left, right) => right.lastMs - left.lastMs)[0] : undefined;
  throw usedCluster(session, argument, { ...flags, timeline: flags.timeline ?? newest?.timeline.id });
}

export function usedCluster({ where }: Session, argument: string, { timeline, asOf }: ArchiveFlags): CodedError {
  const source = [argument, ...(timeline ? ['--timeline', timeline] : []), ...(asOf ? ['--as-of', asOf] : [])];
  return new CodedError(
    'conflict',
    'the cluster has jobs, or has had some, and a full restore needs a new one\n' +
      `to keep both the old and the new work: carillon restore ${source.map(shellQuote).join(' ')} --all-jobs --replace --keep-waiting${where}\n` +
      'that restores jobs with their backlogs, but no history, tokens, secrets or receivers; --jobs-only omits the backlogs too',
  );
}
