/** Retries a workflow run. It keeps its id, logical time and inputs, and the results of the jobs that are not retried. */

import { noSuch } from '../../../base/errors.ts';
import { causeOfRun, partsOfRun } from '../../../jobs/ids.ts';
import { CAUSE } from '../../../jobs/run.ts';
import { isClaimed, type Work } from '../../../jobs/runs/work-state.ts';
import { type Applied, type ApplyContext, jobNamed, refused } from '../core/apply-context.ts';
import { refusedByQuarantine } from '../core/quarantine.ts';
import { locateTime } from '../history/fires.ts';
import { capRefusal, countAdmitted } from '../limits/waiting-cap.ts';
import type { RetryPlaces } from '../model/command.ts';
import { hasFeature } from '../model/feature-level.ts';
import type { Intent, Refusal } from '../model/intent.ts';
import { isSuperseded, successorOfWorkflow, workOfRun } from '../model/owed-work.ts';
import { keys } from '../model/row-keys.ts';
import { findRun } from '../model/run-lookup.ts';
import { countedKindOf, isOutdated } from '../model/workflow-branches.ts';
import type { StepRow, WorkflowRow } from '../model/workflow-rows.ts';
import { findWorkflow } from '../model/workflow-views.ts';
import { withQueuedOverlaps } from '../queue/serial-queues.ts';
import { jobToRun } from '../runs/apply-enqueue.ts';
import { markRetried } from '../runs/record-repairs.ts';
import { type Retried, submitRetry } from '../runs/settle-failures.ts';
import { planReset, RETRIED_STEPS_MAX, type Reset, resetSteps } from '../workflows/reset-steps.ts';
import { CANCELLING, isBeingCancelled } from '../workflows/retry-step.ts';
import { putStep, stepRow, storeWorkflow, workflowRow } from '../workflows/steps.ts';
import { continueReview, workflowChanged } from './review-workflow.ts';

export function retryWorkflow(
  applying: ApplyContext,
  { workflow: id, from, isAlone, queuesSteps, places }: Extract<Intent, { type: 'retry-workflow' }> & RetryPlaces,
): Applied {
  const { state } = applying;
  const workflow = findWorkflow(state, id);
  if (workflow === undefined) return refused('not-found', noSuch('workflow run', id));
  if (from !== undefined && stepRow(state, id, from) === undefined) return notReached(id, from);
  const isSelected = from === undefined ? isUndone : (step: StepRow) => step.job === from && !isOutdated(step);
  const planned = planRepair(applying, workflow, isSelected, isAlone);
  if (typeof planned === 'string') return refused('conflict', `workflow run ${id} cannot be retried: ${planned}`);
  const reset: Reset = isAlone ? { steps: planned.steps.filter(isSelected), undone: new Set() } : planned;
  const { steps } = reset;
  if (steps.length === 0)
    return refused(
      'conflict',
      `no job of workflow run ${id} has failed: specify the job to run again with --from, or from in the API`,
    );
  // A bulk retry is the remedy for steps that an overlap has replaced, however their runs ended.
  const undone = steps.filter((step) => isUndone(step) && (!queuesSteps || step.job === workflow.job));
  const time = locateTime(state, partsOfRun(id)[0], workflow.logicalMs, places?.[workflow.logicalMs]);
  const repeats = hasFeature(state, 'owed-work')
    ? (successorOfWorkflow(state, id, workflow.job, time?.fire) ??
      successAmong(state, undone) ??
      backfillAmong(state, steps, queuesSteps === true))
    : undefined;
  // Only the retry of many workflow runs queues its steps.
  if (repeats !== undefined && queuesSteps) return workflowChanged(workflow, 0, repeats);
  const root = steps.find(({ job, branch }) => job === workflow.job && branch === undefined);
  const refusal =
    root === undefined ? capRefusal(applying) : retryRoot(applying, workflow, root, { places }, queuesSteps);
  if (refusal !== undefined) return { result: refusal, answer: refusal };
  if (root === undefined) countAdmitted(applying, 1);
  if (queuesSteps) storeWorkflow(applying, { ...workflowRow(state, id), queuesSteps });
  resetSteps(applying, id, reset, root);
  for (const { job, branch } of isAlone ? steps : [])
    putStep(applying, id, { ...(stepRow(state, id, job, branch) as StepRow), isAlone: true });
  continueReview(applying, id);
  return workflowChanged(workflow, new Set(steps.map(({ job }) => job)).size, repeats);
}

/** A run that succeeds while it is being cancelled leaves its step unsuccessful. */
function successAmong(state: ApplyContext['state'], steps: readonly StepRow[]): Work | undefined {
  const run = steps.find((step) => step.run !== undefined && findRun(state, step.run)?.phase === 'succeeded')?.run;
  return run === undefined ? undefined : { state: 'done', run };
}

/** A finished backfill has marked the run that it repaired. Finding an active one takes many reads for each step. */
const SEARCHES_MAX = 60;

/** A step may have been backfilled on its own. A bulk retry is skipped only if that leaves it nothing to run. */
function backfillAmong(state: ApplyContext['state'], steps: readonly StepRow[], isBulk: boolean): Work | undefined {
  let searches = 0;
  const claims = steps.flatMap((step) => {
    const run = step.run === undefined ? undefined : findRun(state, step.run);
    if (run === undefined || run.phase === 'succeeded') return [];
    if (run.supersededBy === undefined && ++searches > SEARCHES_MAX) return [];
    return isSuperseded(state, run) ? [workOfRun(state, run)].filter(isClaimed) : [];
  });
  return isBulk && claims.length < steps.length ? undefined : claims[0];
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
  const reset = planReset(applying, workflow, isSelected);
  if (reset === undefined) return `it has more than ${RETRIED_STEPS_MAX} jobs; use carillon run again`;
  // A waiting descendant would start after the rerun, or with the result that it replaces.
  const busy = reset.steps.find(
    ({ state, isNotifying }) => state === 'active' || isNotifying || (isAlone && state === 'waiting'),
  );
  return busy === undefined ? reset : `job '${busy.job}' has not finished; wait for it, or cancel the workflow run`;
}

export function isUndone(step: StepRow): boolean {
  return ['failed', 'cancelled', 'skipped'].includes(countedKindOf(step));
}

/** The root has no parents to start it, so it is submitted like a `run again` of its last run. */
function retryRoot(
  applying: ApplyContext,
  { id, logicalMs }: WorkflowRow,
  step: StepRow,
  places: RetryPlaces,
  isQueued = false,
): Refusal | undefined {
  const { state } = applying;
  const { job: name, run: earlier, hasOverrides, parents } = step;
  const row = refusedByQuarantine(state, name) ?? runnableJob(applying, name);
  if (row.type === 'refused') return row;
  const run = earlier === undefined ? undefined : state.get(keys.run(...partsOfRun(earlier)));
  if (run === undefined && hasOverrides === true)
    return { type: 'refused', code: 'conflict', message: `run ${earlier} and its payload are no longer retained` };
  const cause = earlier === undefined ? CAUSE.schedule : causeOfRun(earlier);
  const scheduledAtMs = cause === CAUSE.schedule || cause === CAUSE.backfill ? logicalMs : null;
  const retried: Retried = run ?? { scheduledAtMs, ...(parents === undefined ? {} : { parents }) };
  const outcome = submitRetry(applying, isQueued ? withQueuedOverlaps(row) : row, retried, places, {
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
