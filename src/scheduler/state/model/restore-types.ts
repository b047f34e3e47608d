/** The steps of a restore, and its record in the meta row. */

import type { WrittenRow } from './feature-level.ts';

/** A restore in progress. */
export interface Restoring {
  /** The backup file's checksum, or the id that `carillon cluster recover` gave the state. */
  readonly backup: string;
  /** Key of the last row received; rows arrive in key order. */
  readonly after: string;
  readonly rows: number;
  /** All rows have arrived, and the leader is ending the backup's active runs. */
  readonly isComplete?: true;
}

/** Whether rows are still missing, in which case the state must not be backed up. */
export function isPartial({ restoring }: { readonly restoring?: Restoring }): boolean {
  return restoring !== undefined && restoring.isComplete !== true;
}

export const PARTIAL_BACKUP_MESSAGE =
  'the backup was made while another one was being restored, and lacks rows: restore that other one';

export interface Restored {
  readonly backup: string;
  /** Logged time. Scheduled times up to here have an unknown outcome unless the backup records one. */
  readonly untilMs: number;
}

/** The reason given to attempts and waits that a restore ends. */
export const RESTORED = 'restored';

/** `backup` is the same for all steps of one restore. */
export type RestoreStep = { readonly backup: string } & (
  | { readonly step: 'begin'; readonly level: number; readonly version: string }
  | { readonly step: 'rows'; readonly rows: readonly RestoredRow[] }
  | { readonly step: 'end' }
);

export type RestoredRow = readonly [key: string, row: WrittenRow];

/** `after` is the key of the last row received. */
export interface RestoreProgress {
  readonly after: string;
  readonly rows: number;
  readonly isDone: boolean;
}
