/** Retries a workflow run. It keeps its id, logical time and inputs, and the results of the jobs that are not retried. */
import { noSuch } from '../../../base/errors.ts';
import { causeOfRun, partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { type Applied, type ApplyContext, jobNamed, refused } from '../core/apply-context.ts';
import { refusedByQuarantine } from '../core/quarantine.ts';
import { capRefusal, countAdmitted } from '../limits/waiting-cap.ts';
import type { Intent, Refusal } from '../model/intent.ts';
import { keys } from '../model/row-keys.ts';
import type { RunRow } from '../model/run-row.ts';
import { countedKindOf, isOutdated } from '../model/workflow-branches.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow } from '../model/workflow-views.ts';
import { planReset, RETRIED_STEPS_MAX, resetSteps } from '../workflows/reset-steps.ts';
import { CANCELLING, isBeingCancelled } from '../workflows/retry-step.ts';
import { stepRow } from '../workflows/steps.ts';
import { jobToRun } from './apply-enqueue.ts';
import { continueReview, workflowChanged } from './review-workflow.ts';
import { markRetried, type Retried, submitRetry } from './settle-failures.ts';

export function retryWorkflow(
  applying: ApplyContext,
  { workflow: id, from }: Extract<Intent, { type: 'retry-workflow' }>,
): Applied {
  const { state } = applying;
  const workflow = findWorkflow(state, id);
  if (workflow === undefined) return refused('not-found', noSuch('workflow run', id));
  if (from !== undefined && stepRow(state, id, from) === undefined)
    return refused('not-found', `workflow run ${id} has not reached a job '${from}'`);
  const refuse = (why: string): Applied => refused('conflict', `workflow run ${id} cannot be retried: ${why}`);
  if (isBeingCancelled(workflow)) return refuse(CANCELLING);
  const reset = planReset(
    applying,
    workflow,
    from === undefined ? isUndone : (step) => step.job === from && !isOutdated(step),
  );
  if (reset === undefined) return refuse(`it has more than ${RETRIED_STEPS_MAX} jobs; use carillon run again`);
  const { steps } = reset;
  const busy = steps.find((step) => step.state === 'active' || step.isNotifying === true);
  if (busy !== undefined) return refuse(`job '${busy.job}' has not finished; wait for it, or cancel the workflow run`);
  if (steps.length === 0)
    return refused(
      'conflict',
      `no job of workflow run ${id} has failed: specify the job to run again with --from, or from in the API`,
    );
  const root = steps.find(({ job, branch }) => job === workflow.job && branch === undefined);
  const refusal = root === undefined ? capRefusal(applying) : retryRoot(applying, workflow, root);
  if (refusal !== undefined) return { result: refusal, answer: refusal };
  if (root === undefined) countAdmitted(applying, 1);
  resetSteps(applying, id, reset, root);
  continueReview(applying, id);
  return workflowChanged(workflow, new Set(steps.map(({ job }) => job)).size);
}

function isUndone(step: StepRow): boolean {
  return ['failed', 'cancelled', 'skipped'].includes(countedKindOf(step));
}

/** The root has no parents to start it, so it is submitted like a `run again` of its last run. */
function retryRoot(applying: ApplyContext, { id, logicalMs }: WorkflowRow, step: StepRow): Refusal | undefined {
  const { state } = applying;
  const { job: name, run: earlier, hasOverrides, parents } = step;
  const row = refusedByQuarantine(state, name) ?? runnableJob(applying, name);
  if (row.type === 'refused') return row;
  const run = earlier === undefined ? undefined : state.get<RunRow>(keys.run(...partsOfRun(earlier)));
  if (run === undefined && hasOverrides === true)
    return { type: 'refused', code: 'conflict', message: `run ${earlier} and its payload are no longer retained` };
  const cause = earlier === undefined ? CAUSE.schedule : causeOfRun(earlier);
  const scheduledAtMs = cause === CAUSE.schedule || cause === CAUSE.backfill ? logicalMs : null;
  const retried: Retried = run ?? { scheduledAtMs, ...(parents === undefined ? {} : { parents }) };
  const outcome = submitRetry(applying, row, retried, { type: 'step', workflow: id });
  if (outcome.type === 'refused') return outcome;
  if (earlier !== undefined) markRetried(applying, earlier, outcome.run);
  return undefined;
}

function runnableJob(applying: ApplyContext, name: string) {
  const found = jobToRun(applying, { name, uid: jobNamed(applying.state, name)?.uid ?? '' });
  return 'result' in found ? (found.result as Refusal) : found;
}
