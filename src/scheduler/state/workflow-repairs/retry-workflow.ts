/** Retries a workflow run. It keeps its id, logical time and inputs, and the results of the jobs that are not retried. */

import { noSuch } from '../../../base/errors.ts';
import { causeOfRun, partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type Applied, type ApplyContext, jobNamed, refused } from '../core/apply-context.ts';
import { refusedByQuarantine } from '../core/quarantine.ts';
import { locateTime } from '../history/fires.ts';
import { capRefusal, countAdmitted } from '../limits/waiting-cap.ts';
import type { RetryPlaces } from '../model/command.ts';
import type { Refusal } from '../model/intent.ts';
import { findUndeletedRun } from '../model/run-lookup.ts';
import type { StepRow, WorkflowRetry, WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow } from '../model/workflow-views.ts';
import { withQueuedOverlaps } from '../queue/serial-queues.ts';
import { jobToRun } from '../runs/apply-enqueue.ts';
import { oweSkippedJoins } from '../runs/owed-joins.ts';
import { markRetried } from '../runs/record-repairs.ts';
import { type Retried, submitRetry } from '../runs/settle-failures.ts';
import { planReset, RETRIED_STEPS_MAX, type Reset, resetSteps } from '../workflows/reset-steps.ts';
import { CANCELLING, INPUTS_DELETED, isBeingCancelled } from '../workflows/retry-step.ts';
import { putStep, stepRow, storeWorkflow, workflowRow } from '../workflows/steps.ts';
import { continueReview, workflowChanged } from './review-workflow.ts';
import { rootAmong, selectedBy, spareSteps } from './spare-steps.ts';

export function retryWorkflow(applying: ApplyContext, request: WorkflowRetry & RetryPlaces): Applied {
  const { workflow: id, from, isAlone, queuesSteps, places } = request;
  const { state } = applying;
  const workflow = findWorkflow(state, id);
  if (workflow === undefined) return refused('not-found', noSuch('workflow run', id));
  if (from !== undefined && stepRow(state, id, from) === undefined) return notReached(id, from);
  const isSelected = selectedBy(request);
  const planned = planRepair(applying, workflow, isSelected, isAlone);
  if (typeof planned === 'string') return refused('conflict', `workflow run ${id} cannot be retried: ${planned}`);
  const reset: Reset = isAlone ? { steps: planned.steps.filter(isSelected), undone: new Set() } : planned;
  if (reset.steps.length === 0)
    return refused(
      'conflict',
      `no job of workflow run ${id} has failed: specify the job to run again with --from, or from in the API`,
    );
  const time = locateTime(state, partsOfRun(id)[0], workflow.logicalMs, places?.[workflow.logicalMs]);
  const plan = spareSteps(state, workflow, reset, request, time?.fire);
  const { steps } = plan;
  if (steps.length === 0) return workflowChanged(workflow, 0, plan);
  const root = rootAmong(workflow, steps);
  const refusal = root === undefined ? capRefusal(applying) : retryRoot(applying, workflow, root, request);
  if (refusal !== undefined) return { result: refusal, answer: refusal };
  if (root === undefined) countAdmitted(applying, 1);
  if (queuesSteps) storeWorkflow(applying, { ...workflowRow(state, id), queuesSteps });
  resetSteps(applying, id, plan, root);
  if (isAlone)
    oweSkippedJoins(
      applying,
      id,
      planned.steps.filter((step) => !isSelected(step)),
    );
  for (const { job, branch } of isAlone ? steps : [])
    putStep(applying, id, { ...(stepRow(state, id, job, branch) as StepRow), isAlone: true });
  continueReview(applying, id);
  return workflowChanged(workflow, new Set(steps.map(({ job }) => job)).size, plan);
}

export function notReached(id: string, job: string): Applied {
  return refused('not-found', `workflow run ${id} has not reached a job '${job}'`);
}

/** Returns the selected steps with their descendants, or why they cannot be reset now. */
export function planRepair(
  applying: ApplyContext,
  workflow: WorkflowRow,
  isSelected: (step: StepRow) => boolean,
  isAlone = false,
): Reset | string {
  if (isBeingCancelled(workflow)) return CANCELLING;
  if (workflow.areInputsDeleted) return INPUTS_DELETED;
  const reset = planReset(applying, workflow, isSelected);
  if (reset === undefined) return `it has more than ${RETRIED_STEPS_MAX} jobs; use carillon run again`;
  // A waiting descendant would start after the rerun, or with the result that it replaces.
  const busy = reset.steps.find(
    ({ state, isNotifying }) => state === 'active' || isNotifying || (isAlone && state === 'waiting'),
  );
  return busy === undefined ? reset : `job '${busy.job}' has not finished; wait for it, or cancel the workflow run`;
}

/** The root has no parents to start it, so it is submitted like a `run again` of its last run. */
function retryRoot(
  applying: ApplyContext,
  { id, logicalMs }: WorkflowRow,
  step: StepRow,
  request: WorkflowRetry & RetryPlaces,
): Refusal | undefined {
  const { state } = applying;
  const { job: name, run: earlier, hasOverrides, parents } = step;
  const row = refusedByQuarantine(state, name) ?? runnableJob(applying, name);
  if (row.type === 'refused') return row;
  const run = earlier === undefined ? undefined : findUndeletedRun(state, earlier);
  if (run === undefined && hasOverrides === true)
    return { type: 'refused', code: 'conflict', message: `run ${earlier} and its payload are no longer retained` };
  const cause = earlier === undefined ? CAUSE.schedule : causeOfRun(earlier);
  const scheduledAtMs = cause === CAUSE.schedule || cause === CAUSE.backfill ? logicalMs : null;
  const retried: Retried = run ?? { scheduledAtMs, ...(parents === undefined ? {} : { parents }) };
  const outcome = submitRetry(applying, request.queuesSteps ? withQueuedOverlaps(row) : row, retried, request, {
    type: 'step',
    workflow: id,
  });
  if (outcome.type === 'refused') return outcome;
  if (earlier !== undefined) markRetried(applying, earlier, outcome.run);
  return undefined;
}

function runnableJob(applying: ApplyContext, name: string) {
  const found = jobToRun(applying, { name, uid: jobNamed(applying.state, name)?.uid ?? '' });
  return 'result' in found ? (found.result as Refusal) : found;
}
