/** A job's mutable state, kept apart from its definition. */

import type { AttentionKind } from '../../../jobs/attention.ts';
import type { Attributed } from '../../../jobs/caller.ts';
import type { JobStatus } from '../../../jobs/job.ts';
import type { Pause } from '../../../jobs/pause.ts';
import type { RunState } from '../../../jobs/run.ts';
import type { PurgedKind } from '../../../jobs/runs/queue-purge.ts';
import type { RefusedDelivery } from '../../../jobs/runs/refused-deliveries.ts';
import type { StreamCursor } from '../../../jobs/runs/stream-cursor.ts';
import type { StreamLedger } from '../../../jobs/runs/stream-ledger.ts';
import type { StatisticsBegin } from '../../../jobs/statistics.ts';
import type { MissedDeadline, NotificationState } from './notification-rows.ts';
import type { StoredDay } from './statistics-rows.ts';

/** `status/<uid>`: changes with every fire and every ended run. */
export interface StatusRow extends ResultSummary {
  readonly type: 'status';
  readonly generation: number;
  /** Every scheduled time up to here is accounted for. */
  readonly cursorMs: number;
  readonly nextMs: number | null;
  /** The two parts of the newest run's `group` (Dkron's run identifier): a timestamp and a tie-breaker. */
  readonly groupMs: number;
  readonly groupOrdinal: number;
  /** Number of active (pending or running) runs. */
  readonly openRuns: number;
  /** Number of delayed runs. */
  readonly delayedRuns: number;
  /** Active runs that wait in the job's queue, and those in a backoff (`job-queue.ts`). */
  readonly waitingRuns: number;
  readonly backoffRuns: number;
  /** Those of `delayedRuns` that wait behind a concurrency key. */
  readonly behindRuns: number;
  /** Number of active runs that are backfills. */
  readonly backfills: number;
  /** The run that waits for the job's other runs to end. Only then does it start waiting for a slot. */
  readonly queued: string | null;
  /** Consecutive failed runs, counted only for `pause_after`. */
  readonly failures: number;
  /** Retained finished runs are numbered from `finishedFirst` to `finishedNext` (exclusive). */
  readonly finishedFirst: number;
  readonly finishedNext: number;
  /** Likewise for older failed runs. */
  readonly failedFirst: number;
  readonly failedNext: number;
  /** When a run was last deleted (`delete-runs.ts`). Each server then checks its output store. */
  readonly lastDeletionMs: number | null;
  /** Failures after this time are retained. 0: all of them; null: no run was dropped, or only before level 7. */
  readonly failuresSinceMs: number | null;
  /** When the newest dropped run ended that had not failed. Null also if it was dropped before level 17. */
  readonly lastDroppedMs: number | null;
  /** Kept failures: their count and the ends of their list. */
  readonly failedRuns: number;
  readonly oldestFailure: number | null;
  readonly newestFailure: number | null;
  /** Those of `failedRuns` that a restore has ended. */
  readonly interruptedRuns: number;
  /** All kept failures up to this one were interrupted, so the job's limits apply only after it. */
  readonly interruptedThrough: number | null;
  /** Kept failures that a count limit has dropped, and the end time of the newest of them. */
  readonly droppedFailures: number;
  readonly droppedUntilMs: number | null;
  /** Kept failures that were dropped because of their age. */
  readonly expiredFailures: number;
  /** Results that `keep_results` has dropped before their time. */
  readonly droppedResults: number;
  /** The runs that passed their own `start_within`. */
  readonly expiredRuns: number;
  readonly lastExpiredMs: number | null;
  /** Stored payloads that the quota has evicted, by whether their last run had failed. */
  readonly evictedFailedPayloads: number;
  readonly evictedOtherPayloads: number;
  /** The time of the job's retention timer. */
  readonly retentionMs: number | null;
  /** The batches that keep their results (`batch-holds.ts`), and when the oldest was created. */
  readonly batchHolds: { readonly newest: string; readonly sinceMs: number } | null;
  /** `firstMs` of the newest and the oldest row in the history of the job's scheduled times. */
  readonly fireHead: number | null;
  readonly fireTail: number | null;
  /** Uids of the child jobs. */
  readonly children: readonly string[];
  /** The job's own pause. An ended pause stays until the next scheduled time after it. */
  readonly paused: Pause | null;
  /** The pauses of single run types. Those that have ended by time stay until the next change. */
  readonly typePauses: readonly Pause[] | null;
  /** Notification state. */
  readonly told: NotificationState | null;
  /** The time of the job's row in `check/…`. */
  readonly checkMs: number | null;
  /** The acknowledgement of the job as a whole, which its next success ends. */
  readonly taken: Acknowledgement | null;
  /** Parent runs that have not yet triggered a run, at most one per parent. */
  readonly arrived: readonly ParentRunEnd[];
  /** The cycle that a manual run can complete with `arrived`. */
  readonly blockedCycle: Cycle | null;
  /** Number of scheduled runs, counted only for `max_runs`. */
  readonly startedRuns: number;
  /** Set when `apply` has failed for this job (`quarantine.ts`). */
  readonly quarantine: Quarantine | null;
  /** Webhook deliveries that started no run, newest first. */
  readonly refusedDeliveries: readonly RefusedDelivery[];
  /** The latest purge of the job's backlog. */
  readonly purge: QueuePurge | null;
  /** An ephemeral job has succeeded, and waits for its accepted runs (`ephemeral-jobs.ts`). */
  readonly isSpent: boolean;
  /** How far the job has consumed its `nats_stream`. */
  readonly streamCursor: StreamCursor | null;
  /** Why its stream is not being consumed, or which stream overlaps its subjects. */
  readonly natsProblem: string | null;
  /** When that problem began. */
  readonly natsProblemMs: number;
  readonly approvals: PendingApprovals | null;
  readonly trend: FailureTrend | null;
  /** The unresolved failure. Unlike `status`, it outlasts a successful backfill or retry of an earlier time. */
  readonly lastFailure: LastFailure | null;
  readonly streamLedger: StreamLedger | null;
  /** Acknowledgements of one problem each, at most one per kind. */
  readonly takenProblems: readonly Acknowledgement[] | null;
  readonly missedDeadline: MissedDeadline | null;
  /** The deleted jobs whose runs it has received. */
  readonly restores: readonly JobRestore[] | null;
  /** It took over a deleted job's position in the stream, instead of reading it again. */
  readonly hasKeptPosition: boolean;
  /** The latest period in which its full backlog has refused runs. */
  readonly refusals: { readonly sinceMs: number; readonly lastMs: number } | null;
  /** The newest joins that its workflow runs owe, oldest first. */
  readonly owedJoins: readonly OwedJoin[] | null;
  /** The statistics of its latest day with an outcome. */
  readonly openDay: StoredDay | null;
  /** The pages with its earlier days, oldest first. The size limit may have dropped some of them. */
  readonly statisticsPages: readonly number[] | null;
  /** When the statistics begin that it has received from a deleted job. */
  readonly restoredStatistics: StatisticsBegin | null;
}

