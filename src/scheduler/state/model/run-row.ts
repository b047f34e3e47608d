/**
 * A run's one row, `run/<uid>/<cause><key>`: what was requested, its progress, and its phase. Only earlier attempts and
 * the targets of a run on several nodes have further rows. `core/transitions.ts` has the diagram of the phases.
 */

import type { Caller } from '../../../jobs/caller.ts';
import type { FireReason } from '../../../jobs/fire.ts';
import type { Units } from '../../../jobs/placement/concurrency-limit.ts';
import type { NodeShortage, RunEnd, RunState } from '../../../jobs/run.ts';
import type { EndedBatch } from '../../../jobs/runs/ended-batch.ts';
import type { WorkflowContext } from '../../../jobs/workflows/workflow.ts';
import { type AttemptRow, NEVER_MS } from './rows.ts';
import type { RunFields } from './views.ts';

export type RunRow = Run & Phase;
export type EndedRun = Extract<RunRow, { readonly phase: RunEnd }>;

/** A run as requested, before admission. */
export interface RunRequest extends RunFields {
  /** While it is delayed by a duration, not until a date: when that duration began. */
  readonly delayFromMs?: number;
  /** Only while it is delayed by a duration. */
  readonly pendingJump?: PendingJump;
  /** When its own `start_within` or `expires_in` began, if its other times do not say that (`run-expiry.ts`). */
  readonly expiryFromMs?: number;
  /** The jump that was pending at that time, until it is settled. */
  readonly expiryJump?: PendingJump;
  /** Concurrency key. Empty in the job-wide queue of `queue-all`. */
  readonly line?: string;
  /** Its position among the runs of its concurrency key: when it fell due. Defaults to `createdMs`. */
  readonly linedUpMs?: number;
  readonly batch?: string;
  /** The batch whose end started it. */
  readonly afterBatch?: EndedBatch;
  /** For a run triggered by a parent: the `firstMs` of its `FireRow`. */
  readonly triggeredMs?: number;
  /** The run is a backfill counted in its fire's `fills`. */
  readonly isFilling?: true;
}

/** At cluster time `sinceMs`, the clock was ahead by `aheadMs` (`pending-jump.ts`). */
export interface PendingJump {
  readonly sinceMs: number;
  readonly aheadMs: number;
}

/** Locates a time in its queue schedule's history, so that `apply` can split it out of a range. */
export interface HistoryPosition {
  /** The number of earlier times, including `droppedTimes`. */
  readonly ordinal: number;
  readonly previousMs: number;
  readonly nextMs: number;
}

/** The fields that neither a phase nor a counter depends on, so that any module may change them with `patchRun`. */
export interface RunNotes {
  readonly workflow?: WorkflowContext;
  /** The idempotency key of its request, if the response may be out of the expiry list. */
  readonly request?: string;
  /** The id of its newest `member/` row, if other batches count it too. */
  readonly member?: string;
  /** Why no node was available, if the run had to wait or was missed. */
  readonly lack?: NodeShortage;
  /** How many rows may hold parts of a large result. */
  readonly resultRows?: number;
  /** How many of its targets have a `checkpoint/` row. */
  readonly checkpoints?: number;
  /** It retries a kept failure, so its own failure is kept too. */
  readonly retriesFailure?: true;
  /** It has taken over the work of an unsuccessful run. */
  readonly isRepair?: true;
  /** Lists the run in `units/<uid>`, which `patchRun` keeps up to date. */
  readonly unit?: string;
  /** The units of the backfills that do the same work as this run of a dependent job. */
  readonly aliases?: readonly string[];
  /** Cancelling this repair reopens nothing: another run has its work, or has replaced it. */
  readonly isRedundant?: true;
  /** Its scheduled time was already done or in progress when it was requested. */
  readonly isRerun?: true;
  readonly position?: HistoryPosition;
  /** A retry was due, but missed its start deadline. */
  readonly hasExpiredRetry?: true;
  /** A `slow` notification has been sent. */
  readonly isSlow?: true;
  /** The run was cancelled: its attempts are being killed, and no retries or children follow. */
  readonly isStopped?: true;
  /** A purge cancelled it, which may be undone. */
  readonly wasPurged?: true;
  /** The row is only the stub of a deleted run (`run-deletion.ts`). */
  readonly isDeleted?: true;
  /** Absent if another run replaced it. */
  readonly stoppedBy?: Caller;
  /** The last caller who updated or postponed the run by its key. */
  readonly updatedBy?: Caller;
}

/** The fields of all phases. */
export interface Run extends RunRequest, RunNotes {
  readonly type: 'run';
  readonly id: string;
  readonly job: string;
  /** Its number within the job, which grows with each run: creation time in ms × 10⁶ + a tie-breaker, as in Dkron. */
  readonly group: string;
  /** Start deadline, if it has one. */
  readonly startByMs?: number;
  /** The `index` of the last purge that began before the run changed its phase. */
  readonly sparedBy?: number;
  /** The number of nodes that it was assigned to. */
  readonly targets: number;
  /** The highest attempt number of any target. */
  readonly attempts: number;
  /** The latest attempt of the first target. */
  readonly attempt?: AttemptRow;
  /** An attempt may have started. */
  readonly hasStarted?: true;
  /** How often an attempt was lost together with others, and used up no retry. */
  readonly sharedLosses?: number;
  /** Shared-limit units held until the run ends. */
  readonly holds?: Units;
  /** For a run on several nodes: the final attempt of the target that failed last. */
  readonly judgedBy?: readonly [ordinal: number, attempt: number];
}

