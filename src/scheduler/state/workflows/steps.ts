/**
 * Stores workflow runs and their steps. Only this module changes a step, and with it the workflow run's counters, its
 * end and its timer. `runs/start-children.ts` decides what the steps become.
 *
 *   a parent ends ─► waiting ─► active ─► the run's final state ─┐
 *                     ▲  └────► an outcome without a run ────────┤ the children are notified
 *                     └──────────────── retry ◄──────────────────┘
 */

import { type RunOrder, workflowIdOf } from '../../../jobs/ids.ts';
import {
  NO_STEPS,
  STEP_HISTORY_MAX,
  STEP_REJECTIONS_MAX,
  type WorkflowContext,
} from '../../../jobs/workflows/workflow.ts';
import type { ApplyContext } from '../core/apply-context.ts';
import type { State } from '../core/state.ts';
import { addTimer, removeTimer } from '../core/timers.ts';
import { keys } from '../model/row-keys.ts';
import type { ParentRunEnd } from '../model/status-row.ts';
import { countedKindOf, keyOfStep, linkTo, runsOfStep } from '../model/workflow-branches.ts';
import type { StepLink, StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { contextOf, findWorkflow, ownStateOf } from '../model/workflow-views.ts';
import { trackSkip } from '../stores/backfill-skips.ts';
import { onBackfillWorkflowChanged } from '../stores/backfill-store.ts';
import { listOwedJoin, unlistEarlierSkips } from './owed-join-list.ts';
import { countApproval } from './pending-approvals.ts';
import { listEndedWorkflow, trimWorkflows } from './workflow-retention.ts';

export type Step = Omit<StepRow, 'type' | 'older' | 'earlier'>;

/** Returns a workflow run that has an unfinished step, and which retention therefore keeps. */
export function workflowRow(state: State, id: string): WorkflowRow {
  const row = state.get(keys.workflow(id));
  if (row === undefined) throw new Error(`there is no workflow run ${id}`);
  return row;
}

/** Returns undefined if the branch, by default the main one, has not reached the job. */
export function stepRow(state: State, workflow: string, job: string, branch?: string): StepRow | undefined {
  const step = state.get(keys.step(workflow, job, branch));
  return step?.isVacant === true ? undefined : step;
}

export function linkedStep(state: State, workflow: string, link: StepLink): StepRow {
  return state.get(keyOfStep(workflow, link)) as StepRow;
}

export function isUnfinished({ state }: Pick<StepRow, 'state'>): boolean {
  return state === 'waiting' || state === 'active';
}

/** Whether the step's parents in its own workflow run have ended, and it waits for others or for a person. */
export function waitsOutside(step: Step | undefined): boolean {
  return step?.match !== undefined || step?.awaitsApproval === true;
}

/** Creates a workflow run. The caller must add the root's step in the same entry. */
export function createWorkflow(
  applying: ApplyContext,
  root: { readonly uid: string; readonly job: string; readonly order: RunOrder },
  inherited: Omit<WorkflowContext, 'id'>,
): WorkflowContext {
  const { state, loggedMs, signature } = applying;
  trimWorkflows(applying, root.uid);
  const context = contextOf({ ...inherited, id: workflowIdOf(root.uid, root.order) });
  const row: WorkflowRow = {
    type: 'workflow',
    job: root.job,
    createdMs: loggedMs,
    endedMs: null,
    counts: NO_STEPS,
    notifying: 0,
    matching: 0,
    newestStep: null,
    ...context,
    ...signature,
  };
  state.create(keys.workflow(row.id), row, true);
  state.create(keys.workflowStart(loggedMs, row.id), { type: 'workflow-start' }, true);
  return context;
}

/** Adds or replaces a job's step. */
export function putStep(applying: ApplyContext, id: string, step: Step): void {
  putSteps(applying, id, [[applying.state.get(keys.step(id, step.job, step.branch)), step]]);
}

/** Like `putStep`, for several jobs whose stored steps the caller has read. */
export function putSteps(
  applying: ApplyContext,
  id: string,
  changes: readonly (readonly [before: StepRow | undefined, step: Step])[],
): void {
  const { state } = applying;
  const workflow = workflowRow(state, id);
  const counts = { ...workflow.counts };
  let row = workflow;
  for (const [before, step] of changes) {
    const older = before === undefined ? row.newestStep : before.older;
    state.put(keys.step(id, step.job, step.branch), { type: 'step', ...step, ...keptOf(before, step), older });
    if (before !== undefined) counts[countedKindOf(before)] -= 1;
    counts[countedKindOf(step)] += 1;
    if (before?.awaitsApproval !== step.awaitsApproval) {
      const change = step.awaitsApproval ? 1 : -1;
      countApproval(applying, before?.awaitsApproval ? before.uid : step.uid, id, change);
      row = { ...row, approvals: (row.approvals ?? 0) + change };
    }
    if (before?.isOwed !== step.isOwed) listOwedJoin(state, id, step);
    row = trackSkip(applying, row, before, step);
    row = withDeadline(step, {
      ...row,
      counts,
      notifying: row.notifying + Number(step.isNotifying === true) - Number(before?.isNotifying === true),
      matching: row.matching + Number(waitsOutside(step)) - Number(waitsOutside(before)),
      newestStep: before === undefined ? linkTo(step) : row.newestStep,
      ...(step.branch === undefined ? {} : { hasBranches: true }),
    });
  }
  // After an edit, a join may be waiting for a parent that this workflow run will never reach.
  const mayBeStuck = counts.active + row.notifying === 0 && counts.waiting > row.matching;
  storeWorkflow(applying, mayBeStuck && pendingWork(row) < pendingWork(workflow) ? withReview(row) : row);
}

/** A step keeps its role and its history. If it loses its outcome, its run is added to the history. */
function keptOf(before: StepRow | undefined, step: Step): Partial<StepRow> {
  if (before === undefined) return {};
  const isReset = !isUnfinished(before) && (isUnfinished(step) || step.isVacant === true);
  const earlier = isReset ? runsOfStep(before).slice(-STEP_HISTORY_MAX) : (before.earlier ?? []);
  const { mark, rejections = [] } = before;
  const isOverruled = isReset && mark?.as === 'rejected';
  const rejected = isOverruled ? [...rejections, mark].slice(-STEP_REJECTIONS_MAX) : rejections;
  const isStarting = before.state === 'waiting' && step.state === 'active';
  return {
    ...(earlier.length === 0 ? {} : { earlier }),
    ...(rejected.length === 0 ? {} : { rejections: rejected }),
    ...(before.opensBranch && { opensBranch: true }),
    ...(isStarting && before.isAlone && { isAlone: true }),
    ...(isStarting && before.mark && { mark: before.mark }),
  };
}

function pendingWork({ counts, notifying, matching }: WorkflowRow): number {
  return counts.active + notifying + matching;
}

/** Starts or restarts the review of all steps, which also finds the next deadline. */
export function withReview({ deadlineMs: _deadlineMs, ...row }: WorkflowRow): WorkflowRow {
  return { ...row, cursor: row.newestStep as StepLink };
}

export function withDeadline({ untilMs }: Pick<StepRow, 'untilMs'>, row: WorkflowRow): WorkflowRow {
  return untilMs === undefined ? row : { ...row, deadlineMs: Math.min(untilMs, row.deadlineMs ?? untilMs) };
}

/** Stores a changed workflow run. Ends it if nothing is left to do, and reopens it after a retry. */
export function storeWorkflow(applying: ApplyContext, row: WorkflowRow): void {
  const { counts, notifying, endedMs } = row;
  const isOpen = counts.waiting + counts.active + notifying > 0;
  const changed = isOpen === (endedMs === null) ? row : isOpen ? reopened(applying, row) : ended(applying, row);
  applying.state.put(keys.workflow(row.id), withTimer(applying, changed));
  if (row.isBackfill === true) onBackfillWorkflowChanged(applying, changed);
}

function reopened({ loggedMs }: ApplyContext, { listed: _listed, ...row }: WorkflowRow): WorkflowRow {
  const idleMs = (row.idleMs ?? 0) + loggedMs - (row.endedMs ?? loggedMs);
  return { ...row, endedMs: null, idleMs };
}

function ended(
  applying: ApplyContext,
  { cursor: _cursor, deadlineMs: _deadlineMs, ...open }: WorkflowRow,
): WorkflowRow {
  const row = { ...open, endedMs: applying.loggedMs };
  if (ownStateOf(row) === 'succeeded') unlistEarlierSkips(applying.state, row);
  return { ...row, listed: listEndedWorkflow(applying, row) };
}

function withTimer(applying: ApplyContext, row: WorkflowRow): WorkflowRow {
  const { loggedMs } = applying;
  const atMs = row.cursor === undefined ? row.deadlineMs : Math.min(loggedMs, row.timerMs ?? loggedMs);
  if (atMs === row.timerMs) return row;
  const rest = withoutTimer(applying, row);
  if (atMs === undefined) return rest;
  addTimer(applying, row.id, atMs);
  return { ...rest, timerMs: atMs };
}

export function withoutTimer(applying: ApplyContext, { timerMs, ...row }: WorkflowRow): WorkflowRow {
  if (timerMs !== undefined) removeTimer(applying, row.id, timerMs);
  return row;
}

/** Call when a job is deleted, for its slots and pending approvals. Its other waiting steps end with their next review. */
export function reviewWorkflowsOf(applying: ApplyContext, runs: readonly Pick<ParentRunEnd, 'workflow'>[]): void {
  for (const { workflow: id } of runs) {
    const row = id === undefined ? undefined : findWorkflow(applying.state, id);
    if (row?.endedMs === null) storeWorkflow(applying, withReview(row));
  }
}
