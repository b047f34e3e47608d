/** The problems of continuous backup, from the leader's own checks and from what each follower finds in its store. */

import type { CurrentProblem } from '../../api/problems/current-problems.ts';
import type { ArchiveStatus } from '../../backup/archive/archiver.ts';
import { shellQuote } from '../../jobs/options/split-words.ts';
import { PROBLEM_KINDS, type ProblemKind, type ProblemName } from '../../jobs/problems/cluster-events.ts';

/** Only a server with `backup-continuous` sends one. `end` is as in `ArchiveStatus`. */
export type ArchiveReport = Pick<ArchiveStatus, 'end'>;

interface ArchiveFacts {
  /** Null if the leader lacks `backup-continuous`. */
  readonly archive: ArchiveStatus | null;
  readonly servers: readonly {
    readonly name: string;
    readonly reply: { readonly report: { readonly archive?: ArchiveReport } } | undefined;
  }[];
}

/** A subject of its own, so that an open problem with old files does not hide a later outage. */
const MAINTENANCE = 'maintenance';
const MAINTENANCE_ADVICE = 'Allow the servers to read and delete files in backup-dir. The leader keeps trying.';

export function* archiveFindings({ archive, servers }: ArchiveFacts): Generator<CurrentProblem> {
  const reports = servers.flatMap(({ name, reply }) =>
    reply?.report.archive ? { ...reply.report.archive, name } : [],
  );
  if (archive === null) {
    const text = `the leader lacks backup-continuous, unlike ${namesOf(reports)}, so new writes are not archived`;
    if (reports.length > 0) yield finding('unshared-archive', text);
    return;
  }
  const { lag, maintenance, damaged, abandoned } = archive;
  if (lag) yield finding('archive-lag', lag);
  if (maintenance) yield { kind: 'archive-lag', subject: MAINTENANCE, text: maintenance, advice: MAINTENANCE_ADVICE };
  const behind = reports.filter(({ end }) => typeof end === 'string');
  // While the leader lags, a shared archive is behind too.
  if (lag === null && behind.length > 0)
    yield finding(
      'unshared-archive',
      `backup-dir is not shared or not accessible: on ${namesOf(behind)}, the archive ${behind[0]?.end}`,
    );
  if (damaged)
    yield finding(
      'damaged-archive',
      damaged.isBase
        ? `the backup ${damaged.path} is damaged, so no restore can start from it`
        : `the segment ${damaged.path} is damaged or unreadable, so a replay stops there`,
      damaged.name,
    );
  if (abandoned) {
    const { id, place, folder } = abandoned;
    const text = `timeline ${id} of the archive has writes that the cluster lacks, as after a return to a disk snapshot. Runs that finished after the snapshot may run again, or may already have run twice`;
    const advice = `To get the lost jobs and runs back, run carillon restore ${shellQuote(place)} --timeline ${id} --all-jobs --merge and resume those jobs. Then delete ${folder}.`;
    yield { kind: 'archive-ahead', subject: '', text, advice };
  }
}

/** Whether a problem without a finding is known to be gone. */
export function isArchiveProblemGone({ kind, subject }: ProblemName, { archive, servers }: ArchiveFacts): boolean {
  if (kind === 'unshared-archive')
    return servers.every(
      ({ reply }) => reply !== undefined && (!reply.report.archive || reply.report.archive.end === null),
    );
  // A leader without the setting cannot tell, unless continuous backup was turned off everywhere.
  if (archive === null) return servers.every(({ reply }) => !reply?.report.archive);
  if (kind === 'archive-ahead') return archive.abandoned === null;
  if (kind === 'damaged-archive') return archive.damaged !== undefined;
  return (subject === MAINTENANCE ? archive.maintenance : archive.lag) === null;
}

function finding(kind: ProblemKind, text: string, subject = ''): CurrentProblem {
  return { kind, subject, text, advice: PROBLEM_KINDS[kind].remedy };
}

function namesOf(servers: readonly { readonly name: string }[]): string {
  return servers.map(({ name }) => name).join(', ');
}
