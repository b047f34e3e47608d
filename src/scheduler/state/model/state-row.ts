/** The union of all row types in the replicated state. */

import type { ActivityPageRow, ActivityRow } from './activity-rows.ts';
import type { AgentRows } from './agent-rows.ts';
import type { AuditRow, VersionRow, VersionsRow } from './audit-rows.ts';
import type { BackfillRows } from './backfill-rows.ts';
import type { CheckpointRow } from './checkpoint-rows.ts';
import type { ErrorsRow, FailureRow } from './failure-rows.ts';
import type { IncidentRow } from './incident-rows.ts';
import type { CheckRow, MessageRow, ProblemsRow } from './notification-rows.ts';
import type { PayloadPartRow, PayloadsRow, PinnedPayloadRow } from './payload-rows.ts';
import type {
  AdmittedRow,
  BatchMemberRow,
  BatchPartRow,
  BatchRow,
  DeadlineRow,
  RunKeyRow,
  SerialQueueRow,
  TimerRow,
} from './queue-rows.ts';
import type { RecordRow } from './record-rows.ts';
import type { RequestRow } from './request-row.ts';
import type {
  AttemptRow,
  DueRow,
  FinishedRow,
  FireRow,
  GenerationRow,
  HeldRow,
  IndexRow,
  JobRow,
  MetaRow,
  NameRow,
  NodeRow,
  OpenRow,
  OrphansRow,
  PurgeRow,
} from './rows.ts';
import type { RunRow, WaitRow } from './run-row.ts';
import type { ScheduleRow, SchedulesRow } from './schedule-rows.ts';
import type { StatisticsRow } from './statistics-rows.ts';
import type { StatusRow } from './status-row.ts';
import type { WorkflowRows } from './workflow-rows.ts';

export type StateRow =
  | MetaRow
  | NameRow
  | IndexRow
  | JobRow
  | StatusRow
  | OrphansRow
  | GenerationRow
  | RunRow
  | AttemptRow
  | CheckpointRow
  | OpenRow
  | BackfillRows
  | ScheduleRow
  | SchedulesRow
  | TimerRow
  | DeadlineRow
  | RunKeyRow
  | SerialQueueRow
  | BatchRow
  | BatchMemberRow
  | BatchPartRow
  | AdmittedRow
  | HeldRow
  | WaitRow
  | FireRow
  | NodeRow
  | RequestRow
  | PurgeRow
  | DueRow
  | FinishedRow
  | FailureRow
  | ErrorsRow
  | ActivityRow
  | ActivityPageRow
  | StatisticsRow
  | PayloadsRow
  | PinnedPayloadRow
  | PayloadPartRow
  | MessageRow
  | CheckRow
  | ProblemsRow
  | IncidentRow
  | RecordRow
  | AgentRows
  | AuditRow
  | VersionsRow
  | VersionRow
  | WorkflowRows;

declare const ROW: unique symbol;

/** A key that tells the compiler the type of its row. At run time it is a plain string. */
export type RowKey<Row extends StateRow> = string & { readonly [ROW]: Row };

/** A plain string, such as a key from a scan, may refer to any row. */
export type RowAt<Key extends string> = Key extends RowKey<infer Row> ? Row : StateRow;

export interface RowLookup {
  get<Key extends string>(key: Key): RowAt<Key> | undefined;
}
