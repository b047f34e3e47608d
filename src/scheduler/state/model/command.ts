/**
 * Commands: the payload of Raft log entries. `apply` never reads a clock or evaluates a schedule: `nowMs` is the
 * leader's time and `nextMs` is computed by the leader. Commands are encoded as versioned JSON, and a server stops at
 * one that it does not know.
 */

import { copyJson } from '../../../base/json/copy-json.ts';
import type { Finish, ResultPart } from '../../../jobs/execution.ts';
import type { ShortJob } from '../../../jobs/job.ts';
import { packFinish, unpackFinish } from '../../../jobs/packed-finish.ts';
import type { NodeShortage } from '../../../jobs/run.ts';
import type { PlannedFire } from '../../../jobs/schedule/catch-up.ts';
import type { ScheduleSettings } from '../../../jobs/schedule/schedule-settings.ts';
import type { Undelivered } from '../../../messages/notification.ts';
import type { NotificationSubscription } from '../../../messages/subscriptions.ts';
import type { WithRemains } from './audit-rows.ts';
import { checkVersion } from './feature-level.ts';
import type {
  BackfillRequest,
  CheckedVersion,
  DirectIntent,
  ManyRuns,
  OneRun,
  RequestKey,
  VersionCondition,
} from './intent.ts';
import type { ScheduleId } from './key-parts.ts';
import type { ClockJump, ClusterShortage } from './meta-fields.ts';
import type { NodeRow } from './rows.ts';
import type { KeyedStep, PlannedWith, SchedulePut } from './schedule-rows.ts';
import type { ClusterSettings } from './settings.ts';

/** A node and its session. An assignment for an outdated session is ignored. */
export interface Target {
  readonly node: string;
  readonly session: number;
}

/**
 * A "link": the outcome of a job's scheduled times in (previousMs, lastMs]. It applies only if previousMs is the job's
 * cursor, the last time with an outcome. nextMs is the first time after lastMs. A `run` link covers exactly one time.
 */
export interface FireItem extends PlannedFire, UtcOffset {
  readonly uid: string;
  readonly generation: number;
  readonly previousMs: number;
  readonly nextMs: number | null;
  /** For a `run` link; empty if the run must wait for a slot. */
  readonly targets: readonly Target[];
  /** Why there are no targets. */
  readonly lack?: NodeShortage;
  /** The success deadline, if the job specifies it as a time of day. */
  readonly succeedByMs?: number;
  /** For a scheduled job with parents: the start of that day in the job's time zone. */
  readonly dayStartMs?: number;
  /** Delays the run until its jitter ends, if the job was edited before then. */
  readonly beginsMs?: number;
}

/** For a job with children, since `apply` evaluates no time zone. */
export interface UtcOffset {
  /** The UTC offset of the job's zone at the logical time. Absent if it is 0. */
  readonly offsetMs?: number;
}

/** Closes a job's generation (the period between two edits): its links up to now, and its next scheduled time. */
export interface Closing {
  readonly uid: string;
  readonly generation: number;
  /** The committed cursor that `items` continue. */
  readonly cursorMs: number;
  readonly items: readonly FireItem[];
  readonly nextMs: number | null;
}

/** Opens a job's new generation. */
export interface Opening extends ScheduleSettings {
  readonly nextMs: number | null;
  /** Times after this are due even if they precede the put. Defaults to the time of the put. */
  readonly fromMs?: number;
}

/** A job definition with the fields that the leader adds. */
export interface JobPut extends WithRemains {
  readonly job: ShortJob;
  /** Closes the existing job of this name; null if there is none. */
  readonly closing: Closing | null;
  readonly opening: Opening;
  /** Targets of the `runoncreate` run, or null for no run. */
  readonly firstRun: readonly Target[] | null;
  /** See `VersionCondition`. */
  readonly expectedIndex?: number | null;
  /** See `DesiredJob`. */
  readonly isByOperator?: true;
}

/** Replans an unchanged job with newer time zone data or calendars. */
export interface Replan {
  readonly closing: Closing;
  readonly opening: Opening;
}

