/** Views: the state as presented to the API, which converts them to Dkron-style JSON. Times are in ms. */

import type { Attributed, Caller } from '../../../jobs/caller.ts';
import type { AttemptReport, AttemptState } from '../../../jobs/execution.ts';
import type { FireRange } from '../../../jobs/fire.ts';
import type { Job, JobStatus } from '../../../jobs/job.ts';
import type { NodeSummary } from '../../../jobs/node-description.ts';
import type { Label, Pause } from '../../../jobs/pause.ts';
import type { Units } from '../../../jobs/placement/concurrency-limit.ts';
import type { Cause, NodeShortage, RunPhase, RunState, SkippedNodes } from '../../../jobs/run.ts';
import type { RunOptions } from '../../../jobs/runs/enqueue-options.ts';
import type { Backlog } from '../../../jobs/runs/queue-purge.ts';
import type { RefusedDelivery } from '../../../jobs/runs/refused-deliveries.ts';
import type { WithOverrides } from '../../../jobs/runs/stored-names.ts';
import type { StreamCursor } from '../../../jobs/runs/stream-cursor.ts';
import type { StreamLedger } from '../../../jobs/runs/stream-ledger.ts';
import type { Work } from '../../../jobs/runs/work-state.ts';
import type { ScheduleExceptions } from '../../../jobs/schedule/schedule-settings.ts';
import type { WorkflowContext } from '../../../jobs/workflows/workflow.ts';
import type { Acknowledgement, JobRestore, ParentRunEnd, Quarantine, QueuePurge, ResultSummary } from './status-row.ts';

/** `by`: who changed the job last. */
export interface JobView extends Attributed, ResultSummary {
  readonly uid: string;
  readonly job: Job;
  readonly nextMs: number | null;
  /** Scheduled runs counted towards `max_runs`; absent if 0. */
  readonly startedRuns?: number;
  readonly dependentJobs: readonly string[];
  readonly zone: string;
  /** Where `@every` counts from; absent for a job that was deleted. */
  readonly anchorMs?: number;
  /** For previews, which need the job's pinned days. Absent: none, or the job was deleted. */
  readonly exceptions?: ScheduleExceptions;
  readonly createdMs: number;
  readonly modifiedIndex: number;
  /** The latest scheduled times, if they were missed. `status` does not reflect runs that never started. */
  readonly missed: MissView | null;
  /** The pause has ended if its `untilMs` is in the past. Absent for a deleted job. */
  readonly paused?: PauseView | null;
  /** For a child: whether its parent can trigger it, and how the parent's last run ended. Absent for a deleted job. */
  readonly parentStatus?: JobStatus | 'disabled' | 'missing';
  /** For a job with several parents: the parent runs collected for its next run. */
  readonly arrived?: readonly ParentRunEnd[];
  /** The acknowledgement, if any. It has expired if its `untilMs` is in the past. */
  readonly taken?: Acknowledgement;
  /** The job's own pause, if it has `hold`. `paused` may be a longer, shared pause. */
  readonly hold?: Pause;
  /** The pauses of single run types, which may have ended. */
  readonly typePauses?: readonly Pause[];
  /** Only in the result of an edit, and never stored: see `releasesHeldRuns`. */
  readonly hasReleasedRuns?: true;
  readonly quarantine?: Quarantine;
  readonly refusedDeliveries?: readonly RefusedDelivery[];
  readonly streamCursor?: StreamCursor;
  readonly streamLedger?: StreamLedger;
  readonly restores?: readonly JobRestore[];
  readonly hasKeptPosition?: true;
  readonly natsProblem?: string;
  /** Only in reads, and if the job has any. `nextMs` is when the earliest is due. */
  readonly queueSchedules?: { readonly count: number; readonly nextMs: number | null };
  /** Kept failures that a count limit has dropped, and when the newest of them failed. */
  readonly dropped?: { readonly count: number; readonly untilMs: number };
  readonly purge?: QueuePurge;
  /** For a deleted job: the backlog that was cancelled with it, if any. */
  readonly cancelledRuns?: Backlog;
  /** For a deleted job: the number of kept failures that were deleted with it, if any. */
  readonly deletedFailures?: number;
  /** For a deleted job. */
  readonly contents?: JobContents;
  /** For a child: the outcome of its latest triggers, if any are recorded. */
  readonly triggered?: TriggerView;
  /** When its oldest active run started waiting for a slot, or null. Absent in the response to a change. */
  readonly waitingSinceMs?: number | null;
}

export type JobContents = Readonly<Record<'activeRuns' | 'finishedRuns' | 'keptFailures' | 'schedules', number>>;

/** Without `label`, the pause is the job's own. */
export type PauseView = Pause & { readonly label?: Label | null };

