/** Predicts the retry of a workflow run from the rows on disk, with the state machine's own plan. */

import { partsOfRun } from '../../jobs/ids.ts';
import { keys } from '../../scheduler/state/model/row-keys.ts';
import type { WorkflowRetry } from '../../scheduler/state/model/workflow-rows.ts';
import { findWorkflow } from '../../scheduler/state/model/workflow-views.ts';
import {
  isUndone,
  type RetryPlan,
  rootAmong,
  selectedBy,
  spareSteps,
} from '../../scheduler/state/workflow-repairs/spare-steps.ts';
import { planReset } from '../../scheduler/state/workflows/reset-steps.ts';
import { isCompleted } from '../failures/repeated-joins.ts';
import type { RetryReview } from '../failures/retry-review.ts';
import { rangeWith } from '../runs/repair-view.ts';
import type { DiskReader } from '../state/disk-reader.ts';
import type { JobScope } from '../state/job-filters.ts';

export type PredictedRetry = Pick<RetryPlan, 'repeats' | 'spared'> & { readonly steps: number };

/** Adds the retry's surprises to `review`. */
export function reviewRetry(
  reader: DiskReader,
  request: WorkflowRetry,
  review: RetryReview,
  { fits }: JobScope,
): PredictedRetry {
  const workflow = findWorkflow(reader, request.workflow);
  const isSelected = selectedBy(request);
  const reset = workflow && planReset({ state: reader, work: { steps: 0 } }, workflow, isSelected);
  if (workflow === undefined || reset === undefined) return { steps: 0 };
  const {
    steps,
    repeats,
    spared = 0,
  }: RetryPlan = request.queuesSteps
    ? spareSteps(reader, workflow, reset, request, rangeWith(reader, partsOfRun(workflow.id)[0], workflow.logicalMs))
    : reset;
  // Other steps follow their jobs' concurrency, and so does the root in a bulk retry.
  const root = request.queuesSteps ? undefined : rootAmong(workflow, steps);
  for (const step of request.isAlone ? steps.filter(isSelected) : steps) {
    const isReviewed = step === root || step.state === 'partially-failed' || (step.run !== undefined && isUndone(step));
    const row = isReviewed ? reader.get(keys.job(step.uid)) : undefined;
    if (row !== undefined && fits?.(row.job) !== false) review.addStep(row, step, step === root);
  }
  if (!request.isAlone && steps.some((step) => isCompleted(reader, step))) {
    const first = steps.findLast(isSelected);
    const row = first && reader.get(keys.job(first.uid));
    if (row !== undefined && fits?.(row.job) !== false) review.addCompletedJoin(row);
  }
  return { steps: steps.length, repeats, spared };
}