/** The position of a backfilled time within the job's fire history. */
export interface BackfillPosition {
  /** The range that contains the time, as the leader saw it. */
  readonly firstMs: number;
  readonly count: number;
  /** The parts of the range before and after the time. */
  readonly before: { readonly lastMs: number; readonly count: number } | null;
  readonly after: { readonly firstMs: number; readonly count: number } | null;
}

/** A backfill's next time, as the leader saw it. */
export interface BackfillStep extends UtcOffset {
  readonly scheduledAtMs: number;
  readonly place?: BackfillPosition;
}

export interface BackfillSteps {
  /** By the ID of the backfill. */
  readonly backfills?: Readonly<Record<string, BackfillStep>>;
}

export interface ScheduleSteps {
  /** By the ID of a queue's timer. */
  readonly schedules?: Readonly<Record<string, readonly KeyedStep[]>>;
  /** For the runs that the steps enqueue; at most one per queue. */
  readonly offers?: readonly SlotOffer[];
}

export interface AssignItem {
  readonly run: string;
  /** The target to retry, or null for a whole run. */
  readonly ordinal: number | null;
  readonly targets: readonly Target[];
}

export type Command = ClientCommand | (InternalChange & Stamp);

export interface Stamp {
  readonly nowMs: number;
  /** The clock jumps up to `nowMs` that the leader has not yet seen applied. */
  readonly jumps?: readonly ClockJump[];
  /** The length of a large clock jump that `nowMs` has not followed. */
  readonly pendingJumpMs?: number;
  /** The length of a large gap before `nowMs`: downtime, or a clock jump. */
  readonly gapMs?: number;
  /** By queue uid: the results that have freed their slots, but follow this entry in the log. */
  readonly unlogged?: Readonly<Record<string, number>>;
}

export interface RetryPlaces {
  /** For retries: where their scheduled times are in the job's history, by time. */
  readonly places?: Readonly<Record<number, BackfillPosition>> | undefined;
}

export type ClientCommand = RequestedChange & Stamp & RetryPlaces & { readonly request: RequestKey };

/** The run types that no worker takes, if the job has too many waiting types. */
export interface RefusedTypes {
  readonly refusedTypes?: readonly string[];
}

export type RunCommand = Extract<ClientCommand, { readonly type: 'run-job' | 'run-jobs' }>;

type RequestedChange =
  | ({ readonly type: 'put-job' } & JobPut)
  /** Each put is applied independently, in order. */
  | { readonly type: 'put-jobs'; readonly puts: readonly JobPut[] }
  | ({ readonly type: 'delete-job'; readonly name: string; readonly uid: string } & VersionCondition)
  | ({
      readonly type: 'toggle-job';
      readonly name: string;
      readonly disabled: boolean;
      readonly closing: Closing;
      readonly opening: Opening;
    } & VersionCondition)
  | ({
      readonly type: 'run-job';
      readonly uid: string;
      readonly targets: readonly Target[];
      /** Set for a backfill of a time that already has an outcome. */
      readonly place?: BackfillPosition;
    } & OneRun &
      RefusedTypes &
      UtcOffset)
  | ({ readonly type: 'start-backfill'; readonly uid: string } & BackfillRequest)
  | ({
      readonly type: 'put-schedules';
      readonly name: string;
      readonly uid: string;
      readonly puts: readonly SchedulePut[];
    } & CheckedVersion)
  /** One part of a batch. */
  | ({
      readonly type: 'run-jobs';
      readonly uid: string;
      /** The nodes of the first runs, for which slots were free. */
      readonly targets?: readonly (readonly Target[])[];
      /** Why no node can run the job. Only delayed runs are then accepted. */
      readonly unplaceable?: string;
    } & ManyRuns &
      RefusedTypes &
      UtcOffset)
  /** Stops or resumes assigning work to a node. */
  | { readonly type: 'drain-node'; readonly node: string; readonly isDrained: boolean }
  /** Records a refusal, so that a late copy of the request cannot succeed after the client was told that it failed. */
  | {
      readonly type: 'refuse';
      readonly name: string;
      /** The job that had this name, or null if there was none. */
      readonly uid: string | null;
      readonly message: string;
    }
  | DirectIntent;

