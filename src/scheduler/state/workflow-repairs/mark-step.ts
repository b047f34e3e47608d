/** Applies a person's decision about a step: another outcome, or the answer to an approval request. */

import { noSuch } from '../../../base/errors.ts';
import type { FireReason } from '../../../jobs/fire.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { triggersOf } from '../../../jobs/triggers.ts';
import { describeMark } from '../../../jobs/workflows/workflow.ts';
import { type Applied, type ApplyContext, jobRow, refused } from '../core/apply-context.ts';
import { recordTrigger } from '../history/fires.ts';
import { capRefusal, countAdmitted } from '../limits/waiting-cap.ts';
import type { Intent } from '../model/intent.ts';
import type { JobRow } from '../model/rows.ts';
import { findRun } from '../model/run-lookup.ts';
import { runsOfStep } from '../model/workflow-branches.ts';
import type { StepMark, StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow, stepsOf } from '../model/workflow-views.ts';
import { withQueuedOverlaps } from '../queue/serial-queues.ts';
import { lackOfRoom, policyOf } from '../runs/admission.ts';
import { requestOf } from '../runs/apply-runs.ts';
import { scheduleRemoval } from '../runs/ephemeral-jobs.ts';
import { markSettled } from '../runs/record-repairs.ts';
import { scheduleRetention } from '../runs/retention.ts';
import { startStep } from '../runs/start-step.ts';
import { isRestoredRequest } from '../workflows/approvals.ts';
import { endStep, endWaitingStep } from '../workflows/end-steps.ts';
import { RETRIED_STEPS_MAX, resetSteps } from '../workflows/reset-steps.ts';
import { putStep, stepRow, storeWorkflow, workflowRow } from '../workflows/steps.ts';
import { notReached, planRepair } from './retry-workflow.ts';
import { REMOVED, workflowChanged } from './review-workflow.ts';
import { isUndone } from './spare-steps.ts';

/** The number of changed steps, or why nothing was changed. */
type Marked = number | string;

export function markStep(
  applying: ApplyContext,
  { workflow: id, step: job, as, reason }: Extract<Intent, { type: 'mark-step' }>,
): Applied {
  const { state, loggedMs, signature } = applying;
  const workflow = findWorkflow(state, id);
  if (workflow === undefined) return refused('not-found', noSuch('workflow run', id));
  const step = stepRow(state, id, job) ?? findStep(applying, workflow, (other) => other.job === job);
  if (step === undefined) return notReached(id, job);
  const capped = as === 'rejected' ? undefined : capRefusal(applying);
  if (capped !== undefined) return { result: capped, answer: capped };
  const decide = as === 'approved' || as === 'rejected' ? answerApproval : overrule;
  const marked = decide(applying, workflow, step, { as, reason, atMs: loggedMs, ...signature });
  if (typeof marked === 'string')
    return refused('conflict', `job '${job}' cannot be ${describeMark(as)} in workflow run ${id}: ${marked}`);
  if (as !== 'rejected') countAdmitted(applying, 1);
  return workflowChanged(workflow, marked);
}

/** Searches the newest steps of all branches, as many as a retry would examine. */
function findStep(
  { state }: ApplyContext,
  workflow: WorkflowRow,
  isWanted: (step: StepRow) => boolean,
): StepRow | undefined {
  let left = RETRIED_STEPS_MAX;
  for (const step of workflow.hasBranches ? stepsOf(state, workflow) : []) {
    if (isWanted(step)) return step;
    if (--left === 0) break;
  }
  return undefined;
}

