/** Row types for queued work: batches, timers, run keys, serial queues and deferred children. */

import type { ErrorCode } from '../../../base/errors.ts';
import type { Attributed } from '../../../jobs/caller.ts';
import type { StartCounts } from '../../../jobs/placement/rate-limit.ts';
import type { RunState } from '../../../jobs/run.ts';
import type { WithOptions, WithOverrides } from '../../../jobs/runs/stored-names.ts';
import type { PendingJump } from './run-row.ts';
import type { RunView } from './views.ts';

/** `batch/<id>`: the progress of the runs that one request enqueued. */
export interface BatchRow {
  readonly type: 'batch';
  readonly job: string;
  readonly createdMs: number;
  /** Runs created so far, and active runs that a request's key matched. */
  readonly runs: number;
  readonly succeeded: number;
  /** Failed on at least one node. */
  readonly failed: number;
  readonly cancelled: number;
  readonly missed: number;
  /** The scope of the stored response that is kept until the batch has ended. */
  readonly request?: string;
  /** All parts of the request have been applied. */
  readonly isWhole: boolean;
  /** Null while runs are outstanding. */
  readonly endedMs: number | null;
  readonly followUp?: FollowUp;
  /** Present while the results of its runs are kept for the follow-up (`batch-holds.ts`). */
  readonly hold?: BatchHold;
}

/** The job to start when the batch has ended, and what became of it. */
export interface FollowUp {
  readonly job: string;
  readonly uid: string;
  /** The UTC offset of the job's time zone when the batch was created. */
  readonly offsetMs: number;
  /** The number of the batch's `batch-part/` rows. */
  readonly parts: number;
  /** Runs of the request that were refused, and so are not in the batch. */
  readonly refusedRuns: number;
  /** It starts only if every run of the request was accepted and has succeeded. */
  readonly needsSuccess?: true;
  /** With `needsSuccess`: the request's duplicates of runs that had already ended without success. */
  readonly failedDuplicates?: number;
  /** `needsSuccess` is the cause of its refusal. */
  readonly isSkipped?: true;
  /** The batch stopped waiting for further parts. */
  readonly isIncomplete?: true;
  /** The batch's last run was missed because of a restore. */
  readonly isRestored?: true;
  readonly run?: string;
  readonly refusal?: { readonly code: ErrorCode; readonly message: string };
  /** When it was refused, or when its run ended. */
  readonly endedMs?: number;
}

export interface BatchHold {
  /** The job of the batch's runs. */
  readonly uid: string;
  readonly older: string | null;
  readonly newer: string | null;
}

/**
 * `batch-part/<id>/<n>`: the runs that one part of the request added to a batch with a follow-up. The first also has the
 * caller and the follow-up's overrides and options, which are too large for a row that changes with each run.
 */
export interface BatchPartRow extends Attributed, WithOverrides, WithOptions {
  readonly type: 'batch-part';
  readonly runs: readonly string[];
}

export const MEMBER_PREFIX = 'j';

/** `member/<id>`: a batch, or else the stored response with the scope `request`, that counts a run which it did not create. */
export interface BatchMemberRow {
  readonly type: 'member';
  readonly batch?: string;
  readonly request?: string;
  /** The id of the run's previous row of this type. */
  readonly older?: string;
  /** Set if the run has ended, and a timer will count it in this batch and the older ones. */
  readonly ended?: { readonly state: RunState; readonly atMs: number };
}

/** `later/<ms>/<owner>`: the earliest entry of `timers/<owner>`. */
export interface TimerRow {
  readonly type: 'later';
}

/** `deadline/<ms>/<run>[/<ordinal>]`: a wait's start deadline, or its recheck. */
export interface DeadlineRow {
  readonly type: 'deadline';
}

/** `key/<uid>/<hash of the key>[<hash of the type>]`: the run that holds the key, as `<cause><key>`. */
export interface RunKeyRow {
  readonly type: 'key';
  readonly run: string;
  /** The key is reserved at least until this time, which has a timer. Absent: until the run ends. */
  readonly untilMs?: number;
  /** `untilMs` is then only the time at which to settle the jump. */
  readonly pendingJump?: PendingJump & { readonly keyForMs: number };
  /** The run's final view, since retention may drop its row. */
  readonly ended?: RunView;
}

/** `line/<uid>/<hash of the key>`: the turns of one concurrency key. */
export interface SerialQueueRow {
  readonly type: 'line';
  /** The runs that may execute now, as `<cause><key>`. */
  readonly turns: readonly string[];
  /** Its runs may need different nodes. */
  readonly isMixed?: true;
  /** Recent starts, counted for a `key_rate` with this window. */
  readonly started?: { readonly perMs: number; readonly counts: StartCounts };
  /** The time of the key's timer. */
  readonly timerMs?: number;
}

/** `admitted/<counter>`: how many waiting runs capped tokens have ever added to a scope. */
export interface AdmittedRow {
  readonly type: 'admitted';
  readonly runs: number;
}
