/**
 * The table of all API operations. Routes, NATS subjects, query validation, the OpenAPI document, the reference and our
 * clients' requests are all derived from it. `dispatch.ts` maps each operation to its handler.
 */

import { ACCESS_OPERATIONS } from './access/definitions.ts';
import { AGENT_OPERATIONS } from './agents/definitions.ts';
import { ATTENTION_OPERATIONS } from './problems/definitions.ts';
import { AUDIT_OPERATIONS } from './audit/definitions.ts';
import { BACKFILL_OPERATIONS } from './backfills/definitions.ts';
import { BACKUP_OPERATIONS } from './backup/definitions.ts';
import { CALENDAR_OPERATIONS } from './calendars/definitions.ts';
import { CLUSTER_OPERATIONS } from './cluster/definitions.ts';
import { DISK_OPERATIONS } from './disk/definitions.ts';
import { DKRON_OPERATIONS } from './dkron/definitions.ts';
import { DOCTOR_OPERATIONS } from './doctor/definitions.ts';
import { FAILURE_OPERATIONS } from './failures/definitions.ts';
import { JOB_OPERATIONS } from './jobs/definitions.ts';
import { MESSAGE_OPERATIONS } from './notifications/definitions.ts';
import { type OperationDefinition, param } from './operation-definition.ts';
import { yesOrNo } from './query-parsers.ts';
import { QUEUE_SCHEDULE_OPERATIONS } from './queue-schedules/definitions.ts';
import { QUEUE_OPERATIONS } from './queues/definitions.ts';
import { PURGE_OPERATIONS } from './queues/purge-definitions.ts';
import { REPAIR_OPERATIONS } from './repairs/definitions.ts';
import { RUN_OPERATIONS } from './runs/definitions.ts';
import { SEARCH_OPERATIONS } from './search/definitions.ts';
import { SECRET_OPERATIONS } from './secrets/definitions.ts';
import { ACTION_OPERATIONS } from './selection/actions/definitions.ts';
import { SELECTION_OPERATIONS } from './selection/definitions.ts';
import { SIGN_IN_OPERATIONS } from './sign-in/definitions.ts';
import { STATISTICS_OPERATIONS } from './statistics/definitions.ts';
import { RANGE_OPERATIONS } from './streams/definitions.ts';
import { WORKER_OPERATIONS } from './workers/definitions.ts';
import { WORKFLOW_OPERATIONS } from './workflows/definitions.ts';

export const OPERATIONS = {
  ...JOB_OPERATIONS,
  ...STATISTICS_OPERATIONS,
  ...RUN_OPERATIONS,
  ...SEARCH_OPERATIONS,
  ...SELECTION_OPERATIONS,
  ...ACTION_OPERATIONS,
  ...CLUSTER_OPERATIONS,
  ...DOCTOR_OPERATIONS,
  ...DISK_OPERATIONS,
  ...MESSAGE_OPERATIONS,
  ...ACCESS_OPERATIONS,
  ...AGENT_OPERATIONS,
  ...SIGN_IN_OPERATIONS,
  ...AUDIT_OPERATIONS,
  ...BACKUP_OPERATIONS,
  ...SECRET_OPERATIONS,
  ...CALENDAR_OPERATIONS,
  ...DKRON_OPERATIONS,
  ...WORKER_OPERATIONS,
  ...ATTENTION_OPERATIONS,
  ...FAILURE_OPERATIONS,
  ...REPAIR_OPERATIONS,
  ...QUEUE_OPERATIONS,
  ...PURGE_OPERATIONS,
  ...RANGE_OPERATIONS,
  ...QUEUE_SCHEDULE_OPERATIONS,
  ...BACKFILL_OPERATIONS,
  ...WORKFLOW_OPERATIONS,
};

export type OperationName = keyof typeof OPERATIONS;

export const OPERATION_ENTRIES = Object.entries(OPERATIONS) as readonly (readonly [
  OperationName,
  OperationDefinition,
])[];

export const COMMON_QUERY = {
  pretty: param(yesOrNo, 'pretty-prints the response'),
  consistent: param(yesOrNo, '`true`: a linearizable read, which sees every write that any server has acknowledged'),
};
