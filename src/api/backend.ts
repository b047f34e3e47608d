/**
 * The interface between the API handlers and a server, which lets them be tested without one. `server-backend.ts`
 * implements it. Each resource declares its reads in its own `reads.ts`.
 */

import type { BackupItem } from '../backup/backup-format.ts';
import type { BackupScope } from '../backup/state-items.ts';
import type { ErrorCode } from '../base/errors.ts';
import type { MembershipAnswer, MembershipRequest } from '../calls/membership-requests.ts';
import type { Staleness } from '../jobs/staleness.ts';
import type { Schedules } from '../scheduler/leader/planning/schedules.ts';
import type { ClientResult, FinishedRun, Submission, WaitingCap } from '../scheduler/state/model/intent.ts';
import type { tokenReads } from './access/reads.ts';
import type { CapRequest } from './access/waiting-caps.ts';
import type { AgentReads } from './agents/reads.ts';
import type { AttentionReads } from './problems/reads.ts';
import type { auditReads } from './audit/reads.ts';
import type { BackfillReads } from './backfills/reads.ts';
import type { calendarReads } from './calendars/reads.ts';
import type { clusterReads } from './cluster/reads.ts';
import type { failureReads } from './failures/reads.ts';
import type { fireReads } from './fires/reads.ts';
import type { Check } from './health-checks.ts';
import type { jobReads } from './jobs/reads.ts';
import type { notificationReads } from './notifications/reads.ts';
import type { queueScheduleReads } from './queue-schedules/reads.ts';
import type { queueReads } from './queues/reads.ts';
import type { executionReads } from './runs/execution-reads.ts';
import type { runReads } from './runs/reads.ts';
import type { secretReads } from './secrets/reads.ts';
import type { selectionReads } from './selection/reads.ts';
import type { ChangeListener } from './state/change-feed.ts';
import type { statisticsReads } from './statistics/reads.ts';
import type { WorkflowReads } from './workflows/reads.ts';

export type Failed = {
  readonly type: 'failed';
  readonly code: Extract<ErrorCode, 'no-leader' | 'outcome-unknown' | 'overloaded' | 'storage-low' | 'deadline'>;
  readonly message: string;
};

/** The result of a submission, with the finished run if the caller waited for it. */
export type Submitted = ClientResult & {
  /** Null if the run's job was deleted. Absent if the caller did not wait for the run, or the wait timed out. */
  readonly finished?: FinishedRun | null;
};

export interface HealthView {
  readonly isLeader: boolean;
  readonly leader: { readonly node: string; readonly name: string } | null;
  readonly term: number;
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly checks: readonly Check[];
}

export interface Backend {
  readonly jobs: ReturnType<typeof jobReads>;
  readonly runs: ReturnType<typeof runReads>;
  readonly executions: ReturnType<typeof executionReads>;
  readonly fires: ReturnType<typeof fireReads>;
  readonly failures: ReturnType<typeof failureReads>;
  readonly queues: ReturnType<typeof queueReads>;
  readonly queueSchedules: ReturnType<typeof queueScheduleReads>;
  readonly selection: ReturnType<typeof selectionReads>;
  readonly statistics: ReturnType<typeof statisticsReads>;
  readonly audit: ReturnType<typeof auditReads>;
  readonly notifications: ReturnType<typeof notificationReads>;
  readonly tokens: ReturnType<typeof tokenReads>;
  readonly secrets: ReturnType<typeof secretReads>;
  readonly calendars: ReturnType<typeof calendarReads>;
  readonly cluster: ReturnType<typeof clusterReads>;
  readonly backfills: BackfillReads;
  readonly workflows: WorkflowReads;
  readonly attention: AttentionReads;
  readonly agents: AgentReads;

  readonly schedules: Schedules;
  /**
   * Proposes the submission and waits until this server has applied it. Without a leader, waits up to 4.5 s and then
   * fails with `no-leader`. With `waitMs`, also waits for the started run to finish.
   */
  submit(submission: Submission, waitMs?: number): Promise<Submitted | Failed>;
  /** Returns the `cap` for a submission by a token with `max_waiting`. */
  waitingCap(request: CapRequest): Promise<WaitingCap>;
  /** Whether this server is the leader, as far as it knows. */
  isLeading(): boolean;
  /** Executed by the leader. Resolves once the change is committed. */
  membership(request: MembershipRequest): Promise<MembershipAnswer>;
  /** Read barrier: later reads see every write acknowledged before it. Throws `no-leader` or `overloaded`. */
  catchUp(): Promise<void>;
  /** Null if reads that start now are up to date; see `freshness.ts`. Throws if reads would be refused. */
  staleness(): Promise<Staleness | null>;
  /** Streams this server's state for a backup file. Throws `overloaded`. */
  backup(wanted: BackupScope): Promise<AsyncGenerator<readonly BackupItem[]>>;
  /** Subscribes to changes on disk, by job name, starting with "all changed". Returns an unsubscribe function. */
  listen(listener: ChangeListener): () => void;
  health(): Promise<HealthView>;
  /** Metrics of all threads of this node, in Prometheus text format. */
  metrics(): Promise<string>;
}
