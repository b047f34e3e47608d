/** The rows of backfills. An ID is `<uid of the job>-f<key>`, and is also that of its timer. */

import type { ErrorCode } from '../../../base/errors.ts';
import { DAY_MS } from '../../../base/time-units.ts';
import type { Attributed, Caller } from '../../../jobs/caller.ts';
import type { RunEnd } from '../../../jobs/run.ts';
import type { BackfillCounts } from '../../../jobs/runs/backfill.ts';
import type { WithOverrides } from '../../../jobs/runs/stored-names.ts';
import type { WorkflowState } from '../../../jobs/workflows/workflow.ts';

/** `backfill/<uid>/<key>`. */
export interface BackfillRow extends Attributed, WithOverrides {
  readonly type: 'backfill';
  readonly id: string;
  readonly job: string;
  readonly createdMs: number;
  readonly endedMs: number | null;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly total: number;
  readonly parallel: number;
  readonly waitsForWorkflows: boolean;
  /** How many times have had their run created. */
  readonly started: number;
  /** The started times that have no result yet. */
  readonly active: readonly BackfillTime[];
  readonly counts: BackfillCounts;
  /** Why the next run could not be created at the last try. */
  readonly blocker: 'paused' | { readonly code: ErrorCode; readonly message: string } | null;
  readonly cancelled?: { readonly by?: Caller; readonly isRestored?: true };
  /** The scope of the stored response that is kept until the backfill has ended. */
  readonly request?: string;
  readonly timerMs: number | null;
  readonly resumedMs?: number;
  /** How many of its times have `skippedSteps`. */
  readonly incomplete?: number;
  /** It runs only the times that are still owed. */
  readonly isMissingOnly?: true;
  /** Since it was started or resumed, it has run a time that was done or in progress. */
  readonly hasRerun?: true;
  /** How many of the `started` times were not owed, and so have neither a run nor a result. */
  readonly skipped?: number;
}

export interface BackfillTime {
  readonly atMs: number;
  readonly run: string;
  readonly workflow?: string;
  /** Absent while the run is active. */
  readonly state?: RunEnd;
  /** Only if the backfill has waited for it. `unknown`: retention removed it first. */
  readonly workflowState?: WorkflowState | 'unknown';
  /** The `overlaps` of its workflow run, which can change after the result, and outlast the workflow run. */
  readonly skippedSteps?: readonly string[];
}

/** `backfill-part/<uid>/<key>/<n>`: a slice of the times, oldest first, and one of the results, in the order of their arrival. */
export interface BackfillPartRow {
  readonly type: 'backfill-part';
  readonly times: readonly number[];
  readonly results: readonly BackfillTime[];
  /** See `BackfillRequest`. Later successful repairs add their times. */
  readonly doneTimes?: readonly number[];
}

/** `backfills/<uid>`: the IDs of a job's backfills, oldest first. */
export interface BackfillListRow {
  readonly type: 'backfills';
  readonly active: readonly string[];
  readonly ended: readonly string[];
  /** Includes the backfills that a client runs, which have no ID. */
  readonly incomplete?: IncompleteTimes;
}

/** The backfilled times of a root job in which an overlap has skipped a step. */
export interface IncompleteTimes {
  /** A hash of each time with its inputs. */
  readonly hashes: readonly string[];
  /** Times that arrived while the list was full. */
  readonly omitted: number;
  /** The logical dates of all these times are in this period. */
  readonly dates: readonly [first: string, last: string];
  readonly sinceMs: number;
  /** When the newest was added. */
  readonly recordedMs: number;
}

export function isRecent({ recordedMs }: Pick<IncompleteTimes, 'recordedMs'>, nowMs: number): boolean {
  return nowMs - recordedMs < 7 * DAY_MS;
}

export type BackfillRows = BackfillRow | BackfillPartRow | BackfillListRow;

export const TIMES_PER_PART = 100;

export function hasTimesLeft({ started, total, cancelled }: BackfillRow): boolean {
  return cancelled === undefined && started < total;
}

export function mayStartNext(row: BackfillRow): boolean {
  return hasTimesLeft(row) && row.active.length < row.parallel;
}

export function resultCount({ started, active, skipped = 0 }: BackfillRow): number {
  return started - active.length - skipped;
}
