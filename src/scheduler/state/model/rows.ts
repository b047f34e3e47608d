/**
 * The basic row types of the replicated state, a key-value store. `state-row.ts` lists all row types, and `row-kinds.ts`
 * has their keys. `MetaRow` is the single row with the cluster-wide values.
 *
 * Keys use fixed-width job ids (uids), so one job's rows never mix with another's.
 * `apply` never scans: it reaches rows by key, or in order through a sorted index (`sorted-index.ts`).
 */

import type { Attributed, Caller } from '../../../jobs/caller.ts';
import type { RecordedError } from '../../../jobs/execution.ts';
import type { FireRange } from '../../../jobs/fire.ts';
import type { Job } from '../../../jobs/job.ts';
import type { NodeDescription } from '../../../jobs/node-description.ts';
import type { SharedPause } from '../../../jobs/pause.ts';
import type { SharedLimit, Units } from '../../../jobs/placement/concurrency-limit.ts';
import type { ScheduleSettings } from '../../../jobs/schedule/schedule-settings.ts';
import type { NotificationSubscription } from '../../../messages/subscriptions.ts';
import type { AgentCounts } from './agent-rows.ts';
import type { AuditCounts, ChangeStamp } from './audit-rows.ts';
import type { ClusterLevel } from './feature-level.ts';
import type { ClockJump, ClusterShortage, FormerCluster, Restored, Restoring, TimeGap } from './meta-fields.ts';
import type { MessageCounts } from './notification-rows.ts';
import type { RecordCounts } from './record-rows.ts';
import type { ClusterSettings } from './settings.ts';
import type { StatisticsMeta } from './statistics-rows.ts';
import type { AttemptFields } from './views.ts';

export interface MetaRow extends ClusterLevel {
  readonly type: 'meta';
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  /** Cluster time: the latest timestamp that a leader has put on an applied command. */
  readonly loggedMs: number;
  /** The latest forward jumps of cluster time, oldest first. */
  readonly jumps?: readonly ClockJump[];
  /** The latest large gaps in cluster time, oldest first. */
  readonly gaps?: readonly TimeGap[];
  /** The cluster id; '' until the first command (`genesis`) is applied. */
  readonly cluster: string;
  readonly settings: ClusterSettings;
  readonly jobs: number;
  /** Index of the last entry that added or removed a job name. Listings cache the name order until it changes. */
  readonly namesIndex: number;
  /** The oldest backup time from which a job was restored into the running cluster. */
  readonly mergedBackupMs?: number;
  /** Number of runs and targets waiting for a slot. */
  readonly waits: number;
  /** The number of lanes with waits. */
  readonly lanes?: number;
  readonly lateFinishes: number;
  /** Stored responses: their count, how many are refusals, and the ends of their expiry list. */
  readonly requests: number;
  readonly refusals: number;
  readonly requestOldest: string | null;
  readonly requestNewest: string | null;
  /** Number of `orphans/…` rows. */
  readonly orphans: number;
  /** Version of the time zone data that the last leader planned with. */
  readonly zoneVersion?: string;
  /** Numbers of the last calendar change, and of the last one applied to all jobs. */
  readonly calendarsChanged?: number;
  readonly calendarsPlanned?: number;
  /** Some jobs or queue schedules may still have to be converted to feature level 18 (`leader/migrator.ts`). */
  readonly isMigrating?: true;
  /** Number of jobs using each calendar. A calendar in use cannot be deleted. */
  readonly calendarJobs?: Readonly<Record<string, number>>;
  /** Number of timers; absent until first used. */
  readonly later?: number;
  /** Number of jobs with queue schedules; absent until first used. */
  readonly scheduledQueues?: number;
  /** Uids of the jobs for which the leader proposes `continue-purge`; absent if none. */
  readonly purging?: readonly string[];
  /** The number of quarantined jobs; absent if there are none. */
  readonly quarantined?: number;
  /** Cluster time of the last rolled-back `apply` failure that concerned no job. */
  readonly applyFailedMs?: number;
  /** Absent while the servers have enough disk space. */
  readonly shortage?: ClusterShortage;
  /** The stored size of all jobs' pinned payloads; absent until first used. */
  readonly pinnedPayloadBytes?: number;
  /** The names of the servers that lack the disk space for more pinned payloads; absent if none. */
  readonly payloadShortage?: readonly string[];
  /** Pauses by label or of all jobs, including recently ended ones; absent until first used. */
  readonly pauses?: readonly SharedPause[];
  /** Absent until first used. */
  readonly limits?: readonly SharedLimit[];
  /** Units in use of deleted limits; a recreated limit starts with them. */
  readonly goneLimits?: readonly Omit<SharedLimit, 'units'>[];
  /** Subscriptions from the last leader's notification rules, if any. */
  readonly wishes?: readonly NotificationSubscription[];
  /** Absent until first used. */
  readonly messages?: MessageCounts;
  /** Absent until first used. */
  readonly records?: RecordCounts;
  /** Absent until the first join token. */
  readonly agents?: AgentCounts;
  /** Index of the last entry that put or deleted a job with `nats_subjects` or `nats_stream`, if any. */
  readonly subjectsIndex?: number;
  /** Absent until first used. */
  readonly audit?: AuditCounts;
  readonly statistics?: StatisticsMeta;
  /** Added to an entry's index to derive ids (`id-index.ts`). Defaults to 0. */
  readonly indexOffset?: number;
  /** Term of the last command. A new leader's first command changes `indexOffset`. */
  readonly ledTerm?: number;
  /** Set during a restore, when nothing runs. */
  readonly restoring?: Restoring;
  /** The last finished restore. */
  readonly restored?: Restored;
  /** Newest first. This cluster inherits their backups. */
  readonly formerClusters?: readonly FormerCluster[];
}