export type Phase = WithSharedFields<
  | { readonly phase: 'delayed' }
  | { readonly phase: 'waiting'; readonly on: 'slot'; readonly wait: Wait }
  /** With a `wait`, it has had a turn of its key and lost it. */
  | { readonly phase: 'waiting'; readonly on: 'key'; readonly wait?: Wait }
  /** For the job's other runs to end. At most one run per job does. */
  | { readonly phase: 'waiting'; readonly on: 'overlap' }
  /** A run on several nodes stays in this phase until its last target has ended. */
  | { readonly phase: 'running'; readonly tally?: Tally }
  | { readonly phase: 'retrying'; readonly wait: Wait }
  | ({ readonly phase: RunEnd } & Ending)
>;

export interface Ending {
  readonly reason: FireReason;
  readonly finishedMs: number;
  /** Its position in the job's history. Absent in rows converted from data format 1. */
  readonly number?: number;
  /** Its number in `failure/…`, if it is or was a kept failure. */
  readonly failure?: number;
  /** The run that retries it. */
  readonly retriedAs?: string;
  /** The run that has taken over its work in another way. */
  readonly supersededBy?: string;
  /** Retention removes its retry before it only after a success. */
  readonly isRetryTracked?: true;
  readonly isDiscarded?: true;
  /** Selects the encoding of `packed-run.ts`. It is part of the row, so that a restored row keeps its hash. */
  readonly isPacked?: true;
}

/** Fields whose absence is itself an answer, such as "not retried". To read any other field, narrow the run by its phase. */
type SharedField = 'wait' | 'finishedMs' | 'failure' | 'retriedAs' | 'supersededBy' | 'isDiscarded';

type WithSharedFields<Union> = Union extends unknown
  ? Union & { readonly [Field in Exclude<SharedField, keyof Union>]?: never }
  : never;

/** The targets of a run on several nodes, by outcome. */
export type Tally = Readonly<Record<'open' | 'succeeded' | 'failed' | 'cancelled', number>>;

export const ONE_TARGET: Tally = { open: 1, succeeded: 0, failed: 0, cancelled: 0 };

/** A wait for a slot: of a whole run, or of one target (one node's share of the run) for its next attempt. */
export interface Wait {
  readonly run: string;
  /** The target, or null for a whole run. */
  readonly ordinal: number | null;
  /** Start of the wait; for a retry, the end of its backoff. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The deadline, if `untilMs` is only the time of a recheck (`start-deadlines.ts`). */
  readonly endMs?: number;
  /** Only during a backoff. */
  readonly pendingJump?: PendingJump;
  /** A pause outlasted the deadline, so the run gets a new one after the pause. */
  readonly wasHeld?: true;
  /** The run has lost the turn of its concurrency key. */
  readonly isBehind?: true;
  /** The node that the target is pinned to, or null for any matching node. */
  readonly node: string | null;
  /** The node on which it failed, if the retry should use another. */
  readonly avoid?: string;
  readonly attempt: number;
  readonly tries: number;
  /** The run has released its shared-limit units until this retry. */
  readonly needsUnits?: true;
  /** A shared limit had no free units when the wait began. */
  readonly lacksUnits?: true;
  /** See `lanes.ts`. Absent during a backoff, and behind a key. */
  readonly lane?: string;
  /** After a change of lane or a promotion: the `group` that a new run would have got, which orders it within that millisecond. */
  readonly position?: string;
}

export type WaitId = Pick<Wait, 'run' | 'ordinal'>;

/** `wait/<run>/<ordinal>`: the wait of one target of a run on several nodes. */
export interface WaitRow extends Wait {
  readonly type: 'wait';
}

export function hasEnded(run: RunRow): run is EndedRun {
  return run.finishedMs !== undefined;
}

/** Whether the run is a redundant repair that was cancelled. */
export function isWithdrawn(run: RunRow): boolean {
  return run.isRedundant === true && run.isStopped === true && hasEnded(run) && run.phase !== 'succeeded';
}

export function waitsOn(run: RunRow, what: Extract<Phase, { readonly phase: 'waiting' }>['on']): boolean {
  return run.phase === 'waiting' && run.on === what;
}

/** Whether the run is running on several nodes. The waits of its targets then have rows of their own. */
export function isFannedOut(run: RunRow): run is RunRow & { readonly phase: 'running'; readonly tally: Tally } {
  return run.phase === 'running' && run.tally !== undefined;
}

/** Whether the run succeeded at its only attempt, and has no rows but its own. */
export function isPlainSuccess({ phase, targets, attempts, change: overrides, resultRows }: RunRow): boolean {
  return phase === 'succeeded' && targets * attempts === 1 && (overrides?.storedPayload ?? resultRows) === undefined;
}

/** The `state` of the API: a run is `running` between attempts, and `delayed` until the first turn of its key. */
export function stateOf(run: RunRow): RunState {
  const { phase, wait } = run;
  if (phase !== 'waiting' && phase !== 'retrying') return phase;
  if (wait === undefined) return waitsOn(run, 'key') ? 'delayed' : 'pending';
  return wait.ordinal === null ? 'pending' : 'running';
}

/** The `reason` of the API. */
export function reasonOf(run: RunRow): FireReason {
  if (hasEnded(run)) return run.reason;
  if (run.phase === 'waiting' && run.on !== 'slot') return 'overlap';
  return run.wait?.lacksUnits === true ? 'limit' : '';
}

export function isBackoff({ lane, isBehind }: Wait): boolean {
  return lane === undefined && isBehind === undefined;
}

/** Returns the time of a wait's row in `deadline/`, or null if it has none. */
export function deadlineOf(wait: Wait): number | null {
  return isBackoff(wait) || wait.untilMs >= NEVER_MS ? null : wait.untilMs;
}

export function numberOfAttempt({ id }: Pick<AttemptRow, 'id'>): number {
  return Number(id.slice(id.lastIndexOf('-') + 1));
}
