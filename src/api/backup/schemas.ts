import { bool, integer, listOf, object, optional, orNull, text, time, type ValueOf } from '../../base/json/shape.ts';

export const BACKUP_STATUS = object(
  {
    state: text(
      '`ok` if this server could list `backup-dir`, `off` without that setting, `pending` until the first listing ends, or `unreadable`',
    ),
    location: optional(text("this server's `backup-dir`; omitted for scoped tokens")),
    every_ms: optional(integer('the interval between scheduled backups')),
    continuous: optional(bool('whether this server has `backup-continuous`')),
    checked_at: optional(time('when the listing started; a large archive is listed less often')),
    last_backup_at: optional(orNull(time("the time of the cluster's newest scheduled backup; null if it has none"))),
    next_backup_at: optional(
      orNull(time('when the next scheduled backup is or was due; null until the cluster has had a job')),
    ),
    overdue: optional(bool('whether that backup was more than an hour late at `checked_at`')),
    archive: optional(
      listOf(
        object({ from: time(), to: time() }),
        'with `backup-continuous`: the periods whose files are present, oldest first. Their contents are not verified',
      ),
    ),
  },
  'BackupStatus',
);
export type BackupStatus = ValueOf<typeof BACKUP_STATUS>;