/** `name/<escaped name>`: maps a job name to its uid. */
export interface NameRow {
  readonly type: 'name';
  readonly uid: string;
}

/** `job/<uid>`: the job's definition. Each edit starts a new `generation`. `by` is the last editor. */
export interface JobRow extends Attributed, ScheduleSettings {
  readonly type: 'job';
  readonly uid: string;
  readonly job: Job;
  readonly generation: number;
  readonly createdMs: number;
  readonly modifiedIndex: number;
  /** Cluster time at which the current generation started. */
  readonly openedMs: number;
  /** The job's processors are active, which they are not in rows stored before level 7. */
  readonly isProcessed?: true;
  /** The last put that changed the job, if later puts changed nothing. */
  readonly made?: ChangeStamp;
  /** Secret references in the job's options are resolved, which they are not in rows stored before level 8. */
  readonly readsSecrets?: true;
  /** When an exit code list was first set or changed. Absent in rows stored before level 15, whose lists are ignored. */
  readonly exitCodesSinceMs?: number;
  /** An operator has changed the job, and no admin has saved it since (`exposure.ts`). From feature level 18. */
  readonly isByOperator?: true;
}

/** `generation/<uid>/<n>`: the schedule of a closed generation, kept as long as its fires. */
export interface GenerationRow extends ScheduleSettings {
  readonly type: 'generation';
  readonly schedule: string;
}

/** An attempt: in its run's row, or else in `execution/<uid>/<cause><key>/<ordinal>/<attempt>`. */
export interface AttemptRow extends AttemptFields, RecordedError {
  readonly type: 'execution';
  readonly session: number;
  /** Fencing token, derived from the index of the log entry that assigned the attempt. */
  readonly fence: number;
  /** Number of this target's earlier attempts that may have started. */
  readonly tries: number;
  /** Start deadline, in cluster time. It is kept when a refused attempt is reassigned. */
  readonly startByMs: number;
  /** The attempt is retried if it is lost. Fixed at assignment, because its node relies on it despite later edits. */
  readonly isTriedAgain?: true;
  /** A worker job's `lease`, fixed at assignment for the same reason. */
  readonly leaseMs?: number;
  /** On the first attempt of a further target: its attempt count. Absent if 1, and in rows stored before level 9. */
  readonly attempts?: number;
  /** The time for which this target's earlier attempts ran. Absent if it is 0, and below level 18. */
  readonly earlierMs?: number;
  /** In place of `result`: the number of its stored parts. */
  readonly resultParts?: number;
}

