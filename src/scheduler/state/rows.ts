/**
 * The replicated state is rows; this file shows all of them, and `row-keys.ts` their keys (`gone-rows.ts` has those that deleted jobs
 * leave). Rows are keyed by fixed-width uid, so a name's rows never mix with another's. The rows of a job hang on lists
 * whose ends stand in its status row (open runs, finished runs, fires): `apply` only ever gets rows by key, it never scans.
 */

import type { Caller, Signed } from '../../jobs/caller.ts';
import type { ExecutionState } from '../../jobs/execution.ts';
import type { FireOutcome, FireReason } from '../../jobs/fire.ts';
import type { Job } from '../../jobs/job.ts';
import type { MachineStart } from '../../jobs/machine-start.ts';
import type { SharedPause } from '../../jobs/pause.ts';
import type { Reading } from '../../jobs/reading.ts';
import type { Cause, Lack, LeftOut, RunChange, RunState } from '../../jobs/run.ts';
import type { SharedLimit, Units } from '../../jobs/shared-limit.ts';
import type { Wish } from '../../messages/wishes.ts';
import type { Arrival } from './arrivals.ts';
import type { AuditCounts, AuditRow } from './audit-rows.ts';
import type { BatchRow } from './batches.ts';
import type { TriggerCounts, TriggerRow } from './children-left.ts';
import type { ClusterLevel } from './feature-level.ts';
import type { HeldRow, OrphansRow, PurgeRow } from './gone-rows.ts';
import type { LaterRow } from './later.ts';
import type { CheckRow, MessageCounts, MessageRow } from './message-rows.ts';
import type { RecordCounts, RecordRow } from './records.ts';
import type { RequestRow } from './request-row.ts';
import type { Restored, Restoring } from './restored.ts';
import type { RunKeyRow } from './run-keys.ts';
import type { LineRow } from './run-lines.ts';
import type { ClusterSettings } from './settings.ts';
import type { ClusterShortage } from './shortage.ts';
import type { StatusRow } from './status-row.ts';
import type { Mark, VersionRow, VersionsRow } from './versions.ts';

export interface MetaRow extends ClusterLevel {
  readonly type: 'meta';
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  /** Logged time: the greatest `nowMs` of any applied command. Never goes back. */
  readonly loggedMs: number;
  /** '' before genesis. */
  readonly cluster: string;
  readonly settings: ClusterSettings;
  readonly jobs: number;
  /** Index of the last entry that added or removed a name: lists keep what they know of the order until it changes. */
  readonly namesIndex: number;
  /** Runs and targets that wait for a place. */
  readonly waits: number;
  readonly lateFinishes: number;
  /** Answers that are kept, how many of them are refusals, and the ends of their list, by scope or call id. */
  readonly requests: number;
  readonly refusals: number;
  readonly requestOldest: string | null;
  readonly requestNewest: string | null;
  /** Rows of children without a parent. */
  readonly orphans: number;
  /** Ends of the list of successes with children that are still to start. Absent: there never were any. Known from level 9 on. */
  readonly triggers?: TriggerCounts;
  /** Of the zone data by which the last leader has planned next times; known from level 7 on. */
  readonly zoneVersion?: string;
  /** Number of the last change of a calendar, and of that by which all jobs are planned. Known from level 9 on. */
  readonly calendarsChanged?: number;
  readonly calendarsPlanned?: number;
  /** By calendar, how many jobs name it: none such is deleted. Known from level 9 on. */
  readonly calendarJobs?: Readonly<Record<string, number>>;
  /** Rows in `later/…`. Absent: there never were any. Known from level 9 on. */
  readonly later?: number;
  /** The number of quarantined jobs; absent if there are none. */
  readonly quarantined?: number;
  /** Logged time of the last contained failure that concerned no job. */
  readonly applyFailedMs?: number;
  /** Absent while the servers have room enough. */
  readonly shortage?: ClusterShortage;
  /** Of more than one job; those that are over lately are still here. Absent: there never were any. */
  readonly pauses?: readonly SharedPause[];
  /** Absent: there never were any. */
  readonly limits?: readonly SharedLimit[];
  /** Units that runs take of limits which were deleted: a limit that is made anew begins with them. Known from level 7 on. */
  readonly goneLimits?: readonly Omit<SharedLimit, 'units'>[];
  /** What the rules of the last leader's server want to be told; absent: nothing. Known from level 7 on. */
  readonly wishes?: readonly Wish[];
  /** Absent: there never were any. */
  readonly messages?: MessageCounts;
  /** Absent: there never were any. Known from level 8 on. */
  readonly records?: RecordCounts;
  /** Index of the last entry that put or deleted a job with `nats_subjects`. Absent: there never was one. */
  readonly subjectsIndex?: number;
  /** Absent: nothing has been noted yet. Known from level 8 on. */
  readonly audit?: AuditCounts;
  /** Ids that are taken from the index of an entry have this added. Absent: 0. Known from level 8 on. */
  readonly indexOffset?: number;
  /** Of the last command: the first one of a new leader changes `indexOffset`. Known from level 9 on. */
  readonly ledTerm?: number;
  /** Rows of a backup are coming in, or open runs of it are being ended: until then nothing runs. Known from level 8 on. */
  readonly restoring?: Restoring;
  /** Known from level 8 on. */
  readonly restored?: Restored;
}

