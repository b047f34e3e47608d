import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BackupStatus } from '../../../src/api/backup/schemas.ts';
import { backupFacts, backupVerdict } from '../../../web/monitoring/backup-text.ts';

const PERIODIC: BackupStatus = {
  ...{ state: 'ok', every_ms: 86_400_000, continuous: false, overdue: false },
  ...{ last_backup_at: '2027-01-05T00:00:00Z', next_backup_at: '2027-01-06T00:00:00Z' },
};

test('backups are called healthy only if one is recent and no problem is known', () => {
  const cases: readonly (readonly [...Parameters<typeof backupVerdict>, string])[] = [
    [PERIODIC, [], 'ok: Backups are healthy.'],
    [PERIODIC, undefined, 'ok: The last backup is recent.'],
    [PERIODIC, [{ kind: 'failed-backup', subject: '' }], 'bad: Backups are failing.'],
    [PERIODIC, [{ kind: 'archive-lag', subject: '' }], 'bad: Continuous backup is behind.'],
    [PERIODIC, [{ kind: 'failed-backup', subject: 'deleted' }], 'late: Backups need attention.'],
    [{ ...PERIODIC, overdue: true }, [], 'bad: A backup is overdue.'],
    [{ ...PERIODIC, last_backup_at: null }, [], 'next: The first backup is due.'],
    [{ ...PERIODIC, last_backup_at: null, next_backup_at: null }, [], 'next: There is nothing to back up yet.'],
    [{ state: 'off' }, [], 'late: No backups are configured on this server.'],
    [{ state: 'pending' }, [], 'next: Checking the backups …'],
    [{ state: 'unreadable' }, [], 'bad: This server cannot read the backups.'],
  ];

  for (const [status, problems, expected] of cases) {
    const { kind, title } = backupVerdict(status, problems);
    assert.equal(`${kind}: ${title}`, expected);
  }
});

test('the next backup is shown as upcoming, or as due since its time', () => {
  const nextAt = (now: string) => new Map(backupFacts(PERIODIC, 'UTC', Date.parse(now))).get('Next backup') ?? '';

  assert.match(nextAt('2027-01-05T22:00:00Z'), /00:00.* \(in 2 h\)$/);
  assert.match(nextAt('2027-01-06T03:00:00Z'), /^Due since .*00:00.* \(3 h ago\)$/);
});