/** One answer covers one run, even if `after_any` has requested several. */
function answerApproval(applying: ApplyContext, workflow: WorkflowRow, main: StepRow, mark: StepMark): Marked {
  const { id } = workflow;
  const isPending = ({ job, awaitsApproval, untilMs = 0 }: StepRow): boolean =>
    job === main.job && awaitsApproval === true && untilMs > mark.atMs;
  const pending = isPending(main) ? main : findStep(applying, workflow, isPending);
  if (workflow.isCancelled === true) return 'the workflow run was cancelled';
  if (pending === undefined && (main.awaitsApproval || main.reason === 'unapproved'))
    return 'its deadline has passed; retry the workflow run to request a new approval';
  if (pending === undefined)
    return main.mark ? `it was already ${describeMark(main.mark.as)}` : 'it is not waiting for an approval';
  const step = { ...pending, mark };
  const child = jobRow(applying.state, step.uid);
  const isDependent = child !== undefined && !triggersOf(child.job).isScheduled;
  if (mark.as === 'rejected') {
    if (isDependent) recordTrigger(applying, child, { outcome: 'skipped', reason: 'stopped' });
    endWaitingStep(applying, id, step, { state: 'cancelled' });
  } else if (!isDependent) endWaitingStep(applying, id, step, REMOVED);
  else {
    if (isRestoredRequest(applying, step))
      return `it was restored from a backup, and may have run or been rejected since; to request a new approval: carillon workflow retry ${id} --from ${step.job}`;
    // Keep the request, instead of spending the approval on a skip.
    const excluded = whyNotNow(applying, workflow, child);
    if (excluded !== undefined) return `it cannot run now (${excluded}); the request stays open`;
    putStep(applying, id, step);
    startStep(applying, { id, child, step, isRestored: false }, step.parents ?? []);
  }
  return 1;
}

function whyNotNow(applying: ApplyContext, workflow: WorkflowRow, row: JobRow): FireReason | undefined {
  const excluded = policyOf(applying, row, { cause: CAUSE.parent, scheduledAtMs: null });
  if (excluded !== undefined) return excluded.reason;
  const child = workflow.queuesSteps ? withQueuedOverlaps(row) : row;
  return lackOfRoom(applying, child, requestOf(applying, child, CAUSE.parent));
}

/** Works like a retry that succeeds at once. */
function overrule(applying: ApplyContext, workflow: WorkflowRow, main: StepRow, mark: StepMark): Marked {
  const { id } = workflow;
  const isSelected = (step: StepRow): boolean =>
    step.job === main.job && isUndone(step) && step.state !== 'upstream-failed';
  const reset = planRepair(applying, workflow, isSelected);
  if (typeof reset === 'string') return reset;
  if (reset.steps.length === 0) return whyNotOverruled(main);
  resetSteps(applying, id, reset);
  storeWorkflow(applying, { ...workflowRow(applying.state, id), marks: (workflow.marks ?? 0) + 1 });
  for (const before of reset.steps.filter((step) => isSelected(step) && !reset.undone.has(step.branch))) {
    const { reason: _reason, durationMs: _durationMs, isAlone: _isAlone, isOwed: _isOwed, ...step } = before;
    endStep(applying, id, { ...step, state: mark.as === 'skipped' ? 'skipped' : 'succeeded', mark });
    discardFailure(applying, before);
  }
  return new Set(reset.steps.map(({ job }) => job)).size;
}

function whyNotOverruled({ state, awaitsApproval }: StepRow): string {
  if (awaitsApproval) return 'it is waiting for an approval; approve or reject it';
  if (state === 'active') return 'its run has not finished; stop the run first';
  if (state === 'waiting') return 'it is waiting for its parents';
  if (state === 'upstream-failed') return 'a job before it did not succeed; mark that job, or retry the workflow run';
  return `it has left no work undone; its state is ${state}`;
}

function discardFailure(applying: ApplyContext, step: StepRow): void {
  const { state } = applying;
  const last = runsOfStep(step).at(-1);
  const [row, run] = [jobRow(state, step.uid), last && findRun(state, last.run)];
  if (row === undefined || run === undefined || run.phase === 'succeeded' || run.retriedAs !== undefined) return;
  markSettled(applying, run.id, { isDiscarded: true });
  scheduleRetention(applying, row);
  scheduleRemoval(state, row);
}