export interface OwedJoin {
  readonly workflow: string;
  readonly job: string;
  readonly branch?: string;
}

/** The results of a job so far. */
export interface ResultSummary {
  readonly successCount: number;
  readonly errorCount: number;
  readonly lastSuccessMs: number | null;
  readonly lastErrorMs: number | null;
  readonly status: JobStatus;
}

/** A period in which more attempts have failed than succeeded (`failure-trend.ts`). */
export interface FailureTrend {
  readonly sinceMs: number;
  readonly failed: number;
  /** Recent failures minus successes. */
  readonly excess: number;
  /** The recent error groups, recorded only during an acknowledgement (`new-errors.ts`). */
  readonly groups?: readonly { readonly id: string; readonly lastMs: number }[];
}

export interface LastFailure {
  readonly run: string;
  /** A success for an earlier time is no recovery. */
  readonly logicalMs: number;
  /** When the first of the failures in a row ended. */
  readonly sinceMs: number;
  readonly isKept: boolean;
}

/** See `apply-queue-purge.ts`. */
export interface QueuePurge extends Attributed {
  /** Identifies the purge. */
  readonly index: number;
  readonly sinceMs: number;
  readonly only: PurgedKind | null;
  /** It selects only the runs of this type, and `runs` is an estimate. */
  readonly runType?: string;
  /** The `group` of the job's newest run when the purge began. */
  readonly lastGroup: string;
  readonly runs: number;
  readonly cancelled: number;
  /** The scan position, as `<index> <entry>`; null when the purge is done. */
  readonly cursor: string | null;
  /** When it was done. */
  readonly endedMs?: number;
  /** A cancellation writes the run's row again, so without this a purge needs space instead of freeing it. */
  readonly evictsPayloads?: true;
  /** How many runs of earlier purges have lost their payloads to this one. */
  readonly earlierPayloads?: number;
  /** Disk space was low when it was requested. */
  readonly wasDiskLow?: true;
  /** How many cancelled runs have been retried since the job's first purge. */
  readonly retries?: number;
}

/** A restore's progress. The job keeps it for good, so that a repeated restore adds no run. */
export interface JobRestore {
  /** As in `RestoreRuns`, like the next two. */
  readonly source: string;
  readonly backupIndex: number;
  readonly isMerged: boolean;
  readonly runs: number;
  /** Those of `runs` that are `missed: restored`. */
  readonly missed: number;
  /** Those of `runs` that were not needed any more. */
  readonly skipped?: number;
  /** As in `RestoreRuns`. */
  readonly hasLatestPayloads?: true;
  readonly isDone: boolean;
  /** The time of the backup. */
  readonly backupMs?: number;
}

