/** The request and the result of a bulk action on runs that a server has selected. */

import { isProblem, type RunPhase } from '../../../jobs/run.ts';
import { hasEnded, type RunRow, stateOf } from './run-row.ts';

export const BULK_ACTIONS = ['cancel', 'retry', 'now', 'discard', 'delete'] as const;
export type BulkAction = (typeof BULK_ACTIONS)[number];

export interface ActOnRuns {
  /** The job's name. */
  readonly name: string;
  readonly action: BulkAction;
  /** For `now` and `retry`, in the order in which they are to start. Without runs, only `atMs` is recorded. */
  readonly runs: readonly string[];
  /** A run that has left these phases since it was selected is skipped. */
  readonly phases?: readonly RunPhase[];
  /** The `floorMs` of the job's previous result. */
  readonly floorMs?: number;
  /** For the audit log. */
  readonly selector: string;
  /** For the audit log, from the feature `queue-actions`. Default: `runs-<action>`. */
  readonly operation?: string;
  /** A discard also dismisses open failures that are not kept. */
  readonly includesOwed?: true;
  /** See `retry-timing.ts`. */
  readonly isAsScheduled?: true;
}

export interface Acted {
  readonly type: 'acted';
  readonly atMs: number;
  /** How many of the runs fitted into the entry. With 0, it has deleted a part of the first run. */
  readonly handled: number;
  readonly changed: number;
  /** The other handled runs, by reason: `phase-changed`, `gone`, `already-done` or an error code. */
  readonly skipped: Readonly<Record<string, number>>;
  /** The message of the first refusal. */
  readonly skippedBecause?: string;
  /** See `PromotionCursor`. */
  readonly floorMs: number;
}

/** Whether the action would change the run. `isKept`: it is a kept failure. */
export function appliesTo(action: BulkAction, run: RunRow, isKept: boolean): boolean {
  switch (action) {
    case 'cancel':
      return !hasEnded(run) && run.isStopped !== true;
    case 'now':
      return run.phase === 'delayed' || run.phase === 'retrying';
    case 'discard':
      return isKept;
    case 'delete':
      return hasEnded(run);
    case 'retry':
      return (isProblem(stateOf(run)) || run.phase === 'cancelled') && (run.retriedAs ?? run.isDiscarded) === undefined;
  }
}