/** `skipped` and `missed` triggers have no run. */
export type TriggerView = Pick<FireView, 'firstMs' | 'lastMs' | 'count' | 'outcome' | 'reason'>;

export type MissView = Pick<FireView, 'firstMs' | 'lastMs' | 'count' | 'reason'>;

/** The fields that a run's request, row and view share. `by`: who requested the run. */
export interface RunFields extends Attributed, WithOverrides {
  readonly cause: Cause;
  readonly createdMs: number;
  readonly scheduledAtMs: number | null;
  /** When its delay, or its wait behind a concurrency key, ends or ended. */
  readonly beginsMs?: number;
  readonly options?: RunOptions;
  /** Priority among the job's waiting runs. Defaults to 0. */
  readonly priority?: number;
  /** Deduplication key, unique among the job's active runs. Empty for gathered events. */
  readonly key?: string;
  /** The key of the queue schedule that enqueued it. */
  readonly schedule?: string;
  /** The parent runs that triggered it or that it waited for. */
  readonly parents?: readonly ParentRunEnd[];
  /** The run needs parent runs that end at or after this time. */
  readonly needsSinceMs?: number;
  /** Nodes skipped because an earlier run was still using them (`busy-nodes.ts`). */
  readonly leftOut?: SkippedNodes;
}

export interface RunView extends RunFields {
  readonly id: string;
  readonly job: string;
  readonly phase: RunPhase;
  readonly state: RunState;
  /** Why it ended as it did, or ''. */
  readonly reason: string;
  readonly finishedMs: number | null;
  /** Dkron's run identifier: creation time in ms × 10⁶ + a tie-breaker, as decimal text. */
  readonly group: string;
  readonly targets: number;
  readonly lack?: NodeShortage;
  readonly workflow?: WorkflowContext;
  readonly hasExpiredRetry?: true;
  /** The end of its `expires_in`. */
  readonly expiresMs?: number;
  readonly stoppedBy?: Caller;
  readonly updatedBy?: Caller;
  /** The run that retries it. */
  readonly retriedAs?: string;
  readonly isRerun?: true;
  /** Only in API reads of unsuccessful runs. */
  readonly repair?: Work;
  readonly isDiscarded?: true;
  readonly concurrencyKey?: string;
  /** When it started waiting for a slot; absent or null if it is not waiting. */
  readonly waitingSinceMs?: number | null;
  /** Shared-limit units held until the run ends. */
  readonly holds?: Units;
}

/** An item in the run list across all jobs. */
export interface ListedRun {
  readonly run: RunView;
  /** Names of its assigned nodes. */
  readonly nodes: readonly string[];
  /** When its first attempt started or was assigned; null if there is none. */
  readonly startedMs: number | null;
  /** Time from `startedMs` to the end of its last attempt; null if it is active or never started. */
  readonly tookMs: number | null;
  /** For a run awaiting a retry: when the next attempt may start. */
  readonly nextTryMs?: number;
  /** The attempt that explains the failure, if any. */
  readonly telling?: AttemptView | undefined;
}

/** The fields that an attempt's row and its view share. */
export interface AttemptFields extends AttemptReport {
  readonly id: string;
  readonly node: string;
  readonly nodeName: string;
  readonly state: AttemptState;
  /** Commit time of the entry that assigned it. */
  readonly assignedMs: number;
  readonly startedMs: number | null;
  readonly finishedMs: number | null;
}

export interface AttemptView extends AttemptFields {
  readonly run: string;
  readonly job: string;
  readonly attempt: number;
  readonly group: string;
  readonly scheduledAtMs: number | null;
}

/** One scheduled time that ran or is open, or a range that was skipped or missed. */
export interface FireView extends FireRange {
  /** Run id, for a single time that ran or is open. */
  readonly run: string | null;
  readonly latenessMs: number | null;
  /** The run's state; absent if the run is no longer retained. */
  readonly ended?: { readonly state: RunState; readonly finishedMs: number | null };
  /** A backfill for it has succeeded. */
  readonly isMadeUp?: true;
  /** The node shortage at its last missed time, as long as that run is retained. */
  readonly lack?: NodeShortage;
  readonly merged: number;
  readonly index: number;
}

export interface NodeView extends NodeSummary {
  readonly isLeader: boolean;
  readonly isAlive: boolean;
  /** The node left gracefully instead of timing out. */
  readonly hasLeft: boolean;
  /** An operator has stopped new work from being assigned to it. */
  readonly isDrained: boolean;
  readonly drainedBy?: Caller;
  /** Absent if the node has the cluster key. `api`: a worker, which connects through the API. */
  readonly credential?: 'identity' | 'revoked' | 'api';
  readonly session: number;
  readonly slotsUsed: number;
  readonly isStalled?: true;
  /** It takes no work because its disk is nearly full. */
  readonly isDiskFull?: true;
  readonly executors: readonly string[];
}