/** What a node reports about itself. */
type NodeDescription = Pick<NodeRow, 'node' | 'boot' | 'name' | 'isServer' | 'tags' | 'slots' | 'version' | 'address'> &
  Pick<NodeRow, 'knownLevel' | 'executors' | 'machine' | 'outlivedMs' | 'via' | 'sharing' | 'types'>;

/** What the leader proposes by itself. */
type InternalChange =
  | { readonly type: 'genesis'; readonly cluster: string; readonly settings: ClusterSettings }
  /** Requests for runs that arrived together. Each is applied as if it had its own entry. */
  | { readonly type: 'gathered'; readonly commands: readonly RunCommand[] }
  | { readonly type: 'fire'; readonly items: readonly FireItem[] }
  | { readonly type: 'assign'; readonly items: readonly AssignItem[]; readonly offers?: readonly SlotOffer[] }
  /** Fires these timers (`timers.ts`). */
  | ({ readonly type: 'end-delays'; readonly ids: readonly string[] } & BackfillSteps & ScheduleSteps)
  /** Ends or extends the waits of runs and targets that have found no slot by their deadline. */
  | {
      readonly type: 'expire';
      readonly waits: readonly { run: string; ordinal: number | null; lack?: NodeShortage }[];
      /** The waits come from a backup and end regardless of their deadline. */
      readonly isRestored?: true;
    }
  /** All runs that were active in the backup have been ended. */
  | { readonly type: 'end-restore' }
  /** With `isPacked`, the log has the short form of the finishes. */
  | {
      readonly type: 'finish';
      readonly finishes: readonly Finish[];
      readonly isPacked?: true;
      readonly offers?: readonly SlotOffer[];
    }
  | ({ readonly type: 'stage-result' } & ResultPart)
  | ({ readonly type: 'open-session'; readonly isEphemeral?: true } & NodeDescription)
  | { readonly type: 'note-stalls'; readonly workers: readonly (Target & { readonly isStalled: boolean })[] }
  /** Updates the executors of an open session, and a worker's slots. */
  | {
      readonly type: 'note-executors';
      readonly node: string;
      readonly session: number;
      readonly executors: readonly string[];
      readonly slots?: number;
    }
  | {
      readonly type: 'close-session';
      readonly node: string;
      readonly session: number;
      /** True if the node left gracefully, false if it timed out. */
      readonly hasLeft: boolean;
    }
  /** Removes long-absent agents and removed servers from the registry. */
  | { readonly type: 'forget-nodes'; readonly nodes: readonly Target[]; readonly keepsLastSeen?: true }
  /** All servers support `level`, as does `version`. */
  | { readonly type: 'raise-level'; readonly level: number; readonly version: string }
  /** Records low disk space on the servers; null clears it. */
  | (Target & { readonly type: 'note-disk'; readonly isDiskFull: boolean })
  | { readonly type: 'note-shortage'; readonly shortage: ClusterShortage | null }
  | { readonly type: 'note-payload-shortage'; readonly servers: readonly string[] }
  /** The subscriptions from the leader's notification rules. */
  | { readonly type: 'note-wishes'; readonly wishes: readonly NotificationSubscription[] }
  /** Delivery results by notification key. `undelivered` lists the failed channels, or is null if unknown. */
  | {
      readonly type: 'settle-messages';
      readonly settled: readonly {
        readonly key: string;
        readonly undelivered: readonly Undelivered[] | null;
        /** The least delay before the next attempt. */
        readonly retryMs?: number;
      }[];
    }
  /** Reports deadline checks that are due (by row key), and runs that have been running for longer than `limitMs`. */
  | {
      readonly type: 'check-times';
      readonly checks: readonly string[];
      readonly slow: readonly { readonly run: string; readonly limitMs: number }[];
      /** Jobs in a blackout, whose waiting runs cause no notification. */
      readonly held?: readonly string[];
    }
  /** Replans jobs. `version` is the time zone data version, sent once all jobs are replanned. */
  | {
      readonly type: 'renew-zones';
      readonly jobs: readonly Replan[];
      readonly version?: string;
      /** The last calendar change that all jobs have been replanned for. */
      readonly calendars?: number;
    }
  /** Replans queue schedules. `planned` comes with the queue's last ones. */
  | {
      readonly type: 'replan-schedules';
      readonly uid: string;
      readonly steps: readonly KeyedStep[];
      readonly planned?: PlannedWith;
    }
  /** Converts jobs to feature level 18. `isLast`: no job or queue schedule is left to convert. */
  | { readonly type: 'migrate-jobs'; readonly jobs: readonly JobMigration[]; readonly isLast?: true }
  /** Converts queue schedules to feature level 18. `isLast`: none of this queue's is left to convert. */
  | {
      readonly type: 'migrate-schedules';
      readonly uid: string;
      readonly puts: readonly TimingMigration[];
      readonly isLast?: true;
    }
  /** Cancels more runs of a purged backlog, or deletes a spent ephemeral job. */
  | { readonly type: 'continue-purge'; readonly uid: string }
  /** Removes more rows of a deleted job. */
  | { readonly type: 'purge'; readonly uid: string };

