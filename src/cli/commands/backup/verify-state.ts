/** `carillon backup show --verify`: runs the verification in a temporary directory, and formats its result. */
import type { BackupItem } from '../../../backup/backup-format.ts';
import type { Size } from '../../../backup/verify/usage.ts';
import { type Verification, verifyBackup } from '../../../backup/verify/verify-backup.ts';
import { pluralize } from '../../../base/text/pluralize.ts';
import { table } from '../common/output.ts';
import { withTemporaryStorages } from './temporary-storages.ts';

export interface StateReport {
  readonly json: object;
  readonly text: string;
  /** The end of `text`, without the sizes. */
  readonly verdict: string;
  readonly hasViolations: boolean;
}

const JOBS_SHOWN = 20;
const KINDS_PER_JOB = 3;

export async function verifyState(
  items: AsyncIterable<readonly BackupItem[]>,
  listsAllJobs: boolean,
): Promise<StateReport> {
  const jobsMax = listsAllJobs ? Infinity : JOBS_SHOWN;
  const found = await withTemporaryStorages((openStorage) => verifyBackup(items, { openStorage, jobsMax }));
  const text = `\n${usageText(found)}\n${verdictText(found)}`;
  return { json: reportJson(found), text, verdict: verdictText(found), hasViolations: found.violationCount > 0 };
}

function reportJson({ isChecked, violationCount, violations, omittedJobs, ...usage }: Verification): object {
  return {
    verification: { checked: isChecked, violation_count: violationCount, violations },
    usage: { ...usage, omitted_jobs: omittedJobs },
  };
}

function usageText(found: Verification): string {
  const cells = ({ rows, bytes }: Size): string[] => [rows.toLocaleString('en'), bytes.toLocaleString('en')];
  const kinds = [...found.kinds.map((size) => [size.kind, ...cells(size)]), ['total', ...cells(found)]];
  const jobs = found.jobs.map((job) => {
    const shares = job.kinds.map(({ kind, bytes }) => `${kind} ${Math.round((100 * bytes) / job.bytes)}%`);
    return [job.name ?? `(deleted: ${job.uid})`, ...cells(job), shares.slice(0, KINDS_PER_JOB).join(', ')];
  });
  return [
    `${table(['KIND', 'ROWS', 'BYTES'], kinds, '')}\n`,
    table(['JOB', 'ROWS', 'BYTES', 'LARGEST KINDS'], jobs, 'no jobs'),
    found.omittedJobs === 0 ? '' : `and ${pluralize(found.omittedJobs, 'smaller job')}: --jobs lists all\n`,
  ].join('');
}

function verdictText({ isChecked, violationCount, violations }: Verification): string {
  if (violationCount === 0)
    return isChecked ? 'the state is consistent\n' : 'a jobs-only backup has no indexes or counters to verify\n';
  const rows = violations.map(({ key, problem }) => [key, problem]);
  const shown = violationCount > rows.length ? `, of which the first ${rows.length} are shown` : '';
  return `${table(['ROW', 'VIOLATION'], rows, '')}\nthe state is inconsistent: ${pluralize(violationCount, 'violation')}${shown}\n`;
}
