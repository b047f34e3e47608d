/**
 * The table of all API operations. Routes, NATS subjects, query validation, the OpenAPI document, the reference and our
 * clients' requests are all derived from it. `operations.ts` maps each operation to its handler.
 */
import { yesOrNo } from './query-kinds.ts';
import { ACCESS_OPERATIONS } from './rows/access.ts';
import { AUDIT_OPERATIONS } from './rows/audit.ts';
import { BACKUP_OPERATIONS } from './rows/backup.ts';
import { CALENDAR_OPERATIONS } from './rows/calendars.ts';
import { CLUSTER_OPERATIONS } from './rows/cluster.ts';
import { DKRON_OPERATIONS } from './rows/dkron.ts';
import { JOB_OPERATIONS } from './rows/jobs.ts';
import { MESSAGE_OPERATIONS } from './rows/messages.ts';
import { type OperationDefinition, param } from './rows/row.ts';
import { RUN_OPERATIONS } from './rows/runs.ts';
import { SECRET_OPERATIONS } from './rows/secrets.ts';
import { WORKER_OPERATIONS } from './rows/workers.ts';

export const OPERATIONS = {
  ...JOB_OPERATIONS,
  ...RUN_OPERATIONS,
  ...CLUSTER_OPERATIONS,
  ...MESSAGE_OPERATIONS,
  ...ACCESS_OPERATIONS,
  ...AUDIT_OPERATIONS,
  ...BACKUP_OPERATIONS,
  ...SECRET_OPERATIONS,
  ...CALENDAR_OPERATIONS,
  ...DKRON_OPERATIONS,
  ...WORKER_OPERATIONS,
};

export type OperationName = keyof typeof OPERATIONS;

export const OPERATION_ENTRIES = Object.entries(OPERATIONS) as readonly (readonly [
  OperationName,
  OperationDefinition,
])[];

/** Query fields that every operation accepts. */
export const COMMON_QUERY = {
  pretty: param(yesOrNo, 'pretty-prints the response'),
  consistent: param(yesOrNo, '`true`: a linearizable read, which sees every write that any server has acknowledged'),
};
