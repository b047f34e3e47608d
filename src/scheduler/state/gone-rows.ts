/** Rows that outlive a deleted job. */
import type { Units } from '../../jobs/shared-limit.ts';

/** `purge/<uid>`: the lists of a job that still have rows to remove. */
export interface PurgeRow {
  readonly type: 'purge';
  readonly openHead: string | null;
  /** Absent if there are no delayed runs. */
  readonly delayedHead?: string;
  readonly finishedFirst: number;
  readonly finishedNext: number;
  /** Absent if there are no retained failures. */
  readonly failedFirst?: number;
  readonly failedNext?: number;
  readonly fireHead: number | null;
  readonly generation: number;
}

/** `held/<run>`: shared-limit units still held by a deleted job's running attempts. Since feature level 7. */
export interface HeldRow {
  readonly type: 'held';
  readonly units: Units;
  /** Number of attempts still running. */
  readonly attempts: number;
}

/** `orphans/<escaped name>`: uids of jobs whose parent of that name does not exist. */
export interface OrphansRow {
  readonly type: 'orphans';
  readonly children: readonly string[];
}
