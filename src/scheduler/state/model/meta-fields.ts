/** Types for the restore progress, clock jump and disk shortage fields of `MetaRow`. */

import { formatFreeSpace } from '../../../store/disk-space.ts';
import type { WrittenRow } from './feature-level.ts';

export interface Restoring {
  /** The backup file's checksum, or the id that `carillon cluster recover` gave the state. */
  readonly backup: string;
  /** Key of the last row received; rows arrive in key order. */
  readonly after: string;
  readonly rows: number;
  /** The rows are in data format 1, and are converted as they arrive. */
  readonly isFormat1?: true;
  /** The row that is arriving in parts, and how many of them are staged. */
  readonly parts?: { readonly key: string; readonly count: number };
  /** Waiting, retrying and overdue runs are held instead of ended. */
  readonly keepsWaiting?: true;
  /** All rows have arrived, and the leader is ending the backup's active runs. */
  readonly isComplete?: true;
}

/** Whether rows are still missing, in which case the state must not be backed up. */
export function isPartial({ restoring }: { readonly restoring?: Restoring }): boolean {
  return restoring !== undefined && restoring.isComplete !== true;
}

export const PARTIAL_BACKUP_MESSAGE =
  'the backup was made while another one was being restored, and lacks rows: restore that other one';

/** A cluster whose state a recovery or clock reset took over, up to the entry `index`. */
export interface FormerCluster {
  readonly uuid: string;
  readonly index: number;
}

/** The `backup` of `restore --start-empty`. */
export const EMPTY_BACKUP = 'start-empty';

export interface Restored {
  readonly backup: string;
  /** When the restore finished. Scheduled times up to here have an unknown outcome unless the backup records one. */
  readonly untilMs: number;
  readonly keepsWaiting?: true;
}

/** A restored run that was due by this time is missed, because the cluster that made the backup may have run it. */
export function missedUntilMs({ restored }: { readonly restored?: Restored }): number {
  return restored === undefined || restored.keepsWaiting === true ? 0 : restored.untilMs;
}

/** A range that cluster time has skipped. */
export type ClockJump = readonly [fromMs: number, toMs: number];

/** A gap in cluster time, which retention does not count before `untilMs`. See `retention-time.ts`. */
export type TimeGap = readonly [fromMs: number, untilMs: number];

/** Older jumps count as elapsed time, so a clock that keeps jumping cannot keep responses for ever. */
export const JUMPS_MAX = 8;

/** The reason given to attempts and waits that a restore ends. */
export const RESTORED = 'restored';

/** `backup` is the same for all steps of one restore. */
export type RestoreStep = { readonly backup: string } & (
  | { readonly step: 'begin'; readonly level: number; readonly version: string; readonly keepsWaiting?: true }
  | { readonly step: 'rows'; readonly rows: readonly RestoredRow[] }
  | ({ readonly step: 'part' } & RowPart)
  | { readonly step: 'end' }
);

/** One of the `count` parts of a row that does not fit in a log entry. */
export interface RowPart {
  readonly key: string;
  readonly index: number;
  readonly count: number;
  /** In base64. */
  readonly data: string;
}

export type RestoredRow = readonly [key: string, row: WrittenRow];

/** `after` is the key of the last row received. */
export interface RestoreProgress {
  readonly after: string;
  readonly rows: number;
  readonly isDone: boolean;
}

/** Low disk space on the servers, recorded in the state so that all decide alike. See `backpressure.ts`. */
export interface ClusterShortage {
  /** The severe grade: no majority of the servers has more than half of the required free space. */
  readonly isScarce: boolean;
  /** The servers that are low on space, with their free bytes at the time. */
  readonly servers: readonly { readonly name: string; readonly freeBytes: number }[];
}

/** Ignores the free bytes, which change constantly and do not justify an entry. */
export function isSameShortage(left: ClusterShortage | null, right: ClusterShortage | null): boolean {
  if (left === null || right === null) return left === right;
  return left.isScarce === right.isScarce && namesOf(left) === namesOf(right);
}

/** Such as `s1: 93 MiB, s2: 41 MiB`. */
export function shortageText({ servers }: ClusterShortage): string {
  return servers.map(({ name, freeBytes }) => `${name}: ${formatFreeSpace({ freeBytes })}`).join(', ');
}

function namesOf({ servers }: ClusterShortage): string {
  return servers.map(({ name }) => name).join();
}
