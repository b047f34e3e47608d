import { text } from '../../base/json/shape.ts';
import { type OperationDefinition, param } from '../operation-definition.ts';
import { yesOrNo } from '../query-parsers.ts';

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
} as const satisfies Readonly<Record<string, OperationDefinition>>;
