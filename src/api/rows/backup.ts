/** The definition of the backup operation. */
import { text } from '../../base/shape.ts';
import { yesOrNo } from '../query-kinds.ts';
import { type OperationRow, param } from './row.ts';

export const BACKUP_OPERATIONS = {
  backup: {
    does: 'gives a copy of the whole cluster as a file, as of one moment',
    role: 'admin',
    http: ['GET /v1/backup'],
    nats: null,
    query: {
      jobs_only: param(
        yesOrNo,
        '`true`: only what another cluster can take: jobs, calendars, settings, shared limits and pauses',
      ),
      outputs: param(
        yesOrNo,
        '`true`: with the whole outputs that servers keep, to be read from the file; a restore brings back the last 4 KiB of each alone',
      ),
    },
    answer: text('lines of JSON in gzip'),
    file: 'application/gzip',
  },
} as const satisfies Readonly<Record<string, OperationRow>>;
