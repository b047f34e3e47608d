/**
 * Row types for workflow runs. A workflow run's id is `<uid of the root job>-w<key>`, and sorts by creation time.
 * Its rows outlive the root job.
 */
import type { Attributed, Caller } from '../../../jobs/caller.ts';
import type {
  MarkKind,
  StepCounts,
  StepState,
  WorkflowContext,
  WorkflowState,
} from '../../../jobs/workflows/workflow.ts';
import type { Cycle, ParentRunEnd } from './status-row.ts';

/** `workflow/<uid>/<key>`. `by`: who started the root run. */
export interface WorkflowRow extends WorkflowContext, Attributed {
  readonly type: 'workflow';
  /** The name of the root job. */
  readonly job: string;
  readonly createdMs: number;
  /** Null while a step is waiting or active, or has children left to notify. */
  readonly endedMs: number | null;
  /** Counts a job once for each branch that has reached it. */
  readonly counts: StepCounts;
  readonly hasBranches?: true;
  /** Ended steps whose children have not all been notified. */
  readonly notifying: number;
  /** Waiting steps that need an approval, or a parent from outside this workflow run. */
  readonly matching: number;
  /** How many of `matching` need an approval. */
  readonly approvals?: number;
  /** The newest step; `StepRow.older` leads to the others. Null once retention has removed them all. */
  readonly newestStep: StepLink | null;
  /** The workflow runs in which some of its jobs ran instead. */
  readonly continuedIn?: readonly string[];
  /** The other workflow runs from which its steps descend, through joins. */
  readonly joined?: readonly Origin[];
  /** One of its steps has had `completedIn`. */
  readonly hasCompletions?: true;
  /** How often its steps were reset, by a retry or a mark. */
  readonly retries?: number;
  /** How many of `retries` were marks. */
  readonly marks?: number;
  /** It was retried together with others, so its runs take turns in jobs that forbid overlaps. */
  readonly queuesSteps?: true;
  /** Its root backfills a time of a queue schedule. Unlike `isBackfill`, this affects only `overlaps`. */
  readonly isScheduleBackfill?: true;
  /** In a backfill: how many steps an overlap has skipped, and their first jobs. */
  readonly overlaps?: { readonly count: number; readonly jobs: readonly string[] };
  /** The total time between its ends and the retries that reopened it. */
  readonly idleMs?: number;
  /** Cleared by a retry. */
  readonly isCancelled?: true;
  readonly cancelledBy?: Caller;
  /** The next step to examine, while its steps are being reviewed (`review-workflow.ts`). */
  readonly cursor?: StepLink;
  /** No step stops waiting before this time. */
  readonly deadlineMs?: number;
  /** The time of its timer, at which a review starts or continues. */
  readonly timerMs?: number;
  /** The key of its row in `ended-workflow/…`, while it has ended. */
  readonly listed?: string;
  /** Retention is removing its steps. It can no longer be read or retried. */
  readonly isDropped?: true;
}

export interface Origin {
  readonly id: string;
  /** The workflow run's unit of work, unless its root has no scheduled time. */
  readonly unit?: string;
}

/** `step/<uid>/<key>/<escaped job name>[ <branch>]`: what became of one job in one branch. It outlives its job. */
export interface StepRow {
  readonly type: 'step';
  readonly uid: string;
  readonly job: string;
  /** Absent in the main branch (`workflow-branches.ts`). */
  readonly branch?: string;
  /** Its `parents` are in another branch. */
  readonly opensBranch?: true;
  /** A retry has undone its branch. The row only keeps the history, until the branch opens again. */
  readonly isVacant?: true;
  /** The last runs that retries have replaced, oldest first. */
  readonly earlier?: readonly StepRun[];
  readonly state: StepState;
  /** Why it was missed or skipped. Also `overlap` if its run was replaced in a backfill. */
  readonly reason?: string;
  /** When it started waiting, or when its run was created. */
  readonly sinceMs: number;
  readonly endedMs?: number;
  /** From the start of its first attempt to its end. */
  readonly durationMs?: number;
  /** Its newest run. After a retry, this is the earlier run until the next one is created. */
  readonly run?: string;
  /** The time of its last trigger that started no run, until it has one. */
  readonly triggeredMs?: number;
  /** The names of the jobs that it depended on when it last changed. */
  readonly after?: readonly string[];
  /** The parent runs that its run was given. A retry keeps those from other workflow runs. */
  readonly parents?: readonly ParentRunEnd[];
  /** Its run's result, if the job has children: the run may leave the history before they start. */
  readonly result?: string;
  readonly isResultOmitted?: true;
  /** The root's run has a payload or other overrides, so a retry needs that run's row. */
  readonly hasOverrides?: true;
  /** It has ended, and some of its children have yet to be notified. */
  readonly isNotifying?: true;
  /**
   * It waits for parents from outside: among the job's newest parent runs, those of this logical day, or those that
   * descend from the workflow run with this key (`shared-ancestor.ts`).
   */
  readonly match?: Slot;
  /** It has all its `parents`, and waits for a person. */
  readonly awaitsApproval?: true;
  /** Cleared by a retry. If it sets the outcome, `run` is the run that it overrules, and is also in `earlier`. */
  readonly mark?: StepMark;
  /** The last rejections that retries have cleared from `mark`, oldest first. */
  readonly rejections?: readonly StepMark[];
  /** It is being rerun without its descendants. */
  readonly isAlone?: true;
  /** When it stops waiting. */
  readonly untilMs?: number;
  /** For the state `continued`: the workflow run that took over. */
  readonly continuedIn?: string;
  /** The slot in which its cycle was recorded as blocked. */
  readonly blockedIn?: Slot;
  /** It was blocked here, and its cycle's runs have then started the job in this other workflow run. */
  readonly completedIn?: string;
  /** It is a join that should have run here, but is skipped or cannot get its parents. */
  readonly isOwed?: true;
  readonly older: StepLink | null;
}