export interface JobMigration {
  readonly uid: string;
  /** The version of the job for which the leader has planned the changes. */
  readonly modifiedIndex: number;
  readonly changes: Omit<ShortJob, 'name'>;
  /** Present if the changes can move a scheduled time. */
  readonly replan?: Replan;
}

export type TimingMigration = ScheduleId & Required<Pick<SchedulePut, 'timing' | 'step'>>;

/** Maximum items, targets and results per command, so that none overflows a log entry or stalls a server. */
export const COMMAND_ITEMS_MAX = 200;
export const COMMAND_TARGETS_MAX = 1_000;
export const FINISHES_MAX = 100;
/** An expiry ends a run and also takes it out of its queue. */
export const EXPIRIES_MAX = 75;

/** Commands of data format 1 have version 2. */
const COMMAND_VERSION = 3;

/** Saves the leader from parsing the payloads and results that it has just encoded. Each copy is used only once. */
const COPIES = new WeakMap<Uint8Array, unknown>();
/** Copying is cheaper than parsing only for a command that consists mostly of long strings. */
const [COPIED_BYTES_MIN, BYTES_PER_COPIED_VALUE] = [8 * 1024, 128];

export function encodeCommand(command: Command): Uint8Array {
  const written = [
    COMMAND_VERSION,
    isPacked(command) ? { ...command, finishes: command.finishes.map(packFinish) } : command,
  ];
  const text = JSON.stringify(written);
  // Unpooled because the log retains the buffer: a small pooled buffer would pin a whole 64 KiB slab.
  const bytes = Buffer.allocUnsafeSlow(Buffer.byteLength(text));
  bytes.write(text);
  if (bytes.length >= COPIED_BYTES_MIN) COPIES.set(bytes, copyJson(written, bytes.length / BYTES_PER_COPIED_VALUE));
  return bytes;
}

/** How a command starts if `type` is its first field. For hints, which must not cost a decoding. */
export function commandPrefix(type: Command['type']): Uint8Array {
  return Buffer.from(`[${COMMAND_VERSION},{"type":"${type}"`);
}

/** Throws for an unknown version: the server must stop, never skip a command. */
export function decodeCommand(data: Uint8Array): Command {
  const written = COPIES.get(data) ?? JSON.parse(Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString());
  COPIES.delete(data);
  const [version, command] = written as [number, Command];
  checkVersion('command', version, COMMAND_VERSION);
  return isPacked(command) ? { ...command, finishes: command.finishes.map(unpackFinish) } : command;
}

function isPacked(command: Command): command is Extract<Command, { type: 'finish' }> {
  return command.type === 'finish' && command.isPacked === true;
}

/** Free worker slots, which `apply` fills with a job's first waiting runs. */
export interface SlotOffer {
  /** Identifies the leader's reservation of the slots. */
  readonly id: number;
  readonly uid: string;
  /** The version of the job that the workers match. */
  readonly modifiedIndex: number;
  readonly workers: readonly (Target & { readonly slots: number })[];
}