export interface Quarantine {
  readonly sinceMs: number;
  /** Log index of the first entry that failed. */
  readonly index: number;
  /** The command types that have failed, in the order of their first failure. */
  readonly commands: readonly string[];
}

/** An operator's acknowledgement (`acknowledgements.ts`). */
export interface Acknowledgement extends Attributed {
  readonly sinceMs: number;
  /** `NEVER_MS` if only the end of its problem ends it. */
  readonly untilMs: number;
  /** A maintenance period, which no success ends. */
  readonly isMaintenance?: true;
  /** Absent for a maintenance period, and in rows stored before level 13: it then covers every problem. */
  readonly problems?: readonly Occurrence[];
}

/** One occurrence of a problem. */
export interface Occurrence {
  readonly kind: AttentionKind;
  readonly sinceMs: number;
  /** For `unretried-failures`: the IDs of their error groups. */
  readonly groups?: readonly string[];
}

/**
 * A new job's status. Fields with these values are not stored, so changing a default requires a new row version.
 * A field that is missing here is never stored. Add new fields at the end.
 */
export const NEW_STATUS: Required<StatusRow> = {
  type: 'status',
  generation: 1,
  cursorMs: 0,
  nextMs: null,
  successCount: 0,
  errorCount: 0,
  lastSuccessMs: null,
  lastErrorMs: null,
  status: '',
  groupMs: 0,
  groupOrdinal: 0,
  openRuns: 0,
  backfills: 0,
  queued: null,
  failures: 0,
  finishedFirst: 0,
  finishedNext: 0,
  failedFirst: 0,
  failedNext: 0,
  failuresSinceMs: null,
  fireHead: null,
  fireTail: null,
  children: [],
  paused: null,
  told: null,
  checkMs: null,
  taken: null,
  arrived: [],
  startedRuns: 0,
  delayedRuns: 0,
  quarantine: null,
  purge: null,
  isSpent: false,
  waitingRuns: 0,
  backoffRuns: 0,
  behindRuns: 0,
  failedRuns: 0,
  oldestFailure: null,
  newestFailure: null,
  droppedFailures: 0,
  droppedUntilMs: null,
  expiredFailures: 0,
  droppedResults: 0,
  refusedDeliveries: [],
  retentionMs: null,
  batchHolds: null,
  streamCursor: null,
  natsProblem: null,
  natsProblemMs: 0,
  approvals: null,
  trend: null,
  lastFailure: null,
  interruptedRuns: 0,
  interruptedThrough: null,
  evictedFailedPayloads: 0,
  evictedOtherPayloads: 0,
  streamLedger: null,
  takenProblems: null,
  blockedCycle: null,
  missedDeadline: null,
  restores: null,
  refusals: null,
  owedJoins: null,
  hasKeptPosition: false,
  expiredRuns: 0,
  lastExpiredMs: null,
  openDay: null,
  statisticsPages: null,
  restoredStatistics: null,
  lastDroppedMs: null,
  lastDeletionMs: null,
  typePauses: null,
};

/** A parent's latest run that ended with the required outcome. */
export interface ParentRunEnd {
  readonly job: string;
  readonly run: string;
  readonly state: RunState;
  readonly atMs: number;
  /** The workflow run of the parent's run. */
  readonly workflow?: string;
  readonly branch?: string;
  /** The other workflow runs from which that run descends, through joins. */
  readonly via?: readonly string[];
  /** The time for which the run counts, if that is not when it ended: the logical time of its workflow run. */
  readonly forMs?: number;
}

/** A workflow run that reaches several parents of a join (`workflows/cycles.ts`). */
export interface Cycle {
  readonly id: string;
  /** The parents that it reaches. */
  readonly jobs: readonly string[];
  /** The workflow runs that have their steps: itself, or those in which it has continued. */
  readonly workflows: readonly string[];
  /** The newer cycle that has overtaken this blocked one. Only manual runs from before that can still complete it. */
  readonly overtakenBy?: string;
}

/** A job's steps that are waiting for an approval (`pending-approvals.ts`). */
export interface PendingApprovals {
  readonly count: number;
  /** Since when there has been at least one. */
  readonly sinceMs: number;
  /** Their workflow runs, oldest first. Those that arrive while the list is full are only counted. */
  readonly workflows: readonly string[];
}

/** A failed job has no `lastFailure` in rows stored before level 12. */
export function hasUnresolvedFailure({ status, lastFailure }: StatusRow): boolean {
  return lastFailure !== null || status === 'failed' || status === 'partially_failed';
}
