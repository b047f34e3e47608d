/**
 * What an entry asks the state machine to do. Time is stamped, never read: `nowMs` is the leader's wall clock and
 * `nextMs` what it computed. Encoded as JSON with type and version; a server that meets one it does not know stops.
 */
import type { Finish } from '../../jobs/execution.ts';
import type { FireReason } from '../../jobs/fire.ts';
import type { ShortJob } from '../../jobs/job.ts';
import type { MachineStart } from '../../jobs/machine-start.ts';
import type { Reading } from '../../jobs/reading.ts';
import type { Lack, RunChange } from '../../jobs/run.ts';
import type { RunTerms } from '../../jobs/run-terms.ts';
import type { LimitChange } from '../../jobs/shared-limit.ts';
import type { Undelivered } from '../../messages/message.ts';
import type { Wish } from '../../messages/wishes.ts';
import type { Note } from './audit-rows.ts';
import { checkVersion } from './feature-level.ts';
import type { Expecting, ManyRuns, PauseChange, RequestKey } from './intent.ts';
import type { EarlierResults } from './job-results.ts';
import type { RecordChange } from './records.ts';
import type { RestoreStep } from './restore-rows.ts';
import type { ClusterSettings } from './settings.ts';
import type { ClusterShortage } from './shortage.ts';

/** A node in its session: what is meant for another session is not done. */
export interface Target {
  readonly node: string;
  readonly session: number;
}

/**
 * One link of a job's cursor chain: every instant in (previousMs, lastMs] is accounted for by it, and nextMs is the
 * first instant after. `run` names one instant (first = last).
 */
export interface FireItem {
  readonly uid: string;
  readonly generation: number;
  readonly previousMs: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly count: number;
  readonly nextMs: number | null;
  readonly plan: 'run' | 'skipped' | 'missed';
  readonly reason: FireReason;
  /** Of a `run`; empty: it waits for a place. */
  readonly targets: readonly Target[];
  /** Why it has none; known from level 4 on. */
  readonly lack?: Lack;
  /** By when a run must have succeeded, where the job says so by a time of day; known from level 7 on. */
  readonly succeedByMs?: number;
  /** Of a job that waits for others at its times: the beginning of that day on its clock. Known from level 9 on. */
  readonly dayStartMs?: number;
  /** Of a run whose jitter is not over when its job is edited: it is delayed until then. Known from level 9 on. */
  readonly beginsMs?: number;
}

/** What ends a job's present generation: the rest of its chain up to now, and the first instant after that. */
export interface Closing {
  readonly uid: string;
  readonly generation: number;
  /** The committed cursor that `items` continue. */
  readonly cursorMs: number;
  readonly items: readonly FireItem[];
  readonly nextMs: number | null;
}

/** How a job's new generation starts. */
export interface Opening extends Reading {
  readonly nextMs: number | null;
  /** Times after it are due, though the job is put later; known from level 9 on. Absent: those after the put. */
  readonly fromMs?: number;
}

/** A job as it is to be, with what only the leader can say. */
export interface JobPut {
  readonly job: ShortJob;
  /** Of the job that has the name now; null when nobody has it. */
  readonly closing: Closing | null;
  readonly opening: Opening;
  /** For `runoncreate`; null: no run. */
  readonly firstRun: readonly Target[] | null;
  /** See `WantedJob`. */
  readonly expectedIndex?: number | null;
}

/** A job that stays as it is, and is planned by newer zone data or calendars. */
export interface Replan {
  readonly closing: Closing;
  readonly opening: Opening;
}

/** Where a past time lies in the record of its job. */
export interface FillPlace {
  /** The stretch that holds it, as the leader saw it. */
  readonly firstMs: number;
  readonly count: number;
  /** The instants of the stretch before the time, and after it. */
  readonly before: { readonly lastMs: number; readonly count: number } | null;
  readonly after: { readonly firstMs: number; readonly count: number } | null;
}

export interface AssignItem {
  readonly run: string;
  /** Null for a run that waits as a whole; else the target that is tried again. */
  readonly ordinal: number | null;
  readonly targets: readonly Target[];
}

