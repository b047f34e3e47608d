/**
 * Reviews the steps of a workflow run after a cancellation or a retry, at a deadline, and when a join may be stuck. A
 * review that does not fit into one entry continues on the workflow run's timer.
 */

import { noSuch } from '../../../base/errors.ts';
import { partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { isWorkflowFinished } from '../../../jobs/workflows/workflow.ts';
import { type Applied, type ApplyContext, jobNamed, jobRow, refused, runRow } from '../core/apply-context.ts';
import { contain } from '../core/quarantine.ts';
import { countChild, mayStartChild } from '../dependencies/trigger-lists.ts';
import { RESTORED } from '../model/meta-fields.ts';
import type { JobRow } from '../model/rows.ts';
import type { StepLink, StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow, workflowView } from '../model/workflow-views.ts';
import { notifySubscribers } from '../notifications/subscribers.ts';
import { policyOf } from '../runs/admission.ts';
import { cancelActiveRun } from '../runs/apply-ends.ts';
import { cancelStep } from '../runs/blocked-cycles.ts';
import { endWithoutRun } from '../runs/owed-joins.ts';
import { advanceStep } from '../runs/start-children.ts';
import { rejectTrigger } from '../runs/trigger-child.ts';
import { isRestoredRequest } from '../workflows/approvals.ts';
import { endWaitingStep } from '../workflows/end-steps.ts';
import { isCleanup } from '../workflows/join.ts';
import { leaveSlot } from '../workflows/matching.ts';
import {
  linkedStep,
  stepRow,
  storeWorkflow,
  waitsOutside,
  withDeadline,
  withoutTimer,
  withReview,
} from '../workflows/steps.ts';
import type { RetryPlan } from './spare-steps.ts';

const MISSED = { outcome: 'missed', reason: 'parents' } as const;

/** Cancels the active runs and waiting steps. Jobs that it has not reached are cancelled as their parents end. */
export function cancelWorkflow(applying: ApplyContext, id: string): Applied {
  const { state, signature } = applying;
  const row = findWorkflow(state, id);
  if (row === undefined) return refused('not-found', noSuch('workflow run', id));
  if (row.endedMs !== null && !isWorkflowFinished(workflowView(state, row).state))
    return refused('conflict', `workflow run ${id} has continued in ${row.continuedIn?.join(' and ')}: cancel that`);
  if (row.endedMs !== null || row.isCancelled === true) return workflowChanged(row, 0);
  const by = signature.by === undefined ? {} : { cancelledBy: signature.by };
  storeWorkflow(applying, withReview({ ...row, isCancelled: true, ...by }));
  continueReview(applying, id);
  return workflowChanged(row, row.counts.waiting + row.counts.active);
}

export function workflowChanged(
  { id, job }: WorkflowRow,
  steps: number,
  { repeats, spared = 0 }: Partial<RetryPlan> = {},
): Applied {
  const result = {
    type: 'workflow',
    workflow: id,
    job,
    steps,
    ...(repeats && { repeats }),
    ...(spared > 0 && { spared }),
  } as const;
  return { result, answer: result };
}

export function onWorkflowTimer(applying: ApplyContext, id: string): void {
  const { state, loggedMs, events } = applying;
  const row = findWorkflow(state, id);
  const atMs = row?.timerMs ?? null;
  if (row === undefined || atMs === null || atMs > loggedMs) return void events.push({ type: 'later', id, atMs });
  storeWorkflow(applying, withoutTimer(applying, row.cursor === undefined ? withReview(row) : row));
  continueReview(applying, id, atMs < (state.meta.restored?.untilMs ?? 0));
}

/** `isRestored`: the review began before a restore, so the jobs that it would start may have run. */
export function continueReview(applying: ApplyContext, id: string, isRestored = false): void {
  const { state } = applying;
  for (let row = findWorkflow(state, id); row?.cursor !== undefined && mayStartChild(applying);) {
    const { cursor, ...rest } = row;
    const step = nextToReview(applying, id, cursor);
    const isDue = step.untilMs !== undefined && step.untilMs <= applying.loggedMs;
    const next = step.older === null ? rest : { ...rest, cursor: step.older };
    storeWorkflow(applying, isDue ? next : withDeadline(step, next));
    const review = (): void => reviewStep(applying, next, step, { isDue, isRestored });
    // If `review` throws, the job is quarantined, so the second try starts no run.
    if (!contain(applying, step.uid, review)) contain(applying, step.uid, review);
    row = findWorkflow(state, id);
  }
}

/** Passes over finished steps without a write for each, as far as the entry's budget allows. */
function nextToReview(applying: ApplyContext, id: string, cursor: StepLink): StepRow {
  for (let link = cursor; ;) {
    const step = linkedStep(applying.state, id, link);
    applying.work.steps += 1;
    const isOpen = step.state === 'waiting' || step.state === 'active';
    if (isOpen || step.older === null || !mayStartChild(applying)) return step;
    link = step.older;
  }
}

function reviewStep(
  applying: ApplyContext,
  workflow: WorkflowRow,
  step: StepRow,
  { isDue, isRestored }: { readonly isDue: boolean; readonly isRestored: boolean },
): void {
  const { state, work } = applying;
  const { id, cancelledBy } = workflow;
  const isCancelled = workflow.isCancelled === true && !survivesCancellation(applying, workflow, step);
  // The runs of a deleted job end their steps as they are removed.
  if (step.state === 'active' && isCancelled && jobRow(state, partsOfRun(step.run as string)[0]) !== undefined) {
    const run = runRow(state, step.run as string);
    work.children += Math.max(1, run.targets);
    cancelActiveRun(applying, cancelledBy === undefined ? run : { ...run, stoppedBy: cancelledBy });
  }
  if (step.state !== 'waiting') return;
  const child = jobNamed(state, step.job);
  const isReplaced = waitsOutside(step) && child?.uid !== step.uid;
  if (isCancelled || child === undefined || isReplaced || triggersOf(child.job).isScheduled) {
    work.children += 1;
    if (isCancelled) leaveSlot(applying, id, step);
    if (isCancelled && child?.uid === step.uid) return cancelStep(applying, { id, child, step, isRestored });
    return endWaitingStep(applying, id, step, isCancelled ? { state: 'cancelled' } : REMOVED);
  }
  if (isDue) return expireStep(applying, id, child, step);
  if (waitsOutside(step)) return;
  advanceStep(applying, workflow, child, { known: step, isRestored });
  if (stepRow(state, id, step.job, step.branch)?.state !== 'waiting') countChild(applying, child);
}

/** A cleanup step does, unless it could keep the workflow run open for days. */
function survivesCancellation({ state }: ApplyContext, workflow: WorkflowRow, step: StepRow): boolean {
  const job = jobNamed(state, step.job)?.job;
  return job !== undefined && isCleanup(job) && step.job !== workflow.job && !waitsOutside(step);
}

export const REMOVED = { state: 'skipped', reason: 'removed' } as const;

/** A job without `after_timeout` that takes its newest parent runs may still use this one, so it misses nothing. */
function expireStep(applying: ApplyContext, id: string, child: JobRow, step: StepRow): void {
  const { afterMatch, afterTimeoutMs } = child.job;
  countChild(applying, child);
  if (step.awaitsApproval === true) {
    notifySubscribers(applying, child, { happening: 'missed', approvalIn: id });
    const reason = isRestoredRequest(applying, step) ? RESTORED : 'unapproved';
    return endWaitingStep(applying, id, step, { state: 'missed', reason });
  }
  if (afterMatch === 'newest' && afterTimeoutMs === null && step.match !== undefined)
    return endWithoutRun(applying, id, child, step, { state: 'skipped', reason: 'unmatched' });
  leaveSlot(applying, id, step);
  // A job that is disabled or paused would not have run anyway, so nobody is notified of a miss.
  const excluded = policyOf(applying, child, { cause: CAUSE.parent, scheduledAtMs: null });
  const decision = excluded?.outcome === 'skipped' ? excluded : MISSED;
  endWaitingStep(
    applying,
    id,
    step,
    rejectTrigger(applying, child, decision, findWorkflow(applying.state, id)?.logicalMs),
  );
}