/** `name/<escaped name>`: the only place where a name is a key. */
export interface NameRow {
  readonly type: 'name';
  readonly uid: string;
}

/** `job/<uid>`: what the operator declared and how its present generation reads it. `by`: who changed it last. */
export interface JobRow extends Signed, Reading {
  readonly type: 'job';
  readonly uid: string;
  readonly job: Job;
  readonly generation: number;
  readonly createdMs: number;
  readonly modifiedIndex: number;
  /** Logged time at which the present generation began. */
  readonly openedMs: number;
  /** Its processors act: it was put at level 7 or later. */
  readonly isProcessed?: true;
  /** Who made the job as it is, if later puts changed nothing. Known from level 8 on. */
  readonly made?: Mark;
  /** Its options can name secrets: it was put at level 8 or later. Absent: they do not. */
  readonly readsSecrets?: true;
}

/** `generation/<uid>/<n>`: how a closed generation read its instants, kept as long as its fires. */
export interface GenerationRow extends Reading {
  readonly type: 'generation';
  readonly schedule: string;
}

/** `run/<uid>/<cause><key>`. `by`: who started it. */
export interface RunRow extends Signed {
  readonly type: 'run';
  readonly id: string;
  readonly job: string;
  readonly cause: Cause;
  readonly state: RunState;
  readonly reason: string;
  readonly scheduledAtMs: number | null;
  readonly createdMs: number;
  readonly finishedMs: number | null;
  /** Must have started by then, logged time. */
  readonly startByMs: number;
  readonly group: string;
  readonly targets: number;
  readonly openTargets: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly cancelled: number;
  /** Highest attempt number of any target, so that all its executions can be found by key. */
  readonly attempts: number;
  /** Whether any attempt may have started. */
  readonly hasStarted: boolean;
  /** Of a run by hand that is not as its job says. */
  readonly change?: RunChange;
  /** The change can name secrets; known from level 8 on. */
  readonly readsSecrets?: true;
  /** Why it had no place, when it had to wait or was missed. */
  readonly lack?: Lack;
  /** Of a run that has begun beside an earlier one of a job that must not overlap; known from level 7 on. */
  readonly leftOut?: LeftOut;
  /** Somebody has stopped it: what still runs of it is being ended, and nothing follows. */
  readonly isStopped?: true;
  /** Absent: another run of its job took its place, or a call below level 7. */
  readonly stoppedBy?: Caller;
  /** The last caller who updated or postponed the run by its key. Known from level 10 on. */
  readonly updatedBy?: Caller;
  /** Of a backfill that is counted in `fills` of its time; known from level 7 on. */
  readonly isFilling?: true;
  /** Of a run that its parent has triggered: the first instant of its fire. Known from level 7 on. */
  readonly triggeredMs?: number;
  /** The ends of other jobs that have started it, or that it has waited for. Known from level 9 on. */
  readonly parents?: readonly Arrival[];
  /** It needs ends of its parents from then on. Known from level 9 on. */
  readonly needsSinceMs?: number;
  /** Of shared limits, until it has ended. */
  readonly holds?: Units;
  /** Of a run on several nodes: ordinal and attempt of the newest target that has failed for good. Known from level 9 on. */
  readonly judgedBy?: readonly [ordinal: number, attempt: number];
  /** It takes longer than it may, or than usual, and that was told. Known from level 7 on. */
  readonly isSlow?: true;
  /** A delayed run begins then, or has begun. Known from level 9 on. */
  readonly beginsMs?: number;
  /** Of a run that was delayed: the scope of the call that made it. Known from level 9 on. */
  readonly request?: string;
  /** Which no other open run of its job has; '': events that come until it begins share the run. Known from level 9 on. */
  readonly key?: string;
  /** Among the waiting runs of its job. Known from level 9 on. */
  readonly priority?: number;
  /** The batch that it belongs to. Known from level 9 on. */
  readonly batch?: string;
  /** In which line it stands, by its concurrency key, and its neighbours there while it waits. Known from level 9 on. */
  readonly line?: string;
  readonly ahead?: string;
  readonly behind?: string;
  /** When it came into its line after a delay. Absent: when it was made. Known from level 9 on. */
  readonly linedUpMs?: number;
  /** Neighbours in the list of open runs, or of delayed ones, as `<cause><key>`. */
  readonly newer: string | null;
  readonly older: string | null;
}