export type Command =
  | { readonly type: 'genesis'; readonly nowMs: number; readonly cluster: string; readonly settings: ClusterSettings }
  | ({ readonly type: 'put-job'; readonly nowMs: number; readonly request: RequestKey } & JobPut)
  /** Each is judged by itself, in this order; known from level 3 on. */
  | {
      readonly type: 'put-jobs';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly puts: readonly JobPut[];
    }
  | ({
      readonly type: 'delete-job';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly name: string;
      readonly uid: string;
    } & Expecting)
  | ({
      readonly type: 'toggle-job';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly name: string;
      /** What the job is to be, and may be already; absent at level 1, where it becomes what it is not. */
      readonly disabled?: boolean;
      readonly closing: Closing;
      readonly opening: Opening;
    } & Expecting)
  | {
      readonly type: 'run-job';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly name: string;
      readonly uid: string;
      readonly requestId: string;
      readonly targets: readonly Target[];
      /** Known from level 4 on. */
      readonly change?: RunChange;
      /** Of a backfill; known from level 4 on. */
      readonly scheduledAtMs?: number;
      /** Of a backfill for a time that has an outcome; known from level 7 on. */
      readonly place?: FillPlace;
      /** A message or a call of a webhook starts the run; known from level 9 on. */
      readonly isEvent?: true;
      /** Known from level 9 on. */
      readonly terms?: RunTerms;
    }
  /** Some of the runs of a batch. Known from level 9 on. */
  | ({
      readonly type: 'run-jobs';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly uid: string;
      readonly requestId: string;
    } & ManyRuns)
  /** Known from level 3 on. */
  | { readonly type: 'stop-run'; readonly nowMs: number; readonly request: RequestKey; readonly run: string }
  /** A node gets no new work, or gets it again; known from level 4 on. */
  | {
      readonly type: 'drain-node';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly node: string;
      readonly isDrained: boolean;
    }
  /** Known from level 4 on. */
  | ({ readonly type: 'set-pause'; readonly nowMs: number; readonly request: RequestKey } & PauseChange)
  /** Who asks mends what is wrong with the job; null: nobody does any more. Known from level 9 on. */
  | {
      readonly type: 'take-job';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly name: string;
      readonly untilMs: number | null;
    }
  /** Known from level 10 on. */
  | { readonly type: 'unquarantine-job'; readonly nowMs: number; readonly request: RequestKey; readonly name: string }
  /** Known from level 4 on. */
  | ({ readonly type: 'set-limit'; readonly nowMs: number; readonly request: RequestKey } & LimitChange)
  /** Known from level 8 on. */
  | ({ readonly type: 'set-record'; readonly nowMs: number; readonly request: RequestKey } & RecordChange)
  /** Known from level 8 on. */
  | { readonly type: 'note'; readonly nowMs: number; readonly request: RequestKey; readonly notes: readonly Note[] }
  /** Counters of jobs from elsewhere; known from level 8 on. */
  | {
      readonly type: 'note-results';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly results: readonly EarlierResults[];
    }
  /** Known from level 8 on. */
  | { readonly type: 'forget-runs'; readonly nowMs: number; readonly request: RequestKey; readonly name: string }
  /** Known from level 8 on. */
  | ({ readonly type: 'restore'; readonly nowMs: number; readonly request: RequestKey } & RestoreStep)
  /** Nothing is changed: but whoever asked is told so, and a late copy of the call must not do it after all. */
  | {
      readonly type: 'refuse';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly name: string;
      /** Of the job that had the name; null when nobody had it. */
      readonly uid: string | null;
      readonly message: string;
    }
  | {
      readonly type: 'set-settings';
      readonly nowMs: number;
      readonly request: RequestKey;
      readonly settings: Partial<ClusterSettings>;
    }
  | { readonly type: 'fire'; readonly nowMs: number; readonly items: readonly FireItem[] }
  | { readonly type: 'assign'; readonly nowMs: number; readonly items: readonly AssignItem[] }
  /** The time of these delayed runs, or of keys of runs, has come. Known from level 9 on. */
  | { readonly type: 'end-delays'; readonly nowMs: number; readonly ids: readonly string[] }
  /** What waited longer than it may. */
  | {
      readonly type: 'expire';
      readonly nowMs: number;
      readonly waits: readonly { run: string; ordinal: number | null; lack?: Lack }[];
      /** They were open in a backup, and end whatever their time is. Known from level 8 on. */
      readonly isRestored?: true;
    }
  /** Nothing of the backup is open any more. Known from level 8 on. */
  | { readonly type: 'end-restore'; readonly nowMs: number }
  | { readonly type: 'finish'; readonly nowMs: number; readonly finishes: readonly Finish[] }
  | {
      readonly type: 'open-session';
      readonly nowMs: number;
      readonly node: string;
      readonly boot: number;
      readonly name: string;
      readonly isServer: boolean;
      readonly tags: Readonly<Record<string, string>>;
      readonly slots: number;
      readonly version: string;
      /** Absent: 1. */
      readonly knownLevel?: number;
      readonly address: string;
      /** Known from level 7 on. */
      readonly executors?: readonly string[];
      /** Known from level 9 on. */
      readonly machine?: MachineStart;
      /** As in `NodeFacts`. Known from level 9 on. */
      readonly outlivedMs?: number;
      /** As in `NodeFacts`. Known from level 9 on. */
      readonly via?: string;
    }
  /** Which executors the node of an open session has now. Known from level 7 on. */
  | {
      readonly type: 'note-executors';
      readonly nowMs: number;
      readonly node: string;
      readonly session: number;
      readonly executors: readonly string[];
    }
  | {
      readonly type: 'close-session';
      readonly nowMs: number;
      readonly node: string;
      readonly session: number;
      /** The node has said that it leaves; else it is given up. */
      readonly hasLeft: boolean;
    }
  /** Agents and removed servers that have been gone for long. */
  | { readonly type: 'forget-nodes'; readonly nowMs: number; readonly nodes: readonly Target[] }
  /** Every server knows this feature level; `version` is that of one which does. `sinceMs`: logged time at which its leader began. */
  | {
      readonly type: 'raise-level';
      readonly nowMs: number;
      readonly level: number;
      readonly version: string;
      readonly sinceMs?: number;
    }
  /** How little room the servers have on their disks; null: enough. */
  | { readonly type: 'note-shortage'; readonly nowMs: number; readonly shortage: ClusterShortage | null }
  /** What the rules of the leader's server want to be told. This one and the next two are known from level 7 on. */
  | { readonly type: 'note-wishes'; readonly nowMs: number; readonly wishes: readonly Wish[] }
  /** What came of messages, by their keys. `undelivered`: who has not received it; null: nobody knows. */
  | {
      readonly type: 'settle-messages';
      readonly nowMs: number;
      readonly settled: readonly { readonly key: string; readonly undelivered: readonly Undelivered[] | null }[];
    }
  /** The time of these checks has come, and these runs take longer than `limitMs`. */
  | {
      readonly type: 'check-times';
      readonly nowMs: number;
      readonly checks: readonly string[];
      readonly slow: readonly { readonly run: string; readonly limitMs: number }[];
      /** Jobs that must not run now: nobody is told that their runs wait. Known from level 9 on. */
      readonly held?: readonly string[];
    }
  /** `version`: of the zone data by which all next times are planned from now on; once no job is left. Known from level 7 on. */
  | {
      readonly type: 'renew-zones';
      readonly nowMs: number;
      readonly jobs: readonly Replan[];
      readonly version?: string;
      /** The same of calendars: the index of their last change. Known from level 9 on. */
      readonly calendars?: number;
    }
  /** Starts more of the children that earlier entries have left; known from level 9 on. */
  | { readonly type: 'start-children'; readonly nowMs: number }
  /** Removes more rows of a deleted job. */
  | { readonly type: 'purge'; readonly nowMs: number; readonly uid: string };

/** What a client has asked for. */
export type ClientCommand = Extract<Command, { readonly request: RequestKey }>;

/** So that one command neither fills an entry nor holds up a server: links, waits or results, and targets in all. */
export const COMMAND_ITEMS_MAX = 200;
export const COMMAND_TARGETS_MAX = 1_000;
export const FINISHES_MAX = 100;

/** 2: jobs without what is at its default. */
const COMMAND_VERSION = 2;

export function encodeCommand(command: Command): Uint8Array {
  const text = JSON.stringify([COMMAND_VERSION, command]);
  // In memory of its own, since the log keeps it: small buffers else share a piece of 64 KiB, and one of them keeps it all.
  const bytes = Buffer.allocUnsafeSlow(Buffer.byteLength(text));
  bytes.write(text);
  return bytes;
}

/** Throws for a command of a version or type that this server does not know: it must stop, never skip. */
export function decodeCommand(data: Uint8Array): Command {
  const text = Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString('utf8');
  const [version, command] = JSON.parse(text) as [number, Command];
  checkVersion('command', version, COMMAND_VERSION);
  return command;
}
