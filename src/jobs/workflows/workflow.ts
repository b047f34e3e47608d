/**
 * A workflow run is one pass through a graph of dependent jobs. It starts with a run of a job that has children (the
 * root), and has one step for each job that it reaches.
 */

import { DAY_MS } from '../../base/time-units.ts';
import type { RunState } from '../run.ts';
import { dateOf } from '../schedule/time/civil-date.ts';
import type { InputValues } from '../values/inputs.ts';

/** What every run of a workflow run inherits from the root. */
export interface WorkflowContext extends LogicalTime {
  readonly id: string;
  /** The root's inputs, including defaults. Absent if the root job has none. */
  readonly inputs?: InputValues;
  /** The number of the root's inputs that were too large to pass on. */
  readonly omittedInputs?: number;
  /** The run that had these inputs was deleted, so nothing can run with them again. */
  readonly areInputsDeleted?: true;
  /** In a run's context: the branch of its step, unless that is the main one. */
  readonly branch?: string;
}

export interface LogicalTime {
  /** The root's scheduled time. For a root without one, the time for which it was requested. */
  readonly logicalMs: number;
  /** The UTC offset of the root job's time zone at that time. Absent if it is 0. */
  readonly offsetMs?: number;
  /** The root is a backfill, so its results count for the logical date, whenever they arrive. */
  readonly isBackfill?: true;
}

/** Returns the logical date as days since 1970. The last `windowMs` of a day count for the next one. */
export function logicalDayOf({ logicalMs, offsetMs = 0 }: LogicalTime, windowMs = 0): number {
  return Math.floor((logicalMs + offsetMs + windowMs) / DAY_MS);
}

/** Returns the logical date in the root job's time zone, such as `2026-12-01`. */
export function logicalDateOf(time: LogicalTime): string {
  const { year, month, day } = dateOf(logicalDayOf(time));
  return `${year}-${String(month).padStart(2, '0')}-${String(day).padStart(2, '0')}`;
}

/**
 * The states of a step. It is `waiting` for parents, `active` while its run is unfinished, and then has its run's final
 * state. The last three are outcomes without a run; `continued` means that the job ran in another workflow run.
 */
export const STEP_STATES = [
  'waiting',
  'active',
  'succeeded',
  'partially-failed',
  'failed',
  'cancelled',
  'missed',
  'upstream-failed',
  'skipped',
  'continued',
] as const;
export type StepState = (typeof STEP_STATES)[number];
export type StepOutcome = Exclude<StepState, 'waiting' | 'active'>;

/** What a person can decide: the outcome of a step that left work undone, or the answer to an approval request. */
export const STEP_MARKS = ['succeeded', 'skipped', 'approved', 'rejected'] as const;
export type MarkKind = (typeof STEP_MARKS)[number];
export const MARK_REASON_LENGTH_MAX = 200;

export function describeMark(as: MarkKind): string {
  return as === 'succeeded' || as === 'skipped' ? `marked as ${as}` : as;
}

/** Replaces the name of a root job that is outside a token's scope. */
export const HIDDEN_ROOT = '*'.repeat(3); // The determinism test would read a literal as the power operator.

/** A step's history omits older runs. */
export const STEP_HISTORY_MAX = 20;
/** A step omits older rejections, which remain in the audit log. */
export const STEP_REJECTIONS_MAX = 5;

/** Why a step was skipped or missed, in addition to the reasons for a scheduled time. */
export const STEP_REASON_DESCRIPTIONS = {
  'not-needed': 'it runs only after another outcome of its parents',
  'upstream-skipped': 'a job that it depends on was skipped',
  superseded: 'a newer run of its parent took its place in the join',
  unmatched: 'its other parents did not run in time',
  unapproved: 'it was not approved in time',
  removed: 'the job was deleted, or no longer depends on this workflow run',
} as const;

/** Explains why a join is owed, and what to do about it. A waiting step has no reason. */
export function describeOwedJoin(reason: string | undefined): string {
  if (reason === 'overlap') return 'another run of it was active; use workflow retry';
  if (reason === 'upstream-skipped') return `${STEP_REASON_DESCRIPTIONS[reason]}; use workflow retry`;
  const cause = reason === 'unmatched' ? STEP_REASON_DESCRIPTIONS[reason] : 'its parents have changed';
  return `${cause}; use workflow retry --from with their common ancestor`;
}

/** Skips that leave work undone. Any other skip follows from how the jobs are configured. */
const UNPLANNED_SKIPS: ReadonlySet<string> = new Set(['overlap', 'paused']);

/** The number of steps of each kind. `unneeded` steps have no run and leave no work undone. */
export type StepCounts = Readonly<Record<StepKind, number>>;
export type StepKind = 'waiting' | 'active' | 'succeeded' | 'failed' | 'cancelled' | 'skipped' | 'unneeded';

export const NO_STEPS: StepCounts = {
  waiting: 0,
  active: 0,
  succeeded: 0,
  failed: 0,
  cancelled: 0,
  skipped: 0,
  unneeded: 0,
};

interface CountedStep {
  readonly state: StepState;
  readonly reason?: string;
  readonly isOwed?: boolean;
}

export function stepKindOf({ state, reason = '', isOwed = false }: CountedStep): StepKind {
  switch (state) {
    case 'waiting':
    case 'active':
    case 'succeeded':
    case 'cancelled':
      return state;
    case 'partially-failed':
    case 'failed':
    case 'missed':
    case 'upstream-failed':
      return 'failed';
    case 'skipped':
      return isOwed || UNPLANNED_SKIPS.has(reason) ? 'skipped' : 'unneeded';
    case 'continued':
      return 'unneeded';
  }
}

/** An unfinished run is deleted with its job, which cancels its step. */
export function stepOutcomeOf(state: RunState): StepOutcome {
  return state === 'delayed' || state === 'pending' || state === 'running' ? 'cancelled' : state;
}

/**
 * The states of a workflow run; of several linked workflow runs, the earliest in this list applies. `waiting`: nothing
 * is running, and a step needs an approval or a parent from elsewhere.
 * `incomplete`: a pause or an overlap has skipped a job, or a join is owed.
 */
export const WORKFLOW_STATES = ['running', 'waiting', 'failed', 'cancelled', 'incomplete', 'succeeded'] as const;
export type WorkflowState = (typeof WORKFLOW_STATES)[number];

export function isWorkflowFinished(state: WorkflowState): boolean {
  return state !== 'running' && state !== 'waiting';
}
