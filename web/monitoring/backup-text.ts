/** Describes the state of backups in words. */
import type { BackupStatus } from '../../src/api/backup/schemas.ts';
import type { Status } from '../format/status.ts';
import { duration, formatTimeWithZone, fromNow } from '../format/time.ts';

interface Problem {
  readonly kind: string;
  readonly subject: string;
}

export interface Verdict {
  readonly kind: Status;
  readonly title: string;
  readonly detail?: string;
}

export function isBackupProblem({ kind }: Problem): boolean {
  return /backup|archive/.test(kind);
}

/** `problems` are the cluster's backup problems, or undefined if they are not known. */
export function backupVerdict(status: BackupStatus, problems: readonly Problem[] | undefined): Verdict {
  const { state, last_backup_at: last, next_backup_at: next } = status;
  // With a subject, these kinds concern old files rather than new backups.
  const isFailing = (wanted: string) => problems?.some(({ kind, subject }) => kind === wanted && subject === '');
  if (isFailing('failed-backup'))
    return { kind: 'bad', title: 'Backups are failing.', detail: 'The leader tries again every 5 minutes.' };
  if (isFailing('archive-lag')) return { kind: 'bad', title: 'Continuous backup is behind.' };
  if (state === 'off') return { kind: 'late', title: 'No backups are configured on this server.' };
  if (state !== 'ok' && state !== 'pending')
    return { kind: 'bad', title: 'This server cannot read the backups.', detail: 'Its log has the cause.' };
  if (status.overdue) {
    const detail = 'Check that all servers use the same location, and read the leader’s log.';
    return { kind: 'bad', title: 'A backup is overdue.', detail };
  }
  if (problems?.length) return { kind: 'late', title: 'Backups need attention.' };
  if (state === 'pending') return { kind: 'next', title: 'Checking the backups …' };
  if (!last) return { kind: 'next', title: next ? 'The first backup is due.' : 'There is nothing to back up yet.' };
  return { kind: 'ok', title: problems === undefined ? 'The last backup is recent.' : 'Backups are healthy.' };
}

const PERIODS_MAX = 3;

type Fact = readonly [name: string, text: string];

export function backupFacts(status: BackupStatus, zone: string, nowMs: number): readonly Fact[] {
  const { every_ms: everyMs, last_backup_at: last, next_backup_at: next, archive } = status;
  const time = (at: string): string => formatTimeWithZone(at, zone);
  const timeAndAge = (at: string): string => `${time(at)} (${fromNow(at, nowMs)})`;
  const due = (at: string): string => (Date.parse(at) > nowMs ? timeAndAge(at) : `Due since ${timeAndAge(at)}`);
  const periods = archive?.slice(-PERIODS_MAX).map(({ from, to }) => `${time(from)} to ${time(to)}`);
  const facts: readonly (Fact | false)[] = [
    everyMs !== undefined && [
      'Schedule',
      `A full backup every ${duration(everyMs).replace(/^1 d$/, 'day')}${status.continuous ? ', and changes every few seconds' : ''}`,
    ],
    last !== undefined && ['Last backup', last === null ? 'None yet' : timeAndAge(last)],
    next !== undefined && ['Next backup', next === null ? 'As soon as there is a job' : due(next)],
    periods !== undefined && [
      'Restorable',
      periods.length === 0 ? 'Nothing yet' : `Any time from ${periods.join(', and after a gap from ')}`,
    ],
  ];
  return facts.filter((fact) => fact !== false);
}