/** `execution/<uid>/<cause><key>/<ordinal>/<attempt>`. */
export interface ExecutionRow {
  readonly type: 'execution';
  readonly id: string;
  readonly node: string;
  readonly nodeName: string;
  readonly session: number;
  /** Index of the entry that assigned it. */
  readonly fence: number;
  /** Attempts of this target before it that may have started. */
  readonly tries: number;
  /** Must have started by then, logged time; placed again after a refusal it keeps it. */
  readonly startByMs: number;
  readonly assignedMs: number;
  /** When it was assigned, its job wanted another attempt if its node is lost. Its node goes by that, whatever the job says later. */
  readonly isTriedAgain?: true;
  /** On the first attempt of one of several targets: how many there are by now. Absent: one, or a row below level 9. */
  readonly attempts?: number;
  readonly state: ExecutionState;
  readonly reason: string;
  readonly startedMs: number | null;
  readonly finishedMs: number | null;
  readonly exitCode: number | null;
  readonly signal: string | null;
  readonly result: string | null;
  readonly outputTail: string;
  readonly outputBytes: number;
  readonly storedBytes: number;
}

/** `open/<execution>`: assigned and not finished; what a new leader hands over. */
export interface OpenRow {
  readonly type: 'open';
  readonly node: string;
  readonly session: number;
  readonly assignedMs: number;
}

/** `wait/<run>` (a pending run) or `wait/<run>/<ordinal>` (a target to be tried again). */
export interface WaitRow {
  readonly type: 'wait';
  readonly run: string;
  readonly ordinal: number | null;
  /** Since when it waits, logged time; of a retry, the end of its delay. 0: since an entry below level 3. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The end of its time, if `untilMs` is when its node is looked at again (`look-until.ts`). Known from level 9 on. */
  readonly endMs?: number;
  /** A pause has held the run until its time was over. After the pause the run gets new time to find a place. Known from level 9 on. */
  readonly wasHeld?: true;
  /** Others of its line have their turn first, since no node has taken it. Known from level 9 on. */
  readonly isBehind?: true;
  /** The node that must try again, or whose part of a run on all nodes it is; null: any that matches. */
  readonly node: string | null;
  /** The node that has failed it, where another one is to try. */
  readonly avoid?: string;
  readonly attempt: number;
  readonly tries: number;
  /** Of a run as a whole. Known from level 9 on. */
  readonly priority?: number;
}

