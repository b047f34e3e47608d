import { anything, bool, integer, listOf, object, optional, text } from '../../base/json/shape.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { yesOrNo } from '../query-parsers.ts';
import { BACKUP_STATUS } from './schemas.ts';

const JOB_RESTORES = object(
  {
    items: listOf(
      object({
        source: text('identifies the deleted job'),
        runs: integer('the number of runs restored so far'),
        missed: integer('those that are `missed: restored`'),
        skipped: integer('those that were omitted, because their work had been done or retried'),
        backup_index: integer('the log index of the backup'),
        latest_payloads: optional(bool('true if the runs include the updates made after that index')),
        merged: bool('whether the job existed before the restore'),
        done: bool('whether the restore is complete'),
      }),
    ),
    kept_position: optional(bool("true if `version-restore` has given the job a deleted job's position in its stream")),
  },
  'JobRestores',
);

export const BACKUP_OPERATIONS = {
  backup: {
    does: 'downloads a point-in-time backup of the cluster',
    role: 'admin',
    http: ['GET /v1/backup'],
    nats: null,
    query: {
      jobs_only: param(
        yesOrNo,
        '`true`: only what another cluster can import: jobs, calendars, settings, shared limits and pauses',
      ),
      outputs: param(
        yesOrNo,
        '`true`: include the full stored outputs, for reading from the file; a restore recovers only the last 4 KiB of each',
      ),
    },
    answer: text('gzipped JSON Lines'),
    file: 'application/gzip',
  },
  'backup-status': {
    does: "shows where backups go, the last and the next scheduled backup, and how far the archive reaches, according to this server's `backup-dir`",
    role: 'viewer',
    http: ['GET /v1/cluster/backups'],
    nats: 'cluster.backups',
    answer: BACKUP_STATUS,
  },
  'job-restores': {
    does: 'lists the deleted jobs whose runs were restored into a job',
    role: 'admin',
    http: ['GET /v1/jobs/:job/restores'],
    nats: 'job.restores',
    answer: JOB_RESTORES,
    isRead: true,
  },
  'job-restore': {
    does: 'applies one step of `carillon restore --job NAME`',
    role: 'admin',
    http: ['POST /v1/jobs/:job/restores'],
    nats: null,
    body: object({
      restore: optional(anything('runs from a backup, in an internal format')),
      part: optional(anything('in place of `restore`: a part of a large payload. The response then has no items')),
    }),
    answer: JOB_RESTORES,
    changes: 'runs',
  },
} as const satisfies Readonly<Record<string, OperationDefinition>>;
