import { isS3 } from '../../backup/system-s3-store.ts';
import { flag, forServers, type SettingDefinition } from './definition.ts';
import { duration, integer } from './parsers.ts';

export const BACKUP_SETTINGS = {
  'backup-dir': {
    key: 'backupDir',
    placeholder: 'DIR',
    standards: forServers(''),
    allowed: 'a directory, or s3://BUCKET/PREFIX',
    help: 'where the leader stores scheduled backups: a directory or s3://BUCKET/PREFIX; use the same value on all servers',
    meaning:
      'where the leader stores scheduled [backups](../backup.md): a directory that all servers share, or `s3://BUCKET/PREFIX`. Use the same value on all servers',
    read: readLocation,
  },
  'backup-every': {
    key: 'backupEveryMs',
    placeholder: 'DURATION',
    standards: forServers('24h'),
    allowed: 'a duration such as 24h, 1m to 8760h',
    help: 'interval between backups, aligned to midnight UTC',
    meaning:
      'interval between backups, aligned to midnight UTC. The first is taken as soon as the cluster has had a job. A backup fails if it takes more than 6 hours',
    read: duration(60_000, 8760 * 3_600_000),
  },
  'backup-keep': {
    key: 'backupKeep',
    placeholder: 'N',
    standards: forServers('14'),
    allowed: '1 to 10000',
    help: 'number of backups to keep; older ones are deleted',
    read: integer(1, 10_000),
  },
  'backup-continuous': flag('backupContinuous', forServers('false'), {
    help: 'also ship the log to backup-dir every few seconds, for point-in-time recovery',
  }),
  'await-restore': flag('awaitRestore', forServers('false'), {
    help: "while the cluster is empty and backup-dir has an earlier cluster's backups, respond to writes with 503 until carillon restore has run",
  }),
  'backup-log-keep': {
    key: 'backupLogKeepMs',
    placeholder: 'DURATION',
    standards: forServers(''),
    allowed: 'a duration such as 48h, 1m to 8760h',
    help: 'shortens the retention of that log, which by default reaches back to the oldest scheduled backup',
    read: duration(60_000, 8760 * 3_600_000),
    none: null,
  },
} as const satisfies Record<string, SettingDefinition>;

/** Accepts a path or an S3 URL. Other URLs are rejected, because they would be mistaken for directories. */
function readLocation(text: string): string | undefined {
  const place = text.trim();
  if (isS3(place)) return /^s3:\/\/[a-z0-9][a-z0-9.-]{1,61}[a-z0-9](\/.*)?$/i.test(place) ? place : undefined;
  return /^[a-z][a-z0-9+.-]*:\/\//i.test(place) ? undefined : text;
}