/** `fire/<uid>/<first instant>`: a stretch of nominal times, or of triggers by a parent, with equal outcomes. */
export interface FireRow {
  readonly type: 'fire';
  readonly generation: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly outcome: FireOutcome;
  readonly reason: FireReason;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly latenessMs: number | null;
  /** A backfill has made up for it since; known from level 7 on. */
  readonly isMadeUp?: true;
  /** Open runs that are to make up for it: it stands alone until they have ended. Known from level 7 on. */
  readonly fills?: number;
  /** Its instants are successes of the parent, which no schedule names; known from level 7 on. */
  readonly isTrigger?: true;
  /** Grows from row to row, so that the newest and the oldest tell how many there are. Known from level 8 on. */
  readonly number?: number;
  /** First instants of the neighbour rows. */
  readonly newer: number | null;
  readonly older: number | null;
}

/** `node/<nodeId>`: the registry, with the node's present session. */
export interface NodeRow {
  readonly type: 'node';
  readonly node: string;
  readonly boot: number;
  readonly name: string;
  readonly isServer: boolean;
  readonly tags: Readonly<Record<string, string>>;
  readonly slots: number;
  readonly version: string;
  /** The highest feature level that its build knows; absent: 1. */
  readonly knownLevel?: number;
  readonly address: string;
  readonly session: number;
  readonly isOpen: boolean;
  /** Logged time at which the session was opened; rows of earlier builds do not say it. */
  readonly openedMs?: number;
  /** Logged time at which the session was closed; null while it is open. */
  readonly closedMs: number | null;
  /** The node closed it itself, so that nothing of it can be running; else it was given up. */
  readonly hasLeft: boolean;
  /** An operator wants it to take no new work, whatever becomes of its sessions; absent: it takes work. */
  readonly isDrained?: true;
  readonly drainedBy?: Caller;
  /** Which it has, from level 7 on. Absent: its build does not say it, or has not yet. */
  readonly executors?: readonly string[];
  /** Absent: its build does not say it. Known from level 9 on. */
  readonly machine?: MachineStart;
  /** As in `NodeFacts`. Known from level 9 on. */
  readonly outlivedMs?: number;
  /** As in `NodeFacts`. Known from level 9 on. */
  readonly via?: string;
}

/** `due/<next ms>/<uid>`, and `finished/<uid>/<n>` with `failed/<uid>/<n>`. */
export interface DueRow {
  readonly type: 'due';
}
export interface FinishedRow {
  readonly type: 'finished';
  readonly run: string;
  /** In `failed/…`: the number that the run had in `finished/…`. */
  readonly number?: number;
}

/** `ended/<ms>/<run>`: the ended runs of all jobs in the order of their end; of those that ended below level 4 there is none. */
export interface EndedRow {
  readonly type: 'ended';
  readonly state: RunState;
}

export type StateRow =
  | MetaRow
  | NameRow
  | JobRow
  | StatusRow
  | OrphansRow
  | GenerationRow
  | RunRow
  | ExecutionRow
  | OpenRow
  | LaterRow
  | RunKeyRow
  | LineRow
  | BatchRow
  | HeldRow
  | WaitRow
  | FireRow
  | NodeRow
  | RequestRow
  | PurgeRow
  | TriggerRow
  | DueRow
  | FinishedRow
  | EndedRow
  | MessageRow
  | CheckRow
  | RecordRow
  | AuditRow
  | VersionsRow
  | VersionRow;
