/** The write that returns a deleted job's runs from a backup (`runs/restore-runs.ts`). */

import type { FireReason } from '../../../jobs/fire.ts';
import type { StreamCursor } from '../../../jobs/runs/stream-cursor.ts';
import type { StreamLedger } from '../../../jobs/runs/stream-ledger.ts';
import type { AttemptRow, JobRow } from './rows.ts';
import type { Run } from './run-row.ts';
import type { KeptStatistics } from './statistics-rows.ts';

export const RESTORED_RUNS_MAX = 75;
export const UNKNOWN_RETRIES = -1;
/** Servers below level 18 recognise the pause by this reason. */
export const RESTORE_PAUSE = { untilMs: null, reason: 'restored from a backup', isHolding: true } as const;

export interface RestoreRuns {
  readonly type: 'restore-runs';
  readonly name: string;
  /** The job that receives the runs. */
  readonly uid: string;
  /** The deleted job; see `restoreSourceOf`. */
  readonly source: string;
  /** The backup's log index and time. Positions apply only to that state. */
  readonly backupIndex: number;
  readonly backupMs: number;
  /** The backup is the state just before the deletion, so nothing has started since. */
  readonly reachesDeletion: boolean;
  /** The job existed before the restore. */
  readonly isMerged: boolean;
  /** The number of runs in earlier steps. */
  readonly position: number;
  /** A run that completes the upload of its payload, or reuses one, must be alone. */
  readonly runs: readonly RestoredRun[];
  /** Counts towards `max_runs`. Like `stream`, it applies only in the first step. */
  readonly startedRuns?: number;
  readonly stream?: { readonly cursor: StreamCursor; readonly ledger: StreamLedger | null };
  /** Those in the backup, for the first step. The record of the deletion takes precedence. */
  readonly statistics?: KeptStatistics;
  /**
   * `QueuePurge.retries` where the sender stopped reading the archive. If the job's differs, a purged run that retention has
   * dropped may have been retried since.
   */
  readonly knownRetries?: number;
  /** The runs have all the updates that they got between the backup and the deletion. */
  readonly hasLatestPayloads?: boolean;
  readonly isLast?: boolean;
}

export interface RestoredRun
  extends Pick<
    Run,
    | 'cause'
    | 'scheduledAtMs'
    | 'change'
    | 'options'
    | 'expiryFromMs'
    | 'priority'
    | 'key'
    | 'line'
    | 'schedule'
    | 'parents'
    | 'afterBatch'
  > {
  readonly phase: 'waiting' | 'delayed' | 'failed' | 'partially-failed' | 'missed';
  /** The purged or deleted run whose work it takes over. */
  readonly original?: string;
  /** Its work has been done since. It only keeps its position, so that an interrupted restore can resume. */
  readonly isSettled?: boolean;
  /** It comes without an upload, since the purged run may still have the payload. If not, the step is refused as `not-found`. */
  readonly reusesPayload?: boolean;
  /** When it fell or falls due. */
  readonly dueMs: number;
  /** The end of its key's reservation. */
  readonly reservedMs?: number;
  readonly reason?: FireReason;
  /** JSON text. */
  readonly checkpoint?: string;
  readonly checkpointMayHaveSecret?: boolean;
  /** The attempt that has a failure's error. */
  readonly attempt?: Pick<
    AttemptRow,
    | 'node'
    | 'nodeName'
    | 'assignedMs'
    | 'state'
    | 'reason'
    | 'reasonCode'
    | 'startedMs'
    | 'finishedMs'
    | 'exitCode'
    | 'signal'
    | 'outputTail'
    | 'outputBytes'
  >;
}

/** A uid alone could be that of another cluster's job. */
export function restoreSourceOf({ uid, createdMs }: Pick<JobRow, 'uid' | 'createdMs'>): string {
  return `${uid}@${createdMs}`;
}

/** A source may continue with `^` for a rollback, `~` for a purge, and `+` for an addition to an earlier restore. */
export function readSource(source: string): { readonly createdMs: number; readonly isDeletion: boolean } {
  return { createdMs: Number.parseInt(source.slice(source.indexOf('@') + 1), 10), isDeletion: !/[~^]/.test(source) };
}

/** The display name until the runs are restored. It identifies the job if the command is interrupted after creating it. */
export function placeholderName(row: JobRow): string {
  return `unfinished restore of ${restoreSourceOf(row)}`;
}

export function mayHaveRun({ phase, dueMs }: RestoredRun, reachesDeletion: boolean, nowMs: number): boolean {
  return !reachesDeletion && (phase === 'waiting' || (phase === 'delayed' && dueMs <= nowMs));
}
