import { listOf, object, optional, orNull, text, time, type ValueOf } from '../../base/json/shape.ts';

export const BACKUP_STATUS = object(
  {
    state: text(
      '`ok` if this server could list `backup-dir`, `off` without that setting, `pending` until the first listing ends, or `unreadable`',
    ),
    checked_at: optional(time('when the listing started; a large archive is listed less often')),
    last_backup_at: optional(orNull(time("the time of the cluster's newest scheduled backup; null if it has none"))),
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