/** Runs the job `from` again, or else every job that left work undone, and then their descendants unless `isAlone`. */
export interface WorkflowRetry {
  readonly workflow: string;
  readonly from?: string;
  readonly isAlone?: true;
  readonly queuesSteps?: true;
  /** For the root: see `retry-timing.ts`. */
  readonly isAsScheduled?: true;
}

export interface StepMark extends Attributed {
  readonly as: MarkKind;
  readonly reason: string;
  readonly atMs: number;
}

export type StepRun = Pick<StepRow, 'state' | 'sinceMs' | 'endedMs' | 'durationMs'> & { readonly run: string };

/** Identifies a step within its workflow run. A job name alone refers to the main branch. */
export type StepLink = string | readonly [job: string, branch: string];

/** `trigger/<uid>/<n>`: an end of the job, and the children that have yet to be notified of it. */
export interface TriggerRow {
  readonly type: 'trigger';
  /** Converted data can hold the end of a run that belongs to no workflow run. */
  readonly ended: StepEnd | ParentRunEnd;
  readonly children: readonly string[];
}

export interface StepEnd {
  readonly workflow: string;
  readonly step: StepLink;
  readonly atMs: number;
  /** A restore has ended the step, so its children may have run. */
  readonly isRestored?: true;
}

/** `triggers/<uid>`: the bounds of a job's list in `trigger/…`, unless it is empty. It outlives the job. */
export interface TriggerListRow {
  readonly type: 'triggers';
  readonly first: number;
  readonly next: number;
  /** The time of its timer. Absent only during an entry. */
  readonly timerMs?: number;
}

export type Slot = 'newest' | number | `w${string}`;

/** `join/<uid>/<slot>`: the parent runs of one logical date or ancestor that have not yet started the job. */
export interface JoinRow {
  readonly type: 'join';
  readonly arrived: readonly ParentRunEnd[];
  readonly blockedCycle?: Cycle;
  /** The time of its timer, at which it is deleted. */
  readonly untilMs: number;
}

/** `workflow-start/<ms>/<id>`: the workflow runs of all jobs, by creation time. */
export interface WorkflowStartRow {
  readonly type: 'workflow-start';
}

/** Ended workflow runs are retained in two lists, so that successes cannot push out the others. */
export const WORKFLOW_LISTS = ['succeeded', 'others'] as const;
export type WorkflowList = (typeof WORKFLOW_LISTS)[number];

/** `workflows/<uid>`: the bounds of a root job's lists in `ended-workflow/…`; `next` is exclusive. */
export interface WorkflowListsRow extends Record<WorkflowList, { readonly first: number; readonly next: number }> {
  readonly type: 'workflows';
  /** Of those that have succeeded or failed, the latest by logical time. */
  readonly latest?: Pick<WorkflowContext, 'id' | 'logicalMs'>;
  /** A retried workflow run counts each time that it ends. */
  readonly totals?: Readonly<Partial<Record<WorkflowState, number>>>;
  /** The time of its timer. */
  readonly timerMs?: number;
}

/** `ended-workflow/<uid>/<list>/<n>`. It is outdated if the workflow run has been retried since. */
export interface EndedWorkflowRow {
  readonly type: 'ended-workflow';
  readonly id: string;
  readonly atMs: number;
}

export type WorkflowRows =
  | WorkflowRow
  | StepRow
  | JoinRow
  | WorkflowStartRow
  | WorkflowListsRow
  | EndedWorkflowRow
  | TriggerRow
  | TriggerListRow;