/** `open/<execution>`: an unfinished attempt of a deleted job, whose run still holds shared-limit units. */
export interface OpenRow {
  readonly type: 'open';
  readonly node: string;
  readonly session: number;
  readonly assignedMs: number;
}

/** `fire/<uid>/<first time>`: a range of scheduled times or parent triggers with the same outcome. */
export interface FireRow extends FireRange {
  readonly type: 'fire';
  readonly generation: number;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly latenessMs: number | null;
  /** A backfill for it has succeeded. */
  readonly isMadeUp?: true;
  /** Number of active backfills for it. The row is not merged until they end. */
  readonly fills?: number;
  /** Its times are parent triggers instead of scheduled times. */
  readonly isTrigger?: true;
  /** Sequence number, used to bound the row count. */
  readonly number?: number;
  /** `firstMs` of the neighbouring rows. */
  readonly newer: number | null;
  readonly older: number | null;
}

/** `node/<nodeId>`: a registered node and its current session. `boot` grows each time its process starts. */
export interface NodeRow extends NodeDescription {
  readonly type: 'node';
  /** The highest feature level that its build supports. Absent in the oldest stored rows, where it means 1. */
  readonly knownLevel?: number;
  readonly session: number;
  readonly isOpen: boolean;
  /** Cluster time at which the session was opened. Absent in the oldest stored rows. */
  readonly openedMs?: number;
  /** Cluster time at which the session was closed; null while it is open. */
  readonly closedMs: number | null;
  /** The node left gracefully, so nothing can still be running on it. False if it timed out. */
  readonly hasLeft: boolean;
  /** An operator has drained the node. This persists across sessions. */
  readonly isDrained?: true;
  readonly drainedBy?: Caller;
  /** Absent if the node has not reported them. */
  readonly executors?: readonly string[];
  /** A worker that sends only heartbeats, because a handler blocks it. */
  readonly isStalled?: true;
  /** It takes no work because its disk is nearly full. */
  readonly isDiskFull?: true;
  /** Cluster time at which its identity was revoked. */
  readonly revokedMs?: number;
  /** Its ephemeral identity has ended, so the node is forgotten as soon as it has no session or active attempt. */
  readonly isRetired?: true;
}

/** `due/<next ms>/<uid>`: indexes jobs by their next scheduled time. */
export interface DueRow {
  readonly type: 'due';
}
/** `failed/<uid>/<n>`: a failed run that is older than those in `history/<uid>`. */
export interface FinishedRow {
  readonly type: 'finished';
  readonly run: string;
  /** The number that the run had there. */
  readonly number?: number;
}

/** Stands for "never": 9999-12-31, the last day with a four-digit year. */
export const NEVER_MS = 253_402_214_400_000;

/** `purge/<uid>`: the lists of a job that still have rows to remove. */
export interface PurgeRow {
  readonly type: 'purge';
  /** No delayed run is among the job's timers before this entry. */
  readonly timersFrom?: string;
  readonly finishedFirst: number;
  readonly finishedNext: number;
  /** Absent if there are no retained failures. */
  readonly failedFirst?: number;
  readonly failedNext?: number;
  /** The first row in `failure/…` to remove with its run; `newer` leads to the next. */
  readonly failureHead?: number;
  readonly fireHead: number | null;
  readonly generation: number;
}

/** `held/<run>`: shared-limit units still held by a deleted job's running attempts. */
export interface HeldRow {
  readonly type: 'held';
  readonly units: Units;
  readonly attempts: number;
}

/** `orphans/<escaped name>`: uids of jobs whose parent of that name does not exist. */
export interface OrphansRow {
  readonly type: 'orphans';
  readonly children: readonly string[];
}

/** A page of a sorted index (`sorted-index.ts`). */
export interface IndexRow {
  readonly type: 'index';
  /** By level. The last list is never empty, and a page without entries does not exist. */
  readonly lists: readonly (readonly string[])[];
}
